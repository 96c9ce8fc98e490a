# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which of the networks that a node shows are those of pods.

===========================================  ==========================================================================
source                                       a network counts
===========================================  ==========================================================================
Calico's pools                               if it has pods. Unless its IPPool gives no addresses, also with
                                             ``natOutgoing``, or if it has counted before
kube-proxy's cluster CIDR                    unless a node has its address in it
the rules of a known CNI                     always
the key ``from`` of an egress entry          if it is larger than a known network in it, has no node, and is not a whole
                                             private range
any other exemption from masquerading        if it is the smallest around pods for which no network of the whole
                                             cluster is known, has no node, and is not a whole private range
===========================================  ==========================================================================

A source that shows nothing is unknown: the node has just started, somebody has flushed it, or its last pod has taken
the rules along. It keeps the networks of the last run, until the node has pods and none of them is in these.

The subnets of the nodes are cut out of all these networks, because Calico's default pool contains most home networks.
Only the parts of a subnet that are routed to pods stay, and a subnet in which the pods themselves are neighbours.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_interface
from itertools import filterfalse
from typing import Any, NamedTuple

from ..cluster.inside import ClusterAddresses, closed_pools, networks_among, pod_cidrs, subnets_of_cni
from ..cluster.node_addresses import fixed_addresses
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.routes import BIRD_PROTOCOL, FELIX_PROTOCOL, Route
from ..netfilter.nftables.spelling import networks_without
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..pods.local import LOCAL_PODS
from ..trace.model.ranges import intersect, subtract, union
from ..trace.model.values import network_ranges
from .host_addresses import host_addresses, uplinks_of
from .links import POD_LINKS
from .programs import ShownNetworks, read_shown

#: The sources, as the last-applied configuration names them.
POOLS, PROXY, CNI, CNI_OF_NODES, EXEMPTION = "pools", "kube-proxy", "cni", "cni of nodes", "exemption"
ENTRIES = "entries"
#: ip-masq-agent exempts these by default, and many operators do.
_PRIVATE_RANGES = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fd00::/8")
BLOCK_SIZES = ("/26", "/122")


def covers(networks: Iterable[str], inner: str) -> bool:
    """Return whether some networks have all of an address or a network."""
    is_ipv6 = ":" in inner
    return not subtract(network_ranges(inner), union(network_ranges(text) for text in networks
                                                     if (":" in text) == is_ipv6))


def local_pods(node: NodeState) -> list[Sequence[str]]:
    """Return the addresses of each pod of a node. Other namespaces can be routers or containers."""
    with suppress(NetfilterError):
        return [pod.addresses for pod in node.read(LOCAL_PODS) if pod.uid or pod.name]
    return []


class PodEvidence(NamedTuple):
    """What a run knows besides the rules of the node."""

    objects: Sequence[Any] = ()
    #: The option ``pod_networks``.
    given: Sequence[str] = ()
    #: The addresses of the other nodes, and of some exported pods.
    nodes: Sequence[str] = ()
    pods: Sequence[str] = ()
    #: The networks in the key ``from`` of egress entries.
    senders: Sequence[str] = ()


