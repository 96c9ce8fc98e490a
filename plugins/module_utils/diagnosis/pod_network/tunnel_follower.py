# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows packets into VXLAN, IP in IP and WireGuard: to their outer address, and on to the uplink."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from ...finding import Code
from ...netfilter.kernel.routes import MAIN_TABLE, FdbEntry, Link, Route
from ...node_state.parts.neighbours import FDB, NEIGHBOURS
from ...node_state.parts.wireguard import WIREGUARD_DEVICES
from ...trace.evaluate.tunnel_packets import leaving_packets
from ...trace.model.packets import Packets
from ...trace.model.ranges import Ranges, contains
from ...trace.model.routing import RECEIVED, UNICAST
from ...trace.model.values import address_number
from ..drops import NO_ROUTE
from ..networks.cni import IPIP, TUNNEL_TITLES, VXLAN, WIREGUARD
from .facts import ALLOWED_IPS, TUNNEL_ENTRY, WRONG_NODE_ADDRESS, Tunnel
from .network import PodNetwork
from .peer_route import PeerRoute

#: The FDB entry for all frames that have no other.
_FLOOD = "00:00:00:00:00:00"


class TunnelFollower:
    """The tunnels of one node."""

    def __init__(self, network: PodNetwork) -> None:
        self._network, self._view = network, network.view

    def follow(self, to_peer: PeerRoute, passed: Sequence[str] = ()) -> PeerRoute:
        """Return a route with its link, and with all that a tunnel does. ``passed``: the tunnels inside of this one."""
        names = [name for name in to_peer.route.interfaces if name in self._network.links]
        if len(names) != 1 or to_peer.route.multipath:
            return to_peer
        to_peer, link = to_peer._replace(link=names[0]), self._network.links[names[0]]
        kind = self._network.kind_of(to_peer.link)
        if kind not in TUNNEL_TITLES or link.external:
            return to_peer if passed else self._network.checked_for_bridge(to_peer)
        if kind == VXLAN:
            to_peer = self._into_vxlan(to_peer, link)
        elif kind == WIREGUARD:
            to_peer = self._into_wireguard(to_peer)
        else:
            to_peer = to_peer._replace(tunnel=Tunnel(to_peer.link, IPIP), outer=link.remote or to_peer.route.gateway,
                                       bound_to=link.lower)
        if to_peer.cause:
            return to_peer
        if link.local and not self._network.link_with(link.local):
            return to_peer.stopped(WRONG_NODE_ADDRESS, f"the tunnel {to_peer.link} sends from {link.local}, but no "
                                   "link has this address", is_general=True)
        if not to_peer.outer or _is_multicast(to_peer.outer):
            return to_peer._replace(outer="")
        to_peer = self._to_receiver(to_peer, kind)
        return to_peer if to_peer.cause else self._to_uplink(to_peer, [*passed, to_peer.link])

    def outer_route(self, to_peer: PeerRoute) -> Route | None:
        """Return the route of a tunnel's outer packets; None if it is unknown."""
        network, destination = self._network, self._view.addresses([to_peer.outer])
        if not destination or to_peer.tunnel is None:
            return None
        route, lower = network.route_to(destination[0]), network.links[to_peer.link].lower
        if network.routing.has_selectors:
            routes = network.traced_routes(self.outer_packets(to_peer.tunnel, destination), True,
                                           self.mark_of(to_peer.tunnel))
            if len(routes) > 1:
                return None
            if routes - {route}:
                return routes.pop()
        link = to_peer.bound_to
        # A link that is switched off has lost its routes. The default route is no replacement for them.
        if lower in network.links and network.links[lower].up is False:
            link = link or lower
        if link and link not in route.interfaces and route.type not in RECEIVED:
            return Route(MAIN_TABLE, "", UNICAST, interfaces=(link,))
        return route

    def outer_packets(self, tunnel: Tunnel, destination: Ranges) -> Packets:
        """Return the packets that a tunnel sends to one address."""
        local = self._network.links[tunnel.name].local
        device = self._view.state.read(WIREGUARD_DEVICES).get(tunnel.name) if tunnel.kind == WIREGUARD else None
        return leaving_packets(self._view.rules, local, destination, None if tunnel.kind == IPIP else tunnel.port,
                               device.port if device else 0)

    def mark_of(self, tunnel: Tunnel) -> int:
        """Return the mark that a tunnel gives its outer packets."""
        return self._view.state.read(WIREGUARD_DEVICES)[tunnel.name].mark if tunnel.kind == WIREGUARD else 0

    def _into_vxlan(self, to_peer: PeerRoute, link: Link) -> PeerRoute:
        state, name, gateway = self._view.state, to_peer.link, to_peer.route.gateway
        to_peer = to_peer._replace(tunnel=Tunnel(name, VXLAN, link.vni or 0, link.port))
        if not gateway or not state.has(FDB):
            return to_peer._replace(outer=link.remote, bound_to=link.lower if link.remote else "")
        floods, neighbour = self._fdb.get((name, _FLOOD), []), self._network.neighbours.get((name, gateway))
        mac = neighbour.mac if neighbour else ""
        if not mac and (floods or not state.has(NEIGHBOURS)):
            return _sent_by(to_peer, floods)
        if not mac:
            return to_peer.stopped(TUNNEL_ENTRY, f"the tunnel {name} has no neighbour entry for {gateway}, the gateway "
                                   f"to {self._describe(to_peer)}")
        entries = self._fdb.get((name, mac), floods)
        if not entries:
            text = f"the tunnel {name} has no FDB entry for {mac}, which leads to {self._describe(to_peer)}"
            return to_peer.at_risk(text) if link.learning else to_peer.stopped(TUNNEL_ENTRY, text)
        tunnel = Tunnel(name, VXLAN, entries[0].vni or link.vni or 0, entries[0].port or link.port, mac)
        return _sent_by(to_peer._replace(tunnel=tunnel), entries)

    def _into_wireguard(self, to_peer: PeerRoute) -> PeerRoute:
        device = self._view.state.read(WIREGUARD_DEVICES).get(to_peer.link)
        if device is None:
            return to_peer
        # WireGuard selects the peer by the destination, and ignores the gateway.
        peer = device.peer_for(self._view.rules.address_text(to_peer.address))
        if peer is None:
            return to_peer.stopped(ALLOWED_IPS, f"no peer of the WireGuard link {to_peer.link} has "
                                   f"{self._describe(to_peer)} in its allowed IPs")
        return to_peer._replace(tunnel=Tunnel(to_peer.link, WIREGUARD, port=peer.port, key=peer.key),
                                outer=peer.address)

    def _to_receiver(self, to_peer: PeerRoute, kind: str) -> PeerRoute:
        """Check which node has the outer address."""
        network = self._network
        if network.link_with(to_peer.outer):
            return self._misdirected(to_peer, WRONG_NODE_ADDRESS, "an address of this node itself")
        owners = network.nodes_with(to_peer.outer)
        if not owners and kind == WIREGUARD:
            # The peer can be a hub that passes packets on.
            return to_peer
        if not owners or to_peer.peer in owners:
            return to_peer._replace(receiver=to_peer.peer)
        to_peer = to_peer._replace(receiver=min(owners))
        if kind != VXLAN:
            return to_peer
        gateway = address_number(to_peer.route.gateway or to_peer.outer)
        if not contains(self._view.addresses(network.networks_of(to_peer.receiver)), gateway):
            return self._misdirected(to_peer, TUNNEL_ENTRY, f"the address of {to_peer.receiver}")
        if contains(self._view.addresses(network.networks_of(to_peer.peer)), to_peer.address):
            # That node can pass them on, but drops them as invalid unless the replies come the same way.
            return to_peer.at_risk(f"the route to {self._describe(to_peer)} leads through the tunnel {to_peer.link} "
                                   f"to {to_peer.receiver}")
        return to_peer

    def _to_uplink(self, to_peer: PeerRoute, passed: Sequence[str]) -> PeerRoute:
        """Check the route of the outer packets."""
        network, route = self._network, self.outer_route(to_peer)
        if route is None or any(name not in network.links for name in route.interfaces):
            return to_peer
        if route.type != UNICAST:
            return self._misdirected(to_peer, NO_ROUTE, "to which there is no route")
        if any(name in passed for name in route.interfaces):
            return self._misdirected(to_peer, NO_ROUTE, "whose route leads into the tunnel again")
        tunnel = network.links[to_peer.link]
        carrier = PeerRoute(to_peer.peer, address_number(to_peer.outer), to_peer.endpoints, route)
        # A bridge without containers can be down, too, but it would not help to bring it up.
        carrier = network.checked_for_bridge(carrier, {tunnel.lower, network.link_with(tunnel.local)} - {""})
        if not carrier.cause:
            if route.interfaces and all(network.links[name].is_down for name in route.interfaces):
                return network.link_down(to_peer, route.interfaces[0], f"carries the tunnel {to_peer.link}")
            carrier = self.follow(carrier, passed)
        return to_peer._replace(carrier=carrier, cause=carrier.cause, is_general=carrier.is_general)

    def _misdirected(self, to_peer: PeerRoute, code: Code, reason: str) -> PeerRoute:
        return to_peer.stopped(code, f"the tunnel {to_peer.link} sends the packets for {self._describe(to_peer)} to "
                               f"{to_peer.outer}, {reason}")

    def _describe(self, to_peer: PeerRoute) -> str:
        return self._network.describe(to_peer)

    @cached_property
    def _fdb(self) -> dict[tuple[str, str], list[FdbEntry]]:
        entries: dict[tuple[str, str], list[FdbEntry]] = {}
        for entry in self._view.state.read(FDB):
            entries.setdefault((entry.interface, entry.mac), []).append(entry)
        return entries


def _sent_by(to_peer: PeerRoute, entries: Sequence[FdbEntry]) -> PeerRoute:
    """Add what the only FDB entry says. The option ``dev`` of VXLAN does not apply to entries that are added later."""
    if len(entries) != 1:
        return to_peer
    return to_peer._replace(outer=entries[0].destination, bound_to=entries[0].via)


def _is_multicast(address: str) -> bool:
    return address.startswith("ff") if ":" in address else 224 <= int(address.partition(".")[0]) < 240
