# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All states that the objects of a cluster had during a period, and the comparison of a node with them."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import Comparison
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, markers
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS, cluster_for
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import Cluster
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import Dataplane
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import Detection
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RunResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit.change_log import LIST, Key, LogEntry, key_of

_SERVICE_KINDS = ("Service", "EndpointSlice")
_SERVICE_LABEL = "kubernetes.io/service-name"

Objects = dict[Key, Any]


class Window:
    """The states since a moment."""

    def __init__(self, snapshot: Sequence[Any], changes: Sequence[LogEntry], start: float) -> None:
        # A kind stays known when its last object is deleted.
        objects = {key_of(item): item for item in (*snapshot, *markers(kinds_read(snapshot)))}
        objects.update((one.key, one.value) for one in changes if one.time < start)
        #: The successive states of the objects with the same owner and kind. See :func:`_group`.
        self._states: dict[tuple[str, str], list[Objects]] = defaultdict(lambda: [{}])
        for key, item in objects.items():
            if item:
                self._states[_group(item)][0][key] = item
        #: The services that may have had further states. An empty name stands for all other objects.
        self.incomplete: set[str] = set()
        for change in (one for one in changes if one.time >= start):
            for group in {_group(item) for item in (objects.get(change.key), change.value) if item}:
                state = {key: item for key, item in self._states[group][-1].items() if key != change.key}
                if change.value and _group(change.value) == group:
                    state[change.key] = change.value
                self._states[group].append(state)
                if change.how == LIST:
                    self.incomplete.add(group[0])
            objects[change.key] = change.value
        #: The services that had several states.
        self._changed = {name for (name, _kind), states in self._states.items() if name and len(states) > 1}
        self._unchanged = [item for (name, _kind), states in self._states.items() if name and name not in self._changed
                           for item in states[0].values()]

    def compare(self, comparison: Comparison, node: NodeState) -> RunResult:
        """Return the result for a state that the node matches. If there is none, return that for the nearest one."""
        is_proxy = comparison.module is KUBE_NAT_CHAINS
        results = []
        for others in self._other_objects(comparison, node):
            results.append(comparison._replace(objects=others).compare(
                node, self._nearest if is_proxy else None, self._all_states))
            if not results[-1].changed and not results[-1].error:
                return results[-1]
        return results[0]

    def diagnose(self, comparison: Comparison, node: NodeState, result: RunResult) -> list[Finding]:
        """Diagnose the node with the endpoints that did not change. The pods of others may have had no network."""
        objects = []
        for (_name, kind), states in self._states.items():
            for key, item in states[-1].items():
                if kind == "EndpointSlice" and len(states) > 1:
                    item = {**item, "endpoints": [one for one in item.get("endpoints") or () if all(
                        one in (state.get(key, {}).get("endpoints") or ()) for state in states)]}
                objects.append(item)
        return comparison._replace(objects=objects).diagnose(node, result, self._changed)

    def _other_objects(self, comparison: Comparison, node: NodeState) -> Iterator[list[Any]]:
        """Yield the states of all objects that belong to no service, the newest first."""
        own = ("Node", "", comparison.params.node_name or node.hostname())
        last = None
        for state in reversed(self._states["", ""]):
            # Each comparison of all services takes long, so skip changes that kube-proxy ignores.
            relevant = state if comparison.module is not KUBE_NAT_CHAINS else {
                key: item for key, item in state.items() if key == own or key[0] in ("ConfigMap", "ServiceCIDR")}
            if relevant != last:
                yield list(state.values())
            last = relevant

    def _states_of(self, name: str) -> list[list[Any]]:
        return [[*service.values(), *slices.values()] for service, slices in itertools.product(
            *(reversed(self._states[name, kind]) for kind in _SERVICE_KINDS))]

    def _all_states(self, found: Detection[ProxyParams], warnings: list[str]) -> tuple[Cluster, list[list[list[Any]]]]:
        """Return the cluster with the services that have not changed, and the states of the others."""
        objects = [*(found.objects or ()), *self._unchanged]
        return (cluster_for(replace(found.params, allow_empty=True), objects, warnings),
                list(map(self._states_of, self._changed)))

    def _nearest(self, found: Detection[ProxyParams], context: RunContext) -> Dataplane:
        """Return kube-proxy's rules with each service in the state that is nearest to its rules on the node.

        kube-proxy updates each address family at another time, and learns of a Service and of its EndpointSlices in
        any order.
        """
        others, families = found.objects or (), context.families()
        own = [item for item in others if key_of(item) == ("Node", "", found.params.node_name)]
        chosen: dict[str, list[Any]] = {family: [] for family in families}
        for name in sorted(self._changed):
            states = self._states_of(name)
            rules = [KUBE_NAT_CHAINS.build(replace(found.params, allow_empty=True), [*own, *state], context)
                     for state in states]
            for family in families:
                distances = [(lacks, -has) for lacks, has in (one.coverage(context, family) for one in rules)]
                chosen[family] += states[distances.index(min(distances))]
        whole = {family: KUBE_NAT_CHAINS.build(replace(found.params, allow_empty=True), [
            *others, *_of_family([*self._unchanged, *objects], family)], context) for family, objects in chosen.items()}
        dataplane = whole[families[0]]
        for family in families[1:]:
            dataplane = dataplane.with_family(family, whole[family])
        return dataplane


def _of_family(objects: Iterable[Any], family: str) -> Iterable[Any]:
    """Return each object once, without the EndpointSlices of other families."""
    return {key_of(item): item for item in objects if str(item.get("addressType", family)).lower() == family}.values()


def _group(item: Mapping[str, Any]) -> tuple[str, str]:
    """Return the service that an object belongs to, and its kind. Both are empty for other objects."""
    kind, namespace, name = key_of(item)
    if kind not in _SERVICE_KINDS:
        return "", ""
    if kind != "Service":
        name = (item["metadata"].get("labels") or {}).get(_SERVICE_LABEL, "")
    return f"{namespace or 'default'}/{name}", kind
