# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Several plans of one module that are written one after the other, and undone together."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator, Sequence
from functools import reduce

from ..netfilter.diff_entry import DiffEntry
from ..netfilter.kernel.conntrack import FlowSelector
from ..netfilter.undo import Undo
from ..trace.compare.traffic import RulesChange
from .context import RunContext
from .dataplane import DataplanePlan, PlanSummary, RunPlan, Summarized
from .differences import Differences
from .node_rules import read_node_rules


class PlanSequence:
    """Implements :class:`RunPlan`."""

    def __init__(self, steps: Sequence[RunPlan], plans: Sequence[DataplanePlan], context: RunContext) -> None:
        """``steps``: in the order of the write. ``plans``: all that they consist of, in the order of a trace."""
        self._steps, self._plans, self._context = steps, plans, context

    def __bool__(self) -> bool:
        return any(self._steps)

    def summary(self) -> PlanSummary:
        """Return what all steps change."""
        summaries = [step.summary() for step in self._steps]
        counts = {what: {how: sum(summary.counts[what][how] for summary in summaries) for how in kinds}
                  for what, kinds in summaries[0].counts.items()}
        sha256 = hashlib.sha256(" ".join(summary.sha256 for summary in summaries).encode()).hexdigest()
        return PlanSummary(any(summary.changed for summary in summaries),
                           [note for summary in summaries for note in summary.notes], counts, sha256 if self else "")

    def stale_flows(self) -> list[FlowSelector]:
        """Return the flows that are stale when the node has its desired state.

        Of several selectors for a frontend, the last one counts: flows to endpoints of the first step stay.
        """
        return [selector for step in reversed(self._steps) for selector in step.stale_flows()]

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [entry for step in self._steps for entry in step.diff()]

    def differences(self) -> Differences:
        """Return the changes of all steps, by name."""
        return reduce(Differences.joined, (step.differences() for step in [*filter(None, self._steps)] or self._steps))

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""
        return next(filter(None, (step.service_of(rule) for step in self._steps)), "")

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family, before and after the run."""
        for family in self._context.families():
            rules = read_node_rules(self._context.node, family)
            change = RulesChange(rules, rules)
            for plan in self._plans:
                change = plan.rules_around(change)
            yield change

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write and verify the steps in their order. Return the result of ``summarize``."""
        result = self._steps[0].apply(summarize, undos)
        for step in self._steps[1:]:
            step.apply(lambda: None, undos)
        return result
