# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes the links of a node to other hosts, and traces the packets that its tunnels send and receive."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ..netfilter.kernel.routes import Link
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.neighbours import FDB
from ..node_state.parts.wireguard import WIREGUARD_DEVICES
from ..node_state.state import NodeState
from ..reconcile.family_rules import FamilyRules
from ..trace.evaluate.connection import Exchange
from ..trace.evaluate.path import NodePath
from ..trace.evaluate.rule_set import RuleSet
from ..trace.evaluate.tunnel_packets import arriving_packets, leaving_packets
from ..trace.model.packets import Branch
from ..trace.model.ranges import union
from ..trace.model.values import network_ranges
from .layout import of_family
from .reasons import Reasons
from .results import BothSides, Fate, OuterLink, Way
from .tracing import fate_of


class _Encapsulation(NamedTuple):
    """The outer header of a tunnel."""

    channel: str
    peers: Sequence[str] = ()
    #: The UDP port of the peers; None for IP in IP.
    port: int | None = None
    #: Only for WireGuard.
    own_port: int = 0
    mark: int = 0


def describe_links(node: NodeState, rules: FamilyRules, rules_of: Callable[[str], FamilyRules | None],
                   nodes: Sequence[str]) -> Iterator[OuterLink]:
    """Yield the outer links of one family. ``nodes``: the addresses of all Nodes. Raises ``NetfilterError``."""
    for name in rules.outer_links:
        link = OuterLink(name, rules.family, [text.partition("/")[0] for text in rules.routing.networks(name)],
                         rules.behind.get(name, ()))
        if name in rules.tunnels:
            header = _encapsulation(node, rules, name, nodes)
            link = link._replace(channel=header.channel)
            if header.peers and (outer := rules_of(str(family_of(header.peers[0])))):
                sent, received = (BothSides.of(*(tuple(_ways(outer, side, rules.routing.links[name], header, is_sent))
                                                 for side in (outer.before, outer.after))) for is_sent in (True, False))
                link = link._replace(outer_family=outer.family, sent=sent, received=received)
        yield link


def _encapsulation(node: NodeState, rules: FamilyRules, name: str, nodes: Sequence[str]) -> _Encapsulation:
    link = rules.routing.links[name]
    if link.kind == "vxlan":
        return _Encapsulation(f"VXLAN {link.vni}, UDP port {link.port}", _vxlan_peers(node, name, link, nodes),
                              link.port)
    if link.kind == "ipip":
        gateways = [route.gateway for route in rules.routing.routes if route.gateway and name in route.interfaces]
        return _Encapsulation("IP in IP", [link.remote] if link.remote else gateways)
    if device := node.read(WIREGUARD_DEVICES).get(name):
        peers = [peer for peer in device.peers if peer.address]
        return _Encapsulation("WireGuard", [peer.address for peer in peers if peer.port == peers[0].port],
                              peers[0].port if peers else 0, device.port, device.mark)
    return _Encapsulation(link.kind)


def _vxlan_peers(node: NodeState, name: str, link: Link, nodes: Sequence[str]) -> list[str]:
    entries = [entry.destination for entry in node.read(FDB) if entry.interface == name]
    peers = list(filter(None, [link.remote, *entries]))
    if any(ip_address(peer).is_multicast for peer in peers):
        return of_family(nodes, str(family_of(peers[0])))
    return peers


def _ways(rules: FamilyRules, side: RuleSet, link: Link, header: _Encapsulation, is_sent: bool) -> Iterator[Way]:
    """Yield the ways of the outer packets in one direction. Their ``destinations`` are the peers in both."""
    reasons = Reasons(side)
    for route, peers in rules.routes_to(union(map(network_ranges, of_family(header.peers, rules.family)))):
        packets = leaving_packets(side, link.local, peers, header.port, header.own_port)
        carrier = next(iter(route.interfaces), "")
        if not is_sent:
            packets = arriving_packets(packets, carrier, is_one_flow=bool(header.own_port))
        for end in NodePath(side, False).follow(Branch(packets, mark=header.mark if is_sent else 0, steps=()), is_sent):
            entered = end.branch.with_original_source().entered
            way = fate_of(Exchange(end), reasons)
            if header.own_port and way.fate == Fate.BLOCKED:
                way = way._replace(fate=Fate.UNKNOWN, reason=f"{way.reason}, unless it counts as a reply")
            if way.fate == Fate.PASSES and carrier in rules.tunnels:
                way = Way(Fate.UNKNOWN, f"the tunnel {carrier} around it is not evaluated")
            yield way._replace(destinations=entered.destination if is_sent else entered.source)
