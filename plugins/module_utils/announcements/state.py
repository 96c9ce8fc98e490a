# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The addresses that the node announces, and the link on which an address is announced or asked for."""

from __future__ import annotations

from ipaddress import ip_address, ip_interface, ip_network

from ..netfilter.kernel.routes import MAIN_TABLE, OVERLAYS, Link
from ..node_state.part import Part
from ..node_state.parts.network import Network
from ..node_state.parts.sysctls import read_sysctl
from .neighbour_discovery import LinkAddress
from .proxy_entries import PROXY_NDP, Announcement, read_announcements

#: ``LinkAddress.source`` on a link without an IPv4 address.
NO_SOURCE = "0.0.0.0"
ANNOUNCEMENTS: Part[list[Announcement]] = Part(
    "announcements", "announced addresses",
    read=lambda _node: read_announcements(read_sysctl(PROXY_NDP) not in ("", "0")),
    from_json=lambda rows: [Announcement(*row) for row in rows], unknown=[])


def place_in_subnet(network: Network, address: str) -> LinkAddress | None:
    """Return the node's place in the smallest of its subnets that has an address; None if none has it."""
    wanted = ip_address(address)
    subnets = [(own.network.prefixlen, not link.is_down, LinkAddress(address, name, link.mac, str(own.ip)))
               for name, link in network.links.items() if _has_neighbours(name, link)
               for own in (ip_interface(text) for text in link.addresses if (":" in text) == (":" in address))
               if wanted in own.network and own.network.num_addresses > 1]
    return max(subnets, key=lambda subnet: subnet[:2])[2] if subnets else None


def place_towards(network: Network, address: str) -> LinkAddress | None:
    """Return the node's place on the link that leads to an address; None if no link with neighbours does.

    Outside the node's subnets, the routes decide: a router can have a second subnet on the same link. A route to the
    single address is no evidence, because Calico has one to the pod.
    """
    if place := place_in_subnet(network, address):
        return place
    wanted = ip_address(address)
    routes = [((route.table == MAIN_TABLE, destination.prefixlen, -route.metric), name)
              for route in network.routes.get(f"ipv{wanted.version}", ()) if route.type == "unicast"
              for destination in [ip_network(route.network, strict=False)]
              if wanted in destination and destination.num_addresses > 1
              for name in route.interfaces if name in network.links and _has_neighbours(name, network.links[name])]
    if not routes:
        return None
    name = max(routes, key=lambda route: route[0])[1]
    link = network.links[name]
    sources = [text.partition("/")[0] for text in link.addresses if ":" not in text]
    return LinkAddress(address, name, link.mac, sources[0] if sources else NO_SOURCE)


def _has_neighbours(name: str, link: Link) -> bool:
    return bool(link.mac) and name != "lo" and link.kind not in ("dummy", *OVERLAYS)
