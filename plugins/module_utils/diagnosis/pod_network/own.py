# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node's own part of the pod network: its pods, their links, and what its CNI is meant to create."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import NamedTuple

from ...netfilter.kernel.routes import PAIRS, Route
from ...netfilter.model import IPV6
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import Ranges, contains, intersect, single, union
from ...trace.model.routing import UNICAST, Routing
from ...trace.model.values import address_number, network_ranges
from ..cause import UNKNOWN, Cause
from ..view import NodeView
from .facts import POD_NETWORK_RISK, WRONG_NODE_ADDRESS
from .objects import IPIP, VXLAN, WIREGUARD, CniNode

#: With a link of Cilium, kube-router, OVN, Antrea or Weave, the objects of Calico and flannel are leftovers.
_OTHER_CNIS = ("cilium_host", "kube-bridge", "ovn-k8s-mp0", "antrea-gw0", "weave")
#: The backends of flannel that give each node routes to all pods, with the names of their devices in IPv4 and IPv6.
_FLANNEL_DEVICES = {VXLAN: ("flannel.{}", "flannel-v6.{}"), IPIP: ("flannel.ipip", ""), "host-gw": ("", ""),
                    WIREGUARD: ("flannel-wg", "flannel-wg-v6")}
_CALICO_DEVICES = {VXLAN: ("vxlan.calico", "vxlan-v6.calico"), IPIP: ("tunl0", "")}


class Expected(NamedTuple):
    """A CNI that gives the node a route to some pods."""

    cni: str
    #: Kind and name of the device. Empty if the route need not use one.
    kind: str = ""
    device: str = ""


