# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes the Pods that do not exist yet: chooses their nodes, and gives them placeholders as addresses."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from typing import Any

from ....module_utils.cluster.lenient import mappings_among, value_at
from ...common.cluster.object_key import ObjectKey
from ..apply.allocation import EXAMPLE_RANGES, family_name, highest_first, networks_among
from ..apply.other_kinds import floating_ips
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.store import ObjectStore
from ..manifests.templates import Workload
from .endpoints import pod_addresses
from .hints import is_ready

#: The length of the prefix of Calico's blocks. The ranges of nodes in other networks are larger.
_BLOCK = {"IPv4": 26, "IPv6": 122}
_LAST_RESORT = [*EXAMPLE_RANGES.values(), *networks_among(["198.18.0.0/15", "2001:db8:fffe::/64"])]


class NewPods:
    """Stands for the scheduler and the address management of the pod network."""

    def __init__(self, store: ObjectStore, notes: list[str]) -> None:
        self._store, self._notes = store, notes
        #: What each address stands for.
        self.placeholders: dict[str, str] = {}
        self._candidates: dict[tuple[str, str], Iterator[str]] = {}

    def with_floating_ips(self, key: ObjectKey, pod: ApiObject, written: ApiObject | None) -> ApiObject:
        """Return a new Pod with addresses to which its floating IPs can lead. An export keeps those in its status.

        ``written``: its whole manifest, which has the ports.
        """
        if workload := Workload.of(written):
            pod = {**pod, "spec": {**workload.network, **spec_of(pod)}}
        families = sorted({family_name(address) for address in floating_ips(pod)})
        if not families or any(pod_addresses(pod)):
            return pod
        if not spec_of(pod).get("nodeName"):
            self._notes.append(f"{key.title} has no node yet, so the rules of its floating IPs are not shown")
            return pod
        networks = [*networks_among(self._pool_cidrs()), *_LAST_RESORT]
        return _running(pod, [self._take(key, highest_first(networks, family)) for family in families])

    def running(self, key: ObjectKey, pod: ApiObject, written: ApiObject | None) -> ApiObject:
        """Return a Pod of a manifest as if it had been scheduled and started. ``written``: the whole manifest."""
        workload = Workload({"kind": "Pod"}, written or pod)
        node = spec_of(pod).get("nodeName") or next(iter(self.nodes_for(workload.node_selector)), "")
        return self.started(key, {**pod, "spec": {**workload.network, **spec_of(pod), "nodeName": node}})

    def started(self, key: ObjectKey, pod: ApiObject) -> ApiObject:
        """Return a ready Pod with an address of each family that pods have."""
        node = str(spec_of(pod).get("nodeName") or "")
        if spec_of(pod).get("hostNetwork") and (addresses := self._node_addresses(node)):
            return _running(pod, addresses)
        return _running(pod, [self._take(key, self._on_node(node, family)) for family in self._families])

    def nodes_for(self, selector: dict[str, Any]) -> list[str]:
        """Return the nodes that a ``nodeSelector`` allows, the ready ones first.

        Each real Node has labels, so one without any can have those of the selector.
        """
        if not self._nodes:
            return [""]
        return [name for name, node in self._nodes.items()
                if not labels_of(node) or selector.items() <= labels_of(node).items()]

    def _take(self, key: ObjectKey, candidates: Iterator[str]) -> str:
        address = next(address for address in candidates
                       if address not in self._used and address not in self.placeholders)
        self.placeholders[address] = f"the address of the pod {key.full_name}"
        return address

    def _on_node(self, node: str, family: str) -> Iterator[str]:
        """Return the addresses for a node. Those beside its pods come first, because routes to them exist."""
        if (node, family) not in self._candidates:
            blocks = dict.fromkeys(networks_among([f"{address}/{_BLOCK[family_name(address)]}"
                                                   for address in self._addresses_by_node[node]]))
            ranges = self._pool_cidrs() or spec_of(self._nodes.get(node)).get("podCIDRs")
            self._candidates[node, family] = highest_first([*blocks, *networks_among(ranges), *_LAST_RESORT], family)
        return self._candidates[node, family]

    def _node_addresses(self, node: str) -> list[str]:
        entries = mappings_among(value_at(self._nodes.get(node), "status", "addresses"))
        addresses = [str(entry.get("address")) for entry in entries if entry.get("type") == "InternalIP"]
        return sorted({family_name(address): address for address in reversed(addresses)}.values(), key=family_name)

    def _pool_cidrs(self) -> list[object]:
        return [pool.get("cidr") for pool in map(spec_of, self._store.current("IPPool").values())
                if not pool.get("disabled") and "Workload" in (pool.get("allowedUses") or ["Workload"])]

    @cached_property
    def _nodes(self) -> dict[str, ApiObject]:
        nodes = sorted(self._store.current("Node").items(), key=lambda pair: (not is_ready(pair[1]), pair[0]))
        return {key.name: node for key, node in nodes}

    @cached_property
    def _used(self) -> set[str]:
        pods = (*self._store.original("Pod").values(), *self._store.current("Pod").values())
        return {*(address for pod in pods for address in pod_addresses(pod)),
                *(address for node in self._nodes for address in self._node_addresses(node))}

    @cached_property
    def _addresses_by_node(self) -> dict[str, list[str]]:
        addresses: dict[str, list[str]] = defaultdict(list)
        for pod in self._store.original("Pod").values():
            if not spec_of(pod).get("hostNetwork"):
                addresses[str(spec_of(pod).get("nodeName"))].extend(pod_addresses(pod))
        return addresses

    @cached_property
    def _families(self) -> list[str]:
        """The families of pods and pools; both if there are none. The input can have the Pods of one namespace only."""
        ranges = [*self._pool_cidrs(), *(network for node in self._nodes.values()
                                         for network in networks_among(spec_of(node).get("podCIDRs")))]
        addresses = [address for of_node in self._addresses_by_node.values() for address in of_node]
        return sorted({family_name(str(value)) for value in (*addresses, *ranges)} or _BLOCK)


def _running(pod: ApiObject, addresses: list[str]) -> ApiObject:
    return {**pod, "status": {"podIP": addresses[0], "podIPs": [{"ip": address} for address in addresses],
                              "conditions": [{"type": "Ready", "status": "True"}]}}
