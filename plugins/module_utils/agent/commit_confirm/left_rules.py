# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The runs whose rollback has left rules to kube-proxy or Felix. Each keeps its snapshot for a second rollback.

The history has such a run as rolled back, and ``previous`` stays as it is. So the agent of an earlier release, which
does not know these files, heals and rolls back as before.

A run has the left rules of a module until one of these happens:

- A rollback restores the state of that module before this run, or before an earlier one.
- A later write replaces the rules or options of that module. If that write is undone, the left rules are back.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from ...state_dir import GUARD, StateDir, read_text
from ...stored.format import StateError
from ..last_applied import MODULE_ORDER
from . import guard, writes

if TYPE_CHECKING:
    from .history import Run

LEFT = (GUARD, "left.json")
#: Begins the name of each folder with a snapshot. The name of a file decides its format.
_FOLDER_PREFIX = "left-"

#: The modules whose rules were left, by id and time of their run.
LeftModules = dict[tuple[str, float], list[str]]


def snapshot_path(run_id: str, since: float) -> tuple[str, str]:
    """Return where a run with left rules has its snapshot."""
    return os.path.join(GUARD, _folder(run_id, since)), "snapshot.json"


def read_stored(state_dir: StateDir) -> LeftModules:
    """Return what the rollbacks have noted. Raises ``StateError`` if the file is damaged."""
    try:
        return {(str(run["run_id"]), float(run["since"])): [name for name in MODULE_ORDER if name in run["modules"]]
                for run in (state_dir.read_json(*LEFT) or {"runs": []})["runs"]}
    except (KeyError, TypeError, ValueError) as error:
        raise StateError(f"{state_dir.file(*LEFT)} is damaged: {error!r}") from None


def read(state_dir: StateDir, runs: Sequence[Run]) -> LeftModules:
    """Return the runs that have left rules now, oldest first. ``runs``: the history."""
    return _without_replaced(state_dir, runs, [run for run in runs if run.outcome == guard.CONFIRMATION])


def note_left(state_dir: StateDir, run_id: str, since: float, modules: Sequence[str],
              snapshot: tuple[str, str]) -> None:
    """Note the modules that the first rollback of a run has left, and copy its snapshot. Raises ``StateError``."""
    if modules:
        text = read_text(state_dir.file(*snapshot)) or ""
        state_dir.write(text.encode(errors="surrogateescape"), *snapshot_path(run_id, since))
    _store(state_dir, {**read_stored(state_dir), (run_id, since): list(modules)})


def note_restored(state_dir: StateDir, runs: Sequence[Run], modules: Collection[str]) -> None:
    """Note that these modules no longer have the rules of these runs. Raises ``StateError``."""
    keys = {(run.run_id, run.since) for run in runs}
    _store(state_dir, {key: [module for module in left if key not in keys or module not in modules]
                       for key, left in read_stored(state_dir).items()})


def note_replaced(state_dir: StateDir, module: str) -> None:
    """Note that a task without a guard has changed the rules or options of a module. A full disk does not fail it."""
    with suppress(StateError):
        _store(state_dir, {key: [name for name in left if name != module]
                           for key, left in read_stored(state_dir).items()})


def prune(state_dir: StateDir, runs: Sequence[Run], last_change: Run | None) -> None:
    """Drop what no rollback can bring back. Raises ``StateError``."""
    final = [run for run in runs if run.outcome == guard.CONFIRMATION and run != last_change]
    _store(state_dir, _without_replaced(state_dir, runs, final))


def _without_replaced(state_dir: StateDir, runs: Sequence[Run], confirmed: Collection[Run]) -> LeftModules:
    """Return the stored modules of the runs, without those that a later run of ``confirmed`` has changed."""
    stored, remaining = read_stored(state_dir), {}
    for index, run in enumerate(runs):
        modules = stored.get((run.run_id, run.since), [])
        for later in runs[index + 1:]:
            if modules and later in confirmed:
                changed = writes.read(state_dir, later.run_id, later.since).changed_modules()
                modules = [module for module in modules if module not in changed]
        # The rollback of a run that is still confirmed was interrupted, and begins again.
        if modules and run.outcome != guard.CONFIRMATION:
            remaining[run.run_id, run.since] = modules
    return remaining


def _store(state_dir: StateDir, left: Mapping[tuple[str, float], list[str]]) -> None:
    """Replace the file if it differs, and remove the snapshots that it no longer names."""
    left = {key: modules for key, modules in left.items() if modules}
    if not left:
        if state_dir.exists(*LEFT):
            state_dir.remove(*LEFT)
    elif left != read_stored(state_dir):
        state_dir.write_json({"runs": [{"run_id": run_id, "since": since, "modules": modules}
                                       for (run_id, since), modules in left.items()]}, *LEFT)
    needed = {_folder(*key) for key in left}
    for name in state_dir.names(GUARD):
        if name.startswith(_FOLDER_PREFIX) and name not in needed:
            shutil.rmtree(state_dir.file(GUARD, name), ignore_errors=True)


def _folder(run_id: str, since: float) -> str:
    return f"{_FOLDER_PREFIX}{run_id}-{since:.6f}"
