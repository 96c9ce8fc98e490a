# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a recent run was to change, and why it was rolled back. A controller that was killed knows neither.

A rollback writes nothing here. The history says whether a run was rolled back, and ``last.json`` says why, until the
next function that writes the notes copies that.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...state_dir import GUARD, StateDir
from ...stored.format import StateError
from . import guard, history

NOTES = (GUARD, "notes.json")


class RunNote(NamedTuple):
    """The note of one run."""

    run_id: str
    since: float
    #: The hashes by which the controller recognises the same change.
    marks: Sequence[str] = ()
    #: When and why it was rolled back.
    time: float = 0
    reason: str = "the node could not record the reason"
    #: Whether a command has requested or reported that rollback.
    is_told: bool = False

    @property
    def is_requested(self) -> bool:
        """Whether nothing is known but that a task or a command has asked for the rollback."""
        return self.reason.startswith(guard.REQUESTED)


class EndedRun(NamedTuple):
    """A note, and whether its run was confirmed. Otherwise it was rolled back."""

    note: RunNote
    is_confirmed: bool

    @property
    def is_untold(self) -> bool:
        """Whether the node has rolled the run back by itself, and no command has reported that."""
        return not (self.is_confirmed or self.note.is_told)

    def as_result(self) -> dict[str, Any]:
        """Return what the controller gets."""
        return {**self.note._asdict(), "is_confirmed": self.is_confirmed, "is_untold": self.is_untold,
                "is_requested": self.note.is_requested}


def ended_runs(state_dir: StateDir) -> list[EndedRun]:
    """Return the runs from the oldest that was rolled back. Damaged files count as none: they must stop no run."""
    with suppress(StateError):
        runs = [EndedRun(note, outcome != guard.ROLLED_BACK) for note, outcome in _with_outcomes(state_dir) if outcome]
        return runs[next((position for position, run in enumerate(runs) if not run.is_confirmed), len(runs)):]
    return []


def untold(state_dir: StateDir) -> list[RunNote]:
    """Return the runs that the node has rolled back by itself, and that no command has reported."""
    return [run.note for run in ended_runs(state_dir) if run.is_untold]


def note_marks(state_dir: StateDir, marks: Sequence[str]) -> None:
    """Note what the armed run is to change. Needs the lock, like the next functions. All raise ``StateError``."""
    if armed := guard.read_armed(state_dir):
        _write(state_dir, [*(run.note for run in ended_runs(state_dir)), RunNote(armed.run_id, armed.since, marks)])


def note_cause(state_dir: StateDir, run_id: str, cause: str) -> None:
    """Note why the controller has requested the rollback of a run."""
    _write(state_dir, [note._replace(reason=cause) if note.run_id == run_id and note.is_requested else note
                       for note, _outcome in _with_outcomes(state_dir)])


def note_told(state_dir: StateDir, told: Sequence[RunNote]) -> None:
    """Note that a command reports these rollbacks. Also call this before a new run replaces ``last.json``."""
    if told or state_dir.exists(*NOTES):
        _write(state_dir, [note._replace(is_told=True) if note in told else note
                           for note, _outcome in _with_outcomes(state_dir)])


def _with_outcomes(state_dir: StateDir) -> list[tuple[RunNote, str]]:
    """Return the note and the outcome of the runs in the history. One that has not ended has no outcome."""
    notes = {(note.run_id, note.since): note for note in _read(state_dir)}
    last = state_dir.read_json(*guard.LAST) or {}
    undone_id = last.get("run_id") if last.get("outcome") == guard.ROLLED_BACK else None
    runs = history.read(state_dir) if notes or undone_id else []
    running = _running_since(state_dir)
    undone = next((run for run in reversed(runs) if run.run_id == undone_id), None)
    result = []
    for run in runs:
        note, is_running = notes.get((run.run_id, run.since)), run.since in running
        if run is undone and not is_running:
            note = _with_reason(note or RunNote(run.run_id, run.since), str(last.get("reason")),
                                history.modified(state_dir, *guard.LAST))
        if note:
            result.append((note, "" if is_running else run.outcome))
    return result


def _running_since(state_dir: StateDir) -> list[float | None]:
    """Return the start of a run that is armed or being confirmed. The history has it as rolled back until then."""
    return [(state_dir.read_json(*path) or {}).get("since") for path in (guard.ARMED, guard.CONFIRMED)]


def _with_reason(note: RunNote, reason: str, time: float) -> RunNote:
    if note.time:
        return note
    note = note._replace(reason=reason, time=time)
    return note._replace(is_told=note.is_requested)


def _read(state_dir: StateDir) -> list[RunNote]:
    with suppress(StateError, KeyError, TypeError):
        return [RunNote(**note) for note in (state_dir.read_json(*NOTES) or {"runs": []})["runs"]]
    return []


def _write(state_dir: StateDir, notes: Sequence[RunNote]) -> None:
    if notes != _read(state_dir):
        state_dir.write_json({"runs": [note._asdict() for note in notes]}, *NOTES)
