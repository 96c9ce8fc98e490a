# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a write on one node: install packages, try, arm and write, reconnect, try again, confirm.

``roles/node/tasks`` has their order.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.agent.commit_confirm.runs import RULES
from ....module_utils.agent.last_applied import MODULE_ORDER
from ...common.node.agent import agent_arguments
from ...common.node.running_guards import note_guard
from ...common.report.groups import only_stores
from ...common.report.output import show
from ...common.runtime.private_names import connection_of, hide_source, task_of
from ...common.runtime.task_result import shown_as_skipped
from ..journal import records
from ..journal.entries import JournalStep, current_entries, enter
from ..journal.permission import JournalBatch, why_not
from ..look.connection import reconnect
from ..look.host_record import HostRecord
from ..look.host_settings import PERSISTENCE, HostSettings
from ..look.host_steps import GUARD, failure_of_execution
from ..look.modules import NodeModules
from ..records.store import ReviewStore
from .armed_guards import user_and_host
from .batches import ChangeKind
from .confirmation_order import ConfirmationOrder
from .decision import judged_changes
from .earlier_runs import marks_of
from .node_write import NodeWrite, refused_task
from .running_batch import LEAST_SECONDS, RunningBatch, enter_of_batch, running_batch
from .trials.steps import problem_after_write, problem_before_write, trials_for_guard, try_before

#: The part of a wave's time that each sender gets. Writers send at the same time, and the others one by one.
_SHARE_OF_GUARD = 1 / 4


def announce_run(run_id: str, seconds: int, commands: Sequence[str]) -> None:
    """Print how to undo a run. A controller that is killed cannot say this later."""
    show("\n  ".join([f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
                      f"{seconds} seconds after its change began. To undo the whole run:", *commands]))


def can_try(record: HostRecord, settings: HostSettings) -> bool:
    """Return whether a host has connections to try. A strict window refuses a write in which none has worked."""
    window = settings.window
    if not window.demands_trials and all(settings.steps[name].values.get("state") == "absent"
                                         for name in settings.modules):
        # Like a removal, this is meant to end connections.
        return False
    has_entries = bool(record.built_in or settings.expectations.entries)
    return window.tries_connections and (has_entries or window.relies_on_trials)


def begin_write(modules: NodeModules) -> dict[str, Any]:
    """Try the connections of an approved host, and return what the tasks of its write need."""
    record, window, changes = modules.record, modules.settings.window, judged_changes(modules)
    running, start = running_batch(), time.monotonic()
    batch, is_guarded = RunningBatch.of(running), record.changes_traffic and window.has_guard
    has_trials = (record.changes_traffic and can_try(record, modules.settings)
                  and ChangeKind.of(changes) < ChangeKind.NO_RULES)
    probes, probe_tasks = (window.probes, window.probe_tasks) if record.changes_traffic else ([], "")
    seconds = max(LEAST_SECONDS, window.guard_seconds(batch.waves) / batch.waves * _SHARE_OF_GUARD)
    if has_trials and (error := try_before(modules, changes, seconds)):
        return {"failed": True, "msg": f"the connections cannot be tried: {error}"}
    if is_guarded:
        # The write plans again, as the look did, and the connections are repeated after it.
        batch.warn_if_too_slow(window, record.seconds + time.monotonic() - start)
    writes = bool(record.work) or modules.settings.is_removal
    enter_of_batch(records.Prepared(writes, is_guarded, has_trials, len(probes) + bool(probe_tasks),
                                    marks_of(changes.modules), modules.settings.reach, record.system_changes),
                   modules.host)
    return {"probes": probes, "probe_tasks": probe_tasks, "python": record.python, "has_trials": has_trials,
            "has_partner": modules.host in running.begun.partners,
            "confirmation": ConfirmationOrder(batch.hosts, ReviewStore.read().verdict_notes).position(modules.host)}


