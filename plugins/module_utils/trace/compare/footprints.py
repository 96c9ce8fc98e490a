# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells whether a changed connection has the same effect in another plan for the same rules."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ..model.ranges import Ranges, intersect, intervals, subtract, union
from .rows import Row, RowContent
from .traffic import LOSS

#: A longer range of a Service's destinations, such as that of localhost, is looked up by its first address.
_MOST_ADDRESSES = 256


class Footprint(NamedTuple):
    """The connections of a row. Of a loss, only those that are lost."""

    #: The clients on other hosts and in pods, and the addresses with which the node connects.
    remote: Ranges
    own: Ranges
    destinations: Ranges
    protocols: Ranges
    ports: Ranges

    @classmethod
    def of(cls, content: RowContent) -> Footprint:
        """Return the footprint of a row."""
        clients = [(change.who.packets.source, change.from_node) for change in content.changes]
        if content.is_loss:
            clients = [(part.clients, from_node) for part, from_node in content.failing]
        packets = [change.who.packets for change in content.changes]
        return cls(union(addresses for addresses, from_node in clients if not from_node),
                   union(addresses for addresses, from_node in clients if from_node),
                   union(part.destination for part in packets), union(part.protocol for part in packets),
                   union(part.destination_port for part in packets))

    def overlaps(self, other: Footprint) -> bool:
        """Return whether both have some connection."""
        common = [intersect(mine, theirs) for mine, theirs in zip(self, other)]
        return any(common[:2]) and all(common[2:])


def aspects_of(row: Row, content: RowContent) -> list[str]:
    """Return what needs a cause: the loss, or else each effect."""
    return [LOSS] if content.is_loss else [effect.value for effect in row.effects]


class Footprints:
    """The changed connections of one plan."""

    def __init__(self, rows: Iterable[tuple[Row, RowContent]]) -> None:
        self._by_aspect: dict[object, list[Footprint]] = defaultdict(list)
        for row, content in rows:
            footprint = Footprint.of(content)
            for aspect in {*aspects_of(row, content), *(effect.value for effect in row.effects)}:
                for key in _keys(row, aspect, footprint):
                    self._by_aspect[key].append(footprint)

    def has_some(self, row: Row, aspect: str, footprint: Footprint) -> bool:
        """Return whether some of these connections have that effect in this plan, too."""
        return any(self._overlapping(row, aspect, footprint))

    def has_all(self, row: Row, aspect: str, footprint: Footprint) -> bool:
        """Return whether it has that effect for each of their clients, and for each of their destinations."""
        others = list(self._overlapping(row, aspect, footprint))
        return not any(subtract(footprint[field], union(other[field] for other in others)) for field in range(3))

    def has_destinations(self, row: Row, aspect: str, footprint: Footprint) -> bool:
        """Return whether it has that effect at each of their destinations, for some of their clients."""
        others = self._overlapping(row, aspect, footprint)
        return not subtract(footprint.destinations, union(other.destinations for other in others))

    def _overlapping(self, row: Row, aspect: str, footprint: Footprint) -> Iterator[Footprint]:
        others = dict.fromkeys(other for key in _keys(row, aspect, footprint) for other in self._by_aspect.get(key, ()))
        return filter(footprint.overlaps, others)


def _keys(row: Row, aspect: str, footprint: Footprint) -> Iterator[object]:
    """Yield what a row is looked up by. A frontend can have another Service or port name in another plan."""
    key = row.family, row.interfaces, aspect
    if not row.service:
        yield key
        return
    for first, end in intervals(footprint.destinations):
        for address in range(first, end) if end - first <= _MOST_ADDRESSES else [first]:
            yield key, footprint.ports, address
