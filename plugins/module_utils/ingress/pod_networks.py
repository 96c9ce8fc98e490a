# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the networks that a run newly counts as those of pods from the ones that only open the filter.

For example, a node joins with 10.244.3.0/24, and somebody sets ``pod_networks`` to 10.0.0.0/8. A Node shows the pods in
the first network. The second one has only pods that got in before, so it lets in nobody but clients outside.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any

from ..cluster.inside import ClusterAddresses, FoundInside, pod_cidrs
from ..cluster.lenient import list_or_empty, mappings_among
from ..inside.networks import local_pods
from ..netfilter.kernel.routes import BIRD_PROTOCOL, FELIX_PROTOCOL, Route
from ..netfilter.nftables.own_table import INGRESS_MODULE, inner_addresses
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..trace.model.ranges import Ranges, intersect, subtract, union
from ..trace.model.values import network_ranges
from .filter_change import FamilyChange
from .options import FilterInput

#: The links of the routes that a CNI makes for pods and for the networks of other nodes.
_CNI_LINKS = ("cali", "cni", "tunl0", "flannel", "vxlan.calico", "vxlan-v6.calico", "kube-bridge", "cilium_")


def whole_networks(objects: Sequence[Any], given: Iterable[object] | None, found: FoundInside | None) -> Sequence[str]:
    """Return the networks of pods as their sources name them, before the subnets of the nodes are cut out."""
    return ClusterAddresses.of(objects, given, found and found._replace(subnets=())).pods


class PodNetworkChange:
    """How the networks of pods change in one family. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, change: FamilyChange, given: FilterInput,
                 last_pods: Callable[[], Iterable[str]]) -> None:
        """``last_pods``: returns the networks of pods that the last run had."""
        self._node, self._change, self._given, self._last_pods = node, change, given, last_pods

    def _ranges(self, texts: Iterable[str]) -> Ranges:
        return union(network_ranges(text) for text in texts
                     if family_of(text.partition("/")[0]) == self._change.host.family)

    @cached_property
    def without_pods(self) -> dict[str, Ranges]:
        """The new networks that only a variable or an unused pool names, each with its addresses that were outside."""
        change, family = self._change, self._change.host.family
        inside = self._given.inside.in_family(family)
        if not (change.last and change.new):
            return {}
        written = inner_addresses(change.old_part, INGRESS_MODULE)[0]
        if not subtract(self._ranges(inside.pods), self._ranges(written)):
            return {}
        old = [*written, *self._last_pods()]
        known = union([self._ranges([*old, *inside.nodes]), self._pods])
        # A wider network proves nothing with the pods of the one that it replaces.
        new_pods = subtract(self._pods, union(ranges for ranges in (self._ranges([text]) for text in old)
                                              if subtract(ranges, self._pods)))
        options, objects = self._given.options, self._given.objects
        real = [network for network in whole_networks(objects, (), options.inside)
                if intersect(self._ranges([network]), new_pods)]
        unknown = subtract(self._ranges(inside.pods), union([known, self._ranges(real)]))
        return {network: outside for network in whole_networks(objects, options.pod_networks, options.inside)
                if (outside := intersect(self._ranges([network]), unknown))}

    def kept_out(self) -> Ranges:
        """Return the pods and nodes that this node still shows, but that no longer count as inside."""
        if not (lost := self._change.lost_inside):
            return ()
        # A static route can stay after its node has left.
        gateways = (gateway for route in self._routes if _is_of_cni(route) for gateway, _link in route.next_hops)
        return intersect(lost, union([self._pods, self._ranges(filter(None, gateways))]))

    @cached_property
    def _routes(self) -> list[Route]:
        nodes = set(self._given.inside.nodes)
        routes = self._node.read(NETWORK).routes.get(self._change.host.family, ()) if self._node.has(NETWORK) else ()
        return [route for route in routes
                if not route.network.endswith("/0") and (_is_of_cni(route) or route.gateway in nodes)]

    @cached_property
    def _pods(self) -> Ranges:
        """The addresses of pods, and the networks that single nodes have for theirs."""
        options, objects = self._given.options, self._given.objects
        hosts = options.inside.hosts.values() if options.inside else ()
        return self._ranges([
            *(address for pod in local_pods(self._node) for address in pod), *pod_cidrs(objects),
            *(options.run_addresses or {}).get("pods", ()), *(route.network for route in self._routes),
            *(network for host in hosts for network in host.pods), *self._endpoints()])

    def _endpoints(self) -> Iterator[str]:
        """Yield the addresses of the pods behind Services. External endpoints have no Node."""
        nodes = set(self._given.inside.nodes)
        for item in mappings_among(list(self._given.objects)):
            for endpoint in mappings_among(item.get("endpoints")) if item.get("kind") == "EndpointSlice" else ():
                if endpoint.get("nodeName"):
                    yield from set(map(str, list_or_empty(endpoint.get("addresses")))) - nodes


def _is_of_cni(route: Route) -> bool:
    if route.protocol == FELIX_PROTOCOL:
        return route.type != "throw"
    is_block = route.protocol == BIRD_PROTOCOL and route.network.endswith(("/26", "/122"))
    return is_block or any(name.startswith(_CNI_LINKS) for name in route.interfaces)
