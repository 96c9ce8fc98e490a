# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether Calico's interface filter really ends the masquerading of connections.

Classes of packets do not distinguish interfaces. So any filter seems to end it, on interfaces that no route has.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ..evaluate.path import trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.describe import describe_interfaces
from ..model.packets import DESTINATION, SOURCE
from ..model.ranges import ANY, Ranges, interface_names, intersect, only, subtract, union
from ..model.rules import UNKNOWN
from .classes import Outcome, PacketClass, Shares, changed_classes
from .difference import TrafficChange
from .effects import OF_SOURCES, Effect, effects
from .pools import MASQUERADED_POOLS, Pools
from .traffic import RulesChange

_filter_in = re.compile(r'(?:^| )(?:-o|oifname) "?([^ "]+)').search


def on_exits(changes: Sequence[TrafficChange], rules: RulesChange, summaries: Summaries) -> Iterator[TrafficChange]:
    """Yield the changes that happen on the node's interfaces. If these are unknown, so is the effect of the filter.

    Raises ``NetfilterError`` if the budget is used up.
    """
    allowed, exits = _filtered_interfaces(rules.after), rules.surroundings.exits
    had_filter = bool(exits) and bool(_filtered_interfaces(rules.before))
    for change in changes:
        if (had_filter and _is_off_route(change, change.before, rules.before, rules, summaries)) or (
                allowed and _is_off_route(change, change.after, rules.after, rules, summaries)):
            continue
        if had_filter and effects(change.before, change.after) == (Effect.MASQUERADED,):
            yield from _remaining(Effect.MASQUERADED, change, exits, rules, summaries)
        elif not (allowed and _ends_masquerading(change)):
            yield change
        elif exits:
            yield from _remaining(Effect.UNMASQUERADED, change, exits, rules, summaries)
        elif _remaining(Effect.UNMASQUERADED, change, allowed, rules, summaries):
            yield change
        else:
            yield change._replace(after={Outcome(UNKNOWN): 1.0})


def _is_off_route(change: TrafficChange, shares: Shares, side: RuleSet, rules: RulesChange,
                  summaries: Summaries) -> bool:
    """Return whether connections keep their source only on interfaces that do not lead to their endpoint."""
    pools = rules.pools or Pools.of(side)
    for outcome in shares:
        if outcome.new_source or only(outcome.address) is None or intersect(outcome.address, pools.all):
            continue
        if links := rules.surroundings.links_to(outcome.address):
            ends = trace(side, change.who.packets._replace(out_interface=links), change.from_node, summaries=summaries)
            sources = [end.branch.new_source for end in ends if end.branch.packets.destination == outcome.address]
            if sources and all(sources):
                return True
    return False


class FilterChange:
    """The interfaces with routes on which a new filter ends or begins masquerading."""

    def __init__(self, rules: RulesChange, summaries: Summaries) -> None:
        self._rules, self._summaries = rules, summaries
        old, new = (intersect(_filtered_interfaces(side) or ANY, rules.surroundings.exits)
                    for side in (rules.before, rules.after))
        self._kept = intersect(old, new)
        self.interfaces = {Effect.UNMASQUERADED: subtract(old, new), Effect.MASQUERADED: subtract(new, old)}

    def divided(self, change: TrafficChange, its_effects: Sequence[Effect]) -> list[tuple[TrafficChange, str]]:
        """Return the parts of a change, each with the interfaces that it is limited to; usually empty.

        Other edits can change the sources of some clients on all interfaces. Raises ``NetfilterError`` if the budget
        is used up.
        """
        names = self.interfaces.get(its_effects[0]) if OF_SOURCES.issuperset(its_effects) else None
        old, new = _masquerading(change.before), _masquerading(change.after)
        if not names or old == new:
            return [(change, "")]
        classes = _classes_on(self._kept, change, self._rules, self._summaries) if self._kept else ()
        everywhere = _parts(change, [who for who, before, after in classes
                                     if (_masquerading(before), _masquerading(after)) == (old, new)])
        sources, destinations = change.who.packets.source, change.who.packets.destination
        limited = [part.restrict(DESTINATION, subtract(destinations, part.who.packets.destination))
                   for part in everywhere]
        other_sources = subtract(sources, union(part.who.packets.source for part in everywhere))
        limited.append(change.restrict(SOURCE, other_sources))
        return [*((part, "") for part in everywhere),
                *((part, describe_interfaces(names)) for part in limited if all(part.who.packets))]


def _masquerading(shares: Shares) -> set[bool]:
    return {bool(outcome.new_source) for outcome in shares}


def _filtered_interfaces(rules: RuleSet) -> Ranges:
    """Return the interfaces that Calico masquerades on; empty if it has no filter."""
    matches = (_filter_in(rule) for model in rules.models.values() for name, texts in model.chains.items()
               if "cali" in name for rule in texts if MASQUERADED_POOLS[0] in rule)
    return union(interface_names(re.sub(r"\*$", "+", match[1])) for match in matches if match)


def _ends_masquerading(change: TrafficChange) -> bool:
    return Effect.UNMASQUERADED in effects(change.before, change.after)


def _remaining(effect: Effect, change: TrafficChange, interfaces: Ranges, rules: RulesChange,
               summaries: Summaries) -> list[TrafficChange]:
    """Return the parts of a change that also have an effect if the connections leave on these interfaces."""
    return _parts(change, [who for who, before, after in _classes_on(interfaces, change, rules, summaries)
                           if effect in effects(before, after)])


def _parts(change: TrafficChange, classes: Sequence[PacketClass]) -> list[TrafficChange]:
    """Return a change for only the sources and destinations of some classes."""
    by_source: dict[Ranges, list[Ranges]] = {}
    for who in classes:
        by_source.setdefault(who.packets.source, []).append(who.packets.destination)
    return [change.restrict(SOURCE, source).restrict(DESTINATION, union(destinations))
            for source, destinations in by_source.items()]


def _classes_on(interfaces: Ranges, change: TrafficChange, rules: RulesChange,
                summaries: Summaries) -> Iterator[tuple[PacketClass, Shares, Shares]]:
    packets = change.who.packets._replace(out_interface=interfaces)
    old, new = (trace(side, packets, change.from_node, summaries=summaries) for side in (rules.before, rules.after))
    return changed_classes(summaries.diagrams, packets, old, new)
