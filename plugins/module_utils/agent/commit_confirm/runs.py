# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The record of each recent run that has had a guard on this node, oldest first. No clock decides their order.

A record is stored before its guard is armed. The files ``armed.json`` and ``confirmed.json`` decide its outcome: with
neither, a run that is stored as armed was rolled back. So a rollback on a full disk need not write here.
The functions that write need the lock. All raise ``StateError``.
"""

from __future__ import annotations

import shutil
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...runtime_files import read_runtime_file, write_runtime_file
from ...state_dir import GUARD, PREVIOUS, StateDir
from ...stored.format import StateError
from ..last_applied import MODULE_ORDER
from ..older_runs import LEFT_PREFIX, OLDER_FILES, older_records
from . import guard

RUNS = (GUARD, "runs.json")
#: Outcomes. ``UNDONE``: confirmed, and rolled back later.
ARMED, CONFIRMED, ROLLED_BACK, UNDONE = "armed", "confirmed", "rolled_back", "undone"
#: What a module can write, from the least to the most: newer objects of the cluster in its last-applied configuration,
#: other options or entries there, and rules. A module that only deletes stale flows counts as the first.
OBJECTS, OPTIONS, RULES = KINDS = ("objects", "options", "rules")
SYSCTLS = "sysctls"
#: The runtime file that says when a module has last written without a guard.
LATER_CHANGE = "changed-{}"
#: So many runs stay, and besides them so many edits of each module.
_KEPT_RUNS, _KEPT_EDITS = 20, 5


class Run(NamedTuple):
    """One run on this node. Times are seconds since the epoch, by the node's clock."""

    #: Empty for a run whose name an earlier release has not kept.
    run_id: str
    since: float
    outcome: str = ARMED
    #: The processes of kube-proxy and Felix when the guard was armed, by module. None if they are unknown.
    programs: Mapping[str, Sequence[str]] | None = None
    #: The modules that had rules then. None if that is unknown.
    rules_before: Sequence[str] | None = None
    #: The most that each module has written.
    modules: Mapping[str, str] = {}
    #: Those that have got other options, those with ``takeover``, and those whose tasks all had ``beside_felix``.
    edited: Sequence[str] = ()
    takeovers: Sequence[str] = ()
    beside_felix: Sequence[str] = ()
    has_sysctls: bool = False
    #: The hashes by which the controller recognises the same change.
    marks: Sequence[str] = ()
    #: When and why its guard has ended, and whether a command has requested or reported a rollback.
    ended: float = 0
    reason: str = "the node could not record the reason"
    is_told: bool = False
    #: Folder and name of the file with the state before it. Empty unless the run can be undone.
    snapshot: Sequence[str] = ()
    #: The modules whose rules its rollback has left to kube-proxy or Felix.
    left: Sequence[str] = ()
    #: The tasks without a guard that have followed it: for each module ``at``, and whether one ``is_edit``.
    later: Mapping[str, Mapping[str, Any]] = {}
    #: False if an earlier release may not have noted all of them.
    has_all_later: bool = True

    @property
    def is_change(self) -> bool:
        """Whether it has written rules or options."""
        return any(kind != OBJECTS for kind in self.modules.values())

    @property
    def is_requested(self) -> bool:
        """Whether nothing is known of its rollback but that a task or a command has asked for it."""
        return self.reason.startswith(guard.REQUESTED)

    @property
    def is_untold(self) -> bool:
        """Whether the node has rolled it back by itself, and no command has reported that."""
        return self.outcome == ROLLED_BACK and bool(self.ended or self.marks) and not self.is_told

    def kinds(self) -> list[str]:
        """Return what it has written, the most important first."""
        kinds = [kind for kind in reversed(KINDS) if kind in self.modules.values()]
        return [*kinds, SYSCTLS] if self.has_sysctls else kinds

    def with_later(self, changes: Mapping[str, Mapping[str, Any]]) -> Run:
        """Return the record with further tasks without a guard."""
        later = dict(self.later)
        for module, change in changes.items():
            was_edit = module in later and later[module]["is_edit"]
            later[module] = {"at": change["at"], "is_edit": was_edit or change.get("is_edit", True)}
        return self._replace(later=later)


def has_undo(kinds: Collection[str]) -> bool:
    """Return whether a confirmed run with this result of ``Run.kinds`` can be undone."""
    return RULES in kinds or OPTIONS in kinds


def unknown_run(run_id: str, since: float) -> Run:
    """Return the record of a guard that has none. Each module may have written."""
    return Run(run_id, since, modules=dict.fromkeys(MODULE_ORDER, RULES))


def read(state_dir: StateDir) -> list[Run]:
    """Return the runs as they are now, also if an earlier release has recorded them."""
    try:
        runs = [Run(**fields) for fields in (state_dir.read_json(*RUNS) or {"runs": []})["runs"]]
        known = {run.run_id for run in runs}
        runs += [Run(**fields) for fields in older_records(state_dir) if fields["run_id"] not in known]
        for run in runs:
            if not ({*run.modules, *run.edited, *run.left} <= {*MODULE_ORDER} and {*run.modules.values()} <= {*KINDS}):
                raise ValueError(f"run {run.run_id} has unknown modules")
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise StateError(f"{state_dir.file(*RUNS)} is damaged: {error!r}") from None
    runs = _with_guard(state_dir, [run._replace(outcome=ROLLED_BACK) if run.outcome == ARMED else run for run in runs])
    if runs:
        runs[-1] = runs[-1].with_later({module: change for module in MODULE_ORDER
                                        if (change := read_runtime_file(LATER_CHANGE.format(module)))})
    return _without_useless_snapshots(runs)


