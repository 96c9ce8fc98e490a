# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that the outer packets of VXLAN, IP in IP and WireGuard can leave and arrive."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ...finding import Finding
from ...messages import first_names
from ...netfilter.kernel.routes import Route
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.connection import Exchange
from ...trace.evaluate.path import NodePath
from ...trace.evaluate.tunnel_packets import arriving_packets
from ...trace.model.packets import ESTABLISHED, Branch, Packets
from ...trace.model.ranges import Ranges, contains, single, union
from ...trace.model.routing import UNICAST
from ...trace.model.rules import DROP, REJECT
from ...trace.model.values import address_number, network_ranges
from ..cause import UNCERTAIN, Cause, Status
from ..check import Check, Hop
from ..drops import BLOCKED
from ..judge import judge
from ..networks.cni import IPIP, TUNNEL_TITLES, VXLAN, WIREGUARD
from ..pod_network.facts import FIREWALL_FAULTS, MOST, POD_NETWORK_RISK, Fault, Tunnel
from ..pod_network.network import has_routes
from ..pod_network.peer_route import PeerRoute
from ..policies.denial import NETWORK_POLICY
from ..summary import Fact
from ..view import NodeView

#: The number of peers that a finding names.
_NAMED = 3


class _Channel(NamedTuple):
    """What the outer packets between this node and several peers have in common."""

    tunnel: Tunnel
    #: As they leave, without a destination.
    packets: Packets
    uplink: str
    #: False if the outer addresses are unknown, and those of the Nodes may be in another network.
    is_sure: bool


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    network, faults = view.network, []
    for cause, routes, is_all in _stopped(view, view.peers.all, with_partial=False):
        # The rules learn of a new node a moment after the routes do.
        peers = sorted({to_peer.peer for to_peer in routes if to_peer.endpoints or is_all})
        if not peers:
            continue
        endpoints = [address for to_peer in routes for address in to_peer.endpoints]
        if is_all:
            peers, endpoints = [""], [*endpoints, *network.local_endpoints]
        else:
            cause = cause._replace(text=f"between this node and {first_names(peers, _NAMED)}, {cause.text}")
        yield cause.finding(network.services_at(endpoints))
        if cause.outcome == Status.FAILS:
            faults += [Fault(peer, cause.code.name, cause.evidence) for peer in peers]
    yield Fact(FIREWALL_FAULTS, faults[:MOST])


def _of_hop(hop: Hop) -> Iterator[Cause]:
    view, routes = hop.view, list(hop.peer_routes())
    # The request can arrive in a tunnel although the reply takes another way.
    if hop.sender and hop.sender.link and not any(in_reply and to_peer.tunnel for to_peer, in_reply in routes):
        arriving = [to_peer for to_peer in view.peers.all if to_peer.peer == hop.sender.node and to_peer.tunnel
                    and view.network.links[to_peer.link].kind == hop.sender.link.kind]
        yield from (cause for cause, _routes, _is_all in _stopped(view, arriving[:1], [False]))
    yield from (cause for cause, _routes, _is_all in _stopped(view, (to_peer for to_peer, _in_reply in routes)))


def _stopped(view: NodeView, routes: Iterable[PeerRoute], directions: Sequence[bool] = (False, True),
             with_partial: bool = True) -> Iterator[tuple[Cause, list[PeerRoute], bool]]:
    """Yield each cause that stops outer packets on this node, its routes, and whether these lead to all peers.

    ``directions``: True for outgoing packets. ``with_partial``: also yield what stops only some packets of a peer.
    """
    channels = _channels(view, routes)
    all_peers = {to.peer for by_address in channels.values() for to_peers in by_address.values() for to in to_peers}
    for channel, by_address in channels.items():
        for is_outgoing in directions:
            causes: dict[Cause, list[PeerRoute]] = {}
            for address, cause, is_partial in _drops(view, channel, by_address, is_outgoing):
                if is_partial or not channel.is_sure:
                    cause = cause._replace(code=UNCERTAIN, outcome=Status.UNKNOWN)
                if with_partial or not is_partial:
                    causes.setdefault(cause, []).extend(by_address[address])
            for cause, to_peers in causes.items():
                yield cause, to_peers, {to_peer.peer for to_peer in to_peers} == all_peers


