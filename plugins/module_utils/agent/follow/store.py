# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects of the cluster as the API server sends them, reduced to the fields that modules read."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable
from datetime import datetime
from typing import Any, NamedTuple

from ...cluster.fields import ObjectError
from ...cluster.reduce import reduce_item
from ...cluster.watch import ListRefused
from ...kube_proxy.objects.cluster import check_object
from ...messages import short_repr
from .resources import ESSENTIAL_KINDS, OPTIONAL_KINDS, Objects

_TRIGGER_TIME = "endpoints.kubernetes.io/last-change-trigger-time"
#: An additional field of Nodes: whether load balancers should send new connections to the node.
ELIGIBLE = "nodeEligible"
#: The cluster autoscaler sets this taint before it removes a node.
_REMOVAL_TAINT = "ToBeDeletedByClusterAutoscaler"
#: So many lists in a row must show a large loss before it is applied.
_CONFIRMING_LISTS = 3

#: The address type of an EndpointSlice, and when its change was caused, in seconds since 1970.
Trigger = tuple[str, float]


class Loss(NamedTuple):
    """Lists in a row that lack too many objects: the monotonic time of the first one, and their number."""

    since: float
    lists: int


class Store:
    """All objects, in one collection per kind. Threads that watch the API change them."""

    def __init__(self, max_service_loss_percent: float, log: Callable[[str], None],
                 loss_confirmation_period: float = 60, changed: threading.Condition | None = None) -> None:
        self.changed = changed or threading.Condition()
        self.collections: dict[str, Collection] = {}
        self.max_service_loss_percent = max_service_loss_percent
        self.loss_confirmation_period = loss_confirmation_period
        self.log = log
        #: The name of this node's Node.
        self.node_name = ""
        #: How many changes have arrived, in all and by kind.
        self.changes = 0
        self.changes_of: Counter[str] = Counter()
        #: When the first change since the last call of :meth:`take` arrived, and when its cause happened in the
        #: cluster, if that is known. In seconds since 1970.
        self._queued: float | None = None
        self._trigger_times: list[Trigger] = []

    def add(self, kind: str, known: Iterable[dict[str, Any]]) -> Collection:
        """Add a collection. ``known``: the objects that were applied before, to recognise an incomplete list."""
        # Other threads may be reading the dictionary.
        self.collections = {**self.collections, kind: Collection(self, kind, known)}
        return self.collections[kind]

    def remove(self, kind: str) -> None:
        """Remove a collection that is no longer watched."""
        self.collections = {other: collection for other, collection in self.collections.items() if other != kind}

    @property
    def queued(self) -> float | None:
        """When the oldest change arrived that is not applied yet."""
        return self._queued

    def missing(self) -> list[str]:
        """Return the kinds that were never received completely."""
        return [kind for kind, one in self.collections.items() if not one.complete]

    def is_complete(self, kinds: Iterable[str]) -> bool:
        """Return whether all objects of these kinds were received, as far as they are watched."""
        return set(self.missing()).isdisjoint(kinds)

    def is_node_eligible(self) -> bool:
        """Return whether load balancers should send new connections to this node."""
        nodes = self.collections.get("Node")
        node = nodes.own_node() if nodes else None
        return node is None or bool(node.get(ELIGIBLE, True))

    def held_back(self) -> list[str]:
        """Return the kinds whose last list was not applied, because it lacks too many objects."""
        return [kind for kind, one in self.collections.items() if one.loss]

    def problems(self) -> dict[str, tuple[float, str]]:
        """Return since when and why objects may be outdated, by kind. Optional kinds are only logged."""
        return {kind: problem for kind, one in self.collections.items()
                if (problem := one.problem) and kind not in OPTIONAL_KINDS}

    def take(self) -> tuple[Objects, list[Trigger]]:
        """Return all objects, and when the changes since the last call were triggered in the cluster."""
        with self.changed:
            times, self._trigger_times, self._queued = self._trigger_times, [], None
            return self.current(), times

    def current(self) -> Objects:
        """Return all objects. A kind that the server does not know was not read, so it is left out."""
        with self.changed:
            return {kind: collection.by_namespace() for kind, collection in self.collections.items()
                    if not collection.is_unserved}

    def request_update(self) -> None:
        """Cause an update although no object has changed."""
        with self.changed:
            self._queued = self._queued or time.time()
            self.changed.notify_all()

    def note_change(self, kind: str, trigger: Trigger | None = None) -> None:
        """Note that an object has changed. The caller holds the lock ``changed``."""
        self.changes += 1
        self.changes_of[kind] += 1
        self._queued = self._queued or time.time()
        if trigger is not None:
            self._trigger_times.append(trigger)
        self.changed.notify_all()


