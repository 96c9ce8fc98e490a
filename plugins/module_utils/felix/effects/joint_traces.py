# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the connections of many pools or blocked ranges at once, and gives each its part of the ways.

The connections of blocked ranges on one link differ only in their destinations, and those of pools in their sources.
One trace of all these addresses divides them just where a rule or a route does.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import DESTINATION, SOURCE
from ...trace.model.ranges import Ranges, RangesIndex, intersect, union
from ...trace.model.values import network_ranges
from .intended import Aim, IntendedConnection
from .outcomes import GradedWay, graded_ways
from .records import EffectKind
from .traced_node import TracedNode


class JointTraces:
    """The ways of connections under one set of rules. Each is traced when it is needed."""

    def __init__(self, node: TracedNode, rules: RuleSet, connections: Iterable[IntendedConnection]) -> None:
        self._node, self._rules = node, rules
        alike = defaultdict(list)
        for connection in dict.fromkeys(connections):
            if connection.kind != EffectKind.FLOATING_IP:
                alike[_with(connection, _own_field(connection), ())._replace(entry="")].append(connection)
        self._groups = {connection: group for group in alike.values() if group[1:] for connection in group}
        self._ways: dict[IntendedConnection, list[GradedWay] | None] = {}

    def ways(self, connection: IntendedConnection) -> list[GradedWay]:
        """Return the result of ``graded_ways``. An exchange can also have packets of other entries.

        Raises ``NetfilterError``.
        """
        if connection not in self._ways and connection in self._groups:
            self._ways.update(self._divided(self._groups[connection]))
        ways = self._ways.get(connection)
        if ways is None:
            ways = self._ways[connection] = list(graded_ways(self._node, self._rules, connection))
        return ways

    def _divided(self, group: Sequence[IntendedConnection],
                 ) -> Iterator[tuple[IntendedConnection, list[GradedWay] | None]]:
        """Yield each connection with its ways; None if it needs a trace of its own."""
        field = _own_field(group[0])
        addresses = [connection.sources if field == SOURCE else connection.destinations for connection in group]
        index = RangesIndex(addresses)
        parts: list[list[GradedWay]] = [[] for _connection in group]
        for way in graded_ways(self._node, self._rules, _with(group[0], field, union(addresses))):
            for number in index.overlapping(way.packets[field]):
                own = intersect(way.packets[field], addresses[number])
                packets = way.packets._replace(source=own) if field == SOURCE else way.packets._replace(destination=own)
                parts[number].append(way._replace(connection=group[number], packets=packets))
        for connection, ways in zip(group, parts):
            yield connection, None if any(map(_depends_on_others, ways)) else ways


def _own_field(connection: IntendedConnection) -> int:
    """Return the field that has the addresses of the entry. A pool can also be a network of servers."""
    network = network_ranges(connection.entry)
    has_sources = network[0] <= connection.sources[0] and connection.sources[-1] <= network[1]
    return SOURCE if has_sources and connection.aim != Aim.ENDS else DESTINATION


def _with(connection: IntendedConnection, field: int, addresses: Ranges) -> IntendedConnection:
    return connection._replace(sources=addresses) if field == SOURCE else connection._replace(destinations=addresses)


def _depends_on_others(way: GradedWay) -> bool:
    """Return whether a trace of fewer addresses could be more exact, as after a translation to one of the others."""
    return bool(way.branch.original) or any(assumption.sets for assumption, _holds in way.branch.assumptions)
