# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts the network of a node together from its saved files, if they are complete enough for true answers."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from ..netfilter.errors import BackendError
from ..netfilter.kernel.interfaces import LocalRoute
from ..netfilter.kernel.routes import LINK_SYSCTLS, LOCAL_TABLE, MAIN_TABLE, MOST_ROUTES, Link, Route
from ..netfilter.model import FAMILIES, IPV4, IPV6
from ..netfilter.rules.addresses import parse_address
from ..netfilter.saved.ip_json import Entry, read_entries
from ..netfilter.saved.links import SavedLink, saved_fdb_entry, saved_link, saved_neighbour, saved_port
from ..netfilter.saved.routes import resolved, saved_hop_object, saved_route, saved_rule
from .part import SavedFile
from .parts.addresses import ADDRESSES, BROADCAST_ROUTES, INTERFACES, LOCAL_ROUTES
from .parts.neighbours import FDB, NEIGHBOURS, bounded
from .parts.network import NETWORK, SYSCTLS, Network
from .parts.sysctls import SYSCTL_FILE


def _file(name: str, command: str, convert: Callable[[Entry], object]) -> SavedFile:
    return SavedFile(f"{name}.json", command, partial(read_entries, convert=convert))


_LINKS = _file("ip-link", "ip -d -j link", saved_link)
_ADDRESSES = _file("ip-addresses", "ip -d -j addr", saved_link)
_ROUTES = _file("ip-route", "ip -d -j route show table all", saved_route)
_RULES = {IPV4: _file("ip-rule", "ip -j rule", saved_rule), IPV6: _file("ip6-rule", "ip -6 -j rule", saved_rule)}
_HOPS = _file("ip-nexthop", "ip -j nexthop", saved_hop_object)
_PORTS = _file("bridge-link", "bridge -d -j link", saved_port)
_ENTRIES = {NEIGHBOURS.key: _file("ip-neigh", "ip -j neigh", saved_neighbour),
            FDB.key: _file("bridge-fdb", "bridge -j fdb", saved_fdb_entry)}
NETWORK_FILES = (_LINKS, _ADDRESSES, _ROUTES, *_RULES.values(), _HOPS, _PORTS, *_ENTRIES.values())
#: The parts that :func:`network_facts` returns.
NETWORK_PARTS = (NETWORK, NEIGHBOURS, FDB, INTERFACES, ADDRESSES, LOCAL_ROUTES, BROADCAST_ROUTES)


def network_facts(content: Callable[[SavedFile], Any], warnings: list[str]) -> dict[str, Any]:
    """Return the parts that the files have, by key. ``content`` parses a file, or raises ``BackendError``."""
    saved = _saved(content)
    facts: dict[str, Any] = {key: entries for key, file in _ENTRIES.items()
                             if saved[file] is not None and (entries := bounded(saved[file])) is not None}
    if all(entries is None for entries in saved.values()):
        return facts
    if lacking := lacking_files(content):
        warnings.append("Routes and links are not checked, because the saved files lack the complete output of: "
                        + "; ".join(f"{file.command} (NODE.{file.suffix})" for file in lacking))
        return facts
    objects = {hop.number: hop for hop in saved[_HOPS] or ()}
    routes = {family: [resolved(route, objects) for route in saved[_ROUTES] if route.family == family]
              for family in FAMILIES}
    network = _network(saved, routes, content(SYSCTL_FILE))
    return {**facts, NETWORK.key: network._asdict(), **_address_facts(network, routes)}


def _optional(content: Callable[[SavedFile], Any], file: SavedFile) -> Any:
    try:
        return content(file)
    except BackendError:
        return None


def _saved(content: Callable[[SavedFile], Any]) -> dict[SavedFile, Any]:
    return {file: _optional(content, file) for file in NETWORK_FILES}


def _network(saved: Mapping[SavedFile, Any], routes: Mapping[str, Sequence[Route]],
             sysctls: Mapping[str, str]) -> Network:
    links = _links(saved[_LINKS] or (), saved[_ADDRESSES], saved[_PORTS] or ())
    # The files are not saved at the same instant, and pods come and go.
    for route in (*routes[IPV4], *routes[IPV6]):
        for name in route.interfaces:
            links.setdefault(name, Link("", [], {}, others=("the unsaved state",)))
    for name, link in links.items():
        links[name] = link._replace(sysctls=_link_sysctls(name, sysctls), proxy_arp=_proxy_arp(name, sysctls))
    rules = {family: saved[file] or [] for family, file in _RULES.items()}
    notes, known = {}, {}
    for family in FAMILIES:
        if note := _missing_of_family(family, routes[family], rules[family], links, sysctls):
            notes[family] = note
        elif len(routes[family]) <= MOST_ROUTES:
            known[family] = routes[family]
    if known.get(IPV6) and not rules[IPV6]:
        notes[IPV6] = f"IPv6 routing rules are not checked without the output of {_RULES[IPV6].command}"
    return Network(links, known, rules, {name: sysctls.get(name, "") for name in SYSCTLS}, notes)


