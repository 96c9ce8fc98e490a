# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a write on one node. ``conductor/transaction.py`` has their order."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.agent.commit_confirm.runs import RULES
from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.expectations.trials.records import TrialPhase
from ...common.command_state import STATE
from ...common.node.agent import agent_arguments
from ...common.node.running_guards import note_guard
from ...common.report.groups import only_stores
from ...common.report.output import show
from ...common.runtime.private_names import connection_of, hide_source, task_of
from ..journal import records
from ..journal.entries import JournalStep, current_entries, enter
from ..journal.permission import JournalBatch, why_not
from ..journal.records import BatchStep
from ..look.connection import reconnect
from ..look.host_record import HostRecord
from ..look.host_settings import PERSISTENCE, HostSettings
from ..look.host_steps import GUARD, failure_of_execution
from ..look.modules import NodeModules
from .armed_guards import user_and_host
from .batches import ChangeKind
from .decision import judged_changes
from .earlier_runs import marks_of
from .node_write import NodeWrite
from .running_batch import LEAST_SECONDS, RunningBatch, enter_of_batch, running_batch
from .trials.steps import (
    choose_senders,
    prepare_trials,
    problem_after_write,
    problem_before_write,
    trials_for_guard,
    try_connections,
)
from .undo import take_back, undo_write

#: The part of a wave's time that each sender gets. Some may have to wait for a fork.
_SHARE_OF_GUARD = 1 / 4
_PHASES = {BatchStep.TRY_BEFORE: TrialPhase.BEFORE, BatchStep.TRY_AFTER: TrialPhase.AFTER,
           BatchStep.TRY_AGAIN: TrialPhase.AGAIN}
#: The steps that a host of the batch must pass, with their errors.
_UNTRIED = {BatchStep.TRY_BEFORE: "the connections cannot be tried",
            BatchStep.TRY_AFTER: "the connections cannot be tried after the write"}


def announce_run(run_id: str, seconds: int, commands: Sequence[str]) -> None:
    """Print how to undo a run. A controller that is killed cannot say this later."""
    show("\n  ".join([f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
                      f"{seconds} seconds after its change began. To undo the whole run:", *commands]))


def _can_try(record: HostRecord, settings: HostSettings) -> bool:
    """Return whether a host has connections to try. A strict window refuses a write in which none has worked."""
    window = settings.window
    if not window.demands_trials and all(settings.steps[name].values.get("state") == "absent"
                                         for name in settings.modules):
        # Like a removal, this is meant to end connections.
        return False
    has_entries = bool(record.built_in or settings.expectations.entries)
    return window.tries_connections and (has_entries or window.relies_on_trials)


