# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Brings the objects of a cluster up to the base. An export in a repository is out of date after the first merge.

Nothing records which objects an earlier base had, so each Service that the base lacks stays.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from types import MappingProxyType
from typing import Any, NamedTuple

from ....module_utils.cluster.kinds import kinds_read
from ....module_utils.cluster.lenient import mapping_in, mappings_among
from ....module_utils.pods.cluster_pods import ClusterPods
from ...common.cluster.object_key import ObjectKey
from ..apply.allocation import Allocator
from ..apply.apply import claimed_values, intended_object
from ..apply.other_kinds import stored_object
from ..apply.previous import recorded_manifest
from ..apply.services import stored_service
from ..apply.worst import comparable
from ..controllers.endpoints import EndpointSource
from ..controllers.mirroring import check_endpoints, is_endpoints, mirrored_slices
from ..controllers.ownership import CONTROLLER_LABELS
from ..manifests.base import Manifest
from ..manifests.manifests import Manifests, ObjectEdit, valid_evaluated
from ..manifests.objects import ApiObject, RejectedField, key_of, spec_of
from ..manifests.store import ObjectStore, slices_by_service
from ..remarks.harmless import EVALUATED_FIELDS
from .controllers import Controllers
from .earlier_pods import EarlierPods


class EarlierState(NamedTuple):
    """The objects of a cluster that runs the base."""

    items: list[Any]
    #: The objects of the base that the cluster's objects lack, or have in another state.
    applied: Sequence[ObjectKey] = ()
    #: The Services of the base that are missing, and whose Pods are unknown.
    missing: Collection[ObjectKey] = ()
    #: What each new address or node port stands for.
    placeholders: Mapping[str, str] = MappingProxyType({})


def earlier_state(items: list[Any], manifests: Manifests, is_current: bool) -> EarlierState:
    """Return the objects after the base is applied. ``items`` is not modified. ``is_current``: it is from the API."""
    # The API is asked only for the Pods that the change needs.
    namespaces = manifests.namespaces
    base = [manifest for manifest in manifests.base if not is_current or manifest.key.namespace in namespaces]
    return _Update(items, manifests, base, is_current).run() if base and namespaces else EarlierState(items)