def _with_guard(state_dir: StateDir, runs: list[Run]) -> list[Run]:
    """Return the runs with the one that is armed, or whose confirmation is not completely recorded."""
    for path, outcome in ((guard.ARMED, ARMED), (guard.CONFIRMED, CONFIRMED)):
        # The rollback of a guard whose file is damaged still needs the record.
        with suppress(StateError, KeyError):
            if content := state_dir.read_json(*path):
                key = content["run_id"], content["since"]
                run = runs.pop() if runs and runs[-1][:2] == key else unknown_run(*key)
                runs.append(run if run.outcome == CONFIRMED else run._replace(outcome=outcome, snapshot=guard.SNAPSHOT))
    return runs


def _without_useless_snapshots(runs: Sequence[Run]) -> list[Run]:
    """Return the runs, of which only those that can be undone name a snapshot.

    A run without edits needs one until the next change. An edit needs one while all later edits of its modules have
    theirs.
    """
    result: list[Run] = []
    edits: Counter[str] = Counter()
    is_followed, with_left_rules = False, 0
    for run in reversed(runs):
        with_left_rules += bool(run.left)
        is_needed = run.outcome == ARMED or (bool(run.left) and with_left_rules <= _KEPT_EDITS)
        if run.outcome == CONFIRMED and run.is_change:
            is_needed = all(edits[module] < _KEPT_EDITS for module in run.edited) if run.edited else not is_followed
            edits.update(dict.fromkeys(run.edited, 1 if is_needed and run.snapshot else _KEPT_EDITS))
            is_followed = True
        result.append(run if is_needed else run._replace(snapshot=()))
    return result[::-1]


def save(state_dir: StateDir, runs: Sequence[Run]) -> None:
    """Store the recent runs, and remove the files that they do not need."""
    runs = _without_useless_snapshots(runs)
    recent = [*[run for run in runs if run.outcome != CONFIRMED or run.kinds()][-_KEPT_RUNS:], *runs[-1:]]
    kept: list[Run] = []
    for run in runs:
        if run.snapshot or run in recent:
            kept.append(run._replace(snapshot=()) if run.outcome == ARMED else _with_own_snapshot(state_dir, run))
        elif kept:
            kept[-1] = kept[-1].with_later(run.later)
    state_dir.write_json({"runs": [run._asdict() for run in kept]}, *RUNS)
    _remove_files(state_dir, needed={tuple(run.snapshot) for run in kept})


def _remove_files(state_dir: StateDir, needed: Collection[tuple[str, ...]]) -> None:
    for path in (*OLDER_FILES, *((PREVIOUS, name) for name in state_dir.names(PREVIOUS))):
        if path not in needed:
            state_dir.remove(*path)
    for name in state_dir.names(GUARD):
        if name.startswith(LEFT_PREFIX):
            # No record names this folder any more, and the next save tries again.
            shutil.rmtree(state_dir.file(GUARD, name), ignore_errors=True)


def _with_own_snapshot(state_dir: StateDir, run: Run) -> Run:
    """Give a run's snapshot its lasting name. The old one stays, because an interrupted program begins again."""
    path = (PREVIOUS, f"{run.since:.6f}.json")
    if not run.snapshot or tuple(run.snapshot) == path:
        return run
    if not state_dir.exists(*run.snapshot):
        return run._replace(snapshot=())
    if not state_dir.exists(*path):
        state_dir.link(tuple(run.snapshot), path)
    return run._replace(snapshot=path)


def update(state_dir: StateDir, run: Run) -> None:
    """Store a changed record."""
    runs = read(state_dir)
    if run not in runs:
        save(state_dir, [run if stored[:2] == run[:2] else stored for stored in runs])


def migrate(state_dir: StateDir) -> None:
    """Replace the files of an earlier release, unless its guard still needs them."""
    if any(state_dir.exists(*path) for path in OLDER_FILES) and not guard.is_unfinished(state_dir):
        save(state_dir, read(state_dir))


def forget_runtime_files(modules: Collection[str] = MODULE_ORDER) -> None:
    """Remove the notes about tasks without a guard."""
    for module in modules:
        write_runtime_file(LATER_CHANGE.format(module), {})


def of_guard(state_dir: StateDir, armed: guard.ArmedGuard) -> Run:
    """Return the record of a guard. A damaged file must not stop its rollback."""
    with suppress(StateError):
        for run in read(state_dir):
            if run[:2] == armed[:2]:
                return run
    return unknown_run(armed.run_id, armed.since)


def newest(runs: Sequence[Run], run_id: str) -> Run | None:
    """Return the last run with an id. A later one that has only been armed and confirmed does not hide it."""
    named = [run for run in runs if run.run_id == run_id]
    return next(reversed([run for run in named if run.outcome != CONFIRMED or run.is_change] or named), None)


def untold(state_dir: StateDir) -> list[Run]:
    """Return the runs with ``is_untold``. A damaged file counts as none."""
    with suppress(StateError):
        return [run for run in read(state_dir) if run.is_untold]
    return []


def note_told(state_dir: StateDir, told: Sequence[Run]) -> None:
    """Note that a command reports these rollbacks, unless a guard or an undo still needs the files."""
    if told and not guard.is_unfinished(state_dir):
        save(state_dir, [run._replace(is_told=True) if run in told else run for run in read(state_dir)])
