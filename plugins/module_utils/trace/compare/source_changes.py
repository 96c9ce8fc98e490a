# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges the connections whose source an entry chooses, before or after a change.

The operator has asked for that source. So it is no fault that the node lacks the address, or that a pod keeps its own.
Connections are lost if their entry is removed, because their servers may admit only that source. They are not lost if
their pod has left the entry, if the entry gets another address, or if a new one takes them.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from ...netfilter.nftables import own_table
from ..model.ranges import intersect, only
from ..model.values import address_range
from .chosen_sources import Connections, SourceChoices, changes_choices
from .claims import floating_ips_in
from .traffic import RulesChange


class ChosenParts(NamedTuple):
    """Connections that get another source."""

    #: Those without an entry on either side.
    others: Sequence[Connections]
    #: The entries that explain the remaining ones.
    entries: Sequence[str] = ()
    #: Those that lose their entry, each with its name.
    lost: Sequence[tuple[str, Connections]] = ()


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
    def _changed(self) -> set[str]:
        return {choice.entry for choice in set(self.before.all) ^ set(self._after.all)}

    @cached_property
    def _removed(self) -> set[str]:
        """An entry also loses its rule with its last pod, and a floating IP that leaves has a loss of its own."""
        rules, listed = self._rules, self._rules.egress_entries
        floating_ips = floating_ips_in(rules.after)
        return {choice.entry for choice in self.before.all if choice.entry not in self._after.entries and (
            listed is not None and choice.entry not in listed if choice.chain == own_table.EGRESS
            else choice.address and intersect(address_range(choice.address), floating_ips))}

    def divided(self, connections: Connections) -> ChosenParts:
        """Divide connections whose destination no rule translates, and that no rule stops."""
        if not self._has_changes:
            return ChosenParts([connections])
        if connections not in self._known:
            old, new = self.before.deciding(connections), self._after.deciding(connections)
            entries = list(dict.fromkeys(choice.entry for choice, _part in (*old, *new)))
            taken = [part for choice, part in new if choice.entry not in self.before.entries]
            # The rule for a pod that reaches its own floating IP also matches packets that never leave the pod.
            in_pod = [Connections(connections.sources, connections.sources)] if only(connections.sources) else []
            self._known[connections] = ChosenParts(
                connections.without([*in_pod, *(part for _choice, part in (*old, *new))]),
                [entry for entry in entries if entry in self._changed] or entries,
                [(choice.entry, rest) for choice, part in old if choice.entry in self._removed
                 for rest in part.without(taken)])
        return self._known[connections]
