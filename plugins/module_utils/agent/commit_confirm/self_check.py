# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rolls a guarded write back before its guard expires, if it has broken one of the node's own trials.

This never confirms. A trial that proves nothing, or that needs another node of the batch, is left to the controller and
the timer. The times add up to less than the 15 seconds for which a connection may stay broken:

    0 s  the write has ended
    4 s  the controller has not begun its trials, so the node does. A failure must last for 4 to 6 seconds
    8 s  the controller's trials have found a failure, but it has not rolled back, so the node does
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from importlib import import_module

from ...netfilter.kernel.process import run_to_completion
from ...state_dir import StateDir
from ..lock import locked
from . import guard, own_trials

Log = Callable[[str], None]

#: Seconds after the write at which the node begins its trials, and at which it acts on those of the controller.
_UNTIL_TRIALS, _UNTIL_ROLLBACK = 4.0, 8.0
#: The most seconds that the controller gets between its trials and its rollback.
_AFTER_TRIALS = 3.0
_CHECK_SECONDS = 0.25
#: Seconds after the write at which the node loads the code for both. Usually the controller is in time.
_UNTIL_LOADING = 3.5


class _GuardEndedError(Exception):
    """The run is confirmed or rolled back, or its timer is due."""


def roll_back_if_broken(state_dir: StateDir, run_id: str, log: Log) -> bool:
    """Wait for the results of a run's trials, and act on them. Return True. Raises ``NetfilterError``."""
    state_dir.check_versions()
    armed = guard.read_armed(state_dir)
    if armed is None or armed.run_id != run_id:
        return True
    check = _SelfCheck(state_dir, armed)
    try:
        reason = check.wait_for_failure()
    except _GuardEndedError:
        return True
    return not reason or run_to_completion(lambda tell: check.roll_back(reason, tell), log)


def _load_code() -> None:
    for name in (".trial_phase", ".rollback"):
        import_module(name, __package__)


class _SelfCheck:
    """Watches one guard. Each wait ends with it."""

    def __init__(self, state_dir: StateDir, armed: guard.ArmedGuard) -> None:
        self._state_dir, self._armed = state_dir, armed

    def wait_for_failure(self) -> str:
        """Return why the write must be undone; an empty text if the controller's trials have found no reason."""
        with self._turn():
            written = time.monotonic()
        has_tried = False
        while True:
            with self._turn():
                own = self._read()
                if own.is_complete:
                    break
                if own.independent and not has_tried and time.monotonic() >= written + _UNTIL_TRIALS:
                    has_tried = True
                    if reason := self._decide():
                        return reason
            next_check = time.monotonic() + _CHECK_SECONDS
            if time.monotonic() >= written + _UNTIL_LOADING:
                _load_code()
            time.sleep(max(0, next_check - time.monotonic()))
        if not any(trial.is_broken for trial in own.order.trials):
            return ""
        due = min(time.monotonic() + _AFTER_TRIALS, written + _UNTIL_ROLLBACK)
        _load_code()
        time.sleep(max(0, due - time.monotonic()))
        with self._turn():
            return self._decide()

    def roll_back(self, reason: str, log: Log) -> bool:
        """Undo the write, unless the controller or the timer is faster. If this fails, the timer still follows."""
        from .blockers import Blockers
        from .rollback import roll_back

        blockers = Blockers(self._state_dir, self._is_armed, log)
        with locked(self._state_dir, f"rollback of run {self._armed.run_id}", self._armed.remaining, blockers.look):
            if self._is_armed():
                roll_back(self._state_dir, self._armed, reason, log)
        return True

    def _decide(self) -> str:
        own = self._read()
        from .trial_phase import decide_alone
        return decide_alone(self._state_dir, own, self._check_guard)

    def _read(self) -> own_trials.OwnTrials:
        self._check_guard()
        own = own_trials.read(self._state_dir, self._armed.run_id)
        if own is None:
            raise _GuardEndedError
        return own

    def _turn(self) -> AbstractContextManager[None]:
        return own_trials.turn(self._state_dir, self._armed.deadline - self._armed.since, self._check_guard)

    def _is_armed(self) -> bool:
        return guard.read_armed(self._state_dir) == self._armed

    def _check_guard(self) -> None:
        if not self._is_armed() or self._armed.expired:
            raise _GuardEndedError
