# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether Calico's interface filter really ends the masquerading of connections.

Classes of packets do not distinguish interfaces. So any filter seems to end it, on interfaces that no route has.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from ..evaluate.path import trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.ranges import Ranges, interface_names, union
from ..model.rules import UNKNOWN
from .classes import Outcome, changed_classes
from .difference import TrafficChange
from .effects import Effect, effects
from .pools import MASQUERADED_POOLS
from .traffic import RulesChange

_filter_in = re.compile(r'(?:^| )(?:-o|oifname) "?([^ "]+)').search


def on_exits(changes: Iterable[TrafficChange], rules: RulesChange, summaries: Summaries) -> Iterator[TrafficChange]:
    """Yield the changes that happen on the node's interfaces. If these are unknown, so is the effect of the filter.

    Raises ``NetfilterError`` if the budget is used up.
    """
    allowed, exits = _filtered_interfaces(rules.after), rules.surroundings.exits
    for change in changes:
        if not allowed or not _ends_masquerading(change) or _remains(change, exits or allowed, rules, summaries):
            yield change
        elif not exits:
            yield change._replace(after={Outcome(UNKNOWN): 1.0})


def _filtered_interfaces(rules: RuleSet) -> Ranges:
    """Return the interfaces that Calico masquerades on; empty if it has no filter."""
    matches = (_filter_in(rule) for model in rules.models.values() for texts in model.chains.values()
               for rule in texts if MASQUERADED_POOLS[0] in rule)
    return union(interface_names(re.sub(r"\*$", "+", match[1])) for match in matches if match)


def _ends_masquerading(change: TrafficChange) -> bool:
    return Effect.UNMASQUERADED in effects(change.before, change.after)


def _remains(change: TrafficChange, interfaces: Ranges, rules: RulesChange, summaries: Summaries) -> bool:
    """Return whether masquerading also ends for the connections that leave on these interfaces."""
    packets = change.who.packets._replace(out_interface=interfaces)
    old, new = (trace(side, packets, change.from_node, summaries=summaries) for side in (rules.before, rules.after))
    return any(Effect.UNMASQUERADED in effects(before, after)
               for _who, before, after in changed_classes(summaries.diagrams, packets, old, new))
