# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that the packets of VXLAN and IP in IP, which carry those of pods, can leave and arrive."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ...finding import Finding
from ...netfilter.model import IPV6
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.connection import Exchange, sender
from ...trace.evaluate.path import NodePath
from ...trace.model import rules
from ...trace.model.packets import NEW, Branch, Packets
from ...trace.model.ranges import ANY, Ranges, contains, interface_names, single, union
from ...trace.model.routing import UNICAST
from ...trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from ..cause import FAILS, UNCERTAIN, UNKNOWN, Cause
from ..check import Check, Hop
from ..drops import BLOCKED
from ..judge import judge
from ..pod_network.facts import FIREWALL_FAULTS, MOST, Fault, Tunnel
from ..pod_network.objects import VXLAN
from ..pod_network.ways import Way, Ways, has_routes, ways_of
from ..policies.denial import NETWORK_POLICY
from ..summary import Fact
from ..view import NodeView

#: The number of peers that a finding names.
_NAMED = 3


class _Channel(NamedTuple):
    """What the outer packets between this node and several peers have in common."""

    tunnel: Tunnel
    own_address: Ranges
    uplink: str
    #: False if the outer addresses are unknown, and those of the Nodes may be in another network.
    is_sure: bool


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    own, faults = ways_of(view), []
    for cause, ways, is_all in _stopped(own, own.to_all_peers, with_partial=False):
        # The rules learn of a new node a moment after the routes do.
        ways = [way for way in ways if way.endpoints or is_all]
        peers = sorted({way.peer for way in ways})
        if not peers:
            continue
        if not is_all:
            more = f" and {len(peers) - _NAMED} more" if len(peers) > _NAMED else ""
            cause = cause._replace(text=f"between this node and {', '.join(peers[:_NAMED])}{more}, {cause.text}")
        yield cause.finding(own.services_at([*(address for way in ways for address in way.endpoints),
                                             *(own.local_endpoints if is_all else ())]))
        if cause.outcome == FAILS:
            faults += [Fault(peer, cause.code.name, cause.evidence) for peer in ([""] if is_all else peers)]
    yield Fact(FIREWALL_FAULTS, faults[:MOST])


def _of_hop(hop: Hop) -> Iterator[Cause]:
    own = ways_of(hop.view)
    ways = {in_reply: way for way, in_reply in own.of_hop(hop)}
    # The request can arrive in a tunnel although the reply takes another way.
    if hop.sender and hop.sender.link and not (True in ways and ways[True].tunnel):
        arriving = [way for way in own.to_all_peers if way.peer == hop.sender.node and way.tunnel
                    and way.tunnel.kind == hop.sender.link.kind]
        yield from (cause for cause, _ways, _is_all in _stopped(own, arriving[:1], [False]))
    yield from (cause for cause, _ways, _is_all in _stopped(own, ways.values()))


def _stopped(own: Ways, ways: Iterable[Way], directions: Sequence[bool] = (False, True),
             with_partial: bool = True) -> Iterator[tuple[Cause, list[Way], bool]]:
    """Yield each cause that stops outer packets on this node, its ways, and whether these are all of their tunnel.

    ``directions``: True for outgoing packets. ``with_partial``: also yield what stops only some packets of a peer.
    """
    channels = _channels(own, ways)
    for channel, by_address in channels.items():
        tunnel, peers = channel.tunnel, union(map(single, by_address))
        protocol, title = ("udp", f"VXLAN, UDP port {tunnel.port}") if tunnel.kind == VXLAN else ("ipip", "IP in IP")
        for outgoing in directions:
            source, destination = (channel.own_address, peers) if outgoing else (peers, channel.own_address)
            packets = Packets(source, destination, single(protocol_number(protocol)), CLIENT_PORTS, single(tunnel.port),
                              in_interface=ANY if outgoing else interface_names(channel.uplink), state=NEW)
            # Each direction of a tunnel is a flow of its own, without replies.
            ends = NodePath(own.view.rules, False).follow(Branch(packets, steps=()), outgoing)
            passing = union(_peers_in(end.branch, outgoing) for end in ends
                            if end.verdict not in (rules.DROP, rules.REJECT))
            causes: dict[Cause, list[Way]] = {}
            known: set[int] = set()
            for end in ends:
                cause, stopped = judge(Exchange(end), view=own.view), _peers_in(end.branch, outgoing)
                if cause is None:
                    continue
                # No policy is meant to stop the packets of all pods.
                cause = cause._replace(code=BLOCKED if cause.code == NETWORK_POLICY else cause.code,
                                       text=f"in the tunnel {tunnel.name} ({title}), {cause.text}")
                for address in (address for address in by_address.keys() - known if contains(stopped, address)):
                    if contains(passing, address) and not with_partial:
                        continue
                    is_certain = channel.is_sure and not contains(passing, address)
                    known.add(address)
                    causes.setdefault(cause if is_certain else cause._replace(code=UNCERTAIN, outcome=UNKNOWN),
                                      []).extend(by_address[address])
            for cause, of_cause in causes.items():
                yield cause, of_cause, len(channels) == 1 and len(of_cause) == sum(map(len, by_address.values()))


def _peers_in(branch: Branch, outgoing: bool) -> Ranges:
    """Return the addresses that the peers had in packets before any translation."""
    if outgoing:
        return (branch.original and branch.original[0]) or branch.packets.destination
    return branch.with_original_source().packets.source


def _channels(own: Ways, ways: Iterable[Way]) -> dict[_Channel, dict[int, list[Way]]]:
    """Return the ways through tunnels by the outer address of their peer."""
    view = own.view
    channels: dict[_Channel, dict[int, list[Way]]] = {}
    sources: dict[object, Ranges] = {}
    for way in ways:
        if way.tunnel is None or (way.cause and way.outer):
            continue
        link, chosen = own.links[way.link], own.chosen_address(way.peer)
        outer = way.outer or chosen or view.cluster.nodes[way.peer].node_ips.get(view.family, "")
        route = own.outer_route(way._replace(outer=outer))
        if route is None or route.type != UNICAST or not route.interfaces or (
                link.local and (":" in link.local) != (view.family == IPV6)):
            continue
        key = way.link, route
        if key not in sources:
            sources[key] = network_ranges(link.local) if link.local else sender(view.rules, network_ranges(outer))
        is_sure = bool(way.outer or chosen or own.has_one_uplink) and len(route.interfaces) == 1
        channel = _Channel(way.tunnel._replace(mac=""), sources[key], route.interfaces[0], is_sure)
        channels.setdefault(channel, {}).setdefault(address_number(outer), []).append(way)
    return channels


CHECK = Check("tunnels", [NETWORK], of_family=_of_family, of_hop=_of_hop, applies=has_routes, needs_services=False)
