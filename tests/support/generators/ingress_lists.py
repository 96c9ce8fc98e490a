# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a list of ingress entries does to clients outside the cluster. It uses no code of the collection."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cache
from ipaddress import ip_address, ip_network
from itertools import filterfalse
from typing import Any, NamedTuple


class Connection(NamedTuple):
    """A new connection, as its client opens it."""

    source: str
    destination: str
    port: int
    protocol: str = "tcp"


@cache
def has_address(network: str, address: str) -> bool:
    return ip_address(address) in ip_network(network)


@cache
def has_port(text: str, port: int, protocol: str) -> bool:
    numbers, _slash, its_protocol = text.partition("/")
    first, _dash, last = numbers.partition("-")
    return protocol == (its_protocol or "tcp") and int(first) <= port <= int(last or first)


class FilterEntry(NamedTuple):
    """One entry. Its name is right for up to three sorted ranges of ports that do not touch each other."""

    ports: tuple[str, ...]
    allow: tuple[str, ...]
    #: Empty for each address of the node.
    address: str = ""

    @classmethod
    def of(cls, options: dict[str, Any]) -> FilterEntry:
        return cls(tuple(map(str, options["ports"])), tuple(options["allow"]), options.get("address", ""))

    def options(self) -> dict[str, Any]:
        return {**({"address": self.address} if self.address else {}),
                "ports": [int(text) if text.isdigit() else text for text in self.ports], "allow": list(self.allow)}

    @property
    def name(self) -> str:
        ports = "_".join(text if "/" in text else f"{text}/tcp" for text in self.ports)
        if ":" in self.address:
            return f"{ip_network(self.address)}:{ports}"
        return f"{self.address}:{ports}" if self.address else ports


class Filter(NamedTuple):
    """The entries of a node."""

    entries: Sequence[FilterEntry]
    #: The addresses of the node.
    own: Collection[str]

    def deciding(self, connection: Connection) -> FilterEntry | None:
        """Return the first entry that matches."""
        _source, destination, port, protocol = connection
        for entry in self.entries:
            has_destination = has_address(entry.address, destination) if entry.address else destination in self.own
            if has_destination and any(has_port(text, port, protocol) for text in entry.ports):
                return entry
        return None

    def keeping_out(self, connection: Connection) -> str:
        """Return the name of the entry that drops a connection; an empty text if none does."""
        entry = self.deciding(connection)
        if entry is None or any(has_address(network, connection.source) for network in entry.allow):
            return ""
        return entry.name

    def opened_by(self, new: Filter, connections: Iterable[Connection]) -> set[str]:
        """Return the entries that have kept out a client which an edit lets in."""
        return {self.keeping_out(connection) for connection in connections if not new.keeping_out(connection)} - {""}

    def widely_opened_by(self, new: Filter, connections: Iterable[Connection]) -> set[str]:
        """Return those of them for which a small network in ``allow`` is not the reason."""
        def has_small_network(connection: Connection) -> bool:
            entry = new.deciding(connection)
            return any(ip_network(text).prefixlen >= (48 if ":" in text else 24)
                       for text in (entry.allow if entry else ()) if has_address(text, connection.source))

        return self.opened_by(new, filterfalse(has_small_network, connections))

    def narrowed_by(self, new: Filter, connections: Iterable[Connection]) -> set[str]:
        """Return the entries that have allowed a client which an edit keeps out."""
        return {entry.name for connection in connections if (entry := self.deciding(connection))
                and not self.keeping_out(connection) and new.keeping_out(connection)}


def edited(chance: random.Random, entries: Sequence[FilterEntry], draw: Callable[[random.Random], FilterEntry],
           clients: Sequence[str]) -> tuple[FilterEntry, ...]:
    """Return a list in which one entry is added, tightened, widened, moved, removed or has other ports, or no entry."""
    kinds = {"add": 3, "tighten": 3, "widen": 3, "move": 2, "remove": 2, "ports": 1, "clear": 1}
    [kind] = chance.choices(list(kinds), list(kinds.values())) if entries else ["add"]
    result, place = list(entries), chance.randrange(len(entries) or 1)
    if kind == "add":
        result.insert(chance.randint(0, len(result)), draw(chance))
    elif kind == "tighten":
        result[place] = result[place]._replace(allow=result[place].allow[:-1])
    elif kind == "widen":
        result[place] = result[place]._replace(allow=(*result[place].allow, chance.choice(clients)))
    elif kind == "move":
        result.insert(0, result.pop(place))
    elif kind == "remove":
        del result[place]
    elif kind == "ports":
        result[place] = result[place]._replace(ports=draw(chance).ports)
    else:
        result.clear()
    return tuple(result) if result != list(entries) else edited(chance, entries, draw, clients)
