# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the rules that concern some packets, in chains that have a rule for each of many networks or pods."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

from ..model.packets import DESTINATION, SOURCE, Branch
from ..model.ranges import Ranges, RangesIndex, only, union
from ..model.values import address_range, network_ranges

#: Fewer rules in a row are evaluated one by one.
_SHORTEST_RUN = 16
#: The first condition of a rule, in both syntaxes. Of source and destination, that is the destination.
_first_network = re.compile(r"(?:(?:-s \S+ (?=-d))?-([sd])|ip6? ([sd])addr) "
                            r"((?:[\d.]+|[0-9a-f:]+)(?:/[1-9]\d*)?) ").match
#: The same for an egress entry, which has lists of addresses.
_lists = re.compile(r"ip6? saddr (\{[^}]*\}|[0-9a-f.:/-]+) (?:ip6? daddr (\{[^}]*\}|[0-9a-f.:/-]+) )?"
                    r"(?:ip6? daddr != @\S+ )?(?:snat|return)\b").match


class _Run:
    """Consecutive rules that begin with a network for the same field."""

    def __init__(self, field: int, rules: Sequence[tuple[int, Ranges]]) -> None:
        """``rules``: position and network of each."""
        self._field, self._positions = field, [position for position, _network in rules]
        networks = [network for _position, network in rules]
        self._index, self._addresses = RangesIndex(networks), union(networks)
        self._borders = sorted({border for network in networks for border in network})

    def positions(self, branch: Branch) -> list[int]:
        """Return the rules whose network has some of the packets."""
        addresses = branch.packets[self._field]
        numbers = self._index.overlapping(addresses)
        if branch.observer and only(addresses) is not None:
            # Addresses between two borders meet the same rules.
            end = bisect_right(self._borders, addresses[0])
            branch.observe(addresses, (self._borders[end - 1], self._borders[end]) if numbers else self._addresses)
        return [self._positions[number] for number in numbers]


class NetworkIndex:
    """Some rules of a chain. It is false if it can skip none of them."""

    def __init__(self, rules: Sequence[str], positions: Iterable[int]) -> None:
        self._parts: list[_Run | list[int]] = []
        conditions = ((position, *_condition(rules[position])) for position in positions)
        for field, group in groupby(conditions, lambda condition: condition[1]):
            networks = [(position, network) for position, _field, network in group]
            if field is None or len(networks) < _SHORTEST_RUN:
                self._parts.append([position for position, _network in networks])
            else:
                self._parts.append(_Run(field, networks))

    def __bool__(self) -> bool:
        return any(isinstance(part, _Run) for part in self._parts)

    def positions(self, branch: Branch) -> Iterator[int]:
        """Yield the rules that can match, in their order. An observer learns only of those that the packets get to."""
        for part in self._parts:
            yield from part.positions(branch) if isinstance(part, _Run) else part


def _condition(rule: str) -> tuple[int | None, Ranges]:
    """Return the field and the network with which a rule begins; None if it has another first condition."""
    match = _first_network(rule)
    try:
        if lists := _lists(rule):
            texts = (lists[2] or lists[1]).strip("{ }").split(", ")
            return DESTINATION if lists[2] else SOURCE, union(map(address_range, texts))
        return (SOURCE if "s" in match.group(1, 2) else DESTINATION, network_ranges(match[3])) if match else (None, ())
    except ValueError:
        return None, ()
