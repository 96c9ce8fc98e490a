# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Determines what the steps would change on one node, and compares that with a pinned plan."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime, timezone
from functools import partial
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.reconcile.result import OBSTACLE
from ...common.report.groups import module_result
from ...common.report.results import OUTLOOK, error_of, recordable
from ...common.run_store import once_per_run
from ..judge.gate_variables import gate_fields
from ..pin.stale import other_writes
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore
from .host_settings import HostSettings
from .host_steps import plain
from .modules import NodeModules
from .system_changes import SYSTEM_STEPS, present_values


class HostRefusedError(ValueError):
    """A host must not be written: it differs from its plan, or another program writes its rules."""


class NodePlan(NamedTuple):
    """The results of a node's modules in a look."""

    results: dict[str, dict[str, Any]]
    #: The result of ``review/outlook.py``, if it is needed.
    outlook: dict[str, Any] | None = None

    @property
    def changes_rules(self) -> bool:
        """Whether a module changes rules or sets, and not only its last-applied configuration."""
        return any(result.get("plan_sha256") for result in self.results.values())

    def changes(self, modules: NodeModules) -> HostChanges:
        """Return the typed record of the host."""
        now, record, settings = datetime.now(timezone.utc), modules.record, modules.settings
        gate = settings.gate.after_use(_used_before(record.used_names))
        results = [module_result(name, plain({**gate_fields(gate, name), **recordable(result)}), now)
                   for name, result in self.results.items()]
        changes = HostChanges(modules.host)
        if results:
            changes = HostChanges.of_modules(modules.host, results, plain(recordable(self.outlook or {})))
        return changes._replace(shown=settings.window.shown_losses(modules.host), system=record.system_changes,
                                sets_sysctls=record.sets_sysctls, harms=modules.sysctl_harms(), gate=gate,
                                sent=plain({name: modules.sent[name] for name in settings.modules}))


def _used_before(used: Mapping[str, Sequence[str]]) -> dict[str, Sequence[str]]:
    """Leave out the names that this command has used. They also hold for its later roles and plays."""
    own = ReviewStore.read().verdict_notes.used_names if used else {}
    return {name: exact for name, exact in used.items() if name not in own}


def compare_input(settings: HostSettings) -> None:
    """Raise ``HostRefusedError`` if a pinned host has other objects than its plan. This needs no node."""
    plan, file = settings.window.plan, settings.node_cluster
    # If the plan has no snapshot or the host has no node_cluster, only the hashes of the node's changes are compared.
    if not (plan and file and plan.has_snapshot and plan.pins_objects(settings.host)):
        return
    if problem := once_per_run(f"input of {settings.window.plan_name} {plan.created}", [file.path],
                               lambda _path: plan.input_problem(file._asdict())):
        raise HostRefusedError(problem + settings.window.about_play(settings.host))


def step_errors(modules: NodeModules) -> str:
    """Return the errors of the last look; an empty text if all steps can run."""
    return "; ".join(f"{SYSTEM_STEPS.get(step, step)}: {error}" for step, known in modules.record.results.items()
                     if (error := error_of(known.result)) and (step in MODULE_ORDER or not modules.settings.is_removal))


def refuse_obstacles(modules: NodeModules, left_out: Collection[str] = ()) -> None:
    """Raise ``HostRefusedError`` if the write of a module would fail. The write would set sysctls first."""
    for module, result in modules.results().items():
        if OBSTACLE in result and module not in left_out:
            raise HostRefusedError(f"{module}: {modules.options(module).name_variables(result[OBSTACLE])}")


def node_plan(modules: NodeModules) -> NodePlan:
    """Return what the last look has found, with its joint effect. Raises ``HostRefusedError`` and ``AnsibleError``."""
    plan, window = NodePlan(modules.results()), modules.settings.window
    if plan.results or window.settings.play.is_only_use:
        _compare_with_plan(plan, modules)
    if not plan.results:
        return plan
    pinned = window.plan
    compares_losses = plan.changes_rules and (window.compares_losses or bool(
        pinned and pinned.may_have_other_losses(modules.host, plan.results, modules.sent)))
    is_gate = compares_losses or (plan.changes_rules and modules.settings.has_gate)
    plan = plan._replace(outlook=modules.outlook(plan.results, is_gate))
    if not compares_losses:
        return plan
    if plan.outlook and plan.outlook.get("failed"):
        raise AnsibleActionFail(f"{OUTLOOK}: {error_of(plan.outlook)}")
    if problem := window.loss_problem(modules.host, *plan):
        raise HostRefusedError(problem)
    return plan


def _compare_with_plan(plan: NodePlan, modules: NodeModules) -> None:
    window, use = modules.settings.window, modules.settings.use_of_node
    pinned = window.plan
    if problem := window.node_problem(modules.host, plan.results, modules):
        writes = other_writes(modules.guard_status(), pinned.created) if pinned else ""
        raise HostRefusedError(". ".join(filter(None, [problem, writes])))
    if pinned is None or use is None:
        return
    if problem := pinned.end_state_problem(modules.host, use, modules.record.end_state,
                                           partial(present_values, modules)):
        raise HostRefusedError(problem + window.about_play(modules.host))
