# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``commit_guard``: arm, confirm and roll back."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..agent.commit_confirm import guard, history, later_changes, left_rules, own_trials, rollback, run_notes, writes
from ..agent.commit_confirm.agent_check import check_guard
from ..agent.commit_confirm.arming import arm
from ..agent.commit_confirm.blockers import Blockers
from ..agent.commit_confirm.confirm import confirm, try_to_finish_confirmation
from ..agent.commit_confirm.guard import ArmedGuard
from ..agent.commit_confirm.rules_before import read_rules_before
from ..agent.commit_confirm.steps import diff_steps
from ..agent.installed_agent import check_agent
from ..agent.lock import locked
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.process import run_to_completion
from ..option_table import option
from ..reconcile.failure import ReconcileError
from ..reconcile.states import check_numbers
from ..stored.format import StateError
from .node_agent import AgentOptions, install
from .pod_service import follow_pods_if_needed

Result = dict[str, Any]
Warn = Callable[[str], None]

#: Limits of ``timeout`` in seconds. A module needs some seconds to read a large node.
_MIN_TIMEOUT, _MAX_TIMEOUT = 5, 86400


@dataclass(frozen=True)
class GuardOptions(AgentOptions):
    """The options of the module."""

    state: str = option("str", choices=["armed", "confirmed", "rolled_back", "gathered"], required=True)
    run_id: str | None = option("str")
    undo_confirmed: bool = option("bool", False)
    takeover: bool = option("bool", False)
    timeout: int = option("int", 120)
    lock_timeout: int = option("int", 10)
    diff_limit: int = option("int", 5000)
    controller: str = option("str", "")

    @classmethod
    def module_arguments(cls) -> dict[str, Any]:
        """Return the keyword arguments of ``AnsibleModule``."""
        return {"argument_spec": cls.argument_spec(),
                "required_if": [("state", "armed", ("run_id", "agent_sha256")),
                                ("state", "confirmed", ("run_id",))]}

    @property
    def run(self) -> str:
        """The id of the run; empty if the option is not set."""
        return self.run_id or ""

    @property
    def may_undo_confirmed(self) -> bool:
        """Whether a rollback can concern the last confirmed run."""
        return self.undo_confirmed or not self.run


def run(options: GuardOptions, warn: Warn) -> Result:
    """Run the module and return its result. Raises ``ValueError`` and ``NetfilterError``."""
    if options.run_id is not None:
        guard.check_run_id(options.run_id)
    if not _MIN_TIMEOUT <= options.timeout <= _MAX_TIMEOUT:
        raise StateError(f"timeout: {options.timeout} seconds is out of range. Use {_MIN_TIMEOUT} to {_MAX_TIMEOUT} "
                         "seconds.")
    check_numbers(options.lock_timeout, options.diff_limit)
    options.directory.check_versions()
    result = _STATES[options.state](options, warn)
    if result.get("changed") and options.state != "armed" and not options.check_mode:
        follow_pods_if_needed(options.state_dir, warn)
    return result


def _arm(options: GuardOptions, warn: Warn) -> Result:
    """Arm the guard of a run."""
    state_dir = options.directory
    with _lock(options, _blockers(options, lambda armed: armed.expired, warn), create=True):
        current = guard.read_armed(state_dir)
        if current is not None and not current.expired:
            if current.run_id == options.run:
                return {"changed": False, "guard": current.as_result(state_dir)}
            raise ReconcileError(guard.guarded_by(state_dir, current),
                                 {"changed": False, "guard": current.as_result(state_dir)})
        if current is not None:
            warn(f"the guard of {current.describe()} has expired, but its timer did not roll back. The node is rolled "
                 "back now.")
        if options.check_mode:
            return {"changed": True}
        agent = install(state_dir, options.agent, options.agent_sha256)
        rollback.finish(state_dir, warn, "the guard had expired, but its timer did not roll back")
        for note in _tell_rollbacks(options):
            warn(f"the node has rolled back run {note.run_id} by itself: {note.reason}.")
        check_guard(state_dir, agent)
        new = arm(state_dir, options.run, options.timeout, agent, options.controller, options.lock_timeout)
        return {"changed": True, "guard": new.as_result(state_dir)}