def _drops(view: NodeView, channel: _Channel, addresses: Collection[int],
           is_outgoing: bool) -> Iterator[tuple[int, Cause, bool]]:
    """Yield each outer address whose packets are stopped, the first cause, and whether some pass all the same."""
    tunnel, path = channel.tunnel, NodePath(view.rules, False)
    packets = channel.packets._replace(destination=union(map(single, addresses)))
    if not is_outgoing:
        packets = arriving_packets(packets, channel.uplink, is_one_flow=tunnel.kind == WIREGUARD)
    mark = view.peers.tunnels.mark_of(tunnel) if is_outgoing else 0
    ends = list(path.follow(Branch(packets, mark=mark, steps=()), is_outgoing))
    passing = union(_peers_in(end.branch, is_outgoing) for end in ends if end.verdict not in (DROP, REJECT))
    # Both directions of WireGuard are one flow, so it passes a stateful firewall if this node sends first.
    as_replies: Ranges = ()
    if tunnel.kind == WIREGUARD:
        replies = path.follow(Branch(packets._replace(state=ESTABLISHED), mark=mark, steps=()), is_outgoing)
        as_replies = union(_peers_in(end.branch, is_outgoing) for end in replies if end.verdict not in (DROP, REJECT))
    remaining = set(addresses)
    for end in ends:
        cause = judge(Exchange(end), view=view)
        if cause is None:
            continue
        cause = _in_tunnel(cause, tunnel, packets.destination_port[0])
        for address in sorted(filter(partial(contains, _peers_in(end.branch, is_outgoing)), remaining)):
            remaining.remove(address)
            risk = cause._replace(code=POD_NETWORK_RISK, outcome=Status.UNKNOWN, fix=cause.fix or cause.code.fix)
            yield address, risk if contains(as_replies, address) else cause, contains(passing, address)


def _in_tunnel(cause: Cause, tunnel: Tunnel, port: int) -> Cause:
    title = TUNNEL_TITLES[tunnel.kind] + ("" if tunnel.kind == IPIP else f", UDP port {port}")
    # No policy is meant to stop the packets of all pods.
    return cause._replace(code=BLOCKED if cause.code == NETWORK_POLICY else cause.code,
                          text=f"in the tunnel {tunnel.name} ({title}), {cause.text}")


def _peers_in(branch: Branch, is_outgoing: bool) -> Ranges:
    """Return the addresses that the peers had in packets before any translation."""
    if is_outgoing:
        return (branch.original and branch.original[0]) or branch.packets.destination
    return branch.with_original_source().packets.source


def _channels(view: NodeView, routes: Iterable[PeerRoute]) -> dict[_Channel, dict[int, list[PeerRoute]]]:
    """Return the routes through tunnels by the outer address of their peer."""
    network = view.network
    channels: dict[_Channel, dict[int, list[PeerRoute]]] = {}
    for to_peer in (layer for route in routes for layer in route.layers):
        if to_peer.tunnel is None or (to_peer.cause and to_peer.outer):
            continue
        if to_peer.tunnel.kind == WIREGUARD and not to_peer.outer:
            continue
        # Saved links without details lack the port.
        if to_peer.tunnel.kind == VXLAN and not to_peer.tunnel.port:
            continue
        known = to_peer.outer or network.published(to_peer.peer).address
        outer = known or view.cluster.nodes[to_peer.peer].node_ips.get(view.family, "")
        route = _outer_route(view, to_peer._replace(outer=outer))
        if route is None:
            continue
        packets = view.peers.tunnels.outer_packets(to_peer.tunnel, network_ranges(outer))
        is_sure = bool(known or network.has_one_uplink) and len(route.interfaces) == 1
        channel = _Channel(to_peer.tunnel._replace(mac="", key=""), packets._replace(destination=()),
                           route.interfaces[0], is_sure)
        channels.setdefault(channel, {}).setdefault(address_number(outer), []).append(to_peer)
    return channels


def _outer_route(view: NodeView, to_peer: PeerRoute) -> Route | None:
    """Return the route of outer packets, if they are in this family and leave the node."""
    local = view.network.links[to_peer.link].local
    if local and not view.addresses([local]):
        return None
    route = to_peer.carrier.route if to_peer.carrier else view.peers.tunnels.outer_route(to_peer)
    return route if route and route.type == UNICAST and route.interfaces else None


CHECK = Check("tunnels", [NETWORK], of_family=_of_family, of_hop=_of_hop, applies=has_routes, needs_services=False)
