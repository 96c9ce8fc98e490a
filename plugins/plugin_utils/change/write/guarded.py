# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a guarded write on one node, for apply and the role ``node``: arm, write, reconnect, try, confirm.

``roles/node/tasks/guard`` has their order.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.utils.display import Display

from ....module_utils.agent.commit_confirm.writes import RULES
from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.commands.module_exit import WARNINGS
from ....module_utils.commands.prepare_node import MISSING
from ....module_utils.messages import printable
from ....module_utils.system.localnet import AFTER_RULES, BEFORE_RULES
from ...common.node.agent import agent_arguments
from ...common.node.running_guards import note_guard
from ...common.report.diff import with_explained_diff
from ...common.report.groups import only_stores
from ...common.report.output import show
from ...common.report.results import UNREACHABLE, error_of
from ...common.runtime.private_names import connection_of, hide_source, task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.variables.settings import Options
from ..journal import records
from ..journal.entries import JournalStep, current_entries, enter
from ..journal.permission import JournalBatch, why_not
from ..look.connection import reconnect
from ..look.host_record import PACKAGES
from ..look.host_steps import GUARD, PERSISTENCE
from ..look.modules import Demands, NodeModules, failure_of, task_result
from ..look.node_plan import refused_task
from ..look.system_changes import SYSTEM_STEPS, run_package_manager
from ..pin.window import Window
from ..pin.window_settings import GUARD_TIMEOUT
from ..records.host_changes import HostChanges
from . import runs
from .armed_guards import noting_guard, user_and_host
from .batches import ChangeKind
from .earlier_runs import marks_of
from .running_batch import LEAST_SECONDS, RunningBatch, enter_of_batch, running_batch
from .trials.steps import problem_after_write, problem_before_write, trials_for_guard, try_before

#: The part of a wave's time that each sender gets. Writers send at the same time, and the others one by one.
_SHARE_OF_GUARD = 1 / 4
_Results = dict[str, dict[str, Any]]


def announce_run(run_id: str, seconds: int, commands: Sequence[str]) -> None:
    """Print how to undo a run. A controller that is killed cannot say this later."""
    show("\n  ".join([f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
                      f"{seconds} seconds after its change began. To undo the whole run:", *commands]))


def install_packages(modules: NodeModules) -> dict[str, Any]:
    """Install what the look has missed, and return that result. The guard needs the commands, and this can take long.

    The sysctls follow under the guard, so the first connections find the node as it was.
    """
    options = modules.steps.guesses([BEFORE_RULES]).get(BEFORE_RULES) if BEFORE_RULES in modules.record.steps else None
    if options is None or MISSING not in (found := modules.steps.result(BEFORE_RULES, options, is_check=True).result):
        return {}
    installed = modules.record.written[PACKAGES] = run_package_manager(modules, found, options.values, is_check=False)
    return installed


def begin_write(modules: NodeModules, window: Window, record: HostChanges, folder: str) -> dict[str, Any]:
    """Try the connections of an approved host, and return what the tasks of its write need.

    ``folder``: where the controller notes the run.
    """
    changes = [module.name for module in record.modules if module.changed]
    is_real = bool(changes or record.sets_sysctls) and not task_of(modules.action).check_mode
    running, start = running_batch(), time.monotonic()
    batch, writes, is_guarded = RunningBatch.of(running), bool(changes) or is_real, is_real and window.has_guard
    has_trials = is_real and window.tries_connections and ChangeKind.of(record) < ChangeKind.NO_RULES
    probes, probe_tasks = (window.probes, window.probe_tasks) if is_real else ([], "")
    seconds = max(LEAST_SECONDS, window.guard_seconds(batch.waves) / batch.waves * _SHARE_OF_GUARD)
    if has_trials and (error := try_before(modules, window, record, seconds)):
        return {"failed": True, "msg": f"the connections cannot be tried: {error}"}
    if is_guarded:
        # The write plans again, as the look did, and the connections are repeated after it.
        batch.warn_if_too_slow(window, modules.record.seconds + time.monotonic() - start)
        _note_run(folder, running.begun.run_id, modules.host)
    enter_of_batch(records.Prepared(writes, is_guarded, has_trials, len(probes) + bool(probe_tasks),
                                    marks_of(record.modules), modules.record.write.reach,
                                    modules.record.system_changes), modules.host)
    return {"changes": changes, "probes": probes, "probe_tasks": probe_tasks, "writes": writes,
            "has_trials": has_trials, "has_partner": modules.host in running.begun.partners}


