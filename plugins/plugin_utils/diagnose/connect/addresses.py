# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which addresses belong to the cluster. Anybody who may write an EndpointSlice can put any address into it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ....module_utils.cluster.workloads import Pod
from ....module_utils.diagnosis.networks.all_cnis import pools_in
from ....module_utils.kube_proxy.objects.cluster import Node
from ....module_utils.sender.limits import NetworkAddresses, is_forbidden


def enabled_pools(items: Sequence[Any]) -> list[str]:
    """Return the networks from which Calico gives addresses to pods. A disabled pool can stand for outside hosts."""
    return [pool.network for pool in pools_in(items) if not pool.is_disabled]


class OwnAddresses:
    """The addresses of the nodes and pods of a cluster."""

    def __init__(self, nodes: Mapping[str, Node], pools: Sequence[str], pods: Iterable[Pod]) -> None:
        self._nodes, self._pools = nodes, pools
        self._pod_addresses: dict[str, list[str]] = {}
        for pod in pods:
            if not pod.is_host_network:
                self._pod_addresses.setdefault(pod.node, []).extend(pod.addresses)
        self._of_nodes = NetworkAddresses(address for node in nodes.values() for address in node.addresses)
        self._of_pods = NetworkAddresses([*pools, *(cidr for node in nodes.values() for cidr in node.pod_cidrs),
                                          *(address for own in self._pod_addresses.values() for address in own)])

    def is_pod(self, address: str) -> bool:
        """Return whether a Pod has an address, or a pod CIDR or pool contains it and no node has it."""
        return address in self._of_pods and address not in self._of_nodes and not is_forbidden(address)

    def is_own(self, address: str) -> bool:
        """Return whether an address is that of a pod or a node."""
        return (address in self._of_pods or address in self._of_nodes) and not is_forbidden(address)

    def pod_networks(self, node: str) -> list[str]:
        """Return the networks and addresses that pods on a node can have."""
        networks = [*self._pools, *self._nodes[node].pod_cidrs]
        covered = NetworkAddresses(networks)
        return [*networks, *(address for address in self._pod_addresses.get(node, ()) if address not in covered)]
