# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All states that the objects of a cluster had during a period."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any

from ..cluster.kinds import kinds_read, markers
from .changes import LIST, SERVICE_KINDS, Key, LogEntry, key_of, service_of

#: The states of one service, the newest first. Each is a list of its Service and its EndpointSlices.
States = Sequence[Sequence[Any]]


class Window:
    """The states since the time ``start``."""

    def __init__(self, snapshot: Sequence[Any], changes: Sequence[LogEntry], start: float) -> None:
        # A kind stays known when its last object is deleted.
        objects = {key_of(item): item for item in (*snapshot, *markers(kinds_read(snapshot)))}
        objects.update((change.key, change.value) for change in changes if change.time < start)
        #: The successive states of the objects with the same service and kind. See :func:`_group`.
        self._states: dict[tuple[str, str], list[dict[Key, Any]]] = defaultdict(lambda: [{}])
        for key, item in objects.items():
            if item:
                self._states[_group(item)][0][key] = item
        #: The services that may have had further states. An empty name stands for all other objects.
        self.incomplete: set[str] = set()
        for change in changes:
            if change.time >= start:
                self._add_states(change, objects.get(change.key))
                objects[change.key] = change.value
        #: The services that had several states.
        self.changing = {name: self._states_of(name) for name in self._changed_services()}

    def _add_states(self, change: LogEntry, previous: Any) -> None:
        """Add a state to the group that an object was in, and to the one that it is in now."""
        for group in {_group(item) for item in (previous, change.value) if item}:
            state = {key: item for key, item in self._states[group][-1].items() if key != change.key}
            if change.value and _group(change.value) == group:
                state[change.key] = change.value
            self._states[group].append(state)
            if change.how == LIST:
                self.incomplete.add(group[0])

    def _changed_services(self) -> list[str]:
        return sorted({name for (name, _kind), states in self._states.items() if name and len(states) > 1})

    def _states_of(self, name: str) -> States:
        # kube-proxy learns of a Service and of its EndpointSlices in any order.
        pairs = itertools.product(*(reversed(self._states[name, kind]) for kind in SERVICE_KINDS))
        return [[*service.values(), *slices.values()] for service, slices in pairs]

    @cached_property
    def unchanged(self) -> list[Any]:
        """The Services and EndpointSlices of the services that had only one state."""
        return [item for (name, _kind), states in self._states.items() if name and name not in self.changing
                for item in states[0].values()]

    def other_objects(self, proxy_node: str | None = None) -> Iterator[list[Any]]:
        """Yield the states of all objects that belong to no service, the newest first.

        ``proxy_node``: skip the changes that kube-proxy on this node ignores, because each comparison takes long.
        """
        last = None
        for state in reversed(self._states["", ""]):
            relevant = state if proxy_node is None else {
                key: item for key, item in state.items()
                if key == ("Node", "", proxy_node) or key[0] in ("ConfigMap", "ServiceCIDR")}
            if relevant != last:
                yield list(state.values())
            last = relevant

    def with_lasting_endpoints(self) -> list[Any]:
        """Return the newest objects without the endpoints that have changed. Their pods may have had no network."""
        objects = []
        for (_name, kind), states in self._states.items():
            for key, item in states[-1].items():
                if kind == "EndpointSlice" and len(states) > 1:
                    item = {**item, "endpoints": [endpoint for endpoint in item.get("endpoints") or () if all(
                        endpoint in (state.get(key, {}).get("endpoints") or ()) for state in states)]}
                objects.append(item)
        return objects

    def first_objects(self, services: Iterable[str]) -> list[Any]:
        """Return the objects that these services had at the start."""
        return [item for name in services for kind in SERVICE_KINDS for item in self._states[name, kind][0].values()]


def _group(item: Mapping[str, Any]) -> tuple[str, str]:
    """Return the service that an object belongs to, and its kind. Both are empty for other objects."""
    service = service_of(item)
    return service, item["kind"] if service else ""
