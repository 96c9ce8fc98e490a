# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces the ways of a node to the few facts that other nodes are compared with."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Sequence

from ...netfilter.kernel.routes import Link
from ...netfilter.model import IPV6
from ...trace.evaluate.connection import Exchange, sender
from ...trace.evaluate.path import NodePath
from ...trace.model.packets import RELATED, Branch, Packets
from ...trace.model.ranges import ANY, contains, intersect, single
from ...trace.model.routing import UNICAST
from ...trace.model.values import address_number, protocol_number
from ..cause import FAILS
from ..clients import PODS, find_clients
from ..drops import BLOCKED
from ..judge import judge
from ..view import NodeView
from .facts import MOST, Entry, Exit, Sizes, Tunnel, TunnelEnds
from .objects import IPIP, VXLAN
from .ways import Way, Ways

#: So many other nodes tell what they take a node's tunnel to be, even if that agrees with the objects.
_WITNESSES = 3
#: The bytes that a tunnel adds with an outer IPv4 header. That of IPv6 has 20 more.
_OVERHEAD = {VXLAN: 50, IPIP: 20}


def tunnel_ends(own: Ways, ways: Sequence[Way]) -> TunnelEnds:
    """Return the tunnels of a node, with a sample of these ways."""
    view, name = own.view, own.view.node_name
    used = {way.link for way in ways}
    tunnels = [_tunnel(own, device, link) for device, link in own.links.items()
               if link.kind in _OVERHEAD and link.up is not False]
    # Each node begins with the one after it, so all are in some sample.
    entries = sorted({_entry(own, way, way.tunnel) for way in ways if way.tunnel and not way.cause},
                     key=lambda entry: (entry.peer < name, entry.peer, entry.tunnel[:5], entry.outer))
    unusual = [entry for entry in entries[_WITNESSES:] if _is_unusual(own, entry)]
    addresses = {text.partition("/")[0] for device, link in own.links.items() if device != "kube-ipvs0"
                 for text in link.addresses if not text.startswith(("fe80:", "127.", "::1/"))}
    addresses.update(view.cluster.nodes[name].addresses if name in view.cluster.nodes else ())
    services = own.services_at(own.local_endpoints)
    routed = [way for way in ways if way.route.type == UNICAST and way.endpoints]
    return TunnelEnds(
        sorted(tunnels, key=lambda tunnel: (tunnel.name not in used, tunnel.name))[:MOST],
        [*entries[:_WITNESSES], *unusual][:MOST], sorted(addresses) if tunnels and len(addresses) <= MOST else [],
        own.chosen_address(name), bool(own.pods),
        [text for text in own.networks_of(name) if intersect(view.addresses([text]), own.pods)][:MOST],
        services[:MOST], len(services), bool(view.pod_gateways) or not all(map(own.is_left_to_gateway, routed))
        if routed else None)


def _tunnel(own: Ways, name: str, link: Link) -> Tunnel:
    if link.kind == IPIP:
        return Tunnel(name, IPIP)
    is_flannel = own.uses_flannel and own.published.mac and link.vni == own.published.vni and (
        (":" in link.local) == (own.view.family == IPV6))
    return Tunnel(name, VXLAN, link.vni or 0, link.port, link.mac,
                  link.mac == own.published.mac if is_flannel else None, bool(link.external or link.master))


def _entry(own: Ways, way: Way, tunnel: Tunnel) -> Entry:
    peer = way.receiver or way.peer
    pairs = ((way.outer, own.chosen_address(peer)), (tunnel.mac, own.node(peer).mac if own.uses_flannel else ""))
    matches = [used == published for used, published in pairs if used and published]
    return Entry(peer, tunnel, way.outer, all(matches) if matches else None)


def _is_unusual(own: Ways, entry: Entry) -> bool:
    if entry.is_published is False:
        return True
    if not own.uses_calico or not entry.tunnel.mac:
        return False
    # Unless a Node names another one, Calico derives the MAC address from its name.
    digest = hashlib.sha1((entry.peer + ("-v6" if own.view.family == IPV6 else "")).encode(), usedforsecurity=False)
    return entry.tunnel.mac.replace(":", "") != "66" + digest.hexdigest()[:10]


def sizes(own: Ways, ways: Iterable[Way]) -> Sizes | None:
    """Return the MTUs on these ways; None if the node has no pods, or if its CNI sets their MTU in routes."""
    names = [*own.routed_pods, *(port for ports in own.bridges.values() for port in ports)]
    pod_mtu = max((own.links[name].mtu for name in names), default=0)
    if not pod_mtu or own.has_other_cni:
        return None
    exits = sorted(set(_exits(own, ways)))[:MOST]
    bridge_mtu, bridge = min(((own.links[name].mtu, name) for name in own.bridges), default=(0, ""))
    icmp_stop, is_certain = _icmp_stop(own.view) if any(way_out.mtu < pod_mtu for way_out in exits) else ("", False)
    return Sizes(pod_mtu, exits, *((bridge, bridge_mtu) if 0 < bridge_mtu < pod_mtu else ("", 0)), icmp_stop,
                 is_certain and not _clamps_segments(own.view))


def _exits(own: Ways, ways: Iterable[Way]) -> Iterator[Exit]:
    for way in ways:
        link = own.links.get(way.link)
        if link is None or not link.mtu or way.cause:
            continue
        mtu, outer = min(link.mtu, way.route.mtu or link.mtu), own.outer_route(way)
        if outer and len(outer.interfaces) == 1:
            uplink = outer.interfaces[0]
            yield Exit(way.link, mtu, _OVERHEAD[link.kind] + (20 if ":" in way.outer else 0), uplink,
                       own.links[uplink].mtu, "" if outer.gateway else outer.network)
        elif not way.tunnel and way.route.gateway and contains(own.view.node_addresses,
                                                               address_number(way.route.gateway)):
            to_peer = own.route_to(address_number(way.route.gateway))
            yield Exit(way.link, mtu, 0, way.link, link.mtu, "" if to_peer.gateway else to_peer.network)
        else:
            yield Exit(way.link, mtu, 0, way.link, link.mtu, "")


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
        "may be stopped"), all(other and other.code == BLOCKED and other.outcome == FAILS for other in causes)


def _clamps_segments(view: NodeView) -> bool:
    """Return whether a rule may lower the size of TCP segments."""
    state = view.state
    return any("TCPMSS" in dump.text for dump in state.dumps(view.family).values()) or any(
        "maxseg" in (state.table_text(*table) or "") for table in state.native_tables(view.family))
