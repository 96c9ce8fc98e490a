# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``commit_guard``: arm, confirm and roll back."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..agent.agent_options import AgentOptions
from ..agent.commit_confirm import guard, own_trials, rollback, runs
from ..agent.commit_confirm.agent_check import check_guard
from ..agent.commit_confirm.arming import arm
from ..agent.commit_confirm.blockers import Blockers
from ..agent.commit_confirm.confirm import confirm, try_to_finish_confirmation
from ..agent.commit_confirm.ended_runs import run_to_undo, warn_about_later_changes
from ..agent.commit_confirm.guard import ArmedGuard
from ..agent.commit_confirm.history import History, last_outcome, status, why_not_armed
from ..agent.commit_confirm.steps import diff_steps
from ..agent.installation import install
from ..agent.installed_agent import check_agent
from ..agent.lock import keep_only, locked
from ..agent.pod_service import follow_pods_if_needed
from ..messages import join_first
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.process import run_to_completion
from ..option_table import option
from ..reconcile.failure import ReconcileError
from ..reconcile.states import check_numbers
from ..stored.format import StateError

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
    #: ``connection``, the host and port of Ansible. For ``gathered`` also the ``run_id`` whose undo is examined, or an
    #: empty text for the last change. For ``rolled_back`` also the ``accepted`` names.
    keep_reachable: Mapping[str, Any] | None = option("dict")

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
    result: Result = {}
    try:
        result = _STATES[options.state](options, warn)
    except ReconcileError as error:
        result = error.details
        raise
    finally:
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
        # The rules of many Services take seconds to read. A rollback gives the entries the pods of its own time.
        keep_only(())
        check_guard(state_dir, agent)
        new = arm(state_dir, options.run, options.timeout, agent, options.controller, options.lock_timeout)
        return {"changed": True, "guard": new.as_result(state_dir)}


def _tell_rollbacks(options: GuardOptions, run_id: str = "") -> list[runs.Run]:
    """Return the rollbacks that no command has reported, of one run or of all. No later command reports them."""
    notes = [note for note in runs.untold(options.directory) if run_id in ("", note.run_id)]
    if not options.check_mode:
        with contextlib.suppress(StateError):
            runs.note_told(options.directory, notes)
    return notes


def _confirm(options: GuardOptions, warn: Warn) -> Result:
    """Confirm a run: keep its changes."""
    state_dir, run_id = options.directory, options.run
    with _lock(options):
        if not options.check_mode:
            try_to_finish_confirmation(state_dir, warn)
        current = guard.read_armed(state_dir)
        if current is None or current.run_id != run_id:
            if last_outcome(state_dir, run_id).get("outcome") == runs.CONFIRMED:
                return {"changed": False, "rules_before": _rules_before(options)}
            raise StateError(_why_not_armed(options, current))
        if not options.check_mode:
            confirm(state_dir, current)
            try_to_finish_confirmation(state_dir, warn)
        run = runs.of_guard(state_dir, current)
        result = {"changed": True, "guard": current.as_result(state_dir), "rules_before": run.rules_before,
                  "wrote": run.kinds(), "edited": list(run.edited)}
        with contextlib.suppress(StateError):
            result["undoable"] = History(state_dir).undoable()
        return result


def _rules_before(options: GuardOptions) -> Sequence[str] | None:
    with contextlib.suppress(StateError):
        if run := runs.newest(runs.read(options.directory), options.run):
            return run.rules_before
    return None


def _roll_back(options: GuardOptions, warn: Warn) -> Result:
    """Undo the run that is armed, a confirmed one, or the rules that an earlier rollback has left."""
    state_dir = options.directory
    messages: list[str] = []
    with _lock(options, _blockers(options, lambda armed: options.run in ("", armed.run_id), messages.append)):
        if not options.check_mode:
            try_to_finish_confirmation(state_dir, warn)
            if options.may_undo_confirmed and state_dir.exists(*guard.CONFIRMED):
                guard.check_recorded(state_dir)
        current = guard.read_armed(state_dir)
        if current is not None and options.run in ("", current.run_id):
            plan = partial(rollback.plan_rollback, state_dir, current, options.lock_timeout, takeover=options.takeover)
            write = partial(rollback.roll_back, state_dir, current, guard.REQUESTED, lock_timeout=options.lock_timeout,
                            takeover=options.takeover)
            return {"rules_before": runs.of_guard(state_dir, current).rules_before,
                    **_carry_out(options, rollback.again_after_hang(plan, messages.append), write, warn, messages),
                    "changed": True, "guard": current.as_result(state_dir)}
        if options.run:
            _tell_rollbacks(options, options.run)
        history = History(state_dir)
        run = run_to_undo(state_dir, history, current, options.run, options.may_undo_confirmed)
        result = _undo(options, history, run, warn, messages) if run else _not_rolled_back(options, current)
        return {**result, **_own_reason(options)}