def _note_run(folder: str, run_id: str, host: str) -> None:
    try:
        runs.save_last_run(folder, run_id, host)
    except OSError as problem:
        Display().warning(f"nodenet_dir: the run cannot be noted in {folder}: {problem.strerror}. A rollback with "
                          "--limit must name it in nodenet_rollback_run")


def write_rules(modules: NodeModules, window: Window, plans: Mapping[str, str] | None = None) -> dict[str, Any]:
    """Arm the guard and run all steps that it protects in one execution. Return the diffs of all steps.

    So no guard runs while its node waits for the others of the batch. The record keeps the result of each step.
    ``plans``: see ``HostSteps.write``.
    """
    record, entries = modules.record, current_entries()
    batch = JournalBatch(entries)
    if reason := why_not(entries, modules.host, JournalStep.WRITE):
        return {"failed": True, "msg": reason, "is_held_back": True}
    if batch.has_trials and (refusal := refused_task(problem_before_write())):
        return refusal
    seconds, start = window.guard_seconds(RunningBatch.of(batch).waves), time.monotonic()
    results: _Results = {}
    run_id, is_guarded = batch.begun.run_id, batch.members[modules.host].turn.is_guarded
    demands = Demands(is_judged_later=False, guard=run_id if window.has_guard else "", is_pinned=bool(window.plan_name))
    try:
        steps = _guarded_steps(modules, demands)
        if window.has_guard:
            arming = {"state": "armed", "timeout": seconds, "controller": user_and_host(), **agent_arguments()}
            steps = {GUARD: _guard_options(modules, run_id, arming), **steps}
        enter(records.WriteSent(), modules.host)
        failure = _run_steps(modules, steps, results, plans, _own_trials(batch, modules.host))
    except AnsibleError as error:
        failure = _failure_of_execution(error)
    # If the answer of the node is lost, it may have armed the guard.
    may_be_armed = not results[GUARD].get("failed") if GUARD in results else modules.steps.has_reached_node
    result = _task_result(modules, results, failure)
    only_stored = [step for step, known in results.items() if only_stores(known)]
    enter_of_batch(records.WriteEnded(bool(failure), is_guarded and may_be_armed, _changes_in(results)["changes"],
                                      only_stored), modules.host)
    record.forget_results()
    record.written.update({} if failure else {**_with_warnings(result.get("modules", {}), results),
                                              **_of_other_steps(results)})
    record.save()
    if not failure:
        if is_guarded:
            note_guard(modules.host, start, float(seconds))
        # The next task then proves that new connections work.
        reconnect(connection_of(modules.action))
    return result


def _own_trials(batch: JournalBatch, host: str) -> dict[str, Any] | None:
    return trials_for_guard(host, batch.begun.run_id) if batch.members[host].turn.has_trials else None


def _guarded_steps(modules: NodeModules, demands: Demands) -> dict[str, Options]:
    """Return the options of the modules, between those of the two steps that set sysctls."""
    record, options = modules.record, modules.judged_options(demands)
    # In check mode, the task of the prerequisites reports them.
    stages = [] if task_of(modules.action).check_mode else [BEFORE_RULES, AFTER_RULES]
    prepared = modules.steps.guesses([stage for stage in stages if stage in record.steps])
    if before := prepared.get(BEFORE_RULES):
        options = {BEFORE_RULES: before._replace(values={**before.values, "install": False}), **options}
    after = prepared.get(AFTER_RULES)
    if after and after.values["route_localnet"] == "auto":
        options[AFTER_RULES] = after
    modules.steps.has_reached_node = False
    return options


def _guard_options(modules: NodeModules, run_id: str, arguments: Mapping[str, Any]) -> Options:
    return Options({**arguments, "run_id": run_id, "state_dir": modules.variables.read("node_state_dir")},
                   {"state_dir": "node_state_dir", "timeout": GUARD_TIMEOUT})


def _run_steps(modules: NodeModules, steps: Mapping[str, Options], results: _Results,
               plans: Mapping[str, str] | None = None, own_trials: Mapping[str, Any] | None = None) -> dict[str, Any]:
    """Put the result of each step into ``results``. Return the failure of a step, if there is one."""
    is_check = bool(task_of(modules.action).check_mode)
    pending = modules.steps.write(steps, is_check, plans, own_trials)
    if GUARD in steps:
        results[GUARD] = noting_guard(modules.host, steps[GUARD].values, is_check, lambda: next(pending)[1])
    for step, result in pending:
        results[step] = modules.written_result(step, steps[step], result) if step in MODULE_ORDER else result
    for step, result in results.items():
        if step == GUARD and result.get("refused"):
            return result
        if result.get("failed"):
            message = result.get("msg") if step in MODULE_ORDER else steps[step].name_variables(error_of(result))
            return failure_of(SYSTEM_STEPS.get(step, step), {**result, "msg": message})
    return {}


