# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A switch between iptables and nftables: a plan that is followed by the removal of the old rules.

Both modes of kube-proxy can be active together: the first NAT chain decides, both use the same mark, and conntrack
keeps open connections on their endpoints.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator

from ..finding import DRIFT, Code
from ..netfilter.diff_entry import DiffEntry
from ..netfilter.kernel.conntrack import FlowSelector
from ..trace.compare.traffic import RulesChange
from .context import RunContext
from .dataplane import DataplanePlan, PlanSummary, Summarized
from .differences import Differences
from .failure import Undo
from .node_rules import read_node_rules

OTHER_MODE = Code("other-mode", DRIFT, "the node has rules of kube-proxy's other mode",
                  "Set kube_nat_mode to the mode of the node, or review and write to switch")
OTHER_DATAPLANE = Code("other-dataplane", DRIFT, "the node has rules of Calico's other dataplane",
                       "Set calico_nat_dataplane to the dataplane of the node, or review and write to switch")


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

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [*self._plan.diff(), *self._removal.diff()]

    def differences(self) -> Differences:
        """Return the changes by name, as in the module's result."""
        if self._plan.shares_table or self._removal.shares_table:
            cause = OTHER_DATAPLANE.message(f"the node has rules of Calico's {self._removal.name} dataplane")
        else:
            cause = OTHER_MODE.message(f"the rules on the node are those of {self._removal.name} mode")
        return (self._plan or self._removal).differences()._replace(cause=cause)

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""
        return self._plan.service_of(rule) or self._removal.service_of(rule)

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family, before and after the run."""
        for family in self._context.families():
            rules = read_node_rules(self._context.node, family)
            yield self._removal.rules_around(self._plan.rules_around(RulesChange(rules, rules)))

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write and verify the new rules, then remove the old ones. Return the result of ``summarize``."""
        result = self._plan.apply(summarize, undos)
        self._removal.apply(lambda: None, undos)
        return result