def _undo(options: GuardOptions, history: History, run: runs.Run, warn: Warn, messages: list[str]) -> Result:
    """Undo a run that has ended. Raises ``ReconcileError`` afterwards if clients have dead endpoints."""
    state_dir, is_confirmed = options.directory, run.outcome == runs.CONFIRMED
    plan = rollback.again_after_hang(
        partial(rollback.plan_undo, state_dir, history, run, options.lock_timeout, options.takeover), messages.append)
    if options.keep_reachable:
        from ..runs.undo_gate import refuse_lockouts

        refuse_lockouts(options.keep_reachable, history.open_modules(run), plan, warn)
    if is_confirmed:
        warn_about_later_changes(history, run, options.run, warn)
    if not options.check_mode:
        check_agent(state_dir)

    def write(log: Warn) -> None:
        rollback.again_after_hang(partial(rollback.undo, state_dir, run, log, options.lock_timeout, options.takeover),
                                  log)

    result = {"changed": bool(plan.describe() if is_confirmed else plan.restored_modules), "guard": None,
              "rules_before": run.rules_before, **_carry_out(options, plan, write, warn, messages)}
    if plan.dead_endpoints:
        raise ReconcileError(f"the run {'would be' if options.check_mode else 'is'} undone, but "
                             f"{join_first(plan.dead_endpoints, 5)}. Restore the old variables, export the cluster "
                             "again, and write that.", {**result, "dead_endpoints": list(plan.dead_endpoints)})
    return result


def _carry_out(options: GuardOptions, plan: rollback.RollbackPlan, write: Callable[[Warn], None], warn: Warn,
               messages: list[str]) -> Result:
    """Roll back, except in check mode, and return what the result says about that. Raises ``NetfilterError``."""
    state_dir = options.directory
    for sentence in (*plan.not_restored, *plan.warnings):
        warn(f"{sentence}.")
    result = {"restored": plan.describe(), "not_restored": list(plan.not_restored), "messages": messages,
              "rules_left": bool(plan.left_modules), "diff": diff_steps(plan.steps, options.diff_limit)}
    if options.check_mode:
        return result

    def complete(log: Warn) -> bool:
        write(log)
        return True

    try:
        # In a process of its own, so that the rollback is completed even if this module is killed.
        run_to_completion(complete, messages.append)
    except NetfilterError as error:
        # The other families may have been restored.
        raise ReconcileError(str(error), {"changed": bool(plan.describe()) and guard.is_unfinished(state_dir),
                                          "messages": messages}) from None
    if guard.is_unfinished(state_dir):
        warn(f"the node is rolled back, but cannot record that in {state_dir.path}. Check that the disk is neither "
             "full nor read-only. Until then, no run can write.")
    return result


def _gather(options: GuardOptions, _warn: Warn) -> Result:
    """Return the status of the node."""
    history = History(options.directory)
    result = {"changed": False, "status": status(options.directory), "clock": time.time(), **history.as_result()}
    if options.keep_reachable:
        from ..runs.undo_gate import examine_undo

        result.update(examine_undo(options.keep_reachable, history, partial(
            rollback.plan_undo, options.directory, history, lock_timeout=options.lock_timeout,
            takeover=options.takeover)))
    return result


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
    return why_not_armed(options.directory, options.run)


def _not_rolled_back(options: GuardOptions, current: ArmedGuard | None) -> Result:
    """Return the result for a run without a guard: it never wrote, or it was rolled back. Fail if it was confirmed."""
    last = last_outcome(options.directory, options.run)
    if last.get("outcome") == runs.CONFIRMED and not options.undo_confirmed:
        raise ReconcileError(f"run {options.run} was confirmed at {last['at']}. Set undo_confirmed: true to undo it.",
                             {"changed": False, "is_confirmed": True})
    message = _why_not_armed(options, current) if options.run else "the last change is already rolled back."
    return {"changed": False, "restored": [], "not_restored": [], "rules_left": False, "diff": [],
            "rules_before": _rules_before(options), "messages": [message]}


def _own_reason(options: GuardOptions) -> Result:
    """Return the result ``reason`` if the node has rolled back because of its own trials."""
    last = last_outcome(options.directory, options.run)
    if last.get("outcome") == runs.ROLLED_BACK and own_trials.was_undone(options.directory, options.run):
        return {"reason": last["reason"]}
    return {}
