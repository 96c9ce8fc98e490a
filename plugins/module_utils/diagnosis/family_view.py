# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the model of the pod network and the CNIs know about a node: its state, and which addresses are pods."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

from ..cluster.workloads import WORKLOADS, Workloads
from ..kube_proxy.objects.cluster import Cluster
from ..kube_proxy.options import ProxyOptions
from ..netfilter.kernel.routes import Route
from ..netfilter.model import IPV6
from ..node_state.state import NodeState
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import Ranges, contains, intersect, single, union
from ..trace.model.routing import RECEIVED, UNICAST
from ..trace.model.values import network_ranges


class FamilyView(ABC):
    """A node and its cluster in one address family. ``NodeView`` adds its services and its pod network."""

    def __init__(self, state: NodeState, rules: RuleSet, cluster: Cluster, options: ProxyOptions,
                 pools: Iterable[str], objects: Sequence[Any]) -> None:
        """``pools``: networks of pods besides those in the Nodes.

        ``objects``: those of the cluster, with at least the Nodes and the CNI's pools and blocks that were read.
        """
        self.objects = objects
        self.state, self.rules, self.cluster, self.options = state, rules, cluster, options
        self.family, self.node_name = rules.family, options.node_name
        self.node_addresses = self.addresses(text for node in cluster.nodes.values() for text in node.addresses)
        #: The networks of pods that objects of the cluster name.
        self.assigned = self.addresses([*pools, *(text for node in cluster.nodes.values() for text in node.pod_cidrs)])
        configured = self.addresses(options.cidrs)
        self.pod_networks = union([self.assigned, () if intersect(configured, self.node_addresses) else configured])
        #: The addresses that are no pods.
        self.hosts = union([self.node_addresses, rules.local])

    def addresses(self, texts: Iterable[str]) -> Ranges:
        """Return the addresses of those networks that belong to the family."""
        networks = []
        for text in texts:
            if (":" in text) == (self.family == IPV6):
                with suppress(ValueError):
                    networks.append(network_ranges(text))
        return union(networks)

    @cached_property
    def workloads(self) -> Workloads:
        """The pods of this node and their policies, as they were before the node was read. See ``Workloads.kinds``."""
        workloads = self.state.read(WORKLOADS)
        return workloads if workloads.node == self.node_name else Workloads()

    @property
    @abstractmethod
    def pod_endpoints(self) -> dict[int, str]:
        """The node of each pod that this node delivers to, by address."""

    @cached_property
    def pod_routes(self) -> list[Route]:
        """The routes that lead to pods, except default routes."""
        elsewhere = [single(address) for address in self.pod_endpoints if not contains(self.pod_networks, address)]
        pods = union([self.pod_networks, *elsewhere])
        routes = self.rules.routing.routes if self.rules.routing else ()
        return [route for route in routes if route.type not in RECEIVED and not route.network.endswith("/0")
                and intersect(network_ranges(route.network), pods)]

    @cached_property
    def pod_gateways(self) -> Ranges:
        """The gateways of the routes to pods."""
        return self.addresses({route.gateway for route in self.pod_routes if route.gateway and route.type == UNICAST})