def _failure_of_execution(error: AnsibleError) -> dict[str, Any]:
    if isinstance(error, AnsibleConnectionFailure):
        return {"failed": True, "msg": f"{UNREACHABLE}: {error.message}", "unreachable_node": True}
    return {"failed": True, "msg": error.message}


def _with_warnings(shown: _Results, results: _Results) -> _Results:
    """Return the results that the later task of each module registers. Ansible prints equal warnings once."""
    # Ansible's own warnings are objects.
    texts = {module: [text for text in results[module].get("warnings") or () if isinstance(text, str)]
             for module in shown}
    return {module: {**result, "warnings": texts[module]} if texts[module] else result
            for module, result in shown.items()}


def _of_other_steps(results: _Results) -> _Results:
    return {step: result for step, result in results.items() if step not in (GUARD, *MODULE_ORDER)}


def _task_result(modules: NodeModules, results: _Results, failure: Mapping[str, Any]) -> dict[str, Any]:
    of_modules = {step: result for step, result in results.items() if step in MODULE_ORDER}
    result = modules.with_ansible_fields(task_result(of_modules, modules.facts))
    # Apply has no task that would show the warnings of route_localnet.
    for step in (GUARD,) if modules.IS_ROLE else (GUARD, AFTER_RULES):
        for warning in results.get(step, {}).get(WARNINGS) or ():
            Display().warning(printable(f"{modules.host}: {warning}"))
    if failure:
        # Ansible prints the whole result of a failed task.
        return {**{key: value for key, value in failure.items() if key != WARNINGS}, **result, "modules": {}}
    return {**result, **_changes_in(results)}


def _changes_in(results: _Results) -> dict[str, Any]:
    changed = {step: with_explained_diff(result) if step in MODULE_ORDER else result
               for step, result in results.items() if step != GUARD and result.get("changed")}
    return {"changed": bool(changed), "changes": [step for step in changed if step in MODULE_ORDER],
            # The task of the prerequisites prints their diff.
            "diff": [entry for step, result in changed.items() if step != BEFORE_RULES
                     for entry in result.get("diff") or ()]}


def confirm_write(modules: NodeModules) -> dict[str, Any]:
    """Keep the new rules of a node, unless another host or the trials of its batch speak against that.

    The same execution installs what restores the rules, so a node is complete even if a later batch ends the run.
    """
    record, task, entries = modules.record, task_of(modules.action), current_entries()
    batch = JournalBatch(entries)
    member = batch.members[modules.host]
    if not member.turn.is_guarded:
        return shown_as_skipped()
    if problem := why_not(entries, modules.host, JournalStep.CONFIRM) or (
            batch.has_trials and problem_after_write(modules.action, modules.variables)):
        hide_source(task)
        return {"failed": True, "msg": problem}
    steps = {GUARD: _guard_options(modules, batch.begun.run_id, {"state": "confirmed"}),
             **modules.steps.guesses([PERSISTENCE] if PERSISTENCE in record.steps else [])}
    results: _Results = {}
    enter(records.ConfirmSent(), modules.host)
    try:
        # The write has closed the connection before. Each further one counts if the node limits its logins.
        if member.turn.probes:
            reconnect(connection_of(modules.action))
        failure = _run_steps(modules, steps, results)
    except AnsibleError as error:
        failure = _failure_of_execution(error)
    if GUARD in results and not results[GUARD].get("failed"):
        enter_of_batch(records.Confirmed(results[GUARD].get("wrote", [RULES]), results[GUARD].get("rules_before")),
                       modules.host)
    else:
        enter(records.ConfirmFailed(is_answer_lost=GUARD not in results), modules.host)
        if not failure.get("unreachable_node"):
            failure["msg"] = f"{task.name}: {failure['msg'].removeprefix(f'{GUARD}: ')}"
    record.forget_results()
    record.written.update({} if failure else _of_other_steps(results))
    record.save()
    result = _task_result(modules, results, failure)
    return result if failure else {**result, "changed": results[GUARD]["changed"], "diff": []}