def write_in_batch(modules: NodeModules) -> dict[str, Any]:
    """Arm the guard and run all steps that it protects in one execution. Return the diffs of all steps.

    So no guard runs while its node waits for the others of the batch.
    """
    entries = current_entries()
    batch = JournalBatch(entries)
    turn, run_id = batch.members[modules.host].turn, batch.begun.run_id
    if reason := why_not(entries, modules.host, JournalStep.WRITE):
        return {"failed": True, "msg": reason, "is_held_back": True}
    if batch.has_trials and (problem := problem_before_write()):
        return refused_task(problem)
    if not turn.writes:
        return shown_as_skipped()
    write = NodeWrite(modules, {"marks": turn.marks})
    seconds = modules.settings.window.guard_seconds(RunningBatch.of(batch).waves)
    enter(records.WriteSent(), modules.host)
    if turn.is_guarded:
        arming = {"state": "armed", "run_id": run_id, "timeout": seconds, "controller": user_and_host(),
                  **agent_arguments()}
        write.run_guarded(arming, trials_for_guard(modules.host, run_id) if turn.has_trials else None)
    else:
        write.run_unguarded()
    enter_of_batch(_end_of(write, turn.is_guarded), modules.host)
    if not write.failure and modules.record.changes_traffic:
        if turn.is_guarded:
            note_guard(modules.host, write.start, float(seconds))
        # The next task then proves that new connections work.
        reconnect(connection_of(modules.action))
    return write.task_result()


def _end_of(write: NodeWrite, is_guarded: bool) -> records.WriteEnded:
    # The journal has each step without a guard by itself.
    changed = {step: result for step, result in write.results.items()
               if is_guarded and step in MODULE_ORDER and result.get("changed")}
    return records.WriteEnded(bool(write.failure), write.may_be_armed, list(changed),
                              [step for step, result in changed.items() if only_stores(result)],
                              [step for step, result in changed.items() if _adds_no_rule(result)])


def _adds_no_rule(result: Mapping[str, Any]) -> bool:
    return "plan" in result and not result["plan"]["rules"]["added"]


def confirm_write(modules: NodeModules) -> dict[str, Any]:
    """Keep the new rules of a node, unless another host or the trials of its batch speak against that.

    The same execution installs what restores the rules, so a node is complete even if a later batch ends the run.
    """
    task, entries = task_of(modules.action), current_entries()
    batch = JournalBatch(entries)
    turn = batch.members[modules.host].turn
    problem = why_not(entries, modules.host, JournalStep.CONFIRM) if turn.is_guarded else ""
    if not problem and (turn.has_trials or (turn.is_guarded and batch.has_trials)):
        problem = problem_after_write(modules)
    if problem:
        hide_source(task)
        return {"failed": True, "msg": problem}
    if not turn.is_guarded:
        return shown_as_skipped()
    steps = {GUARD: modules.guard_options({"state": "confirmed", "run_id": batch.begun.run_id})}
    if PERSISTENCE in modules.settings.steps:
        steps[PERSISTENCE] = modules.settings.steps[PERSISTENCE]
    write = NodeWrite(modules)
    enter(records.ConfirmSent(), modules.host)
    try:
        # The write has closed the connection before. Each further one counts if the node limits its logins.
        if turn.probes:
            reconnect(connection_of(modules.action))
    except AnsibleError as error:
        write.failure = failure_of_execution(error)
    else:
        write.run(steps)
    _enter_confirmation(modules.host, write.results.get(GUARD))
    if write.failure and write.results.get(GUARD, {"failed": True}).get("failed") and not write.is_unreachable:
        write.failure["msg"] = f"{task.name}: {write.failure['msg'].removeprefix(f'{GUARD}: ')}"
    return write.task_result()


def _enter_confirmation(host: str, result: Mapping[str, Any] | None) -> None:
    if result is None or result.get("failed"):
        enter(records.ConfirmFailed(is_answer_lost=result is None), host)
    else:
        if "undoable" in result:
            enter(records.RunsRead(result["undoable"]), host)
        enter_of_batch(records.Confirmed(result.get("wrote", [RULES]), result.get("rules_before"),
                                         bool(result.get("edited"))), host)