class _Update:
    """Applies a base. A manifest that the API server would reject has never reached the cluster, and is skipped."""

    def __init__(self, items: list[Any], manifests: Manifests, base: Sequence[Manifest], is_current: bool) -> None:
        self._items, self._base, self._store, self._is_current = items, base, ObjectStore(items), is_current
        self._kinds_read, self._known_pods = kinds_read(items), ClusterPods.of(items)
        self._controllers = Controllers(self._store, self._known_pods, [], [])
        reserved = [value for manifest in (*manifests.base, *manifests.applied) if manifest.key.kind == "Service"
                    for value in claimed_values(manifest.body)]
        self._allocator = Allocator.of(self._store, items, reserved)
        self._edits: list[ObjectEdit] = []
        self._missing: set[ObjectKey] = set()
        #: Whether something has shown that the objects are older than the base.
        self._is_old = False

    def run(self) -> EarlierState:
        """Return the result."""
        evaluated = list(valid_evaluated(self._base))
        rejected = [manifest for manifest in evaluated if not self._apply(manifest)]
        # A node port can move from one Service to another.
        for manifest in rejected:
            if not self._apply(manifest) and manifest.key.kind == "Service":
                self._apply(self._without_taken_values(manifest))
        self._edits += self._endpoints_edits()
        pods = EarlierPods(self._store, self._known_pods, self._base)
        if not self._edits and not pods.differ:
            return EarlierState(self._items, missing=self._missing)
        self._is_old = True
        for manifest in evaluated:
            if manifest.key.kind == "Service" and manifest.key not in self._store.replaced:
                self._apply(manifest)
        return self._with_controllers(pods)

    def _with_controllers(self, pods: EarlierPods) -> EarlierState:
        """Let the Pods and the slices follow the stored objects."""
        workloads = pods.edits()
        applied = list(dict.fromkeys(edit.key for edit in (*self._edits, *workloads)))
        leftovers = [ObjectEdit(key, "v1", "", pod, None, is_evaluated=True) for key, pod in pods.leftovers().items()]
        self._store.replaced.update(dict.fromkeys(edit.key for edit in leftovers))
        self._controllers.run([*self._edits, *leftovers, *workloads],
                              [manifest for manifest in self._base if is_endpoints(manifest.body)],
                              {edit.key: edit.file for edit in self._edits if edit.is_evaluated}, set())
        return EarlierState(self._store.with_replacements(self._store.replaced), applied, self._missing,
                            {**self._allocator.placeholders, **self._controllers.new_pods.placeholders})

    def _apply(self, manifest: Manifest) -> bool:
        """Store an object if it differs. Return False if the API server would reject it."""
        key, live = manifest.key, self._store.get(manifest.key)
        if live is None and not self._can_create(manifest):
            return True
        try:
            stored = self._stored(manifest, live)
        except RejectedField:
            return False
        if live and not _differs(live, stored):
            return True
        needs_pods = key.kind == "Service" and EndpointSource.of(stored) not in (None, EndpointSource.of(live))
        if needs_pods and not self._known_pods.misses_none_in(key.namespace):
            self._missing.update(() if live else [key])
            return True
        if live is None and key.kind == "Pod":
            stored = self._controllers.new_pods.running(key, stored, manifest.written)
        self._store.replaced[key] = stored
        self._edits.append(ObjectEdit(key, manifest.body["apiVersion"], manifest.file, live, stored, is_evaluated=True))
        return True

    def _can_create(self, manifest: Manifest) -> bool:
        """Return whether the objects would include this one if it existed."""
        key = manifest.key
        if key.kind == "Pod":
            return self._known_pods.misses_none_in(key.namespace) and EarlierPods.keeps_running(manifest.written)
        return key.kind in ("Service", "EndpointSlice") or (key.kind in self._kinds_read and key.kind != "Node")

    def _stored(self, manifest: Manifest, live: ApiObject | None) -> ApiObject:
        """Return the object that the base has led to. Raises ``RejectedField``."""
        if live:
            previous = recorded_manifest(manifest, live)
            if previous is not None and not self._is_current and not _differs(previous, manifest.body):
                # The export is not older than the base. What others have changed since is a part of the cluster.
                return live
            with suppress(RejectedField):
                stored = self._checked(manifest, intended_object(manifest, previous or self._guessed(live), live), live)
                if previous is not None or not _differs(live, stored):
                    return stored
            # Nothing tells which fields an earlier manifest has set, so all of them give way to the base.
            with suppress(RejectedField):
                return self._checked(manifest, intended_object(manifest, {"spec": spec_of(live)}, live), live)
        # An object whose immutable fields differ was created again.
        return self._checked(manifest, intended_object(manifest, {}, {}), None)

    def _guessed(self, live: ApiObject) -> ApiObject:
        """Return a previous manifest for an object without a record. An old selector can have more keys."""
        selector = mapping_in(spec_of(live), "selector") if self._is_old else {}
        written = {name: value for name, value in selector.items() if name not in CONTROLLER_LABELS}
        return {"spec": {"selector": written}} if written else {}

    def _checked(self, manifest: Manifest, requested: ApiObject, live: ApiObject | None) -> ApiObject:
        if manifest.key.kind == "Service":
            return stored_service(manifest.key, requested, live, self._allocator, [])
        # Calico's objects must all have the same one of its two API groups.
        other = live or next(iter(self._store.original(manifest.key.kind).values()), requested)
        stored = stored_object(manifest, requested, live, [])
        return {**stored, "apiVersion": other.get("apiVersion") or manifest.body["apiVersion"]}

    def _endpoints_edits(self) -> Iterator[ObjectEdit]:
        """Yield the Endpoints objects whose copies differ."""
        slices = slices_by_service(self._store.original("EndpointSlice"))
        for manifest in self._base:
            if is_endpoints(manifest.body) and manifest.body.get("subsets"):
                key = manifest.key._replace(kind="Service")
                with suppress(RejectedField):
                    check_endpoints(manifest.body)
                    copies = mirrored_slices(key, self._store.get(key), manifest.body)
                    if copies and _targets(copies) != _targets(list(slices.get(key, {}).values())):
                        yield ObjectEdit(manifest.key, "v1", manifest.file, None, manifest.body)

    def _without_taken_values(self, manifest: Manifest) -> Manifest:
        """Return a Service without the addresses and node ports that another one has. Either of them can be live."""
        taken = {value for value in claimed_values(manifest.body)
                 if self._allocator.owner(value) not in (None, manifest.key)}
        spec = {name: value for name, value in spec_of(manifest.body).items()
                if name == "ports" or taken.isdisjoint(claimed_values({"spec": {name: value}}))}
        spec["ports"] = [{name: value for name, value in port.items() if name != "nodePort" or value not in taken}
                         for port in mappings_among(spec.get("ports"))]
        return manifest._replace(body={**manifest.body, "spec": spec})


def _differs(old: ApiObject, new: ApiObject) -> bool:
    """Return whether two states of an object differ, apart from labels and annotations that nothing depends on."""
    before, after = (comparable({**item, "apiVersion": None, "status": None}) for item in (old, new))
    key = key_of(new)
    is_evaluated = EVALUATED_FIELDS.get(key.kind if key else "")
    return any(not path.startswith("metadata.") or is_evaluated is None
               or is_evaluated(path.replace("[", ".", 1).removesuffix("]"))
               for path in {*before, *after} if before.get(path) != after.get(path))


def _targets(slices: Sequence[ApiObject]) -> set[str]:
    return {f"{endpoint.get('addresses')} {port.get('name') or ''} {port.get('port')}" for item in slices
            for endpoint in mappings_among(item.get("endpoints")) for port in mappings_among(item.get("ports"))}
