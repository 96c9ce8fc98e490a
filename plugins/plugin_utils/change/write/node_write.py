# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the steps of one node in one execution, with a guard or without one.

The node first plans its modules again. If one of them would make other changes than the verdict has approved, the node
writes nothing. The host is then judged again, and the write is repeated.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError

from ....module_utils.agent.installed_agent import AGENT_OUTDATED
from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.runs.module_exit import WARNINGS
from ...common.node.agent import agent_arguments
from ...common.report.results import error_of
from ...common.terminal import show_warning
from ...common.variables.settings import Options
from ..journal import outcomes
from ..journal.entries import enter
from ..journal.outcomes import Outcome
from ..journal.records import Done, StepEnded, StepSent
from ..journal.written import enter_unguarded, note_addresses
from ..look.host_settings import PERSISTENCE, STOP_HEALING
from ..look.host_steps import AGENT, GUARD, PREPARING, failure_of_execution
from ..look.modules import NodeModules
from ..look.node_plan import HostRefusedError
from ..look.system_changes import SYSTEM_STEPS, run_package_manager
from ..look.task_output import PACKAGES, task_result
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore
from .armed_guards import enter_guard_result, enter_guard_step
from .decision import judge_again, judged_changes

#: How often a node may differ from its last verdict before its write is refused.
_MOST_VERDICTS = 3
#: What the journal calls a write without a guard as a whole.
_UNGUARDED = "write"


def refused_task(problem: str) -> dict[str, Any]:
    """Return the result of a task whose host is refused."""
    return {"failed": True, "refused": True, "msg": problem}


def install_packages(modules: NodeModules) -> dict[str, Any]:
    """Install what the look has missed, and return the result for a task. Raises ``AnsibleActionFail``.

    The guard needs the commands, and this can take long. The sysctls follow under the guard.
    """
    record = modules.record
    if not record.missing:
        return {}
    [packages] = {tuple(options.values["packages"]) for step, options in modules.settings.steps.items()
                  if step in PREPARING}
    installed = run_package_manager(modules, record.missing, packages, is_check=False)
    enter_unguarded(modules.host, {PACKAGES: installed})
    if error := error_of(installed):
        raise AnsibleActionFail(f"prerequisites: {error}")
    record.missing = {}
    return task_result(modules.host, {PACKAGES: installed})