class OwnNetwork:
    """This node in one address family."""

    def __init__(self, view: NodeView, routing: Routing) -> None:
        self.view, self.routing, self.links = view, routing, routing.links
        self.has_other_cni = any(name in self.links for name in _OTHER_CNIS)
        self.published = self.node(view.node_name)
        has_calico_network = bool(view.cni.blocks) or any(pool.tunnel for pool in view.cni.pools)
        #: With Canal, flannel connects the nodes, and Calico only enforces policies.
        self.uses_flannel = self.published.flannel_backend in _FLANNEL_DEVICES and not (
            has_calico_network or self.has_other_cni)
        self.uses_calico = bool(view.cni.pools) and not (self.uses_flannel or self.has_other_cni)
        self._routes: dict[int, Route] = {}

    @cached_property
    def borders(self) -> list[int]:
        """The addresses at which another route can begin, in order."""
        rules = self.view.state.read(NETWORK).rules.get(self.view.family, ())
        networks = {*(route.network for route in self.routing.routes), *(rule["to"] for rule in rules if "to" in rule)}
        return sorted({border for text in networks for border in network_ranges(text)})

    def route_to(self, address: int) -> Route:
        """Return the route that a process on this node gets. Most other nodes have the same, so it is kept."""
        position = bisect_right(self.borders, address)
        if position not in self._routes:
            self._routes[position] = self.routing.route_to(single(address))
        return self._routes[position]

    def node(self, name: str) -> CniNode:
        """Return what a Node publishes."""
        return self.view.cni.nodes.get(name) or CniNode()

    def chosen_address(self, name: str) -> str:
        """Return the address at which the CNI reaches a node; empty if it is unknown."""
        node = self.node(name)
        return node.flannel_address if self.uses_flannel else node.calico_address if self.uses_calico else ""

    def networks_of(self, name: str) -> list[str]:
        """Return the networks from which a node gives addresses to pods, as far as they are known."""
        if self.uses_calico:
            return self.view.cni.blocks.get(name, [])
        node = self.view.cluster.nodes.get(name)
        return [text for text in (node.pod_cidrs if node else ()) if (":" in text) == (self.view.family == IPV6)]

    def expected(self, peer: str, address: int) -> Expected | None:
        """Return the CNI that must have a route to a pod of a peer; None if the gateway could be meant to know it."""
        position = int(self.view.family == IPV6)
        if self.uses_flannel:
            kind = self.published.flannel_backend
            device = _FLANNEL_DEVICES[kind][position].format(self.published.vni or 1)
            if kind == WIREGUARD and device not in self.links:
                # One device can carry both families.
                device = _FLANNEL_DEVICES[kind][0]
            return Expected("flannel", kind if device else "", device)
        pool = self.view.cni.pool_of(address) if self.uses_calico else None
        if pool is None or not pool.tunnel:
            return None
        if pool.is_cross_subnet and intersect(self.view.addresses([self.published.calico_network]),
                                              self.view.addresses([self.chosen_address(peer)])):
            return Expected("Calico")
        return Expected("Calico", pool.tunnel, _CALICO_DEVICES[pool.tunnel][position])

    @cached_property
    def endpoints(self) -> dict[str, str]:
        """The node of each ready endpoint that is a pod, by address. Its Service need not have this family."""
        view = self.view
        nodes = {endpoint.ip: endpoint.node_name for endpoints in view.cluster.endpoints[view.family].values()
                 for endpoint in endpoints if endpoint.ready and endpoint.node_name in view.cluster.nodes}
        numbers = map(address_number, nodes)
        return {address: node for (address, node), number in zip(nodes.items(), numbers)
                if contains(view.pod_networks, number) and not contains(view.hosts, number)}

    @cached_property
    def local_endpoints(self) -> list[str]:
        """The addresses of those on this node."""
        return [address for address, node in self.endpoints.items() if node == self.view.node_name]

    def services_at(self, addresses: Iterable[str]) -> list[str]:
        """Return the service ports that have a ready endpoint at one of these addresses."""
        wanted = set(addresses)
        by_port = self.view.cluster.endpoints[self.view.family] if wanted else {}
        return sorted({f"{key.namespace}/{key.service}" + (f":{key.port}" if key.port else "")
                       for key, endpoints in by_port.items()
                       if any(endpoint.ip in wanted and endpoint.ready for endpoint in endpoints)})

    @cached_property
    def bridges(self) -> dict[str, list[str]]:
        """The ports for pods of each bridge that has some, and an address among those of pods."""
        ports: dict[str, list[str]] = {}
        for name, link in self.links.items():
            if link.kind in PAIRS and self.routing.is_bridge(link.master):
                ports.setdefault(link.master, []).append(name)
        own = self.view.addresses([*self.networks_of(self.view.node_name), *self.local_endpoints])
        return {name: names for name, names in ports.items() if intersect(self.subnets(name), own)
                and not intersect(self.subnets(name), self.view.node_addresses)}

    @cached_property
    def routed_pods(self) -> dict[str, Ranges]:
        """The address of each pod that has a route of its own, by the name of its link."""
        return {route.interfaces[0]: network_ranges(route.network) for route in self.view.pod_routes
                if route.type == UNICAST and not route.gateway and route.network.endswith(("/32", "/128"))
                and route.interfaces and self.links[route.interfaces[0]].kind in PAIRS}

    @cached_property
    def pods(self) -> Ranges:
        """The addresses at which the node has pods. A bridge stands for its whole network."""
        return union([*self.routed_pods.values(), *map(self.subnets, self.bridges)])

    @cached_property
    def has_one_uplink(self) -> bool:
        """Whether all hosts other than pods are behind the same link."""
        routes = set(self.routing.routes) - set(self.view.pod_routes)
        return len({route.interfaces for route in routes
                    if route.type == UNICAST and not route.network.startswith("fe80:")}) == 1

    def subnets(self, name: str) -> Ranges:
        """Return the networks of a link's addresses."""
        return self.view.addresses(self.routing.networks(name))

    def link_with(self, address: str) -> str:
        """Return the link that has an address; empty if none has."""
        return next((name for name in self.links
                     if any(text.partition("/")[0] == address for text in self.routing.networks(name))), "")

    @cached_property
    def address_causes(self) -> list[Cause]:
        """What is wrong with the address that the CNI has chosen for this node."""
        name, chosen = self.view.node_name, self.chosen_address(self.view.node_name)
        if not chosen or name not in self.view.cluster.nodes or chosen in self.view.cluster.nodes[name].addresses:
            return []
        others = {peer: self.chosen_address(peer) for peer in self.view.cluster.nodes
                  if peer != name and self.node(peer).is_ready is not False}
        is_used = self.uses_flannel or any(pool.tunnel for pool in self.view.cni.pools) or bool(
            intersect(self.view.pod_gateways, self.view.addresses(others.values())))
        causes = []
        for text, is_certain in self._address_faults(chosen, others) if others else ():
            text = f"{'flannel' if self.uses_flannel else 'Calico'} has chosen the address {chosen} for {name}, {text}"
            causes.append(Cause(WRONG_NODE_ADDRESS, text) if is_certain and is_used else
                          Cause(POD_NETWORK_RISK, text, outcome=UNKNOWN, fix=WRONG_NODE_ADDRESS.fix))
        return causes[:1]

    def _address_faults(self, chosen: str, others: dict[str, str]) -> Iterator[tuple[str, bool]]:
        link, node_ip = self.link_with(chosen), self.view.cluster.nodes[self.view.node_name].node_ips.get(
            self.view.family, "")
        instead = f". Its Node has {node_ip}" if node_ip else ""
        peers = self.view.addresses(address for address in others.values() if address != chosen)
        is_alone = bool(link) and not intersect(self.subnets(link), peers)
        if is_alone and self.routing.is_bridge(link) and all(
                port.kind in PAIRS for port in self.links.values() if port.master == link) and not any(
                route.gateway and link in route.interfaces for route in self.routing.routes):
            yield f"which belongs to {link}, a bridge that leads to no other node{instead}", True
        if twin := next((peer for peer, address in others.items() if address == chosen), ""):
            yield f"and the same for {twin}{instead}", True
        # flannel can publish the address of a NAT gateway.
        if not link and self.uses_calico:
            yield f"but no link has it{instead}", False
        if is_alone and self.subnets(link) != network_ranges(chosen) and intersect(
                self.subnets(self.link_with(node_ip)), peers):
            yield f"on {link}, while the addresses of other nodes are in the network of {node_ip}", False
