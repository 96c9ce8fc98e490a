# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts the network of a node together from its saved files.

Routes, links and addresses are needed. For all else that is missing, it assumes what lets packets pass. So the files
show their outages, but no Yes: :attr:`SavedNetwork.lacking_files` tells what was assumed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property, partial
from typing import Any

from ..netfilter.errors import BackendError
from ..netfilter.kernel.interfaces import LocalRoute
from ..netfilter.kernel.routes import LINK_SYSCTLS, LOCAL_TABLE, MAIN_TABLE, MOST_ROUTES, Link
from ..netfilter.model import FAMILIES, IPV4, IPV6
from ..netfilter.rules.addresses import parse_address
from ..netfilter.saved import ip_text
from ..netfilter.saved.ip_json import Entry, read_listings
from ..netfilter.saved.links import has_all_links, saved_fdb_entry, saved_link, saved_neighbour, saved_port
from ..netfilter.saved.routes import resolved, saved_hop_object, saved_route, saved_rule
from .part import SavedFile
from .parts.addresses import ADDR_FILE, ADDRESSES, BROADCAST_ROUTES, INTERFACES, LOCAL_ROUTES
from .parts.neighbours import FDB, NEIGHBOURS, bounded
from .parts.network import NETWORK, SYSCTLS, Network
from .parts.sysctls import SYSCTL_FILE
from .saved_links import addresses_in, local_routes, merged_links, with_likely_kinds
from .saved_listings import USUAL_TABLES, ListingSelection


def _file(name: str, command: str, convert: Callable[[Entry], object], form: ip_text.TextForm) -> SavedFile:
    return SavedFile(f"{name}.json", command, partial(read_listings, convert=convert, form=form))


_LINKS = _file("ip-link", "ip -d -j link", saved_link, ip_text.LINKS)
_ADDRESSES = _file("ip-addresses", "ip -d -j addr", saved_link, ip_text.LINKS)
_ROUTES = _file("ip-route", "ip -d -j route show table all", saved_route, ip_text.ROUTES)
_RULES = {IPV4: _file("ip-rule", "ip -j rule", saved_rule, ip_text.RULES),
          IPV6: _file("ip6-rule", "ip -6 -j rule", saved_rule, ip_text.RULES)}
_HOPS = _file("ip-nexthop", "ip -j nexthop", saved_hop_object, ip_text.HOP_OBJECTS)
_PORTS = _file("bridge-link", "bridge -d -j link", saved_port, ip_text.PORTS)
_ENTRIES = {NEIGHBOURS.key: _file("ip-neigh", "ip -j neigh", saved_neighbour, ip_text.NEIGHBOURS),
            FDB.key: _file("bridge-fdb", "bridge -j fdb", saved_fdb_entry, ip_text.FDB)}
NETWORK_FILES = (_LINKS, _ADDRESSES, _ROUTES, *_RULES.values(), _HOPS, _PORTS, *_ENTRIES.values())
#: The parts that :meth:`SavedNetwork.facts` returns.
NETWORK_PARTS = (NETWORK, NEIGHBOURS, FDB, INTERFACES, ADDRESSES, LOCAL_ROUTES, BROADCAST_ROUTES)
#: What stands for sysctls that were not saved.
_PASSING = {**{f"net.ipv4.conf.all.{name}": "1" for name in LINK_SYSCTLS}, "net.ipv4.conf.all.rp_filter": "0",
            "net.ipv6.conf.all.forwarding": "1", "net.bridge.bridge-nf-call-iptables": "1",
            "net.bridge.bridge-nf-call-ip6tables": "1"}