class Collection:
    """The objects of one kind: the receiver of a :class:`Watcher`."""

    def __init__(self, store: Store, kind: str, known: Iterable[dict[str, Any]]) -> None:
        #: Whether updates can use the objects.
        self.complete = kind in OPTIONAL_KINDS
        #: Since when and why the objects may be outdated.
        self.problem: tuple[float, str] | None = None
        self.loss: Loss | None = None
        #: Whether the cluster must have the kind, as when it has had it before. Otherwise, whether it lacks the kind.
        self.is_required = self.is_unserved = False
        self._store = store
        self._kind = kind
        #: By namespace and name.
        self._items = _by_name(known)

    def by_namespace(self) -> dict[str, list[dict[str, Any]]]:
        """Return the objects of each namespace."""
        return {namespace: list(items.values()) for namespace, items in self._items.items()}

    def items(self) -> list[dict[str, Any]]:
        """Return all objects."""
        return [item for items in self._items.values() for item in items.values()]

    def own_node(self) -> dict[str, Any] | None:
        """Return this node's Node, if the collection has it."""
        return self._items.get("", {}).get(self._store.node_name) if self._kind == "Node" else None

    def reduce(self, item: dict[str, Any]) -> dict[str, Any]:
        """Return the fields of an object that modules read, and the time of its change."""
        reduced = self._valid(reduce_item(item))
        metadata = item.get("metadata") or {}
        trigger = (metadata.get("annotations") or {}).get(_TRIGGER_TIME)
        if reduced is None:
            # Modules ignore the object, so only its name matters.
            return {"kind": None, "metadata": {name: metadata.get(name) for name in ("namespace", "name")}}
        if item["kind"] == "Node":
            taints = (item.get("spec") or {}).get("taints") or ()
            removed = metadata.get("deletionTimestamp") or any(one.get("key") == _REMOVAL_TAINT for one in taints)
            return {**reduced, ELIGIBLE: not removed}
        return {**reduced, _TRIGGER_TIME: trigger} if trigger else reduced

    def replace(self, items: list[dict[str, Any]]) -> None:
        """Take a complete list. Raises ``ListRefused`` if too many of the known objects are missing."""
        found = _by_name(_without_time(item) for item in items if item["kind"])
        with self._store.changed:
            self.require()
            self._check_loss(found)
            node = self.own_node()
            if node is not None and self._store.node_name not in found.get("", {}):
                self._log_missing_node()
                found.setdefault("", {})[self._store.node_name] = node
            if found != self._items or not self.complete:
                for namespace, known in self._items.items():
                    # Unchanged objects stay identical, so that their rules are not computed again.
                    same = found.get(namespace, {})
                    same.update({name: item for name, item in known.items() if same.get(name) == item})
                self._items = found
                self.complete = True
                self._store.note_change(self._kind)

    def update(self, item: dict[str, Any]) -> None:
        """Take an added or a changed object."""
        if not item["kind"]:
            self.delete(item)
            return
        (namespace, name), reduced = _key(item), _without_time(item)
        with self._store.changed:
            items = self._items.setdefault(namespace, {})
            if items.get(name) != reduced:
                items[name] = reduced
                seconds = _seconds(item.get(_TRIGGER_TIME))
                self._store.note_change(self._kind, (str(item.get("addressType")), seconds) if seconds else None)

    def delete(self, item: dict[str, Any]) -> None:
        """Forget an object, except this node's Node: without its addresses, all addresses would accept node ports."""
        namespace, name = _key(item)
        if (self._kind, name) == ("Node", self._store.node_name):
            self._log_missing_node()
            return
        with self._store.changed:
            items = self._items.get(namespace, {})
            if items.pop(name, None) is not None:
                self._store.note_change(self._kind)
                if not items:
                    del self._items[namespace]

    def require(self) -> None:
        """Note that the objects are outdated from now on if the server does not know the kind."""
        with self._store.changed:
            self.is_required = True
            if self.is_unserved:
                self.complete = self.is_unserved = False

    def accept_unserved(self) -> bool:
        """Let updates go on without this kind, unless it is required. Return whether they do."""
        with self._store.changed:
            if not self.is_required and not self.is_unserved:
                self._store.log(f"{self._kind}: the cluster does not have this kind")
                self.complete = self.is_unserved = True
                self._store.note_change(self._kind)
            return self.is_unserved

    def failed(self, message: str) -> None:
        """Take the reason for which the objects may be outdated; an empty text if they are not any more."""
        known = self.problem[1] if self.problem else ""
        if message != known:
            effect = ("Only the rule for unused cluster IPs stays as it is" if self._kind in OPTIONAL_KINDS
                      else "The rules stay as they are")
            self._store.log(f"{self._kind}: {message}. {effect}" if message else f"{self._kind}: up to date again")
        self.problem = (self.problem[0] if self.problem else time.time(), message) if message else None
        if known and not message:
            # A run or kube-proxy may have written other objects meanwhile.
            self._store.request_update()

    def _valid(self, item: dict[str, Any] | None) -> dict[str, Any] | None:
        """Keep an invalid object from stopping all updates. Old endpoints are not kept: other pods get their IPs."""
        if item is None:
            return None
        namespace, name = _key(item)
        known = self._items.get(namespace, {}).get(name)
        try:
            if item != known:
                check_object(item)
        except ObjectError as error:
            kept = known if self._kind == "Service" else None
            self._store.log(f"warning: {error}. "
                            + ("Its last valid version stays in use" if kept else "The object is left out"))
            return kept
        return item

    def _log_missing_node(self) -> None:
        self._store.log(f"warning: Node {self._store.node_name} was deleted. Its last state stays in use")

    def _check_loss(self, found: dict[str, dict[str, dict[str, Any]]]) -> None:
        lost = sum(len(items.keys() - found.get(namespace, {}).keys()) for namespace, items in self._items.items())
        count = len(self.items())
        limit, period = self._store.max_service_loss_percent, self._store.loss_confirmation_period
        if lost and self._kind in ESSENTIAL_KINDS and limit < 100 and (
                not found or self._kind == "Service" and 100 * lost / count > limit):
            now = time.monotonic()
            self.loss = Loss(self.loss.since, self.loss.lists + 1) if self.loss else Loss(now, 1)
            remaining = self.loss.since + period - now
            if remaining > 0 or self.loss.lists < _CONFIRMING_LISTS:
                # The pause doubles, so that a single wrong list delays updates only briefly.
                raise ListRefused(f"the list lacks {lost} of {count} known objects, so it is not applied until further "
                                  f"lists have confirmed this for {period:g} s",
                                  min(remaining, now - self.loss.since + 1, 30))
            self._store.log(f"{self._kind}: {self.loss.lists} lists confirm the loss of {lost} of {count} objects")
        self.loss = None


