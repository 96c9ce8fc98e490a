# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges the connections whose source an entry chooses, before or after a change.

The operator has asked for that source. So it is no fault that the node lacks the address, or that a pod keeps its own.
Connections are lost if their entry is removed, or if a new or moved entry takes them from one that stays, because their
servers may admit only the old source. They are not lost if their pod has left the entry, if the entry gets another
address, or if a new one replaces it.

An entry that begins to keep the addresses of pods needs servers with routes to these. That is not taken for granted if
it has all destinations, or connections that are in use: these are judged as if no entry had them.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from ...netfilter.errors import NetfilterError
from ...netfilter.nftables import own_table
from ...netfilter.nftables.egress_rules import KEEP, entry_name
from ..model.ranges import ANY, Ranges, intersect, only, union
from ..model.values import address_range
from .chosen_sources import ChosenSource, Connections, SourceChoices, changes_choices
from .claims import floating_ips_in
from .traffic import RulesChange

_Decided = Sequence[tuple[ChosenSource, Connections]]


class ChosenParts(NamedTuple):
    """Connections that get another source."""

    #: Those without an entry on either side.
    others: Sequence[Connections]
    #: The entries that explain the remaining ones.
    entries: Sequence[str] = ()
    #: Those that lose their entry, each with its name.
    lost: Sequence[tuple[str, Connections]] = ()
    #: Those that begin to keep the address of their pod, and are judged like the ``others``, each with its entry.
    kept: Sequence[tuple[str, Connections]] = ()


class SourceChanges:
    """What a change of one family does to the chosen sources."""

    def __init__(self, rules: RulesChange) -> None:
        self._rules, self._has_changes = rules, changes_choices(rules)
        self._known: dict[Connections, ChosenParts] = {}

    @cached_property
    def before(self) -> SourceChoices:
        """The old rules."""
        return SourceChoices(self._rules.before)

    @cached_property
    def _after(self) -> SourceChoices:
        return SourceChoices(self._rules.after)

    @cached_property
    def pods(self) -> Ranges:
        """The addresses for which the old or the new rules choose a source."""
        return union(choice.connections.sources for choice in (*self.before.all, *self._after.all))

    @cached_property
    def _changed(self) -> set[str]:
        return {choice.entry for choice in set(self.before.all) ^ set(self._after.all)}

    @cached_property
    def _removed(self) -> set[str]:
        """An entry also loses its rule with its last pod, and a floating IP that leaves has a loss of its own."""
        rules, listed = self._rules, self._rules.egress_entries
        floating_ips = floating_ips_in(rules.after)
        removed = {choice.entry for choice in self.before.all if choice.entry not in self._after.entries and (
            listed is not None and choice.entry not in listed if choice.chain == own_table.EGRESS
            else choice.address and intersect(address_range(choice.address), floating_ips))}
        return removed.difference(rules.ended_egress_entries)

    def divided(self, connections: Connections) -> ChosenParts:
        """Divide connections whose destination no rule translates, and that no rule stops."""
        if not self._has_changes:
            return ChosenParts([connections])
        if connections not in self._known:
            self._known[connections] = self._divide(connections)
        return self._known[connections]

    def _divide(self, connections: Connections) -> ChosenParts:
        old, new = self.before.deciding(connections), self._after.deciding(connections)
        entries = list(dict.fromkeys(choice.entry for choice, _part in (*old, *new)))
        # The rule for a pod that reaches its own floating IP also matches packets that never leave the pod.
        in_pod = [Connections(connections.sources, connections.sources)] if only(connections.sources) else []
        had_entry = [part for _choice, part in old]
        kept = [(choice.entry, rest) for choice, part in new if (doubted := self._doubted(choice, part))
                for rest in doubted.without(had_entry)]
        return ChosenParts(connections.without([*in_pod, *had_entry, *(part for _choice, part in new)]),
                           [entry for entry in entries if entry in self._changed] or entries,
                           self._lost(old, new), kept)

    def _lost(self, old: _Decided, new: _Decided) -> list[tuple[str, Connections]]:
        replaced = [part for choice, part in new if choice.entry not in self.before.entries]
        removed = [(choice.entry, rest) for choice, part in old if choice.entry in self._removed
                   for rest in part.without(replaced)]
        return removed + [(loser.entry, shared) for loser, had in old for winner, has in new
                          if (shared := had.shared_with(has)) and self._overtakes(winner, loser)]

    def _overtakes(self, winner: ChosenSource, loser: ChosenSource) -> bool:
        """Return whether an edit puts an egress entry before another one that stays. A new pod is no edit."""
        listed, last = self._rules.egress_entries or (), self._rules.last_egress_entries
        if last is None or winner.address == loser.address or not (winner.entry in listed and loser.entry in listed):
            return False
        places = {name: place for place, name in enumerate(last())}
        return loser.entry in places and places.get(winner.entry, len(places)) > places[loser.entry] and (
            any(choice.entry == loser.entry and choice.connections.shared_with(winner.connections)
                for choice in self._after.all))

    def _doubted(self, choice: ChosenSource, part: Connections) -> Connections | None:
        """Return those connections of a rule whose servers may lack the routes that an edit demands of them."""
        last = self._rules.last_egress_entries
        if choice.address != KEEP or last is None or last().get(choice.entry) == KEEP:
            return None
        if choice.entry == entry_name(self._rules.before.family, choice.source_name, None):
            return part
        return part.shared_with(Connections(self._tracked, self._tracked))

    @cached_property
    def _tracked(self) -> Ranges:
        """The pods and servers of the connections that the node forwards; all if they cannot be read."""
        try:
            return self._rules.tracked_hosts(ANY) if self._rules.tracked_hosts else ()
        except NetfilterError:
            return ANY
