# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces the routes of a node to the few facts that other nodes are compared with."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence

from ...netfilter.model import IPV6
from ...node_state.parts.wireguard import WIREGUARD_DEVICES
from ...trace.evaluate.connection import Exchange, sender
from ...trace.evaluate.path import NodePath
from ...trace.model.packets import RELATED, Branch, Packets
from ...trace.model.ranges import ANY, intersect, single
from ...trace.model.routing import UNICAST
from ...trace.model.values import address_number, network_ranges, protocol_number
from ..cause import Cause, Status
from ..clients import PODS, find_clients
from ..drops import BLOCKED
from ..judge import judge
from ..networks.cni import IPIP, VXLAN, WIREGUARD
from ..view import NodeView
from .evidence import hidden_dataplane, is_learned, unknown_link
from .facts import MOST, Entry, Exit, Sizes, Tunnel, TunnelEnds, UnverifiedPaths
from .network import PodNetwork
from .peer_route import PeerRoute

#: So many other nodes tell what they take a node's tunnel to be, even if that agrees with the objects.
_WITNESSES = 3
#: The bytes that a tunnel adds with an outer IPv4 header. That of IPv6 has 20 more.
_OVERHEAD = {VXLAN: 50, IPIP: 20, WIREGUARD: 60}


def tunnel_ends(network: PodNetwork, routes: Sequence[PeerRoute]) -> TunnelEnds:
    """Return the tunnels of a node, with a sample of these routes."""
    used = {layer.link for to_peer in routes for layer in to_peer.layers}
    tunnels = [_tunnel(network, name) for name, link in network.links.items()
               if network.kind_of(name) in _OVERHEAD and link.up is not False]
    tunnels.sort(key=lambda tunnel: (tunnel.name not in used, tunnel.name))
    networks = [text for text in network.networks_of(network.node) if intersect(network_ranges(text), network.pods)]
    services = network.services_at(network.local_endpoints)
    return TunnelEnds(tunnels[:MOST], _sample(network, routes), _addresses(network) if tunnels else [],
                      network.published(network.node).address, bool(network.pods), networks[:MOST], services[:MOST],
                      len(services), _has_peer_routes(network, routes))


def _addresses(network: PodNetwork) -> list[str]:
    addresses = {text.partition("/")[0] for name, link in network.links.items() if name != "kube-ipvs0"
                 for text in link.addresses if not text.startswith(("fe80:", "127.", "::1/"))}
    if node := network.view.cluster.nodes.get(network.node):
        addresses.update(node.addresses)
    return sorted(addresses) if len(addresses) <= MOST else []


def _has_peer_routes(network: PodNetwork, routes: Sequence[PeerRoute]) -> bool | None:
    to_endpoints = [to_peer.route for to_peer in routes if to_peer.route.type == UNICAST and to_peer.endpoints]
    if not to_endpoints:
        return None
    return bool(network.view.pod_gateways) or not all(map(network.is_missing, to_endpoints))


def _tunnel(network: PodNetwork, name: str) -> Tunnel:
    link, kind, published = network.links[name], network.kind_of(name), network.published(network.node)
    if kind == WIREGUARD and (device := network.view.state.read(WIREGUARD_DEVICES).get(name)):
        return Tunnel(name, kind, port=device.port, key=device.key)
    if kind != VXLAN:
        return Tunnel(name, kind)
    is_of_cni = published.mac and link.vni == published.vni and (":" in link.local) == (network.view.family == IPV6)
    return Tunnel(name, VXLAN, link.vni or 0, link.port, link.mac, link.mac == published.mac if is_of_cni else None,
                  bool(link.external or link.master))


def _sample(network: PodNetwork, routes: Sequence[PeerRoute]) -> list[Entry]:
    entries = {entry for to_peer in routes for layer in to_peer.layers if (entry := _entry(network, layer))}
    # Each node begins with the one after it, so all are in some sample.
    ordered = sorted(entries, key=lambda entry: (entry.peer < network.node, entry.peer, str(entry)))
    return [*ordered[:_WITNESSES], *(entry for entry in ordered[_WITNESSES:] if _is_unusual(network, entry))][:MOST]


def _entry(network: PodNetwork, to_peer: PeerRoute) -> Entry | None:
    tunnel = to_peer.tunnel
    if tunnel is None or to_peer.cause:
        return None
    if tunnel.kind == WIREGUARD:
        return Entry(to_peer.receiver, tunnel, to_peer.outer) if to_peer.receiver else None
    peer = to_peer.receiver or to_peer.peer
    pairs = ((to_peer.outer, network.published(peer).address), (tunnel.mac, network.published(peer).mac))
    matches = [used == published for used, published in pairs if used and published]
    return Entry(peer, tunnel, to_peer.outer, all(matches) if matches else None)


def _is_unusual(network: PodNetwork, entry: Entry) -> bool:
    if entry.is_published is False:
        return True
    return bool(entry.tunnel.mac) and network.cni.usual_mac(entry.peer) not in ("", entry.tunnel.mac)