def _tell_rollbacks(options: GuardOptions, run_id: str = "") -> list[run_notes.RunNote]:
    """Return the rollbacks that no command has reported, of one run or of all. No later command reports them."""
    notes = [note for note in run_notes.untold(options.directory) if run_id in ("", note.run_id)]
    if not options.check_mode:
        with contextlib.suppress(StateError):
            run_notes.note_told(options.directory, notes)
    return notes


def _confirm(options: GuardOptions, warn: Warn) -> Result:
    """Confirm a run: keep its changes."""
    state_dir, run_id = options.directory, options.run
    with _lock(options):
        if not options.check_mode:
            try_to_finish_confirmation(state_dir, warn)
        current = guard.read_armed(state_dir)
        if current is None or current.run_id != run_id:
            if guard.last_outcome(state_dir, run_id)[0] == guard.CONFIRMATION:
                return {"changed": False, "rules_before": _rules_before_ended_run(options)}
            raise StateError(_why_not_armed(options, current))
        if not options.check_mode:
            confirm(state_dir, current)
        # This comes after the deciding step, so that a large snapshot cannot let the guard expire.
        rules_before = read_rules_before(state_dir, guard.SNAPSHOT)
        if not options.check_mode:
            try_to_finish_confirmation(state_dir, warn)
        return {"changed": True, "guard": current.as_result(state_dir), "rules_before": rules_before,
                "wrote": writes.read(state_dir, run_id, current.since).kinds()}


def _rules_before_ended_run(options: GuardOptions) -> list[str] | None:
    """Return ``rules_before`` of a run without a guard; None if the node no longer has its snapshot."""
    state_dir = options.directory
    with contextlib.suppress(StateError):
        if run := history.with_left_rules(state_dir, options.run):
            return read_rules_before(state_dir, left_rules.snapshot_path(run.run_id, run.since))
        runs = [run for run in history.read(state_dir) if run.run_id == options.run]
        # During a confirmation, the snapshot can still be that of the run before.
        if history.last_change(history.read(state_dir)) in runs[-1:] and not state_dir.exists(*guard.CONFIRMED):
            return read_rules_before(state_dir, guard.PREVIOUS_SNAPSHOT)
    return None


def _roll_back(options: GuardOptions, warn: Warn) -> Result:
    """Undo the run that is armed, the last confirmed one, or the rules that an earlier rollback has left."""
    state_dir = options.directory
    messages: list[str] = []
    with _lock(options, _blockers(options, lambda armed: options.run in ("", armed.run_id), messages.append)):
        if not options.check_mode:
            try_to_finish_confirmation(state_dir, warn)
            # The snapshot of the last confirmed run may not be in its place yet.
            if options.may_undo_confirmed and state_dir.exists(*guard.CONFIRMED):
                guard.check_recorded(state_dir)
        current = guard.read_armed(state_dir)
        is_armed = current is not None and current.run_id == options.run
        if not options.run or is_armed or (options.undo_confirmed and _is_last_change(options, current)):
            return _roll_back_run(options, current, warn, messages)
        _tell_rollbacks(options, options.run)
        if left := _run_with_left_rules(options, current):
            return {**_roll_back_left(options, left, warn, messages), **_own_reason(options)}
        return _not_rolled_back(options, current)


def _roll_back_run(options: GuardOptions, current: ArmedGuard | None, warn: Warn, messages: list[str]) -> Result:
    """Undo the run that is armed, or else the last confirmed one."""
    state_dir = options.directory
    plan = _plan(options, current, warn, messages.append)
    restored = plan.describe()
    concerns_left_rules = plan.left_modules or state_dir.exists(*left_rules.LEFT)
    if not options.check_mode and (restored or current or guard.is_rolling_back(state_dir) or concerns_left_rules):
        _carry_out(options, current, bool(restored), messages)
        if guard.is_unfinished(state_dir):
            warn(f"the node is rolled back, but cannot record that in {state_dir.path}. Check that the disk is "
                 "neither full nor read-only. Until then, no run can write.")
    return {**_result_of(plan, options, messages), "changed": bool(restored or current),
            "guard": current.as_result(state_dir) if current else None}