def _address_facts(network: Network, routes: Mapping[str, Sequence[Route]]) -> dict[str, Any]:
    facts: dict[str, Any] = {INTERFACES.key: sorted(network.links)}
    if len(network.routes) == len(FAMILIES):
        facts[ADDRESSES.key] = sorted({parse_address(text.partition("/")[0]).text
                                       for link in network.links.values() for text in link.addresses})
    for part, kind in ((LOCAL_ROUTES, "local"), (BROADCAST_ROUTES, "broadcast")):
        facts[part.key] = sorted({
            LocalRoute(family, route.network.partition("/")[0], name) for family in FAMILIES for route in routes[family]
            if (route.table, route.type) == (LOCAL_TABLE, kind) and not route.network.endswith("/0")
            for name in route.interfaces})
    return facts


def lacking_files(content: Callable[[SavedFile], Any]) -> list[SavedFile]:
    """Return the files without which a trace could be wrong."""
    saved, sysctls = _saved(content), _optional(content, SYSCTL_FILE) or {}
    detailed = {entry.name for file in (_LINKS, _ADDRESSES) for entry in saved[file] or () if entry.has_details}
    addresses = [entry for entry in saved[_ADDRESSES] or () if entry.has_addresses]
    is_complete = {
        _LINKS: "lo" in detailed,
        _ADDRESSES: any(entry.name == "lo" for entry in addresses) and len(addresses) > 1,
        _ROUTES: {LOCAL_TABLE} < {entry.route.table for entry in saved[_ROUTES] or ()},
        _RULES[IPV4]: bool(saved[_RULES[IPV4]]),
        # Only in a complete list does a missing net.bridge mean that br_netfilter is not loaded.
        SYSCTL_FILE: any(name.startswith("net.core.") for name in sysctls) and all(
            f"net.ipv4.conf.all.{name}" in sysctls for name in LINK_SYSCTLS)}
    return [file for file, complete in is_complete.items() if not complete]


def _links(of_link: Sequence[SavedLink], of_address: Sequence[SavedLink],
           ports: Iterable[tuple[str, bool | None, str]]) -> dict[str, Link]:
    entries = {entry.name: entry for entry in sorted([*of_address, *of_link], key=lambda entry: entry.has_details)}
    addresses: dict[str, list[str]] = {}
    for entry in of_address:
        addresses.setdefault(entry.name, []).extend(entry.link.addresses)
    links = {name: entry.link._replace(
        addresses=list(dict.fromkeys(addresses.get(name, ()))), sysctls={},
        peer_index=entries[entry.peer].link.ifindex if entry.peer in entries else entry.link.peer_index,
        others=entry.link.others if entry.has_details else ("the unsaved state",)) for name, entry in entries.items()}
    for name, hairpin, state in ports:
        if name in links and links[name].hairpin is None and links[name].master:
            links[name] = links[name]._replace(hairpin=hairpin, port_state=state)
    return links


def _link_sysctls(name: str, sysctls: Mapping[str, str]) -> dict[str, int]:
    """Return the sysctls of a link. One that is newer than the file has the defaults."""
    scopes = (name.replace(".", "/"), "default", "all")
    return {key: int(next(filter(None, (sysctls.get(f"net.ipv4.conf.{scope}.{key}") for scope in scopes))))
            for key in LINK_SYSCTLS}


def _proxy_arp(name: str, sysctls: Mapping[str, str]) -> bool | None:
    value = sysctls.get(f"net.ipv4.conf.{name.replace('.', '/')}.proxy_arp")
    return None if value is None else value != "0"


def _missing_of_family(family: str, routes: Sequence[Route], rules: Sequence[object], links: Mapping[str, Link],
                       sysctls: Mapping[str, str]) -> str:
    """Return why the routes of a family cannot be evaluated; empty if they can."""
    has_addresses = any((":" in text) == (family == IPV6) for link in links.values() for text in link.addresses)
    is_off = sysctls.get("net.ipv6.conf.all.disable_ipv6") == "1" or "net.ipv6.conf.all.forwarding" not in sysctls
    tables = {route.table for route in routes}
    if family == IPV6 and is_off and not has_addresses:
        return ""
    lacking = (_ROUTES if LOCAL_TABLE not in tables else _ADDRESSES if not has_addresses else
               _RULES[family] if not rules and tables - {LOCAL_TABLE, MAIN_TABLE} else
               SYSCTL_FILE if f"net.{family}.conf.all.forwarding" not in sysctls else None)
    return f"{family} routes are not checked without the output of {lacking.command} for that family" if lacking else ""
