# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Combines what saved files say about links, and derives from one file what another one would have shown."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from ipaddress import ip_interface, ip_network

from ..netfilter.kernel.routes import LOCAL_TABLE, FdbEntry, Link, Route
from ..netfilter.model import IPV6
from ..netfilter.saved.links import SavedLink


def merged_links(of_link: Sequence[SavedLink], of_address: Sequence[SavedLink],
                 ports: Iterable[tuple[str, bool | None, str]]) -> dict[str, Link]:
    """Return the links in the output of ``ip link``, ``ip addr`` and ``bridge link``, without sysctls."""
    entries = {entry.name: entry for entry in sorted(
        [*of_address, *of_link], key=lambda entry: (entry.has_details, entry.is_of_whole_list))}
    addresses: dict[str, list[str]] = {}
    for entry in of_address:
        addresses.setdefault(entry.name, []).extend(entry.link.addresses)
    links = {}
    for name, entry in entries.items():
        link = entry.link._replace(addresses=list(dict.fromkeys(addresses.get(name, ()))))
        if entry.peer in entries:
            link = link._replace(peer_index=entries[entry.peer].link.ifindex)
        if not entry.has_details and entries.get("lo", entry).has_details:
            link = link._replace(others=("the unsaved state",))
        links[name] = link
    for name, hairpin, state in ports:
        if name in links and links[name].hairpin is None and links[name].master:
            links[name] = links[name]._replace(hairpin=hairpin, port_state=state)
    return links


def with_likely_kinds(links: Mapping[str, Link], routes: Sequence[Route], fdb: Iterable[FdbEntry]) -> dict[str, Link]:
    """Return links that were saved without ``-d``, with the kinds that follow from their use."""
    kinds = {link.master: "openvswitch" if link.master == "ovs-system" else "bridge" for link in links.values()}
    onlink = {name for route in routes if route.onlink for name in route.interfaces}
    uplinks = {name for route in routes if route.network.endswith("/0") for name in route.interfaces}
    kinds.update(dict.fromkeys([*(onlink - uplinks - kinds.keys()), *(entry.interface for entry in fdb)], "vxlan"))
    result = {}
    for name, link in links.items():
        if link.lower in links and links[link.lower].lower == name:
            link = link._replace(kind="veth", lower="", peer_index=links[link.lower].ifindex)
        result[name] = link._replace(kind=link.kind or kinds.get(name, ""))
    return result


def addresses_in(routes: Sequence[Route]) -> dict[str, list[str]]:
    """Return the addresses of each link that the table ``local`` shows, with the lengths of their networks."""
    subnets: dict[str, list[str]] = {}
    for route in routes:
        if route.type == "unicast" and route.protocol == 2 and route.interfaces:
            subnets.setdefault(route.interfaces[0], []).append(route.network)
    addresses: dict[str, list[str]] = {}
    for route in routes:
        if (route.table, route.type) == (LOCAL_TABLE, "local") and route.interfaces:
            name, address = route.interfaces[0], ip_interface(route.network)
            if address.network.num_addresses > 1:
                continue
            networks = (ip_network(text, strict=False) for text in subnets.get(name, ()))
            network = next((network for network in networks if address.ip in network), address.network)
            addresses.setdefault(name, []).append(f"{address.ip}/{network.prefixlen}")
    return addresses


def local_routes(links: Mapping[str, Link], family: str) -> list[Route]:
    """Return the routes that the kernel adds to the table ``local`` for the addresses of links."""
    routes = []
    for name, link in links.items():
        for address in (ip_interface(text) for text in link.addresses if (":" in text) == (family == IPV6)):
            networks = {ip_network(address.ip): "local"}
            if name == "lo" and family != IPV6:
                networks[address.network] = "local"
            if family != IPV6 and link.up and address.network.num_addresses > 2:
                networks[ip_network(address.network.broadcast_address)] = "broadcast"
            routes += [Route(LOCAL_TABLE, str(network), kind, interfaces=(name,), protocol=2,
                             source="" if family == IPV6 else str(address.ip)) for network, kind in networks.items()]
    return routes
