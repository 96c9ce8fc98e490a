# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Exchanges the notes about runs with the controller, in an execution of ``steps``. No error here fails a step."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from itertools import dropwhile
from typing import Any

from ..agent.commit_confirm import runs
from ..agent.lock import locked
from ..netfilter.errors import NetfilterError
from ..state_dir import StateDir

#: Seconds that a look waits for the lock. Without it, the next command reports a rollback again.
_LOOK_WAIT = 2.0


def read_noted_runs(request: Mapping[str, Any] | None) -> list[dict[str, Any]]:
    """Return the ended runs from the oldest that was rolled back. If this command ``reports`` it, no later one does."""
    ended: list[runs.Run] = []
    with suppress(NetfilterError):
        if request:
            state_dir = StateDir(request["state_dir"])
            ended = [run for run in runs.read(state_dir) if run.outcome != runs.ARMED and (run.marks or run.ended)]
            if request["reports"] and any(run.is_untold for run in ended):
                with locked(state_dir, None, _LOOK_WAIT):
                    runs.note_told(state_dir, [run for run in ended if run.is_untold])
    return [{"run_id": run.run_id, "since": run.since, "marks": run.marks, "time": run.ended, "reason": run.reason,
             "is_confirmed": run.outcome != runs.ROLLED_BACK, "is_untold": run.is_untold,
             "is_requested": run.is_requested}
            for run in dropwhile(lambda run: run.outcome != runs.ROLLED_BACK, ended)]


def note_run(state_dir: StateDir, run_id: str, note: Mapping[str, Any]) -> None:
    """Store the ``marks`` of a run that has armed its guard, or the ``cause`` for which it was rolled back."""
    with suppress(NetfilterError):
        if state_dir.exists():
            with locked(state_dir, None):
                run = runs.newest(runs.read(state_dir), run_id)
                if run and "marks" in note:
                    runs.update(state_dir, run._replace(marks=note["marks"]))
                elif run and run.is_requested:
                    runs.update(state_dir, run._replace(reason=note["cause"]))
