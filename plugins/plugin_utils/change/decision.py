# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Determines what the modules would change on one node, and whether apply may do that."""

from __future__ import annotations

from datetime import datetime, timezone
from typing import Any, NamedTuple

from ..common.host_notes import HostNotes
from ..common.report.groups import module_result
from ..common.report.results import OUTLOOK, Recorder
from ..common.report.values import first_of
from .evidence import HostEvidence
from .gate import Gate
from .host_record import HostRecord
from .losses import ShownLosses, node_traffic
from .modules import Demands, NodeModules, failure_of
from .report.refusal import harm_texts, with_advice
from .verdict import judge
from .window import Window

#: The floating IPs that move between the hosts of this run, as the check of all nodes has found them.
TAKEN_OVER = HostNotes("taken-over")


class NodePlan(NamedTuple):
    """The results of a node's modules in check mode."""

    results: dict[str, dict[str, Any]]
    #: The result of ``commands/outlook.py``, if it is needed.
    outlook: dict[str, Any] | None = None

    def record(self, folder: str, host: str, gate: Gate) -> None:
        """Write the results for a report about all hosts."""
        for name, result in self.results.items():
            Recorder(folder, host, name).write({**result, **gate.as_fields()})
        if self.outlook:
            Recorder(folder, host, OUTLOOK).write(self.outlook)

    def evidence(self, gate: Gate, shown: ShownLosses | None = None) -> HostEvidence:
        """Return what a verdict needs of the results."""
        now = datetime.now(timezone.utc)
        modules = [module_result(name, {**result, **gate.as_fields()}, now) for name, result in self.results.items()]
        return HostEvidence.of(modules, self.outlook, shown)


def demands_of_check(window: Window) -> Demands:
    """Return what apply requires of the modules when it determines their changes."""
    return Demands(only_checks=True, refuse=window.refuse, review=window.compares_review)


def check_node(host: str, modules: NodeModules, window: Window, needs_outlook: bool = False,
               record: HostRecord | None = None) -> tuple[NodePlan, dict[str, Any] | None]:
    """Return what would change on a node, and the result of a failed task if the node must not change.

    ``needs_outlook``: the caller judges the losses of all nodes together, so those of this one are not refused here.
    ``record``: see ``NodeModules.run``.
    """
    plan = NodePlan({})
    for name, result in modules.run(demands_of_check(window), record):
        if result.get("failed"):
            return plan, failure_of(name, result)
        plan.results[name] = result
    if problem := window.node_problem(host, plan.results, modules):
        return plan, _refused(problem)
    has_changes = any(result.get("plan_sha256") for result in plan.results.values())
    judges_losses = has_changes and (window.compares_losses or modules.refuses_losses)
    if needs_outlook or judges_losses:
        plan = plan._replace(outlook=modules.outlook(plan.results, is_gate=judges_losses))
    if plan.outlook and plan.outlook.get("failed"):
        return plan, failure_of(OUTLOOK, plan.outlook)
    problem = window.loss_problem(host, plan.results, node_traffic(*plan)) if judges_losses else ""
    if judges_losses and not (problem or needs_outlook):
        verdict = judge({host: plan.evidence(modules.gate, window.shown_losses(host))}, taken_over=TAKEN_OVER.all())
        problem = with_advice(refusal(first_of(harm_texts(verdict.refused), "; ")), verdict)
    return plan, _refused(problem)


def _refused(problem: str) -> dict[str, Any] | None:
    return {"failed": True, "refused": True, "msg": problem} if problem else None


def refusal(losses: str) -> str:
    """Return the message for a node with these losses; an empty one if there are none."""
    return losses and f"losses are refused: {losses}"