class BatchNode:
    """The host of a task as the conductor's ``Node``. Methods that return a dict return the result of the task."""

    def __init__(self, modules: NodeModules, remaining: Collection[str]) -> None:
        """``remaining``: the hosts that are still in the play."""
        self._modules, self._window, self._remaining = modules, modules.settings.window, remaining
        self.host = modules.host

    def prepare(self) -> dict[str, Any]:
        """Enter what the host has to do in its batch, and find its connections."""
        modules, window = self._modules, self._window
        record, changes = modules.record, judged_changes(modules)
        waves, is_guarded = RunningBatch.of(running_batch()).waves, record.changes_traffic and window.has_guard
        can_break = record.changes_traffic and ChangeKind.of(changes) < ChangeKind.NO_RULES
        has_trials = can_break and _can_try(record, modules.settings)
        untried = record.untried if can_break and not modules.settings.expectations.entries else ""
        probes, probe_tasks = (window.probes, window.probe_tasks) if record.changes_traffic else ([], "")
        seconds = max(LEAST_SECONDS, window.guard_seconds(waves) / waves * _SHARE_OF_GUARD)
        if has_trials and (error := prepare_trials(modules, changes, seconds)):
            return {"failed": True, "msg": f"{_UNTRIED[BatchStep.TRY_BEFORE]}: {error}"}
        writes = bool(record.work) or modules.settings.is_removal
        enter_of_batch(records.Prepared(writes, is_guarded, has_trials, bool(probes or probe_tasks),
                                        marks_of(changes.modules), modules.settings.reach, record.system_changes,
                                        untried), self.host)
        if not has_trials:
            self._warn_if_too_slow(0)
        return {"probes": probes, "probe_tasks": probe_tasks, "python": record.python}

    def _warn_if_too_slow(self, seconds_of_trials: float) -> None:
        """The write plans again, as the look did, and the connections are repeated after it."""
        batch = running_batch()
        if batch.members[self.host].turn.is_guarded:
            RunningBatch.of(batch).warn_if_too_slow(self._window, self._modules.record.seconds + seconds_of_trials)

    def try_connections(self, sender: str, step: BatchStep) -> dict[str, Any]:
        """Open the connections of this host, of the controller, or of the host to which the task is delegated.

        Only a host of the batch can fail here. The decisions about the batch read the errors of the other senders.
        """
        start = time.monotonic()
        error = try_connections(self._modules, sender, _PHASES[step])
        if sender not in running_batch().members:
            # A sender that has hung still gets its own turn.
            STATE.timed_out.discard(sender)
        elif error and step in _UNTRIED:
            enter(records.StepFailed(f"{_UNTRIED[step]}: {error}"), sender)
            return {"failed": True, "msg": f"{_UNTRIED[step]}: {error}"}
        elif step in _UNTRIED:
            enter_of_batch(records.CheckPassed(step), sender)
            if step == BatchStep.TRY_BEFORE:
                self._warn_if_too_slow(time.monotonic() - start)
        return {}

    def decide(self, step: BatchStep) -> None:
        """See ``Node``."""
        members = running_batch().members
        if step == BatchStep.CHOOSE_SENDERS:
            choose_senders(self._modules.settings, self._remaining)
        elif step == BatchStep.ALLOW_WRITE and (problem := problem_before_write()):
            for host in members:
                enter(records.StepFailed(problem, records.UndoCause.REFUSED), host)
        elif step == BatchStep.ALLOW_CONFIRM and (problem := problem_after_write(self._modules)):
            for host, member in members.items():
                if member.turn.has_trials or member.turn.is_guarded:
                    enter(records.StepFailed(problem), host)

    def write(self) -> dict[str, Any]:
        """Arm the guard and run all steps that it protects in one execution. Return the diffs of all steps.

        So no guard runs while its node waits for the others of the batch.
        """
        modules, entries = self._modules, current_entries()
        batch = JournalBatch(entries)
        turn, run_id = batch.members[self.host].turn, batch.begun.run_id
        # A host of an earlier wave may have failed since the round has begun.
        if reason := why_not(entries, self.host, JournalStep.WRITE):
            return {"failed": True, "msg": reason, "is_held_back": True}
        write = NodeWrite(modules, {"marks": turn.marks})
        seconds = self._window.guard_seconds(RunningBatch.of(batch).waves)
        enter(records.WriteSent(), self.host)
        if turn.is_guarded:
            arming = {"state": "armed", "run_id": run_id, "timeout": seconds, "controller": user_and_host(),
                      **agent_arguments()}
            write.run_guarded(arming, trials_for_guard(self.host, run_id) if turn.has_trials else None)
        else:
            write.run_unguarded()
        enter_of_batch(_end_of(write, turn.is_guarded), self.host)
        if not write.failure and modules.record.changes_traffic:
            if turn.is_guarded:
                note_guard(self.host, write.start, float(seconds))
            # The next task then proves that new connections work.
            reconnect(connection_of(modules.action))
        return write.task_result()

    def confirm(self) -> dict[str, Any]:
        """Keep the new rules of the node.

        The same execution installs what restores the rules, so a node is complete even if a later batch ends the run.
        """
        modules, entries = self._modules, current_entries()
        task, batch = task_of(modules.action), JournalBatch(entries)
        if reason := why_not(entries, self.host, JournalStep.CONFIRM):
            hide_source(task)
            return {"failed": True, "msg": reason}
        steps = {GUARD: modules.guard_options({"state": "confirmed", "run_id": batch.begun.run_id})}
        if PERSISTENCE in modules.settings.steps:
            steps[PERSISTENCE] = modules.settings.steps[PERSISTENCE]
        write = NodeWrite(modules)
        enter(records.ConfirmSent(), self.host)
        try:
            # The write has closed the connection before. Each further one counts if the node limits its logins.
            if batch.members[self.host].turn.has_probes:
                reconnect(connection_of(modules.action))
        except AnsibleError as error:
            write.failure = failure_of_execution(error)
        else:
            write.run(steps)
        _enter_confirmation(self.host, write.results.get(GUARD))
        if write.failure and write.results.get(GUARD, {"failed": True}).get("failed") and not write.is_unreachable:
            write.failure["msg"] = f"{task.name}: {write.failure['msg'].removeprefix(f'{GUARD}: ')}"
        return write.task_result()

    def undo(self, failure: records.StepFailed) -> dict[str, Any]:
        """See ``Node``."""
        return undo_write(self._modules, failure)

    def take_back(self) -> dict[str, Any]:
        """See ``Node``."""
        return take_back(self._modules)


def _end_of(write: NodeWrite, is_guarded: bool) -> records.WriteEnded:
    # The journal has each step without a guard by itself.
    changed = {step: result for step, result in write.results.items()
               if is_guarded and step in MODULE_ORDER and result.get("changed")}
    return records.WriteEnded(bool(write.failure), write.may_be_armed, list(changed),
                              [step for step, result in changed.items() if only_stores(result)],
                              [step for step, result in changed.items() if _adds_no_rule(result)])


def _adds_no_rule(result: Mapping[str, Any]) -> bool:
    return "plan" in result and not result["plan"]["rules"]["added"]


def _enter_confirmation(host: str, result: Mapping[str, Any] | None) -> None:
    if result is None or result.get("failed"):
        enter(records.ConfirmFailed(is_answer_lost=result is None), host)
    else:
        if "undoable" in result:
            enter(records.RunsRead(result["undoable"]), host)
        enter_of_batch(records.Confirmed(result.get("wrote", [RULES]), result.get("rules_before"),
                                         bool(result.get("edited"))), host)