def unverified_paths(view: NodeView, routes: Sequence[PeerRoute]) -> UnverifiedPaths:
    """Return the peers with endpoints to which these routes are neither shown nor refuted."""
    network, peers = view.network, set()
    #: By the links of a route. Most peers have the same.
    doubts: dict[Hashable, Cause | None] = {}
    for to_peer in (*(route for route in routes if route.endpoints), *_outside_known_networks(view)):
        if to_peer.cause and to_peer.cause.outcome == Status.FAILS:
            continue
        links = tuple(tuple(layer.route.interfaces) for layer in to_peer.layers)
        if links not in doubts:
            doubts[links] = hidden_dataplane(network) or unknown_link(network, to_peer)
        if to_peer.cause or doubts[links] or not _ends_at_peer(network, to_peer):
            peers.add(to_peer.peer)
    return UnverifiedPaths(sorted(peers, key=lambda peer: (peer < network.node, peer))[:MOST], len(peers))


def _outside_known_networks(view: NodeView) -> Iterator[PeerRoute]:
    """Yield a route for each peer whose endpoints are in no pod CIDR and no pool."""
    network = view.network
    known = {network.node, *network.endpoints.values()}
    samples = {peer: address for address, peer in view.pod_endpoints.items() if peer not in known}
    for peer, address in samples.items():
        if peer in view.cluster.nodes and network.is_ready(peer) is not False:
            yield view.peers.tunnels.follow(PeerRoute(peer, address, (), network.route_to(address)))


def _ends_at_peer(network: PodNetwork, to_peer: PeerRoute) -> bool:
    if to_peer.tunnel:
        return to_peer.receiver == to_peer.peer
    gateways = [gateway for gateway, _link in to_peer.route.next_hops]
    if not gateways or not all(gateways):
        return False
    if all(to_peer.peer in network.nodes_with(gateway) for gateway in gateways):
        return True
    return is_learned(to_peer.route) or network.is_announced_to_router


def sizes(view: NodeView, routes: Iterable[PeerRoute]) -> Sizes | None:
    """Return the MTUs on these routes; None if the node has no pods, or if its CNI may set their MTU in routes."""
    network = view.network
    names = [*network.routed_pods, *(port for ports in network.bridges.values() for port in ports)]
    pod_mtu = max((network.links[name].mtu for name in names), default=0)
    if not pod_mtu or network.has_own_routing:
        return None
    exits = sorted(set(filter(None, (_exit(network, to_peer) for to_peer in routes))))[:MOST]
    result = Sizes(pod_mtu, exits)
    bridge_mtu, bridge = min(((network.links[name].mtu, name) for name in network.bridges), default=(0, ""))
    if 0 < bridge_mtu < pod_mtu:
        result = result._replace(bridge=bridge, bridge_mtu=bridge_mtu)
    if any(way_out.mtu < pod_mtu for way_out in exits):
        icmp_stop, is_certain = _icmp_stop(view)
        result = result._replace(icmp_stop=icmp_stop, is_certain=is_certain and not _clamps_segments(view))
    return result


def _exit(network: PodNetwork, to_peer: PeerRoute) -> Exit | None:
    link = network.links.get(to_peer.link)
    if link is None or not link.mtu or to_peer.cause:
        return None
    overhead, uplink, to_node = 0, to_peer.link, None
    if to_peer.tunnel and to_peer.carrier and to_peer.carrier.link:
        overhead = _OVERHEAD[to_peer.tunnel.kind] + (20 if ":" in to_peer.outer else 0)
        uplink, to_node = to_peer.carrier.link, to_peer.carrier.route
    elif not to_peer.tunnel and intersect(network.view.node_addresses, network.view.addresses([to_peer.route.gateway])):
        to_node = network.route_to(address_number(to_peer.route.gateway))
    segment = to_node.network if to_node and not to_node.gateway else ""
    parent = network.links.get(network.links[uplink].lower) if network.kind_of(uplink) == "vlan" else None
    return Exit(to_peer.link, min(link.mtu, to_peer.route.mtu or link.mtu), overhead, uplink, network.links[uplink].mtu,
                segment, parent.mtu if parent else 0)


def _icmp_stop(view: NodeView) -> tuple[str, bool]:
    """Return what stops the error "packet too big" from this node to its pods, and whether it surely does."""
    protocol, kind = ("icmpv6", 2 * 256) if view.family == IPV6 else ("icmp", 3 * 256 + 4)
    causes = [judge(Exchange(end)) for pod in find_clients(view)[PODS]
              for end in NodePath(view.rules, False).follow(Branch(Packets(
                  sender(view.rules, pod.address), pod.address, single(protocol_number(protocol)), ANY, ANY,
                  single(kind), state=RELATED), steps=()), True)]
    cause = next(filter(None, causes), None)
    if cause is None:
        return "", False
    return cause._replace(text=cause.text.removeprefix("requests ")).evidence if cause.code == BLOCKED else (
        "may be stopped"), all(other and other.code == BLOCKED and other.outcome == Status.FAILS for other in causes)


def _clamps_segments(view: NodeView) -> bool:
    """Return whether a rule may lower the size of TCP segments."""
    state = view.state
    return any("TCPMSS" in dump.text for dump in state.dumps(view.family).values()) or any(
        "maxseg" in (state.table_text(*table) or "") for table in state.native_tables(view.family))
