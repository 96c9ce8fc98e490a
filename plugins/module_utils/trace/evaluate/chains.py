# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends packets through a base chain, rule by rule."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from ...netfilter.errors import NetfilterError
from ..model.limits import MOST_COMPARISONS, TraceLimitError, check_branches, merged, state_of
from ..model.packets import Branch, Step
from ..model.rules import (
    CONTINUE,
    DNAT,
    DROP,
    GOTO,
    JUMP,
    MARK,
    NO_MATCH,
    NOTRACK,
    REJECT,
    RETURN,
    SNAT,
    UNKNOWN,
    BaseChain,
    Rule,
    RuleTable,
    RuleVerdict,
)
from .rule_set import RuleSet

if TYPE_CHECKING:
    from .summaries import Summaries

#: The kernel allows fewer jumps on the way to a rule.
_MAX_DEPTH = 100


class Walk:
    """The ways of one trace through chains. Raises ``NetfilterError`` for a loop, and ``TraceLimitError``."""

    def __init__(self, rules: RuleSet, all_steps: bool, summaries: Summaries | None = None) -> None:
        """``all_steps``: also record rules that do not match or have no effect.

        With ``summaries``, the work is counted, and the chains of single interfaces record no steps.
        """
        self._rules, self._all_steps, self._summaries = rules, all_steps, summaries
        self._comparisons = 0

    def run(self, base: BaseChain, branch: Branch) -> list[RuleVerdict]:
        """Return the verdicts about the packets. The policy of the chain applies to those that return."""
        policy = Step(base.name, base.table, base.name, 0, base.policy, effect=base.policy.upper())
        verdicts = [one if one.name != RETURN else RuleVerdict(policy.effect, one.branch.after(policy))
                    for one in self._enter(base, base.name, branch, 0)]
        return self._summaries.joined(verdicts) if self._summaries and len(verdicts) > 2 else verdicts

    def _enter(self, base: BaseChain, chain: str, branch: Branch, depth: int) -> list[RuleVerdict]:
        """Return the verdicts of a chain, ``RETURN`` for packets that reach its end."""
        if depth > _MAX_DEPTH:
            raise NetfilterError(f"table {base.table}: the chain {chain} leads back to itself")
        if branch.observer is None or not branch.observer.ignores(base.table, chain):
            return self._follow(base, chain, branch, depth)
        return [RuleVerdict(one.name, one.branch._replace(observer=branch.observer))
                for one in self._follow(base, chain, branch._replace(observer=None), depth)]

    def _follow(self, base: BaseChain, chain: str, entering: Branch, depth: int) -> list[RuleVerdict]:
        table = self._rules.models[base.table]
        texts, active, next_position = table.chains[chain], [entering], 0
        verdicts: list[RuleVerdict] = []
        for position in self._candidates(table, chain, entering):
            if self._all_steps and position > next_position:
                active = [one.after(Step(base.name, base.table, chain, next_position + 1, "", "another destination",
                                         position - next_position)) for one in active]
            next_position = position + 1
            for rule in table.compiled(texts[position]):
                if not (self._all_steps or rule.changes_packets):
                    continue
                self._comparisons += len(active)
                if self._summaries:
                    self._summaries.budget.spend(len(active))
                elif self._comparisons > MOST_COMPARISONS:
                    raise TraceLimitError(f"{MOST_COMPARISONS} comparisons with rules")
                waiting: list[Branch] = []
                for branch in active:
                    for verdict in _without_idle_assumptions(branch, rule.run(branch), self._all_steps):
                        if verdict.name in (JUMP, GOTO) and verdict.detail not in table.chains:
                            verdict = verdict._replace(name=UNKNOWN)
                        if branch.steps is not None and (self._all_steps or verdict.name != NO_MATCH):
                            verdict = _recorded(verdict, branch, Step(base.name, base.table, chain, next_position,
                                                                      texts[position]))
                        waiting += self._send(base, rule, verdict, depth, verdicts)
                    check_branches(len(waiting))
                active = merged(waiting) if len(waiting) > len(active) else waiting
            if not active:
                break
        return verdicts + [RuleVerdict(RETURN, branch) for branch in active]

    def _candidates(self, table: RuleTable, chain: str, branch: Branch) -> Iterable[int]:
        is_comparison = self._summaries is not None
        shows_each_rule = self._all_steps and not is_comparison
        needs_each_rule = shows_each_rule or (branch.observer and branch.observer.needs_each_rule)
        return table.candidates(chain, branch, not shows_each_rule, not needs_each_rule)

    def _send(self, base: BaseChain, rule: Rule, verdict: RuleVerdict, depth: int,
              verdicts: list[RuleVerdict]) -> list[Branch]:
        """Return the packets that continue with the next rule, and add the verdicts about all others."""
        if verdict.name in (CONTINUE, NO_MATCH):
            return [verdict.branch]
        found = [verdict]
        if verdict.name in (JUMP, GOTO):
            summarized = None
            if self._summaries and rule.names_interface:
                summarized = self._summaries.verdicts(self._rules.models[base.table], verdict.detail, verdict.branch)
            found = self._enter(base, verdict.detail, verdict.branch, depth + 1) if summarized is None else summarized
        returning = RETURN if verdict.name == JUMP else None
        verdicts += [one for one in found if one.name != returning]
        return [one.branch for one in found if one.name == returning]


def _without_idle_assumptions(branch: Branch, verdicts: list[RuleVerdict], all_steps: bool) -> list[RuleVerdict]:
    """Keep packets together if a rule leaves them as they are, whatever its unknown conditions say.

    With ``all_steps``, packets that match stay apart, because their steps differ.
    """
    idle = (NO_MATCH,) if all_steps else (CONTINUE, NO_MATCH)
    if len(verdicts) > 1 and all(
            one.name in idle and one.branch.assumptions != branch.assumptions
            and state_of(one.branch) == state_of(branch) for one in verdicts):
        return [verdicts[-1]._replace(branch=branch)]
    return verdicts


def _recorded(verdict: RuleVerdict, before: Branch, step: Step) -> RuleVerdict:
    after, text = verdict.branch, step.rule
    if verdict.name == NO_MATCH:
        return verdict._replace(branch=after.after(step._replace(mismatch=verdict.detail)))
    for whole, element in verdict.elements:
        text = text.replace(whole, element, 1)
    changes = {verdict.name: verdict.name in (DROP, REJECT, UNKNOWN),
               DNAT: after.original and not before.original, SNAT: after.new_source != before.new_source,
               NOTRACK: (after.untracked_state, after.zone) != (before.untracked_state, before.zone),
               MARK: after.mark != before.mark}
    effect = next((name for name, changed in changes.items() if changed), verdict.name)
    return verdict._replace(branch=after.after(step._replace(rule=text, effect=effect, target=verdict.detail)))
