# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rollback that a timer or the node's console starts. It takes the lock, and tries again after a failure."""

from __future__ import annotations

import time
from collections.abc import Callable
from importlib import import_module

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.process import run_to_completion
from ...state_dir import StateDir
from ...stored.format import NewerFormatError, StateError
from . import clock, guard, timer
from .guard import ArmedGuard

Log = Callable[[str], None]

#: An unattended rollback that fails is tried again: number of tries, and seconds between them.
_TRIES = 20
_RETRY_SECONDS = 5.0
#: Seconds that an unattended rollback waits for the lock in each try.
_WAIT_FOR_LOCK = 600.0
#: Seconds between two checks of a waiting process whether its guard is still armed.
_CHECK_SECONDS = 0.5
#: So many seconds before the deadline, that process loads the code of the rollback. Most guards are confirmed earlier.
_LOAD_SECONDS = 10


def roll_back_unattended(state_dir: StateDir, run_id: str, log: Log, deadline: float | None = None) -> bool:
    """Roll back a run if its guard is armed. Return False if that failed in all tries.

    ``deadline``: first wait until the guard with this deadline expires. This process replaces a systemd timer.
    """
    state_dir.check_versions()
    if deadline is None:
        return run_to_completion(lambda tell: _try_to_roll_back(state_dir, run_id, None, tell), log)
    armed = _read_armed(state_dir, run_id, deadline)
    # The clock is read last, so that the wait cannot end before the guard expires.
    end = (armed.remaining if armed else 0) + clock.uptime()
    return run_to_completion(lambda tell: not _wait_for_deadline(state_dir, run_id, deadline, end)
                             or _try_to_roll_back(state_dir, run_id, deadline, tell), log)


def _wait_for_deadline(state_dir: StateDir, run_id: str, deadline: float, end: float) -> bool:
    """Sleep until ``end`` seconds after the boot. Return False as soon as this guard is not armed any more."""
    while _read_armed(state_dir, run_id, deadline):
        remaining = end - clock.uptime()
        if remaining <= 0:
            return True
        if remaining < _LOAD_SECONDS:
            import_module(".rollback", __package__)
        time.sleep(max(0, min(end - clock.uptime(), _CHECK_SECONDS)))
    return False


def _read_armed(state_dir: StateDir, run_id: str, deadline: float | None) -> ArmedGuard | None:
    """Return the guard of a run if it is armed. With a damaged file, it is.

    ``deadline``: that of the guard. One that is armed again for the same run has another, and a timer of its own.
    """
    try:
        armed = guard.read_armed(state_dir)
    except NewerFormatError:
        raise
    except StateError:
        since = clock.armed_since(run_id) or time.time()
        return ArmedGuard(run_id, since, deadline or since, timer.available_timer(), agent="")
    return armed if armed and armed.run_id == run_id and deadline in (None, armed.deadline) else None


def _try_to_roll_back(state_dir: StateDir, run_id: str, deadline: float | None, log: Log) -> bool:
    from ..lock import locked
    from .blockers import Blockers
    from .confirm import try_to_finish_confirmation
    from .rollback import roll_back

    blockers = Blockers(state_dir, lambda: _read_armed(state_dir, run_id, deadline) is not None, log)
    for remaining in reversed(range(_TRIES)):
        try:
            with locked(state_dir, f"rollback of run {run_id}", _WAIT_FOR_LOCK, blockers.look):
                armed = _read_armed(state_dir, run_id, deadline)
                if armed is not None:
                    roll_back(state_dir, armed, _reason(armed), log)
                else:
                    log(f"run {run_id} has no guard armed, so there is nothing to roll back")
                    try_to_finish_confirmation(state_dir, log)
                return True
        except NetfilterError as error:
            log(f"the rollback of run {run_id} FAILED: {error}")
        if remaining:
            log(f"trying again in {_RETRY_SECONDS:g} seconds")
            time.sleep(_RETRY_SECONDS)
    return False


def _reason(armed: ArmedGuard) -> str:
    if armed.expired:
        return f"not confirmed until {guard.format_time(armed.deadline)}"
    return guard.REQUESTED
