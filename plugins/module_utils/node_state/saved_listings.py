# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what a saved listing of ``ip`` or ``bridge`` is complete for: the node, one table, one link, or nothing.

An entry that a filter has hidden would look like an outage. So a listing is used only as far as its command line, the
name of its file or its content shows that it is complete.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from ..netfilter.kernel.routes import LOCAL_TABLE, MAIN_TABLE, Link, Neighbour, Route
from ..netfilter.model import FAMILIES, IPV4, IPV6
from ..netfilter.saved.ip_json import SavedListing
from ..netfilter.saved.links import SavedLink, has_whole_links, links_in
from ..netfilter.saved.routes import SavedRoute, table_number

#: The tables of the rules that each node has.
USUAL_TABLES = {LOCAL_TABLE, MAIN_TABLE, 253}
#: Values of ``Route.protocol``.
_KERNEL, _DHCP = 2, 16
_ALL_TABLES = 0


class ListingSelection:
    """Each method returns the entries that can be used, and notes the files of the others."""

    def __init__(self) -> None:
        #: The names of the files with a listing that was left out.
        self.unused: set[str] = set()

    def links(self, listings: Sequence[SavedListing]) -> list[SavedLink]:
        """Select from ``ip link`` or ``ip addr``."""
        self.unused.update(listing.title for listing in listings if not has_whole_links(listing))
        return links_in(listings)

    def any_entries(self, listings: Sequence[SavedListing]) -> list[Any]:
        """Select from a command for which a missing entry means nothing."""
        self.unused.update(listing.title for listing in listings if listing.entries is None)
        return [entry for listing in listings for entry in listing.entries or ()]

    def rules(self, listings: Iterable[SavedListing], family: str) -> list[dict[str, Any]]:
        """Select from ``ip rule``."""
        rules = []
        for listing in listings:
            if listing.command:
                is_whole = not listing.command.selector and (listing.command.family or IPV4) == family
            else:
                # An outage can be the loss of one default rule.
                is_whole = len({rule["table"] for rule in listing.entries or ()} & USUAL_TABLES) > 1
            if is_whole and listing.entries:
                rules += listing.entries
            else:
                self.unused.add(listing.title)
        return rules

    def routes(self, listings: Iterable[SavedListing], links: Mapping[str, Link]) -> list[SavedRoute]:
        """Select from ``ip route``. The result has whole tables."""
        tables: list[tuple[str, int, list[SavedRoute]]] = []
        for listing in listings:
            if listing.entries is None:
                self.unused.add(listing.title)
            for family in FAMILIES:
                if entries := [entry for entry in listing.entries or () if entry.family == family]:
                    table = _table_of(listing, entries, _addresses(links, family))
                    if table is None:
                        self.unused.add(listing.title)
                    else:
                        tables.append((family, table, entries))
        return _merged_tables(tables)

    def tunnel_entries(self, listings: Iterable[SavedListing],
                       tunnels: Collection[tuple[str, str]]) -> list[Any] | None:
        """Select from ``ip neigh`` or ``bridge fdb``. Return None unless they cover these pairs of link and family.

        Only on a tunnel does a missing entry mean something.
        """
        usable = []
        for listing in map(_with_link, listings):
            if listing.entries is None:
                self.unused.add(listing.title)
            else:
                usable.append(listing)
        if usable and all(any(_covers(listing, *tunnel) for listing in usable) for tunnel in tunnels):
            return _without_brief_copies(self.any_entries(usable))
        self.unused.update(listing.title for listing in usable)
        return None


def _family(address: str) -> str:
    return IPV6 if ":" in address else IPV4


def _addresses(links: Mapping[str, Link], family: str) -> list[tuple[str, str]]:
    """Return the links and addresses for which the kernel adds routes. The links of pods have none of them."""
    return [(name, address) for name, link in links.items() if link.up and not link.master
            for address in link.addresses if _family(address) == family and not address.startswith("fe80:")]


def _table_of(listing: SavedListing, entries: Sequence[SavedRoute], addresses: Sequence[tuple[str, str]]) -> int | None:
    """Return the table that the routes of one family show completely, or ``_ALL_TABLES``; None if there is none."""
    routes = [entry.route for entry in entries]
    # ip leaves out the field by which it selects.
    if all(not any(entry.route.interfaces) and not entry.hop_ids for entry in entries) and not listing.command:
        return None
    if listing.command and listing.command.selector:
        name = listing.command.selected("table")
        if name not in ("all", "0"):
            # The table local follows from the addresses. Its presence is the sign of ``table all``.
            return table_number(name) if name and table_number(name) != LOCAL_TABLE else None
    elif listing.command and all(route.table == MAIN_TABLE for route in routes):
        return MAIN_TABLE
    return _table_by_content(routes, addresses)


def _table_by_content(routes: Sequence[Route], addresses: Sequence[tuple[str, str]]) -> int | None:
    if any(route.table != MAIN_TABLE for route in routes):
        local = {name for route in routes if (route.table, route.protocol) == (LOCAL_TABLE, _KERNEL)
                 for name in route.interfaces}
        return _ALL_TABLES if local and ("lo" in local or "lo" not in dict(addresses)) else None
    return MAIN_TABLE if _is_main_table(routes, addresses) else None


def _is_main_table(routes: Sequence[Route], addresses: Sequence[tuple[str, str]]) -> bool:
    """Return whether routes without the name of a table have those to the node's own subnets."""
    if any(route.type == "local" and route.protocol == _KERNEL for route in routes):
        return False
    with_subnet = {name for name, address in addresses if name != "lo" and not address.endswith(("/32", "/128"))}
    routed = {name for route in routes for name in route.interfaces}
    # A DHCP client can fill another table, too. But the kernel adds no route for an address without a subnet.
    origins = (_KERNEL,) if with_subnet else (_KERNEL, _DHCP)
    return with_subnet <= routed and any(route.protocol in origins for route in routes)


def _merged_tables(tables: Sequence[tuple[str, int, list[SavedRoute]]]) -> list[SavedRoute]:
    complete = {family for family, table, _entries in tables if table == _ALL_TABLES}
    routes = []
    for family, table, entries in tables:
        if table == _ALL_TABLES:
            routes += entries
        elif family not in complete:
            routes += [entry._replace(route=entry.route._replace(table=table)) for entry in entries]
    return routes


def _with_link(listing: SavedListing) -> SavedListing:
    """Add the link that ``show dev NAME`` leaves out. Without its name, the entries cannot be used."""
    if all(entry.interface for entry in listing.entries or ()):
        return listing
    name = listing.command.selected("dev") if listing.command else ""
    if not name:
        return listing._replace(entries=None)
    return listing._replace(entries=[entry._replace(interface=name) for entry in listing.entries or ()])


def _without_brief_copies(entries: Sequence[Any]) -> list[Any]:
    """Leave out the neighbours of ``ip -br`` that another listing has with their state."""
    copies = {entry._replace(state="") for entry in entries if isinstance(entry, Neighbour) and entry.state}
    return [entry for entry in entries if entry not in copies]


def _covers(listing: SavedListing, link: str, family: str) -> bool:
    """Return whether a listing has all entries of a link."""
    command = listing.command
    if command is None:
        return listing.is_scripted or any(
            entry.interface == link and (not isinstance(entry, Neighbour) or _family(entry.address) == family)
            for entry in listing.entries or ())
    if command.family not in ("", family):
        return False
    if command.selector:
        return command.selected("dev") == link and not command.pipe
    return command.pipe.removeprefix("grep ") in link
