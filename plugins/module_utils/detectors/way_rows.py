# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts the compared ways of a node into the rows of a review: the field ``exposure_changes`` of a result."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property, lru_cache
from itertools import islice
from typing import Any

from ..exposure.model import Row, Way, WayKind
from ..exposure.text import address_text, networks_of
from ..harms.ways import CLOSES, OPENS, OpenWay, WayRow
from ..ingress.filter_change import AFTER, PRESENT
from ..messages import first_names
from ..trace.compare.admission import FUTURE_ADDRESSES, port_keys
from ..trace.model.describe import describe_ports
from ..trace.model.ranges import Ranges, RangesIndex, intersect, intervals, subtract, union
from ..trace.model.values import network_ranges
from .changed_ways import ComparedWay, WayComparison

#: A row names at most so many of its pods, and of the other ways to them.
_MOST_PODS, _MOST_OTHERS = 20, 20


class WayRows:
    """The rows of one family."""

    def __init__(self, comparison: WayComparison) -> None:
        self._comparison, self._change = comparison, comparison.change
        self._networks = lru_cache(maxsize=None)(
            lambda clients: networks_of(self._change.host.family, clients, comparison.unfiltered.clients))

    def rows(self) -> Iterator[dict[str, Any]]:
        """Yield one row for the ports that change alike at an address, and two if they open and close."""
        alike: dict[ComparedWay, list[Way]] = defaultdict(list)
        for part in self._comparison.compared:
            if part.way.addresses != FUTURE_ADDRESSES:
                alike[part._replace(way=_without_place(part.way))].append(part.way)
        for part, ways in ((part._replace(way=ways[0]), ways) for part, own in alike.items() for ways in _joined(own)):
            before, after = part.clients[PRESENT], part.clients[AFTER]
            for sign, clients in ((OPENS, subtract(after, before)), (CLOSES, subtract(before, after))):
                if clients or (sign == CLOSES and part.leaves_entry):
                    yield self._row(sign, part, ways, clients).as_json()

    def _row(self, sign: str, part: ComparedWay, ways: Sequence[Way], clients: Ranges) -> WayRow:
        before, after = self._count(part.clients[PRESENT]), self._count(part.clients[AFTER])
        keys = union(port_keys(way.protocol, way.ports) for way in ways)
        return WayRow(
            sign, self._change.host.family, self.address_of(part.way), ports_text(ways), self._leads_to(part.way),
            part.way.kind.value, before, after, "" if None in (before, after) else self.clients_text(clients),
            self.clients_text(part.clients[PRESENT]), self.clients_text(part.clients[AFTER]), part.gates[PRESENT].name,
            part.gates[AFTER].name, part.is_new, part.is_gone, part.doubt, self._change.names(part.pods)[:_MOST_PODS],
            [*islice(self._others(part, keys), _MOST_OTHERS), *self._routed] if part.pods else [], keys)

    def _count(self, clients: Ranges) -> int | None:
        """Return the size of the networks that have these clients; None for everybody."""
        networks = self._networks(clients)
        if any(network.endswith("/0") for network in networks):
            return None
        return sum(end - first for first, end in intervals(union(map(network_ranges, networks))))

    def clients_text(self, clients: Ranges) -> str:
        """Return the first networks that have some clients."""
        if self._count(clients) is None:
            return "everybody"
        return first_names([text.removesuffix("/128" if ":" in text else "/32") for text in self._networks(clients)])

    def address_of(self, way: Way) -> str:
        """Return an empty text for all addresses of the node, so that the rows of several nodes are alike."""
        is_of_node = way.addresses == self._comparison.unfiltered.addresses and way.kind != WayKind.FLOATING_IP
        return "" if is_of_node else first_names(self._change.names(way.addresses))

    def _leads_to(self, way: Way) -> str:
        if way.kind != WayKind.UNUSED:
            return way.leads_to
        return "nothing listens" if intersect(way.addresses, self._change.host.local) else ""

    @cached_property
    def _open_rows(self) -> tuple[list[Row], RangesIndex]:
        """The open ways that lead to pods, and the index of these pods."""
        planned = self._comparison.planned
        rows = [row for row in planned.rows([way for way in planned.ways() if way.kind != WayKind.LISTENER])
                if row.open_to or row.possible]
        return rows, RangesIndex(row.pods for row in rows)

    @cached_property
    def _routed(self) -> list[OpenWay]:
        """Only a node with a filter is meant to keep its neighbours out."""
        rows = self._comparison.planned.routed_rows() if self._change.new else ()
        return [OpenWay(address_text(row), "", "", row.way.kind.value, "neighbours with a route of their own"
                        + (", perhaps" if row.doubt else "")) for row in rows if row.open_to or row.possible]

    def _others(self, part: ComparedWay, keys: Ranges) -> Iterator[OpenWay]:
        """Yield the other ways to the pods of a row that are open after the run."""
        rows, index = self._open_rows
        alike: dict[tuple[Way, str], list[Way]] = defaultdict(list)
        for row in map(rows.__getitem__, index.overlapping(part.pods)):
            if not (intersect(row.way.addresses, part.way.addresses)
                    and intersect(port_keys(row.way.protocol, row.way.ports), keys)):
                clients = self.clients_text(row.open_to) if row.open_to else "unknown clients"
                alike[_without_place(row.way), clients].append(row.way)
        for (way, clients), own in alike.items():
            yield from (OpenWay(self.address_of(same[0]), ports_text(same), way.leads_to, way.kind.value, clients)
                        for same in _joined(own))


def _without_place(way: Way) -> Way:
    return way._replace(addresses=(), protocol="", ports=())


def _joined(ways: Sequence[Way]) -> Iterator[list[Way]]:
    """Join the addresses that have the same ports. Yield their ways, one for each protocol."""
    ports: dict[Ranges, dict[str, Ranges]] = defaultdict(dict)
    for way in ways:
        ports[way.addresses][way.protocol] = union([ports[way.addresses].get(way.protocol, ()), way.ports])
    addresses = defaultdict(list)
    for own, by_protocol in ports.items():
        addresses[tuple(by_protocol.items())].append(own)
    for pairs, parts in addresses.items():
        yield [ways[0]._replace(addresses=union(parts), protocol=protocol, ports=numbers)
               for protocol, numbers in pairs]


def ports_text(ways: Iterable[Way]) -> str:
    """Return a text such as ``25,587/tcp, 53/udp``."""
    by_protocol = defaultdict(list)
    for way in ways:
        by_protocol[way.protocol].append(way.ports)
    return ", ".join(f"{first_names([describe_ports(pair) for pair in intervals(union(ports))]).replace(', ', ',')}"
                     f"/{protocol}" for protocol, ports in by_protocol.items())
