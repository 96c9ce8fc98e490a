# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds packets that arrive on another link than a trace assumes, and replies that go to another node."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import Finding
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.connection import Exchange
from ...trace.evaluate.path import NodePath
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, Ranges, interface_names, intersect, only_interface, single
from ...trace.model.rules import ACCEPT
from ..cause import Cause
from ..check import Check, Hop
from ..clients import Client
from ..drops import RP_FILTER
from ..pod_network.entrances import entrances_of
from ..pod_network.facts import WRONG_NODE_ADDRESS
from ..pod_network.network import has_routes
from ..pod_network.peer_route import PeerRoute
from ..view import NodeView
from ..way_back import certain_drop, replies_to_peer, reply_drop

_HTTPS = 443


def _of_family(view: NodeView) -> Iterator[Finding]:
    """Check the source with which the node itself sends into the CNI's tunnel. Masqueraded clients get it, too."""
    network = view.network
    to_peer = next((route for route in view.peers.all if route.tunnel and route.endpoints and not route.cause), None)
    if to_peer and not network.hiding_cni:
        source = network.routing.preferred_source(to_peer.route, single(to_peer.address))
        if cause := _foreign_tunnel_address(view, to_peer, source) or _reply_outside_tunnel(view, to_peer, source):
            yield cause.finding()


def _foreign_tunnel_address(view: NodeView, to_peer: PeerRoute, source: Ranges) -> Cause | None:
    """Return a cause if other nodes route only the pod CIDR to this node, and its tunnel has another pod address."""
    network = view.network
    own, expected = network.networks_of(network.node), network.expected_route(to_peer)
    if not own or network.cni.blocks is not None or expected is None or expected.device != to_peer.link:
        return None
    is_of_tunnel = intersect(intersect(source, network.subnets(to_peer.link)), view.pod_networks)
    if not is_of_tunnel or intersect(source, view.addresses(own)):
        return None
    return Cause(WRONG_NODE_ADDRESS, f"the tunnel {to_peer.link} has the address {view.rules.address_text(source[0])}, "
                 f"which is not in {own[0]}, so pods of other nodes send their replies elsewhere", in_reply=True,
                 fix="Delete the address, and restart the CNI's pod on this node")


def _reply_outside_tunnel(view: NodeView, to_peer: PeerRoute, source: Ranges) -> Cause | None:
    """Return a cause if the source is that of the outer packets, and rp_filter drops the replies to it."""
    network, uplink = view.network, to_peer.carrier.link if to_peer.carrier else ""
    # With a routing rule, the peer can send the replies of its pods through the tunnel all the same.
    if not uplink or network.routing.has_selectors or not intersect(source, network.subnets(uplink)):
        return None
    request = Branch(Client(source, ANY).packets("tcp", to_peer.address, _HTTPS), steps=())
    drops = [reply_drop(view, end.branch, uplink) for end in NodePath(view.rules, False).follow(request, True)
             if end.verdict == ACCEPT and end.branch.packets.source == source]
    if len(drops) != 1 or drops[0] is None or drops[0].code != RP_FILTER:
        return None
    return drops[0]._replace(
        text=f"the node sends into the tunnel {to_peer.link} with its address on {uplink}, so {drops[0].text}",
        fix=_address_fix(view.node_name, to_peer.link))


def _address_fix(node: str, tunnel: str) -> str:
    return f"Give {tunnel} of {node} its address in the pod network: restart the CNI's pod there"


def _of_hop(hop: Hop) -> Iterator[Cause]:
    view, request = hop.view, hop.exchange.request.branch
    if not hop.exchange.works:
        return
    yield from filter(None, [_request_drop(hop)])
    if hop.next_node:
        yield from filter(None, [replies_to_peer(view, request)])
        if intersect(request.packets.source, view.rules.local):
            yield from filter(None, (_foreign_tunnel_address(view, to_peer, request.packets.source)
                                     for to_peer, in_reply in hop.peer_routes() if not in_reply))


def _request_drop(hop: Hop) -> Cause | None:
    """Trace the request again, if the node before sends it to another link than the one that leads to its source."""
    view, sender, assumed = hop.view, hop.sender, only_interface(hop.sent.in_interface)
    if sender is None or sender.link is None or not assumed:
        return None
    entrances = entrances_of(view.network, sender.node)
    link = entrances.link_for(sender.link, assumed)
    if link == assumed:
        return None
    request = Branch(hop.sent._replace(in_interface=interface_names(link)), steps=())
    cause = certain_drop(view, [Exchange(end) for end in NodePath(view.rules, False).follow(request, False)])
    if cause is None:
        return None
    if link in entrances.tunnels and cause.code == RP_FILTER and not view.addresses(sender.link.addresses):
        cause = cause._replace(fix=_address_fix(sender.node, sender.interface))
    return cause._replace(text=f"{sender.node} sends through {sender.interface} with the source "
                               f"{view.rules.address_text(hop.sent.source[0])}, and {cause.text}")


CHECK = Check("the way of replies", [NETWORK], of_family=_of_family, of_hop=_of_hop, applies=has_routes,
              needs_services=False)
