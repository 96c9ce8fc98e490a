# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows the way from a node to the pods of a peer: route, link, neighbour, FDB entry, outer address and uplink."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import cached_property, lru_cache
from typing import NamedTuple

from ...netfilter.kernel.routes import FdbEntry, Link, Route
from ...netfilter.model import IPV6
from ...node_state.parts.neighbours import FDB, NEIGHBOURS
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import Ranges, contains, only
from ...trace.model.routing import MAIN_TABLE, RECEIVED, UNICAST
from ...trace.model.rules import ACCEPT
from ...trace.model.values import address_number, network_ranges
from ..cause import UNKNOWN, Cause
from ..check import Hop
from ..drops import LINK_DOWN, NO_ROUTE
from ..view import NodeView
from .facts import NO_PEER_ROUTE, POD_NETWORK_RISK, TUNNEL_ENTRY, TUNNEL_MISSING, WRONG_NODE_ADDRESS, Tunnel
from .objects import IPIP, VXLAN, WIREGUARD
from .own import OwnNetwork

TITLES = {VXLAN: "VXLAN", IPIP: "IP in IP", WIREGUARD: "WireGuard"}
#: The FDB entry for all frames that have no other.
_FLOOD = "00:00:00:00:00:00"


class Way(NamedTuple):
    """How packets get to some pods of a peer, as far as it could be followed."""

    peer: str
    #: One address of these pods, and all at which ready endpoints are.
    address: int
    endpoints: Sequence[str]
    route: Route
    #: The link of the route, if it has only one.
    link: str = ""
    #: For VXLAN and IP in IP: the values that the other end must have, its address, and the node that has it.
    tunnel: Tunnel | None = None
    outer: str = ""
    receiver: str = ""
    cause: Cause | None = None
    #: Whether the cause is one of this node, and the same for other peers.
    is_general: bool = False