class NodeNetworks:
    """The networks of pods on one node, in one family. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, family: str, evidence: PodEvidence) -> None:
        self._node, self._family, self._evidence = node, family, evidence
        network = node.read(NETWORK)
        self._routes = [route for route in network.routes.get(family, ()) if not route.network.endswith("/0")]
        self._own_pods = self._in_family(address for pod in local_pods(node) for address in pod)
        #: A further address of a pod, as from Multus, is often one in the subnet of the nodes.
        self._only_addresses = [addresses[0] for pod in local_pods(node) if len(addresses := self._in_family(pod)) == 1]
        self._pods = [*self._own_pods, *self._in_family(evidence.pods)]
        self._nodes = self._in_family([*evidence.nodes, *host_addresses(node)])
        self._gateways = self._in_family(fixed_addresses({name: link for name, link in network.links.items()
                                                          if name.startswith(POD_LINKS)}))
        self._pod_cidrs = self._in_family(pod_cidrs(evidence.objects))
        #: :meth:`by_source` adds those that the CNI shows.
        self._of_single_nodes = self._pod_cidrs

    def by_source(self, kept: Mapping[str, Sequence[str]]) -> dict[str, list[str]]:
        """Return the networks that add something to the input. ``kept``: the result of the last run."""
        shown = read_shown(self._node, self._family)
        kept = {source: self._in_family(networks) for source, networks in kept.items()}
        closed = self._in_family(closed_pools(self._evidence.objects))
        current = {POOLS: self._pools(shown, closed, kept.get(POOLS, ())),
                   PROXY: list(filterfalse(self._has_node, shown.of_proxy)), CNI: list(shown.of_cni),
                   CNI_OF_NODES: list(shown.of_nodes)}
        for source in (PROXY, CNI, CNI_OF_NODES):
            current[source] += self._unless_shown(current[source], kept.get(source, ()))
        self._of_single_nodes = [*self._pod_cidrs, *current[CNI_OF_NODES]]
        # Healing looks for pools that are not among these.
        known = list(self._evidence.given)
        found = {POOLS: _add_new(known, current.pop(POOLS))}
        known += self._pod_cidrs
        found.update({source: _add_new(known, networks) for source, networks in current.items()})
        known += ClusterAddresses.of(self._evidence.objects).in_family(self._family).pods
        exempted = [*self._around_pods(shown.exemptions, known, kept.get(EXEMPTION, ())),
                    *self._unless_shown(shown.exemptions, kept.get(EXEMPTION, ()))]
        return {**found, EXEMPTION: _add_new(known, exempted), ENTRIES: _add_new(known, self._of_senders(known))}

    def subnets_in(self, networks: Sequence[str]) -> list[str]:
        """Return the subnets of nodes that overlap some networks, as far as they have no pods."""
        subnets = {*self._own_subnets(), *self._in_family(subnets_of_cni(self._evidence.objects))}
        networks = self._in_family(networks)
        return self.without_pods([subnet for subnet in subnets if _has_any(subnet, networks)])

    def without_pods(self, subnets: Sequence[str]) -> list[str]:
        """Return the parts of subnets that neither a route nor ``pod_networks`` gives to pods."""
        subnets = self._in_family(subnets)
        routed = [route.network for route in self._routes if route.type in ("unicast", "blackhole")
                  and _has_any(route.network, subnets)
                  and (self._leads_to_pods(route) or any(name.startswith(POD_LINKS) for name in route.interfaces))]
        parts = [*routed, *self._in_family(self._evidence.given)]
        rest = []
        for subnet in subnets:
            free = networks_without([subnet], [part for part in parts if not covers([part], subnet)])
            if not any(_has_any(network, self._only_addresses) for network in free):
                rest += free
        return sorted(set(rest))

    def _own_subnets(self) -> Iterator[str]:
        """A link without a default route or another node can be that of the pods, whatever its name is."""
        uplinks = uplinks_of(self._node)
        for name, link in self._node.read(NETWORK).links.items():
            for address in map(ip_interface, self._in_family(link.addresses)):
                if address.is_link_local or address.is_loopback or address.network.num_addresses == 1:
                    continue
                subnet, others = str(address.network), set(self._in_family(self._evidence.nodes)) - {str(address.ip)}
                is_of_pods = name.startswith(POD_LINKS) or (not _has_any(subnet, others) and (
                    covers(self._of_single_nodes, subnet) or _has_any(subnet, self._in_family(self._evidence.pods))))
                if name in uplinks or not is_of_pods:
                    yield subnet

    def _of_senders(self, known: Sequence[str]) -> list[str]:
        return [network for network in self._in_family(self._evidence.senders) if self._may_be_of_pods(network)
                and any(covers([network], text) for text in self._in_family(known))]

    def _may_be_of_pods(self, network: str) -> bool:
        return not (self._has_node(network) or any(covers([network], private) for private in _PRIVATE_RANGES))

    def of_whole_cluster(self, networks: Iterable[str]) -> list[str]:
        """Return the networks that do not belong to a single node, as far as this one can tell."""
        routed = {route.network for route in self._routes}
        return [network for network in self._in_family(networks) if network in self._evidence.given or not (
            network in self._of_single_nodes or (network in routed and _has_any(network, self._gateways)))]

    def _pools(self, shown: ShownNetworks, closed: Sequence[str], kept: Sequence[str]) -> list[str]:
        listed = {*shown.pools, *shown.masqueraded_pools}
        trusted = [*shown.masqueraded_pools, *listed.intersection(kept), *self._unless_shown(list(listed), kept)]
        return sorted({*(pool for pool in trusted if pool not in closed), *filter(self.has_pods, {*listed, *closed})})

    def has_pods(self, pool: str) -> bool:
        """Return whether a pool has pods. Calico routes each pod of the node, and each block of another node."""
        return _has_any(pool, self._pods) or any(
            route.network != pool and self._leads_to_pods(route) and covers([pool], route.network)
            for route in self._routes)

    def is_routed_to_node(self, pool: str) -> bool:
        """Return whether a whole pool lies behind another node."""
        return any(route.network == pool and route.gateway in self._nodes for route in self._routes)

    def _leads_to_pods(self, route: Route) -> bool:
        if route.protocol == FELIX_PROTOCOL and route.type != "throw":
            return True
        if route.gateway in self._nodes or any(name.startswith(("cali", "tunl0")) for name in route.interfaces):
            return True
        return route.protocol == BIRD_PROTOCOL and route.network.endswith(BLOCK_SIZES)

    def _unless_shown(self, shown: Sequence[str], kept: Sequence[str]) -> list[str]:
        """Return what a source keeps of the last run."""
        has_moved = self._own_pods and not any(_has_any(network, self._own_pods) for network in kept)
        return [] if shown or has_moved else list(kept)

    def _around_pods(self, exemptions: Sequence[str], known: Sequence[str], kept: Sequence[str]) -> Iterator[str]:
        whole = self.of_whole_cluster(known)
        possible = list(filter(self._may_be_of_pods, exemptions))
        yield from set(possible).intersection(kept)
        for anchor in {*self._pods, *self._gateways, *self._in_family(known)}:
            around = [network for network in possible if network not in known and covers([network], anchor)]
            if around and not covers(whole, anchor):
                yield max(around, key=_prefix_length)

    def _has_node(self, network: str) -> bool:
        return _has_any(network, self._nodes)

    def _in_family(self, texts: Iterable[str]) -> list[str]:
        return [text for text in texts if family_of(text.partition("/")[0]) == self._family]


def _add_new(known: list[str], networks: Iterable[str]) -> list[str]:
    """Add the networks that ``known`` does not cover, and return them. The others would only change what is stored."""
    added = []
    for network in sorted(set(networks_among(networks)), key=lambda text: (_prefix_length(text), text)):
        if not covers(known, network):
            known.append(network)
            added.append(network)
    return added


def _has_any(network: str, addresses: Iterable[str]) -> bool:
    ranges = network_ranges(network)
    return any(intersect(ranges, network_ranges(address)) for address in addresses)


def _prefix_length(network: str) -> int:
    return int(network.partition("/")[2])
