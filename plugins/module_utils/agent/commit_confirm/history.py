# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The runs that have had a guard on this node, oldest first. Their order does not depend on the clock.

A run is noted as rolled back before its guard is armed, and only its confirmation changes that. So a rollback, which
must also work on a full disk, need not write here.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any, NamedTuple

from ...state_dir import GUARD, PREVIOUS, StateDir
from ...stored.format import StateError
from . import guard, left_rules, writes

HISTORY = (GUARD, "history.json")

#: Outcomes besides those in ``guard``: not ended yet; confirmed with nothing to undo; confirmed, and rolled back later.
ARMED = "armed"
UNCHANGED = "unchanged"
UNDONE = "undone"

_LENGTH = 20
#: A confirmation moves its snapshot at most this many seconds before it writes ``last.json``.
_CONFIRMATION_SECONDS = 10


class Run(NamedTuple):
    """One run on this node."""

    #: Empty for a run whose name is lost: releases without a history kept only the name of the last run.
    run_id: str
    #: When its guard was armed, in seconds since the epoch by the node's clock.
    since: float
    outcome: str


def read(state_dir: StateDir) -> list[Run]:
    """Return the runs. One that is armed counts as rolled back. Raises ``StateError`` if a file is damaged."""
    try:
        runs = [Run(str(run["run_id"]), float(run["since"]), str(run["outcome"]))
                for run in (state_dir.read_json(*HISTORY) or {"runs": []})["runs"]]
    except (KeyError, TypeError, ValueError) as error:
        raise StateError(f"{state_dir.file(*HISTORY)} is damaged: {error!r}") from None
    # A release without a history, or the timer that it has started, notes a run only in last.json.
    last = state_dir.read_json(*guard.LAST)
    if last and all(run.run_id != last.get("run_id") for run in runs):
        ended, outcome = modified(state_dir, *guard.LAST), str(last.get("outcome"))
        if outcome == guard.CONFIRMATION and ended - modified(state_dir, PREVIOUS) > _CONFIRMATION_SECONDS:
            outcome = UNCHANGED
        runs.append(Run(str(last.get("run_id")), ended, outcome))
    if last_change(runs) is None and state_dir.exists(*guard.PREVIOUS_SNAPSHOT):
        runs.insert(0, Run("", modified(state_dir, *guard.PREVIOUS_SNAPSHOT), guard.CONFIRMATION))
    return runs


def last_change(runs: list[Run]) -> Run | None:
    """Return the last confirmed run that changed the node. The snapshot in ``previous`` is the state before it."""
    return next((run for run in reversed(runs) if run.outcome in (guard.CONFIRMATION, UNDONE)), None)


def add(state_dir: StateDir, run: Run) -> None:
    """Note the outcome of a run. Call this before its other files change. A repeated call adds nothing."""
    noted = read(state_dir)
    runs = _with_run(noted, run)
    if runs != noted:
        # A run that has written nothing stays only while last.json may name it.
        named = {run.run_id, (state_dir.read_json(*guard.LAST) or {}).get("run_id"),
                 *(record.run_id for record in writes.read_all(state_dir).values() if record.kinds())}
        _write(state_dir, [kept for kept in runs if kept.outcome != UNCHANGED or kept.run_id in named])


def mark_undone(state_dir: StateDir) -> None:
    """Note that the last confirmed run has been rolled back."""
    runs = read(state_dir)
    change = last_change(runs)
    _write(state_dir, [run._replace(outcome=UNDONE) if run is change else run for run in runs])


def as_result(state_dir: StateDir) -> list[dict[str, Any]]:
    """Return the runs as ``commit_guard`` does: with the one that is armed, and without those that wrote nothing."""
    runs, armed = read(state_dir), guard.read_armed(state_dir)
    confirming = state_dir.read_json(*guard.CONFIRMED)
    if confirming:
        run_id, since = confirming["run_id"], confirming["since"]
        outcome = guard.CONFIRMATION if writes.is_change(state_dir, run_id, since) else UNCHANGED
        runs = _with_run(runs, Run(run_id, since, outcome))
    if armed:
        runs = _with_run(runs, Run(armed.run_id, armed.since, ARMED))
    change = last_change(runs) if confirming or state_dir.exists(*guard.PREVIOUS_SNAPSHOT) else None
    kinds = {key: record.kinds() for key, record in writes.read_all(state_dir).items()}
    public = {UNDONE: guard.ROLLED_BACK, UNCHANGED: guard.CONFIRMATION}
    return [{"run_id": run.run_id, "since": run.since, "outcome": public.get(run.outcome, run.outcome),
             "has_snapshot": run.outcome in (ARMED, guard.RULES_LEFT) or run is change,
             "wrote": kinds.get((run.run_id, run.since))}
            for run in _with_left_rules(state_dir, runs)
            if run.outcome != UNCHANGED or kinds.get((run.run_id, run.since))]


def with_left_rules(state_dir: StateDir, run_id: str) -> Run | None:
    """Return the newest run with this id if it has left rules. Raises ``StateError`` if a file is damaged."""
    if not left_rules.read_stored(state_dir):
        return None
    runs = read(state_dir)
    run = next((run for run in reversed(runs) if run.run_id == run_id and run.outcome != UNCHANGED), None)
    return run if run and (run.run_id, run.since) in left_rules.read(state_dir, runs) else None


def _with_left_rules(state_dir: StateDir, runs: list[Run]) -> list[Run]:
    """Return the runs with the outcome ``RULES_LEFT`` where it applies."""
    left = left_rules.read(state_dir, runs)
    return [run._replace(outcome=guard.RULES_LEFT) if (run.run_id, run.since) in left and run.outcome != ARMED else run
            for run in runs]


def writes_of_last_change(state_dir: StateDir) -> writes.RunWrites:
    """Return the record of the run whose snapshot is in ``previous``. A damaged history must not stop its rollback."""
    with suppress(StateError):
        if change := last_change(read(state_dir)):
            return writes.read(state_dir, change.run_id, change.since)
    return writes.RunWrites("", 0)


def without_undo(state_dir: StateDir) -> list[writes.RunWrites]:
    """Return the confirmed runs since the last change, which have written only objects or sysctls."""
    runs, records = read(state_dir), writes.read_all(state_dir)
    change = last_change(runs)
    later = [records.get((run.run_id, run.since)) for run in runs[runs.index(change) + 1 if change else 0:]
             if run.outcome == UNCHANGED]
    return [record for record in later if record and record.kinds()]


def _with_run(runs: list[Run], run: Run) -> list[Run]:
    """Return the runs with the outcome of the newest one."""
    if not runs or (runs[-1].run_id, runs[-1].since) != (run.run_id, run.since):
        return [*runs, run]
    # An interrupted confirmation may already have moved the list of the modules that wrote.
    if (runs[-1].outcome, run.outcome) == (guard.CONFIRMATION, UNCHANGED):
        return runs
    return [*runs[:-1], run]


def _write(state_dir: StateDir, runs: list[Run]) -> None:
    change, left = last_change(runs), left_rules.read_stored(state_dir)
    kept = [run for run in runs[:-_LENGTH] if run is change or (run.run_id, run.since) in left] + runs[-_LENGTH:]
    state_dir.write_json({"runs": [run._asdict() for run in kept]}, *HISTORY)


def modified(state_dir: StateDir, *parts: str) -> float:
    """Return when a file or folder was last modified; 0 if it does not exist."""
    try:
        return os.stat(state_dir.file(*parts)).st_mtime
    except OSError:
        return 0.0
