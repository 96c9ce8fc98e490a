# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Confirm a run that has a guard.

This is separate from ``rollback.py`` because every module loads it: a run first finishes an interrupted confirmation.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from ...state_dir import APPLIED, GUARD, PENDING, PREVIOUS, StateDir, WriteError
from ...stored.format import NewerFormatError, StateError
from .. import last_applied, opened_filter
from . import clock, guard, runs, timer
from .guard import ArmedGuard


def confirm(state_dir: StateDir, armed: ArmedGuard) -> None:
    """Keep the new state. Call ``finish_confirmation`` next. Raises ``StateError`` if the guard stays armed."""
    if armed.expired:
        raise StateError(f"the time of run {armed.run_id} was over at {guard.format_time(armed.deadline)}, so the node "
                         "rolls back. Arm a new guard and run again.")
    state_dir.move(guard.ARMED, guard.CONFIRMED)
    runs.forget_runtime_files()


def finish_confirmation(state_dir: StateDir) -> str:
    """Do everything that follows a confirmation, or what an interrupted confirmation has left to do.

    Raises ``StateError`` unless the configurations of the run are the last-applied ones afterwards. That needs no
    space on the disk. The rest only serves a rollback: if it fails, the result is the error, and otherwise empty.
    """
    confirmed = state_dir.read_json(*guard.CONFIRMED)
    if confirmed is None:
        return ""
    run_id = str(confirmed.get("run_id"))
    timer.stop(state_dir, str(confirmed.get("timer")), run_id)
    for name in state_dir.names(PENDING):
        if _is_removal(state_dir, name.rpartition(".")[0]):
            state_dir.remove(APPLIED, name)
            state_dir.remove(PENDING, name)
        else:
            state_dir.move((PENDING, name), (APPLIED, name))
    try:
        _record_confirmation(state_dir)
    except WriteError as error:
        return str(error)
    return ""


def _is_removal(state_dir: StateDir, module: str) -> bool:
    try:
        configuration = last_applied.read(state_dir, PENDING, module)
    except NewerFormatError:
        raise
    except StateError:
        # A damaged file is moved like the others, so that it stops only its own module.
        return False
    return configuration is not None and configuration.params is None


def try_to_finish_confirmation(state_dir: StateDir, warn: Callable[[str], None]) -> None:
    """Finish a confirmation. The run is confirmed in any case, so a write that fails is only a warning."""
    try:
        problem = finish_confirmation(state_dir)
    except WriteError as error:
        problem = str(error)
    if problem:
        warn(f"the run is confirmed, and the node keeps its rules, but {problem}. Correct that. Until then, the node "
             "can neither arm a guard nor undo this run.")


def _record_confirmation(state_dir: StateDir) -> None:
    records = runs.read(state_dir)
    runs.save(state_dir, [*records[:-1], *(run._replace(ended=run.ended or time.time()) for run in records[-1:])])
    state_dir.remove(*guard.SNAPSHOT)
    state_dir.remove(*guard.TRIALS)
    state_dir.remove(*guard.CONFIRMED)
    remove_guard_files(state_dir)


def remove_guard_files(state_dir: StateDir) -> None:
    """Remove the files of a guard that is not armed any more, or that was interrupted before it was armed."""
    if state_dir.exists(*guard.ARMED) or state_dir.exists(*guard.CONFIRMED):
        return
    clock.remove()
    for folder in (APPLIED, PENDING, GUARD, PREVIOUS):
        state_dir.remove_unfinished(folder)
    for name in state_dir.names(PENDING):
        state_dir.remove(PENDING, name)
    opened_filter.forget_run(state_dir)
    state_dir.remove(*guard.SYSTEM)
    state_dir.remove(*guard.SNAPSHOT)
