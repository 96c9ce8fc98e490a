# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Arm a guard: write the snapshot and the record, then ``armed.json``, then start the timer.

Without ``armed.json`` there is no guard, so a program that is killed before that step leaves none. This needs the lock.
"""

from __future__ import annotations

import time

from ...netfilter.errors import NetfilterError
from ...state_dir import StateDir
from . import clock, guard, runs, timer
from .confirm import remove_guard_files
from .guard import ArmedGuard
from .rules_before import modules_with_rules
from .scope import programs_by_module
from .snapshot import take_snapshot, write_snapshot


def arm(state_dir: StateDir, run_id: str, timeout: int, agent: str, controller: str, lock_timeout: int) -> ArmedGuard:
    """Take a snapshot and start the timer. No guard may be armed. Raises ``NetfilterError``."""
    guard.check_recorded(state_dir)
    remove_guard_files(state_dir)
    earlier, snapshot = runs.read(state_dir), take_snapshot(state_dir, lock_timeout)
    write_snapshot(state_dir, snapshot, guard.SNAPSHOT)
    now = time.time()
    armed = ArmedGuard(run_id, now, now + timeout, timer.available_timer(), agent, controller)
    runs.save(state_dir, [*earlier, runs.Run(run_id, now, runs.ARMED, programs_by_module(),
                                             modules_with_rules(snapshot))])
    runs.forget_runtime_files()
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
