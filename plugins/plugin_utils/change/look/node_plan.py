# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Determines what the modules would change on one node, and compares that with a pinned plan."""

from __future__ import annotations

import json
from datetime import datetime, timezone
from functools import partial
from typing import Any, NamedTuple

from ansible.errors import AnsibleError

from ...common.report.groups import module_result
from ...common.report.results import OUTLOOK, recordable
from ..judge.gate import Gate
from ..judge.losses import ShownLosses
from ..pin.enforce import EnforcedPlan
from ..pin.stale import other_writes
from ..pin.window import Window
from ..records.host_changes import HostChanges
from .modules import Demands, NodeModules, failure_of
from .system_changes import note_system_changes, present_values


class NodePlan(NamedTuple):
    """The results of a node's modules in check mode."""

    results: dict[str, dict[str, Any]]
    #: The result of ``commands/outlook.py``, if it is needed.
    outlook: dict[str, Any] | None = None

    @property
    def changes_rules(self) -> bool:
        """Whether a module changes rules or sets, and not only its last-applied configuration."""
        return any(result.get("plan_sha256") for result in self.results.values())

    def record(self, host: str, gate: Gate, shown: ShownLosses | None = None) -> HostChanges:
        """Return the typed record of the host."""
        now = datetime.now(timezone.utc)
        modules = [module_result(name, plain({**gate.as_fields(name), **recordable(result)}), now)
                   for name, result in self.results.items()]
        return HostChanges.of_modules(host, modules, plain(recordable(self.outlook or {})))._replace(shown=shown)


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
    failure = refused_task(_node_problem(plan, modules, window))
    if not failure and (window.plan or is_summarised):
        failure = system_failure(modules, window)
    return (plan, failure) if failure else _with_outlook(plan, modules, window, needs_outlook, is_summarised)


def _node_problem(plan: NodePlan, modules: NodeModules, window: Window) -> str:
    """Return why a node must not be changed, with the runs that have written on it since its plan."""
    problem = window.node_problem(modules.host, plan.results, modules)
    if problem and window.plan and (writes := other_writes(modules.guard_status(), window.plan.created)):
        return f"{problem}. {writes}"
    return problem


def _with_outlook(plan: NodePlan, modules: NodeModules, window: Window, needs_outlook: bool,
                  is_summarised: bool) -> tuple[NodePlan, dict[str, Any] | None]:
    compares_losses = _compares_losses(plan, modules, window)
    is_gate = plan.changes_rules and (compares_losses or modules.needs_verdict)
    # For the effects of entries, a check returns the outlook of a node without changes, too.
    has_news = plan.changes_rules or modules.traces_paths or modules.record.outlook is not None
    if needs_outlook or is_gate or (is_summarised and has_news):
        plan = plan._replace(outlook=modules.outlook(plan.results, is_gate))
    if not (plan.changes_rules and compares_losses):
        return plan, None
    if plan.outlook and plan.outlook.get("failed"):
        return plan, failure_of(OUTLOOK, plan.outlook)
    return plan, refused_task(window.loss_problem(modules.host, *plan))


def _compares_losses(plan: NodePlan, modules: NodeModules, window: Window) -> bool:
    """Return whether a node may have only the losses that the pinned plan has shown."""
    pinned = window.plan
    return window.compares_losses or bool(
        pinned and pinned.may_have_other_losses(modules.host, plan.results, modules.sent))


def system_failure(modules: NodeModules, window: Window | None = None) -> dict[str, Any] | None:
    """Note the changes besides the rules. Return the result of a failed task if one fails, or was not planned."""
    try:
        note_system_changes(modules)
        plan = window.plan if window else None
        return refused_task(_system_problem(modules, plan)) if plan else None
    except AnsibleError as error:
        return {"failed": True, "msg": error.message}


def _system_problem(modules: NodeModules, plan: EnforcedPlan) -> str:
    record, use = modules.record, modules.use_of_node
    if use is None:
        return ""
    problem = plan.end_state_problem(modules.host, use, record.end_state, partial(present_values, modules))
    return problem + plan.about_play(modules.host) if problem and not modules.IS_ROLE else problem


def plain(value: Any) -> Any:
    """Return a copy that has only the types of JSON. Ansible's own ones cannot all be stored."""
    return json.loads(json.dumps(value, default=str))


def refused_task(problem: str) -> dict[str, Any] | None:
    """Return the result of a refused task; None if there is no problem."""
    return {"failed": True, "refused": True, "msg": problem} if problem else None