class SavedNetwork:
    """``content`` parses a file, or raises ``BackendError``."""

    def __init__(self, content: Callable[[SavedFile], Any]) -> None:
        self._saved = saved = {file: _optional(content, file) or () for file in NETWORK_FILES}
        self._sysctls: Mapping[str, str] = _optional(content, SYSCTL_FILE) or {}
        self._selection = selection = ListingSelection()
        self._of_link, self._of_address = selection.links(saved[_LINKS]), selection.links(saved[_ADDRESSES])
        if not has_all_links(self._of_address):
            self._of_address += selection.links(_optional(content, ADDR_FILE) or ())
        self._listed_links = merged_links(self._of_link, self._of_address, selection.any_entries(saved[_PORTS]))
        self._rules = {family: selection.rules(saved[file], family) for family, file in _RULES.items()}
        objects = {hop.number: hop for hop in selection.any_entries(saved[_HOPS])}
        routes = selection.routes(saved[_ROUTES], self._listed_links)
        self._routes = {
            family: list(dict.fromkeys(resolved(route, objects) for route in routes if route.family == family))
            for family in FAMILIES}

    @property
    def unused_files(self) -> list[str]:
        """The names of the files with a partial listing that :meth:`facts` has left out."""
        return sorted(self._selection.unused)

    @cached_property
    def lacking_files(self) -> list[SavedFile]:
        """The files without which a trace could miss a drop, in any family that has routes."""
        return self.lacking_for([family for family in FAMILIES if self._routes[family]] or FAMILIES)

    def lacking_for(self, families: Sequence[str]) -> list[SavedFile]:
        """Return the files without which a trace in these families could miss a drop."""
        entries = [entry for entry in (*self._of_link, *self._of_address) if not entry.is_selected]
        is_complete = {
            _LINKS: any(entry.name == "lo" and entry.has_details for entry in entries),
            _ADDRESSES: self._has_all_addresses(),
            _ROUTES: all(map(self._has_all_tables, families)),
            _RULES[IPV4]: bool(self._rules[IPV4]),
            # Only in a complete list does a missing net.bridge mean that br_netfilter is not loaded.
            SYSCTL_FILE: any(name.startswith("net.core.") for name in self._sysctls) and all(
                f"net.ipv4.conf.all.{name}" in self._sysctls for name in LINK_SYSCTLS)}
        return [file for file, complete in is_complete.items() if not complete]

    def facts(self, warn: Callable[[str], None]) -> dict[str, Any]:
        """Return the parts that the files have, by key."""
        if not any(self._saved.values()):
            return {}
        facts, lacking, network = self._entry_facts(), self.lacking_files, self._network()
        has_links = has_all_links([*self._of_link, *self._of_address])
        is_usable = not lacking or (has_links and any(network.routes.values()))
        if lacking:
            warn(f"Routes and links are {'checked only in part' if is_usable else 'not checked'}, because the saved "
                 "files lack the complete output of: "
                 + "; ".join(f"{file.command} (NODE.{file.suffix})" for file in lacking))
        return {**facts, NETWORK.key: network._asdict(), **self._address_facts(network)} if is_usable else facts

    def _entry_facts(self) -> dict[str, Any]:
        tunnels = {(name, family) for family, routes in self._routes.items() for route in routes
                   for gateway, name in route.next_hops if gateway and self._links[name].kind == "vxlan"}
        facts = {}
        for key, file in _ENTRIES.items():
            listed = self._selection.tunnel_entries(self._saved[file], tunnels)
            if listed is not None and (entries := bounded(set(listed))) is not None:
                facts[key] = entries
        return facts

    def _has_all_addresses(self) -> bool:
        return {"lo"} < {entry.name for entry in self._of_address if entry.has_addresses and not entry.is_selected}

    def _tables(self, family: str) -> set[int]:
        return {route.table for route in self._routes[family]}

    def _has_all_tables(self, family: str) -> bool:
        """Return whether the routes are those of ``table all``. A family that is not in use has only local ones."""
        return LOCAL_TABLE in self._tables(family) and {LOCAL_TABLE} < self._tables(IPV4) | self._tables(IPV6)

    @cached_property
    def _links(self) -> dict[str, Link]:
        lacking, routes = self.lacking_files, [*self._routes[IPV4], *self._routes[IPV6]]
        links = dict(self._listed_links)
        if _ADDRESSES in lacking:
            addresses = addresses_in(routes)
            links = {name: link._replace(addresses=addresses.get(name, [])) for name, link in links.items()}
        if _LINKS in lacking:
            links = with_likely_kinds(links, routes, self._selection.any_entries(self._saved[_ENTRIES[FDB.key]]))
        # The files are not saved at the same instant, and pods come and go.
        for route in routes:
            for name in route.interfaces:
                links.setdefault(name, Link("", [], {}, others=("the unsaved state",)))
        return links

    def _network(self) -> Network:
        sysctls = self._sysctls
        if SYSCTL_FILE in self.lacking_files:
            sysctls = {**_PASSING, "net.ipv4.conf.all.forwarding": sysctls.get("net.ipv4.ip_forward", "1"), **sysctls}
        links = {name: link._replace(sysctls=_link_sysctls(name, sysctls), proxy_arp=_proxy_arp(name, sysctls))
                 for name, link in self._links.items()}
        notes, known = {}, {}
        for family, routes in self._routes.items():
            if file := self._needed_file(family, sysctls):
                notes[family] = f"{family} routes are not checked without the output of {file.command} for that family"
            elif len(routes) <= MOST_ROUTES:
                known[family] = routes if LOCAL_TABLE in self._tables(family) else routes + local_routes(links, family)
        if known.get(IPV6) and not self._rules[IPV6]:
            notes[IPV6] = f"IPv6 routing rules are not checked without the output of {_RULES[IPV6].command}"
        return Network(links, known, self._rules, {name: sysctls.get(name, "") for name in SYSCTLS}, notes)

    def _needed_file(self, family: str, sysctls: Mapping[str, str]) -> SavedFile | None:
        """Return a file without which the routes of a family would give false alarms."""
        has_addresses = any((":" in text) == (family == IPV6)
                            for link in self._links.values() for text in link.addresses)
        is_off = sysctls.get("net.ipv6.conf.all.disable_ipv6") == "1" or "net.ipv6.conf.all.forwarding" not in sysctls
        if family == IPV6 and is_off and not has_addresses:
            return None
        if not self._has_all_tables(family) and not self._main_table_suffices(family):
            return _ROUTES
        if not has_addresses:
            return _ADDRESSES
        if not self._rules[family] and self._tables(family) - USUAL_TABLES:
            return _RULES[family]
        return None if f"net.{family}.conf.all.forwarding" in sysctls else SYSCTL_FILE

    def _main_table_suffices(self, family: str) -> bool:
        """Return whether a plain ``ip route`` is whole, and nothing points to tables that were not saved."""
        routes = [route for route in self._routes[family] if route.table == MAIN_TABLE]
        if len(routes) < 2 or not any(route.network.endswith("/0") for route in routes):
            return False
        if self._rules[family]:
            known = USUAL_TABLES | self._tables(family)
            return all(rule["table"] in known for rule in self._rules[family] if rule["action"] == "lookup")
        # VPNs and VRFs usually have a table of their own.
        routed = {name for route in routes for name in route.interfaces}
        return not any(link.kind in ("tun", "wireguard", "vrf") and link.up and name not in routed
                       for name, link in self._links.items())

    def _address_facts(self, network: Network) -> dict[str, Any]:
        facts: dict[str, Any] = {INTERFACES.key: sorted(network.links)}
        if len(network.routes) == len(FAMILIES):
            facts[ADDRESSES.key] = sorted({parse_address(text.partition("/")[0]).text
                                           for link in network.links.values() for text in link.addresses})
        for part, kind in ((LOCAL_ROUTES, "local"), (BROADCAST_ROUTES, "broadcast")):
            facts[part.key] = sorted({
                LocalRoute(family, route.network.partition("/")[0], name)
                for family, routes in {**self._routes, **network.routes}.items() for route in routes
                if (route.table, route.type) == (LOCAL_TABLE, kind) and not route.network.endswith("/0")
                for name in route.interfaces})
        return facts


def _optional(content: Callable[[SavedFile], Any], file: SavedFile) -> Any:
    try:
        return content(file)
    except BackendError:
        return None


def _link_sysctls(name: str, sysctls: Mapping[str, str]) -> dict[str, int]:
    """Return the sysctls of a link. One that is newer than the file has the defaults."""
    scopes = (name.replace(".", "/"), "default", "all")
    return {key: int(next(filter(None, (sysctls.get(f"net.ipv4.conf.{scope}.{key}") for scope in scopes))))
            for key in LINK_SYSCTLS}


def _proxy_arp(name: str, sysctls: Mapping[str, str]) -> bool | None:
    value = sysctls.get(f"net.ipv4.conf.{name.replace('.', '/')}.proxy_arp")
    return None if value is None else value != "0"
