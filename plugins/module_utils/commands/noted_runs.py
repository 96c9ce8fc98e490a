# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Exchanges the notes about runs with the controller, in an execution of ``steps``. No error here fails a step."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..agent.commit_confirm import run_notes
from ..agent.lock import locked
from ..netfilter.errors import NetfilterError
from ..state_dir import StateDir

#: Seconds that a look waits for the lock. Without it, the next command reports a rollback again.
_LOOK_WAIT = 2.0


def read_noted_runs(request: Mapping[str, Any] | None) -> list[dict[str, Any]]:
    """Return each ``EndedRun`` in ``state_dir``. If the command ``reports`` the rollbacks, no later one does."""
    runs: list[run_notes.EndedRun] = []
    with suppress(NetfilterError):
        if request:
            state_dir = StateDir(request["state_dir"])
            runs = run_notes.ended_runs(state_dir)
            untold = [run.note for run in runs if run.is_untold]
            if untold and request["reports"]:
                with locked(state_dir, None, _LOOK_WAIT):
                    run_notes.note_told(state_dir, untold)
    return [run.as_result() for run in runs]


def note_run(state_dir: StateDir, run_id: str, note: Mapping[str, Any]) -> None:
    """Store the ``marks`` of a run that has armed its guard, or the ``cause`` for which it was rolled back."""
    with suppress(NetfilterError):
        if state_dir.exists():
            with locked(state_dir, None):
                if "marks" in note:
                    run_notes.note_marks(state_dir, note["marks"])
                else:
                    run_notes.note_cause(state_dir, run_id, note["cause"])
