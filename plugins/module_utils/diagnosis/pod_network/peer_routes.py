# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the routes from a node to the pods of its peers, and compares them with those that the CNI must give."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import cached_property

from ...netfilter.kernel.routes import MAIN_TABLE, Route
from ...trace.evaluate.connection import arrival_interface
from ...trace.evaluate.forwarding import unroutable_reason
from ...trace.evaluate.path import End
from ...trace.model.packets import NEW, Packets
from ...trace.model.ranges import Ranges, contains, interface_names, only, single, subtract
from ...trace.model.routing import RECEIVED, UNICAST
from ...trace.model.rules import ACCEPT
from ...trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from ..cause import Cause, Status
from ..drops import NO_ROUTE
from ..networks.cni import IPIP, TUNNEL_TITLES, VXLAN, ExpectedRoute
from .facts import NO_PEER_ROUTE, POD_NETWORK_RISK, TUNNEL_MISSING
from .network import PodNetwork
from .peer_route import PeerRoute
from .tunnel_follower import TunnelFollower


class PeerRoutes:
    """The routes of one node."""

    def __init__(self, network: PodNetwork) -> None:
        self._network, self._view = network, network.view
        self.tunnels = TunnelFollower(network)

    @cached_property
    def all(self) -> list[PeerRoute]:
        """One for the endpoints of a peer that have the same route, and one for each network without any."""
        network = self._network
        groups: dict[tuple[str, int], list[str]] = {}
        for address, peer in network.endpoints.items():
            if peer != network.node:
                groups.setdefault((peer, bisect_right(network.borders, address_number(address))), []).append(address)
        routes = [self.to(peer, address_number(addresses[0]), addresses) for (peer, _at), addresses in groups.items()]
        for peer in self._view.cluster.nodes:
            # A node that is not ready may not have started its CNI yet, or may be gone.
            if peer == network.node or network.is_ready(peer) is False:
                continue
            for text in network.networks_of(peer):
                # The first address is often that of the tunnel, which can have a route of its own.
                last = network_ranges(text)[1] - 1
                if (peer, bisect_right(network.borders, last)) not in groups:
                    routes.append(self.to(peer, last))
        return routes

    def faults_to_nodes(self) -> Iterator[tuple[Cause, PeerRoute]]:
        """Yield the wrong routes to the peers themselves. Those to their pods can still be right."""
        network = self._network
        for peer, node in self._view.cluster.nodes.items():
            node_ip = node.node_ips.get(self._view.family)
            if node_ip and peer != network.node and network.is_ready(peer) is not False:
                address = address_number(node_ip)
                route = network.route_to(address)
                to_node = network.checked_for_bridge(PeerRoute(peer, address, (), route))
                # A mark can select another route.
                if to_node.cause and network.link_from_node(single(address)) == interface_names(route.interfaces[0]):
                    yield to_node.cause, to_node

    def of_packets(self, peer: str, addresses: Ranges, end: End | None) -> PeerRoute | None:
        """Return the route of traced packets to one address on a peer; None if there is nothing to check."""
        address = only(addresses)
        if address is None or peer == self._network.node or peer not in self._view.cluster.nodes:
            return None
        # The route with which a packet is dropped can be that to its source.
        route = end.branch.route if end and end.verdict == ACCEPT else None
        if not contains(self._view.hosts, address):
            return self.to(peer, address, route=route)
        # Any route may lead to the node itself, so only tunnels and bridges are left to check.
        if route and any(self._network.kind_of(name) in TUNNEL_TITLES for name in route.interfaces):
            return self.tunnels.follow(PeerRoute(peer, address, (), route))
        to_node = self._network.checked_for_bridge(PeerRoute(peer, address, (), route)) if route else None
        return to_node if to_node and to_node.cause else None

    def to(self, peer: str, address: int, endpoints: Sequence[str] = (), route: Route | None = None) -> PeerRoute:
        """Return the route to an address of a peer's pods. ``route``: the one that a trace has found."""
        network = self._network
        to_peer = PeerRoute(peer, address, endpoints, route or self.route_of_pods(address))
        route = to_peer.route
        if route.type in RECEIVED or route.others:
            return to_peer
        if network.is_missing(route):
            to_peer = self._unrouted(to_peer)
            if to_peer.cause:
                return to_peer
        names = [name for name in route.interfaces if name in network.links]
        if route.gateway and names and all(network.links[name].is_down for name in names):
            return network.link_down(to_peer, names[0], "leads to the pods of other nodes")
        return self.tunnels.follow(to_peer)

    def route_of_pods(self, address: int) -> Route:
        """Return the route that the node's pods get. Routing rules can give them one that its processes lack."""
        network = self._network
        route = network.route_to(address)
        if not network.routing.has_selectors or not network.is_missing(route):
            return route
        pods = network.pods or self._view.addresses(network.networks_of(network.node))
        for source in subtract(pods, self._view.rules.received)[:1]:
            packets = Packets(single(source), single(address), single(protocol_number("tcp")), CLIENT_PORTS,
                              CLIENT_PORTS, in_interface=arrival_interface(self._view.rules, single(source)), state=NEW)
            for traced in network.traced_routes(packets, False):
                if traced.table != MAIN_TABLE and not network.is_missing(traced):
                    return traced
        return route

    def _unrouted(self, to_peer: PeerRoute) -> PeerRoute:
        """Return a missing route with its cause; without one if the gateway may be meant to know the pods."""
        network, route = self._network, to_peer.route
        if network.has_own_routing:
            return to_peer
        if route.type == UNICAST and network.routing.overriding_rule(single(to_peer.address)):
            # The CNI has done its part. The check of routing rules reports this.
            return to_peer
        expected = network.expected_route(to_peer)
        if expected and expected.device and not self._has_overlay:
            to_peer = self._without_device(to_peer, expected)
            if to_peer.cause:
                return to_peer
        to_peer = to_peer._replace(awaits_bgp=bool(expected and expected.by_bgp))
        text = f"there is no route to {network.describe(to_peer)}"
        if route.type != UNICAST:
            if route.network:
                text = f"the route `{route.type} {route.network}` discards the packets for {network.describe(to_peer)}"
            cause = Cause(NO_ROUTE, text, setting=unroutable_reason(route))
            return to_peer._replace(cause=network.with_root_cause(cause))
        instead = f"the gateway {route.gateway}" if route.gateway else ", ".join(route.interfaces)
        text += f", so their packets go to {instead}"
        if expected:
            return to_peer._replace(cause=_lacking(expected, text))
        if self._has_overlay and not network.pool_of(to_peer.address):
            return to_peer.stopped(NO_PEER_ROUTE, text)
        return to_peer

    def _without_device(self, to_peer: PeerRoute, expected: ExpectedRoute) -> PeerRoute:
        link, cni = self._network.links.get(expected.device), self._network.cni.title
        if link is None:
            return to_peer.stopped(TUNNEL_MISSING, f"the tunnel {expected.device} does not exist, but {cni} needs it "
                                   f"to reach the pods of other nodes with {TUNNEL_TITLES[expected.kind]}", True)
        if link.is_down:
            return self._network.link_down(to_peer, expected.device, f"is {cni}'s tunnel to the pods of other nodes")
        return to_peer

    @cached_property
    def _has_overlay(self) -> bool:
        """Whether some pods of other nodes are reached through a tunnel. Then the gateway does not know any."""
        return any(self._network.kind_of(name) in (VXLAN, IPIP)
                   for route in self._view.pod_routes if route.gateway for name in route.interfaces)


def _lacking(expected: ExpectedRoute, text: str) -> Cause:
    """Return the cause for a route that the CNI has not given."""
    if expected.obstacle:
        text += f". {expected.obstacle}"
    if expected.is_certain:
        return Cause(NO_PEER_ROUTE, text, fix=expected.fix)
    return Cause(POD_NETWORK_RISK, text, outcome=Status.UNKNOWN, fix=expected.fix)