class Ways(OwnNetwork):
    """The ways from this node to other nodes."""

    @cached_property
    def to_all_peers(self) -> list[Way]:
        """One way for the endpoints of a peer that have the same route, and one for each network without any."""
        name, borders = self.view.node_name, self.borders
        groups: dict[tuple[str, int], list[str]] = {}
        for address, peer in self.endpoints.items():
            if peer != name:
                groups.setdefault((peer, bisect_right(borders, address_number(address))), []).append(address)
        ways = [self.to(peer, address_number(addresses[0]), addresses) for (peer, _at), addresses in groups.items()]
        for peer in self.view.cluster.nodes:
            # A node that is not ready may not have started its CNI yet, or may be gone.
            for text in self.networks_of(peer) if peer != name and self.node(peer).is_ready is not False else ():
                # The first address is often that of the tunnel, which can have a route of its own.
                ways += [self.to(peer, end - 1) for end in self.view.addresses([text])[1:]
                         if (peer, bisect_right(borders, end - 1)) not in groups]
        return ways

    def of_hop(self, hop: Hop) -> Iterator[tuple[Way, bool]]:
        """Yield the ways of the request and of the reply that lead to pods of peers, and whether it is the reply."""
        request, later = hop.exchange.request.branch, hop.exchange.later
        ends = [(hop.destination_node, request.packets.destination, request.route, False)]
        if hop.sender and not hop.next_node:
            # After masquerading, the source can be the address of the sender's tunnel.
            is_of_pods = contains(self.view.pod_networks, hop.sent.source[0])
            ends.append((hop.source_node or (hop.sender.node if is_of_pods else ""), hop.sent.source,
                         later[0].branch.route if later else None, True))
        for peer, addresses, route, in_reply in ends:
            address = only(addresses)
            if address is not None and peer != self.view.node_name and peer in self.view.cluster.nodes and (
                    not contains(self.view.hosts, address)):
                # The route with which a packet is dropped can be that to its source.
                is_routed = (later[0] if in_reply and later else hop.exchange.request).verdict == ACCEPT
                yield self.to(peer, address, route=route if is_routed else None), in_reply

    def to(self, peer: str, address: int, endpoints: Sequence[str] = (), route: Route | None = None) -> Way:
        """Return the way to an address of a peer's pods. ``route``: the one that a trace has found."""
        way = Way(peer, address, endpoints, route or self.route_to(address))
        route = way.route
        if route.type in RECEIVED or route.others:
            return way
        if route.type != UNICAST or self.is_left_to_gateway(way):
            way = self._unrouted(way)
            if way.cause:
                return way
        names = [name for name in route.interfaces if name in self.links]
        if route.gateway and names and all(self.links[name].is_down for name in names):
            return self._down(way, names[0], "leads to the pods of other nodes")
        if len(names) != 1 or route.multipath:
            return way
        way, link = way._replace(link=names[0]), self.links[names[0]]
        if link.kind == VXLAN and not link.external:
            return self._through_vxlan(way, link)
        if link.kind == IPIP and not link.external:
            return self._with_outer(way._replace(tunnel=Tunnel(way.link, IPIP)), link, link.remote or route.gateway)
        return way

    def is_left_to_gateway(self, way: Way) -> bool:
        """Return whether the route of a way is one for other hosts, too, and leads to no node."""
        route = way.route
        if route.gateway and contains(self.view.node_addresses, address_number(route.gateway)):
            return False
        if route.network.endswith("/0"):
            return True
        return bool(route.gateway) and not self._is_in_tunnel(route) and not all(
            contains(self.view.pod_networks, address) for address in _first_and_last(route.network))

    def network_of(self, way: Way) -> str:
        """Return the network of the pods that a way leads to, or else their address."""
        view = self.view
        own = next((text for text in self.networks_of(way.peer) if contains(view.addresses([text]), way.address)), "")
        pool = None if own or self.uses_flannel else view.cni.pool_of(way.address)
        if pool is None:
            return own or view.rules.address_text(way.address)
        bits = (128 if view.family == IPV6 else 32) - pool.block_size
        return f"{view.rules.address_text(way.address >> bits << bits)}/{pool.block_size}"

    def next_nodes(self, way: Way) -> set[str]:
        """Return the Nodes that have the address to which the packets of a way go first; none if it is a router's."""
        return self._owners.get(way.outer if way.tunnel else way.route.gateway, set())

    def outer_route(self, way: Way) -> Route | None:
        """Return the route of a tunnel's outer packets; None if it is unknown."""
        if not way.outer or (":" in way.outer) != (self.view.family == IPV6):
            return None
        route, lower = self.route_to(address_number(way.outer)), self.links[way.link].lower
        # A tunnel that is bound to a link uses only routes through that link.
        return route if not lower or lower in route.interfaces or route.type in RECEIVED else Route(
            MAIN_TABLE, "", UNICAST, interfaces=(lower,))

    def _is_in_tunnel(self, route: Route, kinds: Sequence[str] = tuple(TITLES)) -> bool:
        return any(self.links[name].kind in kinds for name in route.interfaces if name in self.links)

    def _pods(self, way: Way) -> str:
        return f"the pods of {way.peer} ({self.network_of(way)})"

    def _unrouted(self, way: Way) -> Way:
        route, expected = way.route, self.expected(way.peer, way.address)
        if route.type == UNICAST and not expected and (self.view.cni.pool_of(way.address) or not self._has_overlay):
            return way
        if self.has_other_cni or contains(self._side_networks, way.address):
            # A routing rule can give pods another route than this node's own processes.
            return way
        if expected and expected.device and not self._has_overlay:
            link, title = self.links.get(expected.device), TITLES[expected.kind]
            if link is None:
                return way._replace(is_general=True, cause=Cause(TUNNEL_MISSING, (
                    f"the tunnel {expected.device} does not exist, but {expected.cni} needs it to reach the pods of "
                    f"other nodes with {title}")))
            if link.is_down:
                return self._down(way, expected.device, f"is {expected.cni}'s tunnel to the pods of other nodes")
        if route.type == UNICAST:
            instead = f"the gateway {route.gateway}" if route.gateway else ", ".join(route.interfaces)
            return way._replace(cause=Cause(
                NO_PEER_ROUTE, f"there is no route to {self._pods(way)}, so their packets go to {instead}"))
        discarding = f"the route `{route.type} {route.network}` discards the packets for" if route.network else ""
        return way._replace(cause=Cause(NO_ROUTE, f"{discarding or 'there is no route to'} {self._pods(way)}"))

    @cached_property
    def _has_overlay(self) -> bool:
        """Whether some pods of other nodes are reached through a tunnel. Then the gateway does not know any."""
        return any(route.gateway and self._is_in_tunnel(route, (VXLAN, IPIP)) for route in self.view.pod_routes)

    @cached_property
    def _side_networks(self) -> Ranges:
        """The addresses that have a route in another table than the main one."""
        return self.view.addresses(route.network for route in self.routing.routes
                                   if route.type == UNICAST and route.table != MAIN_TABLE)

    def _down(self, way: Way, name: str, role: str) -> Way:
        return way._replace(is_general=True, cause=Cause(LINK_DOWN, f"{down_text(name, self.links[name])}. It {role}"))

    def _through_vxlan(self, way: Way, link: Link) -> Way:
        state, name, gateway = self.view.state, way.link, way.route.gateway
        way = way._replace(tunnel=Tunnel(name, VXLAN, link.vni or 0, link.port))
        if not gateway or not state.has(FDB):
            return self._with_outer(way, link, link.remote)
        floods = self._fdb.get((name, _FLOOD), [])
        mac = self._neighbours.get((name, gateway), "")
        if not mac:
            if floods or not state.has(NEIGHBOURS):
                return self._with_outer(way, link, floods[0].destination if len(floods) == 1 else "")
            text = f"the tunnel {name} has no neighbour entry for {gateway}, the gateway to {self._pods(way)}"
            return way._replace(cause=Cause(TUNNEL_ENTRY, text))
        entries = self._fdb.get((name, mac), floods)
        if not entries:
            text = f"the tunnel {name} has no FDB entry for {mac}, which leads to {self._pods(way)}"
            return way._replace(cause=Cause(POD_NETWORK_RISK, text, outcome=UNKNOWN) if link.learning else
                                Cause(TUNNEL_ENTRY, text))
        entry = entries[0]
        way = way._replace(tunnel=Tunnel(name, VXLAN, entry.vni or link.vni or 0, entry.port or link.port, mac))
        return self._with_outer(way, link, entry.destination if len(entries) == 1 else "")

    def _with_outer(self, way: Way, link: Link, outer: str) -> Way:
        """Follow the outer packets of a tunnel."""
        if link.local and link.local not in self._own_addresses:
            return way._replace(is_general=True, cause=Cause(
                WRONG_NODE_ADDRESS, f"the tunnel {way.link} sends from {link.local}, but no link has this address"))
        if not outer or _is_multicast(outer):
            return way
        owners = self._owners.get(outer, set())
        way = way._replace(outer=outer, receiver=way.peer if way.peer in owners or not owners else min(owners))
        route, is_only_route = self.outer_route(way), not contains(self._side_networks, address_number(outer))
        if outer in self._own_addresses:
            code, text = WRONG_NODE_ADDRESS, "an address of this node itself"
        elif way.receiver != way.peer and link.kind == VXLAN and not contains(
                self.view.addresses(self.networks_of(way.receiver)), address_number(way.route.gateway or outer)):
            code, text = TUNNEL_ENTRY, f"the address of {way.receiver}"
        elif route and route.type != UNICAST and is_only_route:
            code, text = NO_ROUTE, "to which there is no route"
        elif route and way.link in route.interfaces and is_only_route:
            code, text = NO_ROUTE, "whose route leads into the tunnel again"
        elif route and route.interfaces and all(self.links[name].is_down for name in route.interfaces):
            return self._down(way, route.interfaces[0], f"carries the tunnel {way.link}")
        elif way.receiver != way.peer and link.kind == VXLAN and contains(
                self.view.addresses(self.networks_of(way.peer)), way.address):
            # That node can pass them on, but drops them as invalid unless the replies come the same way.
            return way._replace(cause=Cause(POD_NETWORK_RISK, (
                f"the route to {self._pods(way)} leads through the tunnel {way.link} to {way.receiver}"),
                outcome=UNKNOWN))
        else:
            return way
        return way._replace(
            cause=Cause(code, f"the tunnel {way.link} sends the packets for {self._pods(way)} to {outer}, {text}"))

    @cached_property
    def _own_addresses(self) -> set[str]:
        return {text.partition("/")[0] for link in self.links.values() for text in link.addresses}

    @cached_property
    def _owners(self) -> dict[str, set[str]]:
        """The Nodes that name an address."""
        owners: dict[str, set[str]] = {}
        for name, node in self.view.cluster.nodes.items():
            for address in (*node.addresses, self.chosen_address(name)):
                owners.setdefault(address, set()).add(name)
        return owners

    @cached_property
    def _neighbours(self) -> dict[tuple[str, str], str]:
        return {(entry.interface, entry.address): entry.mac for entry in self.view.state.read(NEIGHBOURS)}

    @cached_property
    def _fdb(self) -> dict[tuple[str, str], list[FdbEntry]]:
        entries: dict[tuple[str, str], list[FdbEntry]] = {}
        for entry in self.view.state.read(FDB):
            entries.setdefault((entry.interface, entry.mac), []).append(entry)
        return entries


@lru_cache(maxsize=1)
def ways_of(view: NodeView) -> Ways:
    """Return the ways of a node whose routes are known. Several checks share them."""
    if view.rules.routing is None:
        raise ValueError("the routes are unknown")
    return Ways(view, view.rules.routing)


def has_routes(view: NodeView) -> bool:
    """Return False for a node with too many routes to read. If they were not saved, the check names what it needs."""
    return view.rules.routing is not None or not view.state.has(NETWORK)


def down_text(name: str, link: Link) -> str:
    """Return why a link passes no packets."""
    return f"the link {name} is down" + ("" if link.up is False else " (no carrier)")


def _first_and_last(network: str) -> tuple[int, int]:
    first, end = network_ranges(network)
    return first, end - 1


def _is_multicast(address: str) -> bool:
    return address.startswith("ff") if ":" in address else 224 <= int(address.partition(".")[0]) < 240