def by_namespace(by_kind: dict[str, list[dict[str, Any]]]) -> Objects:
    """Return objects in the form of :meth:`Store.current`."""
    return {kind: {namespace: list(by_name.values()) for namespace, by_name in _by_name(items).items()}
            for kind, items in by_kind.items()}


def _by_name(items: Iterable[dict[str, Any]]) -> dict[str, dict[str, dict[str, Any]]]:
    """Return the objects by namespace and name."""
    found: dict[str, dict[str, dict[str, Any]]] = {}
    for item in items:
        namespace, name = _key(item)
        found.setdefault(namespace, {})[name] = item
    return found


def _key(item: dict[str, Any]) -> tuple[str, str]:
    metadata = item.get("metadata")
    if not isinstance(metadata, dict) or not isinstance(metadata.get("name"), str):
        raise ValueError(f"metadata.name is missing: {short_repr(item)}")
    return str(metadata.get("namespace") or ""), metadata["name"]


def _without_time(item: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in item.items() if name != _TRIGGER_TIME} if _TRIGGER_TIME in item else item


def _seconds(text: object) -> float | None:
    """Return a time such as ``2026-12-17T10:00:00.123456789Z`` in seconds since 1970; None if it is not one."""
    if not isinstance(text, str):
        return None
    try:
        whole, _dot, fraction = text.rstrip("Z").partition(".")
        return datetime.strptime(whole + "+0000", "%Y-%m-%dT%H:%M:%S%z").timestamp() + float(f"0.{fraction or 0}")
    except ValueError:
        return None
