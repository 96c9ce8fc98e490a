# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Determines what the modules would change on one node, and whether a role or apply may do that."""

from __future__ import annotations

from datetime import datetime, timezone
from typing import Any, NamedTuple

from ....module_utils.expectations.results import EXPECTED, from_json
from ....module_utils.reconcile.result import LOCKOUTS
from ...common.host_notes import HostNotes
from ...common.report.groups import module_result
from ...common.report.results import OUTLOOK, Recorder, recordable
from ...common.report.values import first_of
from ..judge.evidence import HostEvidence
from ..judge.gate import Gate
from ..judge.losses import ShownLosses
from ..judge.verdict import Verdict, judge
from ..look.modules import Demands, NodeModules, failure_of
from ..pin.window import Window
from ..report.refusal import harm_texts, refusal, with_advice

#: The floating IPs that move between the hosts of this run, as the check of all nodes has found them.
TAKEN_OVER = HostNotes("taken-over")
#: The ``NodePaths`` of each host in that check.
JUDGED_PATHS = HostNotes("judged-paths")


class NodePlan(NamedTuple):
    """The results of a node's modules in check mode."""

    results: dict[str, dict[str, Any]]
    #: The result of ``commands/outlook.py``, if it is needed.
    outlook: dict[str, Any] | None = None

    @property
    def changes_rules(self) -> bool:
        """Whether a module changes rules or sets, and not only its last-applied configuration."""
        return any(result.get("plan_sha256") for result in self.results.values())

    @property
    def paths(self) -> str:
        """The text of the node's ``NodePaths``; empty without expectations."""
        return str((self.outlook or {}).get(EXPECTED, ""))

    def recorded(self, gate: Gate) -> dict[str, dict[str, Any]]:
        """Return the results as a report needs them. One from an earlier role keeps its own gate."""
        return {name: recordable({**gate.as_fields(name), **result}) for name, result in self.results.items()}

    def record(self, folder: str, host: str, gate: Gate) -> None:
        """Write the results for a report about all hosts."""
        for name, result in self.recorded(gate).items():
            Recorder(folder, host, name).write(result)
        if self.outlook:
            Recorder(folder, host, OUTLOOK).write(self.outlook)

    def evidence(self, gate: Gate, shown: ShownLosses | None = None) -> HostEvidence:
        """Return what a verdict needs of the results."""
        now = datetime.now(timezone.utc)
        modules = [module_result(name, result, now) for name, result in self.recorded(gate).items()]
        return HostEvidence.of(modules, self.outlook, shown)


def demands_of_check(window: Window) -> Demands:
    """Return what is required of the modules when their changes are determined."""
    return Demands(is_judged_later=True, review=window.separates_endpoints)


def check_node(modules: NodeModules, window: Window, needs_outlook: bool = False,
               is_summarised: bool = False) -> tuple[NodePlan, dict[str, Any] | None]:
    """Return what would change on a node, and the result of a failed task if a module fails or the plan differs.

    ``needs_outlook``: a verdict about all nodes needs the entries and routes of this one, even if it does not change.
    ``is_summarised``: a summary needs the joint effect of its changes, even if nothing is refused.
    """
    plan = NodePlan({})
    for name, result in modules.run(demands_of_check(window)):
        if result.get("failed"):
            return plan, failure_of(name, result)
        plan.results[name] = result
    if problem := window.node_problem(modules.host, plan.results, modules):
        return plan, _refused(problem)
    has_gate = window.compares_losses or modules.needs_verdict
    is_gate = has_gate and plan.changes_rules
    if needs_outlook or is_gate or (is_summarised and (plan.changes_rules or modules.traces_paths)):
        plan = plan._replace(outlook=modules.outlook(plan.results, is_gate))
    if not (plan.changes_rules and window.compares_losses):
        return plan, None
    if plan.outlook and plan.outlook.get("failed"):
        return plan, failure_of(OUTLOOK, plan.outlook)
    return plan, _refused(window.loss_problem(modules.host, *plan))


def check_and_approve(modules: NodeModules, window: Window) -> tuple[NodePlan, dict[str, Any] | None]:
    """Like :func:`check_node`, for a node whose batch begins. Judge it alone, and approve it unless it is refused."""
    plan, failure = check_node(modules, window)
    locks_out = any(result.get(LOCKOUTS) for result in plan.results.values())
    if not failure and plan.changes_rules and (modules.needs_verdict or window.compares_losses or locks_out):
        verdict = judge_alone(modules.host, plan, plan.evidence(modules.gate, window.shown_losses(modules.host)))
        if verdict.refused:
            failure = _refused(with_advice(refusal(verdict, first_of(harm_texts(verdict.refused), "; ")), verdict))
    if not failure:
        modules.record.approved = modules.record.judged
    return plan, failure


def judge_alone(host: str, plan: NodePlan, evidence: HostEvidence) -> Verdict:
    """Return the verdict about one host. Its paths are joined with those of the others again if they have changed."""
    if plan.paths == JUDGED_PATHS.get(host):
        return judge({host: evidence._replace(paths=None)}, taken_over=TAKEN_OVER.all())
    others = {other: from_json(text) for other, text in JUDGED_PATHS.all().items() if other != host}
    return judge({host: evidence}, taken_over=TAKEN_OVER.all(), other_paths=others)


def _refused(problem: str) -> dict[str, Any] | None:
    return {"failed": True, "refused": True, "msg": problem} if problem else None
