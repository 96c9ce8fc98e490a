# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Bounds the work of a trace, which could otherwise double with each rule, and that of a comparison."""

from __future__ import annotations

from ...netfilter.errors import NetfilterError
from .assumptions import Assumption
from .packets import Branch

#: How many branches packets can have at one rule, and how often a trace can compare a branch with a rule.
MOST_BRANCHES, MOST_COMPARISONS = 10_000, 500_000
#: How many destinations a comparison takes, each of which needs a few milliseconds, and its budget.
MOST_DESTINATIONS, MOST_STEPS = 200, 1_000_000
#: Fewer branches are not merged, so that each keeps its own steps.
_MERGED_FROM = 16


class TraceLimitError(NetfilterError):
    """A trace would take too long."""

    def __init__(self, limit: str) -> None:
        super().__init__(f"the trace needs more than {limit}. Name the source, the ports and the interfaces, or look "
                         "for many rules with random choices")


class BudgetError(NetfilterError):
    """A comparison has used up its budget."""


class Budget:
    """Counts the work of a comparison, so that the same input gives the same result on each machine.

    A step is one comparison of packets with a rule, or about as much work on a decision diagram.
    """

    def __init__(self, steps: int) -> None:
        self.steps, self.used = steps, 0

    def spend(self, steps: int) -> None:
        """Count work. Raises ``BudgetError`` if it exceeds the budget."""
        self.used += steps
        if self.used > self.steps:
            raise BudgetError(f"the budget of {self.steps} steps is used up")


def check_branches(count: int) -> None:
    """Raise ``TraceLimitError`` if there are too many branches."""
    if count > MOST_BRANCHES:
        raise TraceLimitError(f"{MOST_BRANCHES} branches")


def merged(branches: list[Branch]) -> list[Branch]:
    """Merge branches that all further rules treat equally. A merged branch has the steps of one of its parts."""
    if len(branches) < _MERGED_FROM:
        return branches
    check_branches(len(branches))
    groups: dict[object, dict[tuple[tuple[Assumption, bool], ...], Branch]] = {}
    for one in branches:
        group = groups.setdefault(state_of(one), {})
        known = group.get(one.assumptions)
        group[one.assumptions] = one if known is None else known._replace(share=known.share + one.share)
    for group in groups.values():
        # If both answers to a condition lead to the same state, it did not matter.
        for answers in list(group):
            while answers and answers in group:
                opposite = (*answers[:-1], (answers[-1][0], not answers[-1][1]))
                if opposite not in group or group[opposite].share != group[answers].share or answers[:-1] in group:
                    break
                del group[opposite]
                group[answers[:-1]] = group.pop(answers)._replace(assumptions=answers[:-1])
                answers = answers[:-1]
    return [one for group in groups.values() for one in group.values()]


def state_of(branch: Branch) -> object:
    """Return everything about packets that rules can see."""
    return branch._replace(share=0, assumptions=(), steps=None, observer=None, request=id(branch.request))
