# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A switch between iptables and nftables: a plan that is followed by the removal of the old rules."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.messages import Notice
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import FlowSelector
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import DataplanePlan, PlanSummary
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.failure import Undo
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.node_rules import read_node_rules
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import RulesChange


class Replacement:
    """Implements :class:`RunPlan`. Until the new rules are complete, packets use the old ones."""

    def __init__(self, plan: DataplanePlan, removal: DataplanePlan, context: RunContext) -> None:
        """``plan``: the new rules of one mode. ``removal``: that of the rules of the other mode."""
        self._plan, self._removal, self._context = plan, removal, context

    def __bool__(self) -> bool:
        return bool(self._plan) or bool(self._removal)

    def summary(self) -> PlanSummary:
        """Return what both plans change."""
        one, other = self._plan.summary(), self._removal.summary()
        counts = {what: {how: count + other.counts[what][how] for how, count in found.items()}
                  for what, found in one.counts.items()}
        return PlanSummary(one.changed or other.changed, [*one.notes, *other.notes], counts,
                           hashlib.sha256(f"{one.sha256} {other.sha256}".encode()).hexdigest())

    def stale_flows(self) -> list[FlowSelector]:
        """Return the flows that are stale when the node has its desired state.

        Of several selectors for a frontend, the last one counts: flows to endpoints of the new rules stay.
        """
        return [*self._removal.stale_flows(), *self._plan.stale_flows()]

    def diff(self) -> list[dict[str, str]]:
        """Return the changes as an Ansible diff."""
        return [*self._plan.diff(), *self._removal.diff()]

    def differences(self) -> dict[str, Any]:
        """Return the changes by name, as in the module's result."""
        return {**(self._plan or self._removal).differences(),
                "cause": Notice("other-mode", f"the rules on the node are those of {self._removal.name} mode")}

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""
        return self._plan.service_of(rule) or self._removal.service_of(rule)

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family, before and after the run."""
        for family in self._context.families():
            rules = read_node_rules(self._context.node, family)
            yield self._removal.rules_around(self._plan.rules_around(RulesChange(rules, rules)))

    def apply(self, summarize: Callable[[], dict[str, Any]], warnings: list[str], undos: list[Undo]) -> dict[str, Any]:
        """Write and verify the new rules, then remove the old ones. Return the result of ``summarize``."""
        result = self._plan.apply(summarize, warnings, undos)
        self._removal.apply(dict, warnings, undos)
        return result
