# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether packets that leave one node are shown to arrive at the next. By default, they are not."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .....module_utils.announcements.state import ANNOUNCEMENTS
from .....module_utils.diagnosis.cause import Cause, Status
from .....module_utils.diagnosis.checks.pod_routes import POD_ROUTE
from .....module_utils.diagnosis.networks.cni import WIREGUARD
from .....module_utils.diagnosis.pod_network.bgp import sessions_of
from .....module_utils.diagnosis.pod_network.entrances import Entrances, entrances_of
from .....module_utils.diagnosis.pod_network.evidence import is_learned, open_cause, unknown_link
from .....module_utils.diagnosis.pod_network.facts import ALLOWED_IPS, Tunnel
from .....module_utils.diagnosis.pod_network.next_hops import entries_for, outdated_entry, silent_neighbour
from .....module_utils.diagnosis.pod_network.peer_route import PeerRoute
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.diagnosis.way_back import reply_drop
from .....module_utils.netfilter.kernel.routes import Link, Neighbour, Route
from .....module_utils.node_state.parts.wireguard import WIREGUARD_DEVICES, WireguardDevice
from .....module_utils.trace.model.packets import Branch
from .....module_utils.trace.model.ranges import only, single


class NodeEnd(NamedTuple):
    """What is kept of a node to judge the packets between it and others."""

    name: str
    #: Those of its links in both families, those that it announces, and the one that its CNI has published for a NAT
    #: gateway.
    addresses: frozenset[str]
    macs: frozenset[str]
    is_announced_to_router: bool
    wireguard: Mapping[str, WireguardDevice]
    #: See ``BgpSessions.own_causes``.
    bgp_causes: Mapping[str, Cause]


class Departure(NamedTuple):
    """Packets as they leave a node for another one."""

    source: str
    destination: str
    to_peer: PeerRoute
    #: The source of the outer packets of each layer.
    outer_sources: Sequence[str]
    #: Set if a link is not understood.
    doubt: Cause | None
    #: The entries of the next hops on the uplink.
    neighbours: Sequence[Neighbour]
    #: The link of their route, if it has only one.
    link: Link | None = None
    #: For requests: the links on which replies can arrive, and what stops them on those that the trace has not used.
    entrances: Entrances | None = None
    reply_drops: Mapping[str, Cause | None] = {}
    #: The gateway is taken to lead the destination to the other node. The answer names that as not checked.
    trusts_gateway: bool = False


def end_of(view: NodeView) -> NodeEnd | None:
    """Return the summary of a node; None if its routes are unknown."""
    network = view.network
    if view.rules.routing is None:
        return None
    addresses = set(network.links_by_address)
    addresses.update(announced.address for announced in view.state.read(ANNOUNCEMENTS) if announced.is_complete)
    if network.cni.allows_nat:
        addresses.add(network.published(network.node).address)
    sessions = sessions_of(network)
    macs = frozenset(link.mac for link in network.links.values() if link.mac)
    return NodeEnd(view.node_name, frozenset(addresses - {""}), macs, network.is_announced_to_router,
                   view.state.read(WIREGUARD_DEVICES), sessions.own_causes() if sessions else {})


def departure_of(view: NodeView, peer: str, branch: Branch) -> Departure | None:
    """Return how the packets of a trace leave for a node; None if their route is unknown."""
    network, source, destination = view.network, only(branch.packets.source), only(branch.packets.destination)
    if branch.route is None or source is None or destination is None:
        return None
    text_of, tunnels = view.rules.address_text, view.peers.tunnels
    to_peer = tunnels.follow(PeerRoute(peer, destination, (), branch.route))
    outer_sources = [text_of(tunnels.outer_packets(layer.tunnel, single(layer.carrier.address)).source[0])
                     for layer in to_peer.layers if layer.tunnel and layer.carrier]
    last = to_peer.layers[-1]
    departure = Departure(text_of(source), text_of(destination), to_peer, outer_sources,
                          to_peer.cause or unknown_link(network, to_peer),
                          entries_for(network, last.route, last.address), network.links.get(to_peer.link))
    if branch.is_reply or not to_peer.link:
        return departure
    entrances = entrances_of(network, peer)
    return departure._replace(entrances=entrances, reply_drops={
        link: reply_drop(view, branch, link) for link in entrances.names - {to_peer.link}})


def returning_cause(request: Departure, reply: Departure) -> Cause | None:
    """Return why the sender of a request drops a reply that arrives on another link."""
    if request.entrances is None or reply.link is None:
        return None
    link = request.entrances.link_for(reply.link, request.to_peer.link)
    cause = request.reply_drops.get(link)
    if cause is None:
        return None
    return cause._replace(text=f"requests leave through {request.to_peer.link} with the source {request.source}, but "
                               f"are answered on {link}, where {cause.text}")


def crossing_cause(departure: Departure, sender: NodeEnd, receiver: NodeEnd) -> Cause | None:
    """Return why packets do not arrive at a node, or why that is not shown."""
    if departure.doubt:
        return departure.doubt
    destination = departure.destination
    for layer, source in zip(departure.to_peer.layers, (departure.source, *departure.outer_sources)):
        if layer.tunnel is None:
            unrouted = None if departure.trusts_gateway else _on_uplink(layer.route, destination, receiver)
            return (unrouted or silent_neighbour(departure.neighbours)
                    or outdated_entry(departure.neighbours, receiver.name, receiver.addresses, receiver.macs))
        if layer.tunnel.kind == WIREGUARD and (cause := _refused(source, layer.tunnel, sender, receiver)):
            return cause
        destination = layer.outer
        if destination not in receiver.addresses:
            break
    return open_cause(f"a tunnel sends the packets for {departure.destination} to {destination}, which is not an "
                      f"address of {receiver.name}")


def _on_uplink(route: Route, destination: str, receiver: NodeEnd) -> Cause | None:
    # That the network between the nodes carries their own addresses is named as not checked.
    if destination in receiver.addresses:
        return None
    if is_learned(route):
        return None
    for gateway, link in route.next_hops:
        if gateway in receiver.addresses or (gateway and receiver.is_announced_to_router):
            continue
        if gateway:
            return Cause(POD_ROUTE, f"the route to {destination} has the gateway {gateway}, and nothing shows that it "
                         f"leads to {receiver.name}", outcome=Status.UNKNOWN, fix="Check the CNI on both nodes, or "
                         "the routes of the gateway. nodenet_connect tries a connection")
        return open_cause(f"the route to {destination} ends on {link}, and nothing shows that {receiver.name} answers "
                          "for this address there")
    return None


def _refused(source: str, tunnel: Tunnel, sender: NodeEnd, receiver: NodeEnd) -> Cause | None:
    """Return a cause unless the receiver's WireGuard takes this source from the sender."""
    for name, device in receiver.wireguard.items():
        if device.key != tunnel.key:
            continue
        peer = device.peer_for(source)
        if peer is None or peer.key != sender.wireguard[tunnel.name].key:
            return Cause(ALLOWED_IPS, f"the source {source} is not in the allowed IPs that the WireGuard link {name} "
                         f"of {receiver.name} has for {sender.name}")
        if device.port != tunnel.port:
            return open_cause(f"WireGuard sends to UDP port {tunnel.port}, but {receiver.name} has {device.port}")
        return None
    return open_cause(f"{receiver.name} is not known to have the key to which the WireGuard link {tunnel.name} sends",
                      "Compare the output of `wg show` on both nodes")