def _run_with_left_rules(options: GuardOptions, current: ArmedGuard | None) -> history.Run | None:
    """Return the run if this task can restore its left rules. Raises ``StateError`` if something is in the way."""
    state_dir = options.directory
    run = history.with_left_rules(state_dir, options.run)
    if run is None:
        return None
    # Without this option, the task is the answer to a failure, which may come after the next run has begun.
    if not options.undo_confirmed and (run.outcome == history.UNDONE or guard.is_unfinished(state_dir)):
        return None
    if current is not None:
        raise StateError(guard.guarded_by(state_dir, current))
    guard.check_no_rollback(state_dir)
    return run


def _roll_back_left(options: GuardOptions, run: history.Run, warn: Warn, messages: list[str]) -> Result:
    """Restore the rules that an earlier rollback of the run has left to kube-proxy or Felix."""
    state_dir = options.directory
    plan = rollback.again_after_hang(
        partial(rollback.plan_left, state_dir, run, options.lock_timeout, options.takeover), messages.append)
    _warn_about_programs(plan, warn)
    if plan.restored_modules and not options.check_mode:
        def undo(log: Warn) -> bool:
            rollback.again_after_hang(
                partial(rollback.roll_back_left, state_dir, run, log, options.lock_timeout, options.takeover), log)
            return True

        check_agent(state_dir)
        try:
            run_to_completion(undo, messages.append)
        except NetfilterError as error:
            raise ReconcileError(str(error), {"changed": bool(plan.describe()), "messages": messages}) from None
    return {**_result_of(plan, options, messages), "changed": bool(plan.restored_modules), "guard": None}


def _result_of(plan: rollback.RollbackPlan, options: GuardOptions, messages: list[str]) -> Result:
    return {"restored": plan.describe(), "not_restored": list(plan.not_restored), "rules_before": plan.rules_before,
            "rules_left": bool(plan.left_modules), "diff": diff_steps(plan.steps, options.diff_limit),
            "messages": messages}


def _plan(options: GuardOptions, current: ArmedGuard | None, warn: Warn, log: Warn) -> rollback.RollbackPlan:
    """Return the plan of a rollback, and warn about kube-proxy and Felix."""
    def make_plan() -> rollback.RollbackPlan:
        if current is None:
            return rollback.plan_previous(options.directory, options.lock_timeout, options.takeover)
        return rollback.plan_rollback(options.directory, current, options.lock_timeout, takeover=options.takeover)

    plan = rollback.again_after_hang(make_plan, log)
    if current is None:
        _warn_about_later_changes(options, warn)
    _warn_about_programs(plan, warn)
    return plan


def _warn_about_programs(plan: rollback.RollbackPlan, warn: Warn) -> None:
    for sentence in (*plan.not_restored, *plan.warnings):
        warn(f"{sentence}.")


def _warn_about_later_changes(options: GuardOptions, warn: Warn) -> None:
    """Warn if the rollback of the last confirmed run undoes more than that run, or is not that of the newest one."""
    # A damaged history must not stop a rollback.
    with contextlib.suppress(StateError):
        later = later_changes.as_result(options.directory)
        if undone := [later_changes.describe(change) for change in later["changes"] if change["in_rollback"]]:
            warn(f"the rollback also undoes later changes without a guard: {', '.join(undone)}.")
        for passed in [] if options.run else history.without_undo(options.directory)[-1:]:
            warn(f"the rollback passes over the later run {passed.run_id}, which has written only "
                 f"{' and '.join(passed.kinds())}.")
        if not later["is_complete"]:
            warn("an earlier release has confirmed this run, and has not noted later tasks without remember. If such "
                 "a task has changed the rules of the same modules, the rollback undoes that, too.")


def _carry_out(options: GuardOptions, current: ArmedGuard | None, differs: bool, messages: list[str]) -> None:
    """Roll back. ``differs``: the plan restores something. Raises ``NetfilterError``."""
    state_dir = options.directory
    if current is None:
        check_agent(state_dir)
    try:
        # In a process of its own, so that the rollback is completed even if this module is killed.
        run_to_completion(lambda log: _undo(options, current, log), messages.append)
    except NetfilterError as error:
        # The other families may have been restored.
        has_begun = current is not None or guard.is_rolling_back(state_dir)
        raise ReconcileError(str(error), {"changed": differs and has_begun, "messages": messages}) from None


