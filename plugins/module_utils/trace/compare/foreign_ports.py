# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the ports of a node that another program leads to a container, and that a change takes over.

Docker publishes ports in this way, and so do the host ports of pods.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from typing import NamedTuple

from ..evaluate.path import End
from ..evaluate.rule_set import RuleSet
from ..model.describe import describe_endpoint
from ..model.packets import Branch, Packets
from ..model.ranges import Ranges, intersect, subtract, union
from ..model.rules import ACCEPT, DNAT
from .affected import Destination
from .difference import TrafficChange, compare_traffic
from .other_programs import OtherPrograms, foreign_rules, is_own_chain

_translates = re.compile(r"-j (?:DNAT|REDIRECT)|\b(?:dnat|redirect)\b").search


class TakenPort(NamedTuple):
    """Connections that no longer reach the target of another program's rule."""

    clients: Ranges
    addresses: Ranges
    #: The address and port that they reach before the change.
    target: str


class ForeignPorts:
    """One address family."""

    def __init__(self, others: OtherPrograms, trace: Callable[[RuleSet, Packets, bool], list[End]]) -> None:
        self._others, self._trace = others, trace

    @cached_property
    def _has_foreign_rules(self) -> bool:
        return any(map(_translates, foreign_rules(self._others.rules.before)))

    def taken_by(self, change: TrafficChange, local: Ranges) -> Iterator[TakenPort]:
        """Yield what a change takes over. A port that moves to a Service of the same pod stays with that pod."""
        packets = change.who.packets
        packets = packets._replace(destination=intersect(packets.destination, local))
        if not (packets.destination and any(outcome.address for outcome in change.after) and self._has_foreign_rules):
            return
        rules = self._others.rules
        for branch in _translated(self._trace(rules.before, packets, change.from_node), by_own_rules=False):
            entered, target = branch.with_original_source().entered, branch.packets
            # Of two tables with the same priority, either can come first.
            taken = _translated(self._trace(rules.after, entered, change.from_node), by_own_rules=True)
            if not taken or any(intersect(own.packets.destination, target.destination) for own in taken):
                continue
            if addresses := subtract(entered.destination, self._taken_by_last_run(entered)):
                yield TakenPort(entered.source, addresses,
                                describe_endpoint(rules.before, target.destination, target.destination_port))

    def _taken_by_last_run(self, packets: Packets) -> Ranges:
        """Return the addresses that the other program has only because the rules of the last run are gone."""
        rules = self._others.compared
        destination = Destination(packets.destination, packets.protocol, packets.destination_port)
        return union(restored.who.packets.destination for read in rules.last_rules for last in read()
                     if last.family == rules.before.family
                     for restored in compare_traffic(rules.before, last, destinations=[destination]).changes
                     if any(outcome.address for outcome in restored.after))


def _translated(ends: Iterable[End], by_own_rules: bool) -> list[Branch]:
    """Return the packets that arrive, and whose destination a rule of the modules, or else another one, has changed."""
    steps = [(branch, step) for verdict, branch in ends if verdict == ACCEPT
             for step in branch.all_steps() if step.effect == DNAT]
    return [branch for branch, step in steps if is_own_chain(step.table, step.chain) == by_own_rules]
