# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Arm a guard: write the snapshot and the history, then ``armed.json``, then start the timer.

Without ``armed.json`` there is no guard, so a program that is killed before that step leaves none. This needs the lock.
"""

from __future__ import annotations

import time

from ...netfilter.errors import NetfilterError
from ...state_dir import StateDir
from . import clock, guard, history, left_rules, timer, writes
from .confirm import remove_guard_files
from .guard import ArmedGuard
from .scope import programs_by_module
from .snapshot import take_snapshot, write_snapshot


def arm(state_dir: StateDir, run_id: str, timeout: int, agent: str, controller: str, lock_timeout: int) -> ArmedGuard:
    """Take a snapshot and start the timer. No guard may be armed. Raises ``NetfilterError``."""
    guard.check_recorded(state_dir)
    remove_guard_files(state_dir)
    runs = history.read(state_dir)
    left_rules.prune(state_dir, runs, history.last_change(runs))
    write_snapshot(state_dir, take_snapshot(state_dir, lock_timeout), guard.SNAPSHOT)
    now = time.time()
    armed = ArmedGuard(run_id, now, now + timeout, timer.available_timer(), agent, controller)
    history.add(state_dir, history.Run(run_id, now, guard.ROLLED_BACK))
    writes.begin(state_dir, writes.RunWrites(run_id, now, programs_by_module()),
                 kept={run.run_id for run in history.read(state_dir)})
    if guard.last_outcome(state_dir, run_id)[0]:
        state_dir.remove(*guard.LAST)
    clock.start(run_id, now)
    state_dir.write_json(armed._asdict(), *guard.ARMED)
    try:
        timer.start(state_dir, armed)
    except NetfilterError:
        state_dir.remove(*guard.ARMED)
        timer.stop(state_dir, armed.timer, run_id)
        remove_guard_files(state_dir)
        raise
    return armed
