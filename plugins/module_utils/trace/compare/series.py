# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the step of a series of rule sets that has caused a change between the first and the last one.

Only connections that the whole series changes are traced. If several steps have the same effect on a connection, the
last one owns it: what the others did was undone or replaced.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ..evaluate.path import trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.limits import MOST_STEPS, Budget
from ..model.packets import DESTINATION, SOURCE, Packets
from ..model.ranges import subtract, union
from .classes import changed_classes
from .difference import SimilarDestinations, TrafficChange
from .effects import Effect, effects, new_sources
from .rows import Row, RowContent


class OwnedPart(NamedTuple):
    """The connections and effects of a row that one step causes."""

    #: Step N leads from rule set N to the next one. None if no step shows a change.
    step: int | None
    effects: tuple[Effect, ...]
    content: RowContent


class Series:
    """The rule sets of one family. A step that changes nothing repeats the same object."""

    def __init__(self, states: Sequence[RuleSet]) -> None:
        self._steps = [step for step, (old, new) in enumerate(zip(states, states[1:])) if old is not new]
        self._states = [states[0], *(states[step + 1] for step in self._steps)]
        self._summaries = Summaries(Budget(MOST_STEPS * len(states)))
        self._similar = SimilarDestinations(self._states, self._summaries.budget)

    def parts(self, row: Row, content: RowContent) -> list[OwnedPart]:
        """Divide a row among the steps. A loss is not divided by its effects. Raises ``NetfilterError``."""
        if len(self._steps) == 1:
            return [OwnedPart(self._steps[0], row.effects, content)]
        aspects = [row.effects] if content.is_loss else [(effect,) for effect in row.effects]
        changes = [change for change in content.changes if not content.is_loss or _is_loss(row, content, change)]
        destinations = content.comparison.destinations
        histories = [(change, self._history(destinations.without_frontends(change, row.service))) for change in changes]
        return [part for aspect in aspects for part in _owned(row, content, aspect, histories)]

    def _history(self, change: TrafficChange) -> list[TrafficChange]:
        """Return what each step changes for the connections of a change."""
        return self._similar.changes(change.who.packets, change.rule, partial(self._traced, change), change.from_node)

    def _traced(self, change: TrafficChange) -> list[TrafficChange]:
        packets = change.who.packets
        ends = [trace(rules, packets, change.from_node, summaries=self._summaries) for rules in self._states]
        return [change._replace(who=who, before=old, after=new, step=step)
                for step, old_ends, new_ends in zip(self._steps, ends, ends[1:]) if old_ends != new_ends
                for who, old, new in changed_classes(self._summaries.diagrams, packets, old_ends, new_ends)]


def _owned(row: Row, content: RowContent, aspect: tuple[Effect, ...],
           histories: Sequence[tuple[TrafficChange, Sequence[TrafficChange]]]) -> list[OwnedPart]:
    by_step: dict[int | None, list[TrafficChange]] = {}
    for change, history in histories:
        causing = [part for part in history if _has_aspect(row, content, part, aspect[0])]
        for step, part in _divided(change, causing or history):
            by_step.setdefault(step, []).append(part)
    return [OwnedPart(step, aspect, content.comparison.content(row, own) if len(by_step) > 1 else content)
            for step, own in by_step.items()]


def _is_loss(row: Row, content: RowContent, change: TrafficChange) -> bool:
    return any(part.is_loss for part in content.comparison.failing_parts(change, row.service))


def _has_aspect(row: Row, content: RowContent, change: TrafficChange, effect: Effect) -> bool:
    """Return whether the change of one step is a loss, if the row is one, and otherwise whether it has an effect."""
    if content.is_loss:
        return _is_loss(row, content, change)
    if row.interfaces:
        # Such a row says where masquerading begins or ends, with any address.
        return bool(new_sources(change.before)) != bool(new_sources(change.after))
    return effect in effects(change.before, change.after, is_unused=effect == Effect.UNBLOCKED)


def _divided(change: TrafficChange, history: Sequence[TrafficChange]) -> Iterator[tuple[int | None, TrafficChange]]:
    """Yield each step with those connections of a change that it alters, and that no later step alters."""
    if not history:
        yield None, change
    taken: list[Packets] = []
    for part in reversed(history):
        packets = part.who.packets
        sources = subtract(packets.source, union(later.source for later in taken
                                                 if not subtract(packets.destination, later.destination)))
        destinations = subtract(packets.destination, union(later.destination for later in taken
                                                           if not subtract(sources, later.source)))
        taken.append(packets)
        if sources and destinations:
            yield part.step, change.restrict(SOURCE, sources).restrict(DESTINATION, destinations)
