# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which run a rollback undoes after its guard has ended, and what else that takes back."""

from __future__ import annotations

from collections.abc import Callable

from ...state_dir import StateDir
from ...stored.format import StateError
from . import guard, rollback, runs
from .guard import ArmedGuard
from .history import History, describe_later


def run_to_undo(state_dir: StateDir, history: History, current: ArmedGuard | None, run_id: str,
                may_undo_confirmed: bool) -> runs.Run | None:
    """Return the run to undo; None if there is nothing to do. Raises ``StateError`` if something is in the way.

    ``current``: the guard of another run. ``run_id``: empty for the last change.
    """
    run = runs.newest(history.runs, run_id) if run_id else history.last_change
    if not (run or run_id):
        raise StateError("there is no previous state to roll back to: no run that changed this node was confirmed")
    # Without ``may_undo_confirmed``, the task is the answer to a failure, which may come after the next run has begun.
    if run is None or not (may_undo_confirmed
                           or (run.outcome == runs.ROLLED_BACK and not guard.is_unfinished(state_dir))):
        return None
    if run.outcome == runs.CONFIRMED and run.is_change:
        _check_undoable(history, run)
    elif not history.open_modules(run):
        return None
    if current is not None:
        raise StateError(guard.guarded_by(state_dir, current))
    if rollback.interrupted_undo(state_dir, history) not in (None, run):
        guard.check_no_rollback(state_dir)
    return run


def _check_undoable(history: History, run: runs.Run) -> None:
    if not run.snapshot:
        raise StateError(f"run_id: run {run.run_id} cannot be undone, because later runs have changed the node, and "
                         "the state before it is gone.")
    if later := history.later_edit(run):
        raise StateError(f"run_id: run {run.run_id} cannot be undone, because run {later.run_id} has edited "
                         f"{', '.join(sorted({*run.edited} & {*later.edited}))} since. Undo that run first.")


def warn_about_later_changes(history: History, run: runs.Run, run_id: str, warn: Callable[[str], None]) -> None:
    """Warn if the undo of a confirmed run takes back more than that run, or is not that of the newest one."""
    if undone := [describe_later(change) for change in history.later_result(run) if change["in_rollback"]]:
        warn(f"the rollback also undoes later changes without a guard: {', '.join(undone)}.")
    for passed in [] if run_id else [later for later in history.after(run) if later.kinds()][-1:]:
        warn(f"the rollback passes over the later run {passed.run_id}, which has written only "
             f"{' and '.join(passed.kinds())}.")
    if not run.has_all_later:
        warn("an earlier release has confirmed this run, and has not noted later tasks without remember. If such "
             "a task has changed the rules of the same modules, the rollback undoes that, too.")
