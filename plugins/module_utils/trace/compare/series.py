# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the step of a series of rule sets that has caused a change between the first and the last one.

Only connections that the whole series changes are traced, and steps are found by bisection. If several steps have the
same effect on a connection, the last one owns it: what the others did was undone or replaced.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cache
from typing import NamedTuple

from ..evaluate.path import End, trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.limits import MOST_STEPS, Budget
from ..model.packets import DESTINATION, SOURCE, Packets
from ..model.ranges import subtract, union
from .classes import changed_classes
from .difference import TrafficChange
from .effects import Effect, effects, new_sources
from .rows import Row, RowContent

#: The position of a step, and what it changes for some connections.
_StepChange = tuple[int, TrafficChange]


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
        #: Where the last search has found a change. The next connections usually change there, too.
        self._last_found = 0

    def parts(self, row: Row, content: RowContent) -> list[OwnedPart]:
        """Divide a row among the steps. A loss is not divided by its effects. Raises ``NetfilterError``."""
        if len(self._steps) == 1:
            return [OwnedPart(self._steps[0], row.effects, content)]
        aspects = [row.effects] if content.is_loss else [(effect,) for effect in row.effects]
        changes = [change for change in content.changes if not content.is_loss or _is_loss(row, content, change)]
        destinations = content.comparison.destinations
        histories = [(change, self._history(destinations.without_frontends(change, row.service))) for change in changes]
        return [part for aspect in aspects for part in _owned(row, content, aspect, histories)]

    def _history(self, change: TrafficChange) -> list[_StepChange]:
        @cache
        def ends(position: int) -> list[End]:
            return trace(self._states[position], change.who.packets, change.from_node, summaries=self._summaries)

        return list(self._between(change, ends, 0, len(self._steps)))

    def _between(self, change: TrafficChange, ends: Callable[[int], list[End]], first: int,
                 last: int) -> Iterator[_StepChange]:
        if ends(first) == ends(last):
            return
        if last == first + 1:
            for who, old, new in changed_classes(self._summaries.diagrams, change.who.packets, ends(first), ends(last)):
                self._last_found = first
                yield self._steps[first], change._replace(who=who, before=old, after=new)
            return
        guesses = (self._last_found, self._last_found + 1)
        middle = next((position for position in guesses if first < position < last), (first + last) // 2)
        yield from self._between(change, ends, first, middle)
        yield from self._between(change, ends, middle, last)


def _owned(row: Row, content: RowContent, aspect: tuple[Effect, ...],
           histories: Sequence[tuple[TrafficChange, Sequence[_StepChange]]]) -> list[OwnedPart]:
    by_step: dict[int | None, list[TrafficChange]] = {}
    for change, history in histories:
        causing = [pair for pair in history if _has_aspect(row, content, pair[1], aspect[0])]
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


def _divided(change: TrafficChange, history: Sequence[_StepChange]) -> Iterator[tuple[int | None, TrafficChange]]:
    """Yield each step with those connections of a change that it alters, and that no later step alters."""
    if not history:
        yield None, change
    taken: list[Packets] = []
    for step, part in reversed(history):
        packets = part.who.packets
        sources = subtract(packets.source, union(later.source for later in taken
                                                 if not subtract(packets.destination, later.destination)))
        destinations = subtract(packets.destination, union(later.destination for later in taken
                                                           if not subtract(sources, later.source)))
        taken.append(packets)
        if sources and destinations:
            yield step, change.restrict(SOURCE, sources).restrict(DESTINATION, destinations)
