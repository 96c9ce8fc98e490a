# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Corrects changes by what a comparison does not see of other programs: their nftables tables, and their interfaces.

The comparison itself leaves these tables out. Without routes, many of their matches cannot be evaluated, so a firewall
could hide a loss, or cut each comparison short. Here, they only add losses, and withdraw promised sources.

"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property

from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.own_table import is_own_table
from ..evaluate.path import trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.limits import MOST_STEPS, Budget
from ..model.packets import DESTINATION, Packets
from ..model.ranges import Ranges, interface_names, intersect, subtract, union
from .classes import PacketClass, Shares, changed_classes
from .difference import SimilarDestinations, TrafficChange
from .effects import STOPS, Effect, effects
from .traffic import RulesChange

_translates_source = re.compile(r"-j (?:MASQUERADE|SNAT)|\b(?:masquerade|snat)\b").search
_has_own_name = re.compile("(?:[a-z]+-)?cali-|KUBE-").match
#: Work in proportion to the number of changed endpoints is expected.
_STEPS_PER_OUTCOME = 10_000


def is_own_chain(table: str, chain: str) -> bool:
    """Return whether a chain is one of kube-proxy, of Felix or of the collection's own table."""
    return table.endswith("kube-proxy") or is_own_table(table) or bool(_has_own_name(chain))


def foreign_rules(rules: RuleSet) -> Iterator[str]:
    """Yield the text of each rule in the chains of other programs."""
    return (rule for table, model in rules.models.items() for chain, texts in model.chains.items()
            if not is_own_chain(table, chain) for rule in texts)


class OtherPrograms:
    """One address family. Methods raise ``NetfilterError`` if the budget is used up."""

    def __init__(self, rules: RulesChange) -> None:
        self.compared, self._summaries = rules, Summaries(Budget(MOST_STEPS))
        self._read_error = ""
        #: Why a change may have a loss that ``corrected`` has not found; usually empty.
        self.unfinished = ""

    @cached_property
    def rules(self) -> RulesChange:
        """The compared rules, and the tables of other programs."""
        rules = self.compared
        try:
            if tables := rules.other_tables():
                before, after = (side.with_tables({**side.tables, **tables}) for side in (rules.before, rules.after))
                return rules._replace(before=before, after=after)
        except NetfilterError as error:
            self._read_error = str(error)
        return rules

    def corrected(self, change: TrafficChange) -> list[TrafficChange]:
        """Return what really happens to the connections of a change."""
        old, new = ({(outcome.address, outcome.port) for outcome in shares if outcome.address}
                    for shares in (change.before, change.after))
        if old and new and old != new:
            if self.rules is not self.compared:
                return self._with_stops(change)
            if self._read_error and new - old:
                self.unfinished = f"a table of another program may stop the way to a new endpoint: {self._read_error}"
        if not (old or new) and effects(change.before, change.after) == (Effect.MASQUERADED,) and self._exits:
            return self._where_it_applies(change)
        return [change]

    def _classes(self, change: TrafficChange, packets: Packets) -> Iterator[tuple[PacketClass, Shares, Shares]]:
        summaries = self._summaries
        summaries.budget.steps += _STEPS_PER_OUTCOME * (len(change.before) + len(change.after))
        old, new = (trace(side, packets, change.from_node, summaries=summaries)
                    for side in (self.rules.before, self.rules.after))
        return changed_classes(summaries.diagrams, packets, old, new)

    @cached_property
    def _similar(self) -> SimilarDestinations:
        return SimilarDestinations([self.rules.before, self.rules.after], self._summaries.budget)

    def _changes(self, change: TrafficChange, packets: Packets) -> list[TrafficChange]:
        """Return what happens to some connections of a change beside the other programs."""
        return self._similar.changes(packets, change.rule, lambda: [
            change._replace(who=who, before=before, after=after)
            for who, before, after in self._classes(change, packets)], change.from_node)

    def _with_stops(self, change: TrafficChange) -> list[TrafficChange]:
        """Add the connections that are stopped on the way to their new endpoints."""
        if not STOPS.isdisjoint(effects(change.before, change.after)):
            return [change]
        stopped = [change._replace(who=who, before=before, after=after)
                   for who, before, after in self._classes(change, change.who.packets)
                   if not STOPS.isdisjoint(effects(before, after))]
        return stopped if any(part.who == change.who for part in stopped) else [change, *stopped]

    @cached_property
    def _exits(self) -> list[Ranges]:
        """Each interface to other hosts, if another program translates sources."""
        if not any(map(_translates_source, foreign_rules(self.rules.after))):
            return []
        around = self.compared.surroundings
        links = {interface_names(name) for route in around.all_routes for name in route.interfaces}
        return sorted(link for link in links if intersect(link, around.exits))

    def _where_it_applies(self, change: TrafficChange) -> list[TrafficChange]:
        """Leave out the destinations behind interfaces on which another rule chooses the source first."""
        packets = change.who.packets
        packets = packets._replace(destination=subtract(packets.destination, self.rules.before.local))
        if not packets.destination:
            return [change]
        links = [link for link in self._exits if self._changes(change, packets._replace(out_interface=link))]
        if links == self._exits:
            return [change]
        reached = intersect(packets.destination, self.compared.surroundings.behind(union(links)))
        return [change.restrict(DESTINATION, reached)] if reached else []