def _gather(options: GuardOptions, _warn: Warn) -> Result:
    """Return the status of the node."""
    return {"changed": False, "status": guard.status(options.directory), "runs": history.as_result(options.directory),
            "since_last_run": later_changes.as_result(options.directory), "clock": time.time(),
            "own_rollbacks": [{"run_id": note.run_id, "reason": note.reason}
                              for note in run_notes.untold(options.directory)]}


_STATES: dict[str, Callable[[GuardOptions, Warn], Result]] = {
    "armed": _arm, "confirmed": _confirm, "rolled_back": _roll_back, "gathered": _gather}


def _blockers(options: GuardOptions, is_due: Callable[[ArmedGuard], bool], log: Warn) -> Callable[[], None]:
    """Return a function that ends the holder of the lock, if ``is_due`` is true for the guard that is armed."""
    def has_due_guard() -> bool:
        armed = guard.read_armed(options.directory)
        return armed is not None and is_due(armed)

    return Blockers(options.directory, has_due_guard, log).look


def _lock(options: GuardOptions, while_waiting: Callable[[], None] = lambda: None,
          create: bool = False) -> contextlib.AbstractContextManager[object]:
    """Lock the state directory if it exists or ``create`` is set. Check mode needs no lock."""
    if options.check_mode or not (create or options.directory.exists()):
        return contextlib.nullcontext()
    return locked(options.directory, "module commit_guard", while_waiting=while_waiting)


def _why_not_armed(options: GuardOptions, current: ArmedGuard | None) -> str:
    if current:
        return guard.guarded_by(options.directory, current)
    return guard.why_not_armed(options.directory, options.run)


def _is_last_change(options: GuardOptions, current: ArmedGuard | None) -> bool:
    """Return True if the run is the last confirmed one. Raises ``StateError`` if a later run is in the way."""
    runs = history.read(options.directory)
    change = history.last_change(runs)
    if change is None or not any(run.run_id == options.run and run.outcome == guard.CONFIRMATION for run in runs):
        return False
    if change.run_id != options.run:
        raise StateError(f"run_id: run {options.run} cannot be undone, because run {change.run_id} has changed the "
                         "node since.")
    if current is not None:
        raise StateError(guard.guarded_by(options.directory, current))
    return change.outcome == guard.CONFIRMATION


def _undo(options: GuardOptions, current: ArmedGuard | None, log: Callable[[str], None]) -> bool:
    if current is not None:
        rollback.roll_back(options.directory, current, guard.REQUESTED, log, options.lock_timeout,
                           takeover=options.takeover)
    else:
        rollback.again_after_hang(partial(rollback.roll_back_previous, options.directory, log, options.lock_timeout,
                                          options.takeover), log)
    return True


def _not_rolled_back(options: GuardOptions, current: ArmedGuard | None) -> Result:
    """Return the result for a run without a guard: it never wrote, or it was rolled back. Fail if it was confirmed."""
    outcome, at, _reason = guard.last_outcome(options.directory, options.run)
    if outcome == guard.CONFIRMATION and not options.undo_confirmed:
        raise ReconcileError(f"run {options.run} was confirmed at {at}. Set undo_confirmed: true to undo it.",
                             {"changed": False, "is_confirmed": True})
    return {"changed": False, "restored": [], "not_restored": [], "rules_left": False, "diff": [],
            "rules_before": _rules_before_ended_run(options), "messages": [_why_not_armed(options, current)],
            **_own_reason(options)}


def _own_reason(options: GuardOptions) -> Result:
    """Return the result ``reason`` if the node has rolled back because of its own trials."""
    outcome, _at, reason = guard.last_outcome(options.directory, options.run)
    if outcome == guard.ROLLED_BACK and own_trials.was_undone(options.directory, options.run):
        return {"reason": reason}
    return {}