class NodeWrite:
    """The executions of one task that change a node. No method raises: ``failure`` has the error."""

    def __init__(self, modules: NodeModules, note: Mapping[str, Any] | None = None) -> None:
        """``note``: what the node stores about the run of its guard; see ``note_run``."""
        self._modules, self._settings, self._note = modules, modules.settings, note
        #: The result of each step that has run, and that of the task if something has failed.
        self.results: dict[str, dict[str, Any]] = {}
        self.failure: dict[str, Any] = {}
        #: Whether the node has armed a guard. It may have if its answer is lost.
        self.may_be_armed = False
        #: When the last execution began, as a value of ``time.monotonic``.
        self.start = 0.0

    @property
    def is_unreachable(self) -> bool:
        """Whether the failure is a lost connection."""
        return bool(self.failure.get("unreachable_node"))

    def run_guarded(self, arming: Mapping[str, Any], own_trials: Mapping[str, Any] | None) -> None:
        """Arm a guard with these arguments, and run the steps that it protects. Persistence follows later."""
        self._run_judged({GUARD: self._modules.guard_options(arming)}, own_trials)

    def run_unguarded(self) -> None:
        """Run all steps that have something to do, and enter each in the journal."""
        host = self._modules.host
        enter(StepSent(_UNGUARDED), host)
        self._run_judged({}, None)
        enter_unguarded(host, self.results)
        if self.failure and STOP_HEALING in self.results and PERSISTENCE not in self.results:
            self._start_healing()
        enter(StepEnded(_UNGUARDED, error_of(self.failure)), host)
        if self._settings.is_removal and not self.failure and self._settings.modules:
            enter(Done(_outcome_of_removal(self.results)), host)

    def _start_healing(self) -> None:
        """The rules that a failed removal has left are still in use."""
        options = self._settings.steps[STOP_HEALING]
        again = NodeWrite(self._modules)
        again.run({STOP_HEALING: options._replace(values={**options.values, "state": "started"})})
        if again.failure:
            self.failure["msg"] += f". Healing stays stopped: {again.failure['msg']}"

    def _run_judged(self, arming: Mapping[str, Options], own_trials: Mapping[str, Any] | None) -> None:
        changes, run_id = judged_changes(self._modules), arming[GUARD].values["run_id"] if arming else ""
        for verdicts in range(1, _MOST_VERDICTS + 1):
            # The rules of a followed module change with each pod.
            plans = {module.name: module.plan_sha256 for module in changes.modules
                     if module.is_compared and not module.is_followed}
            differing = self.run({**arming, **self._steps(changes, run_id)}, plans, own_trials)
            if not differing:
                return
            if verdicts == _MOST_VERDICTS:
                self.failure = refused_task(f"{', '.join(differing)}: the rules of the node have changed each time "
                                            "that this run has judged them. Find the program that changes them")
                return
            try:
                changes = judge_again(self._modules)
            except HostRefusedError as error:
                self.failure = refused_task(f"the node has changed since the verdict: {error}")
                return
            except AnsibleError as error:
                self.failure = failure_of_execution(error)
                return

    def _steps(self, changes: HostChanges, run_id: str) -> dict[str, Options]:
        """Return the options with which the steps write. ``run_id``: that of the guard; empty if there is none."""
        record, steps = self._modules.record, {}
        takes_all = bool(run_id) or record.changes_traffic or self._settings.is_removal
        for step, (values, variables) in self._settings.steps.items():
            if not (takes_all or step in record.work) or (run_id and step == PERSISTENCE):
                continue
            demands: dict[str, Any] = {"install": False} if step in PREPARING else {}
            if step in MODULE_ORDER and run_id:
                demands["guard"] = run_id
            if step in changes.by_module and values.get("cluster"):
                demands["expect_followed"] = changes.by_module[step].is_followed
            steps[step] = Options({**values, **demands}, variables)
        return steps

    def run(self, steps: Mapping[str, Options], plans: Mapping[str, str] | None = None,
            own_trials: Mapping[str, Any] | None = None) -> list[str]:
        """Run steps up to the first that fails. Return the modules that have none of these ``plans``.

        If there are any, the node has not been changed.
        """
        host, guard = self._modules.host, steps.get(GUARD)
        is_arming = guard is not None and guard.values["state"] == "armed"
        if guard:
            enter_guard_step(host, guard.values)
        self._modules.steps.has_reached_node, self.start = False, time.monotonic()
        try:
            differing = self._execute(steps, plans, own_trials)
        except AnsibleError as error:
            self.failure, differing = failure_of_execution(error), []
        is_answer_lost = bool(self.failure) and GUARD not in self.results and self._modules.steps.has_reached_node
        if guard and not is_answer_lost:
            enter_guard_result(host, guard.values, self.results.get(GUARD, {"failed": True}))
        has_guard = GUARD in self.results and not self.results[GUARD].get("failed")
        self.may_be_armed = is_arming and (has_guard or is_answer_lost)
        for step, result in self.results.items():
            if result.get("failed"):
                self.failure = _failure_of(step, result)
        return differing

    def _execute(self, steps: Mapping[str, Options], plans: Mapping[str, str] | None,
                 own_trials: Mapping[str, Any] | None) -> list[str]:
        modules = self._modules
        results, fields = modules.steps.execute(steps, self._settings.clusters, False, writes=True, plans=plans,
                                                own_trials=own_trials, note=self._note,
                                                used_names=self._used_names(steps))
        for step, (_sent, result) in results.items():
            if result.get(AGENT_OUTDATED) and AGENT not in steps:
                # The installed agent could not read what the module stores.
                upgrade = Options({"state_dir": self._settings.state_dir, **agent_arguments()}, {})
                rest = {name: options for name, options in steps.items() if name not in self.results}
                return self._execute({AGENT: upgrade, **rest}, None, None)
            if step in MODULE_ORDER:
                note_addresses(modules.host, result, is_check=False)
            self.results[step] = result
        return list(fields["differing"])

    def _used_names(self, steps: Mapping[str, Options]) -> dict[str, Any] | None:
        """Return the arguments of ``store_used_names``, if the steps write rules."""
        if self._settings.is_removal or steps.keys().isdisjoint(MODULE_ORDER):
            return None
        lasting = self._settings.gate.lasting
        used = {**self._modules.record.used_names, **(ReviewStore.read().verdict_notes.used_names if lasting else {})}
        return {"state_dir": self._settings.state_dir, "names": {name: used[name] for name in lasting if name in used},
                "keeps_others": self._settings.gate.hides_names}

    def task_result(self) -> dict[str, Any]:
        """Return the result of the task."""
        host = self._modules.host
        for warning in self.results.get(GUARD, {}).get(WARNINGS) or ():
            show_warning(f"{host}: {warning}")
        shown = task_result(host, {step: result for step, result in self.results.items() if step != GUARD})
        if self.failure:
            # Ansible prints the whole result of a failed task.
            shown = {"warnings": shown.get("warnings", []), **self.failure}
        return self._modules.steps.with_ansible_fields(shown)


def _failure_of(step: str, result: Mapping[str, Any]) -> dict[str, Any]:
    fields = {key: result[key] for key in ("changed", "refused", "rolled_back") if key in result}
    return {**fields, "failed": True, "msg": f"{SYSTEM_STEPS.get(step, step)}: {result.get('msg') or 'failed'}"}


def _outcome_of_removal(results: Mapping[str, Mapping[str, Any]]) -> Outcome:
    modules = {step: result for step, result in results.items() if step in MODULE_ORDER}
    left: dict[str, list[str]] = {}
    for name, result in modules.items():
        if result.get("left_to"):
            left.setdefault(result["left_to"], []).append(name)
    removed = ", ".join(name for name, result in modules.items() if result.get("changed") and not result.get("left_to"))
    details = [removed, *(f"the rules of {', '.join(names)} are left to {owner}" for owner, names in left.items())]
    is_changed = any(result.get("changed") for result in modules.values())
    return Outcome(outcomes.CHANGED if is_changed else outcomes.UNCHANGED, "; ".join(filter(None, details)))
