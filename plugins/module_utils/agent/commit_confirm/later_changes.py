# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which modules have changed the node without a guard since its last confirmed run.

The snapshot of that run is older than these changes, so its rollback undoes them, too. Healing and the program that
follows the cluster only repeat a last-applied configuration, and note nothing. Neither does a module that only stores
newer objects.

A change is noted twice. The state directory keeps it over a reboot. A runtime file keeps it if the disk is full, or if
the task has named another state directory. Neither can keep a task from writing.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from ...reconcile.failure import ReconcileError
from ...runtime_files import read_runtime_file, write_runtime_file
from ...state_dir import APPLIED, GUARD, PREVIOUS, StateDir
from ...stored.format import StateError
from ..last_applied import MODULE_ORDER
from . import guard, history, writes

LATER = (GUARD, "later.json")

#: A copy of a state directory can give its files times that differ by this many seconds.
_SAME_MOMENT = 1.0


class LaterChanges(NamedTuple):
    """The changes since the last confirmed run."""

    #: The time of each module's last change, in seconds since the epoch.
    times: Mapping[str, float]
    #: False if changes may be missing, because an earlier release has confirmed the run.
    is_complete: bool


def read(state_dir: StateDir) -> LaterChanges:
    """Return the changes. Raises ``StateError`` if the history is damaged."""
    stored = _read_stored(state_dir)
    times = dict(stored.times)
    for module in MODULE_ORDER:
        if noted := read_runtime_file(_runtime_name(module)):
            times[module] = noted["at"]
    return stored._replace(times=times)


def as_result(state_dir: StateDir) -> dict[str, Any]:
    """Return the changes as ``commit_guard`` does. Raises ``StateError``."""
    if not state_dir.exists(*guard.PREVIOUS_SNAPSHOT):
        return {"changes": [], "is_complete": True}
    later = read(state_dir)
    try:
        restored = history.writes_of_last_change(state_dir).with_rules(
            guard.read_modules(state_dir, guard.PREVIOUS_WRITTEN))
    except StateError:
        # Only the rollback of that run must fail because of this file.
        restored = list(MODULE_ORDER)
    return {"changes": [{"module": module, "at": later.times[module], "in_rollback": module in restored}
                        for module in MODULE_ORDER if module in later.times],
            "is_complete": later.is_complete}


def describe(change: Mapping[str, Any]) -> str:
    """Return the module and the time of a change in ``as_result``."""
    return f"{change['module']} at {guard.format_time(change['at'])}"


def note(state_dir: StateDir, module: str) -> None:
    """Note that a module changes the node without a guard. Call this under the lock, before the change."""
    now = time.time()
    write_runtime_file(_runtime_name(module), {"at": now})
    if state_dir.exists(*guard.PREVIOUS_SNAPSHOT):
        with suppress(StateError):
            stored = _read_stored(state_dir)
            _write(state_dir, stored._replace(times={**stored.times, module: now}))


@contextmanager
def withdrawn_if_undone(state_dir: StateDir, module: str) -> Iterator[None]:
    """Take back what the block has noted, if it fails and has restored the old rules."""
    noted = read_runtime_file(_runtime_name(module))
    stored = None
    with suppress(StateError):
        stored = _read_stored(state_dir)
    try:
        yield
    except ReconcileError as error:
        if error.details.get("rolled_back"):
            write_runtime_file(_runtime_name(module), noted)
            with suppress(StateError):
                if stored is not None and stored != _read_stored(state_dir):
                    _write(state_dir, stored)
        raise


def clear_runtime_files() -> None:
    """Forget the changes so far. This also works on a full disk."""
    for module in MODULE_ORDER:
        write_runtime_file(_runtime_name(module), {})


def clear_stored(state_dir: StateDir) -> None:
    """Store that nothing has changed since the last confirmed run in the history. Raises ``StateError``."""
    _write(state_dir, LaterChanges({}, is_complete=True))


def _runtime_name(module: str) -> str:
    return f"changed-{module}"


def _last_run_id(state_dir: StateDir) -> str | None:
    change = history.last_change(history.read(state_dir))
    return change.run_id if change else None


def _write(state_dir: StateDir, later: LaterChanges) -> None:
    state_dir.write_json({"run_id": _last_run_id(state_dir), "modules": dict(later.times),
                          "is_complete": later.is_complete}, *LATER)


def _read_stored(state_dir: StateDir) -> LaterChanges:
    """Return what the state directory tells. A damaged file counts as none, because it must not stop a rollback."""
    confirming = state_dir.read_json(*guard.CONFIRMED)
    if confirming and writes.is_change(state_dir, str(confirming.get("run_id")), confirming.get("since", 0.0)):
        # The files are still those of the run before the one that is being confirmed.
        return LaterChanges({}, is_complete=True)
    run_id = _last_run_id(state_dir)
    with suppress(StateError, KeyError, TypeError, ValueError, AttributeError):
        stored = state_dir.read_json(*LATER)
        if stored is not None and stored["run_id"] == run_id:
            return LaterChanges({module: float(at) for module, at in stored["modules"].items()},
                                bool(stored["is_complete"]))
    return LaterChanges(_stored_since_confirmation(state_dir), is_complete=False)


def _stored_since_confirmation(state_dir: StateDir) -> dict[str, float]:
    """Return the modules whose last-applied configuration was stored or removed after the last confirmation."""
    times = {module: history.modified(state_dir, APPLIED, f"{module}.json") for module in MODULE_ORDER}
    folder_changed = history.modified(state_dir, APPLIED)
    if folder_changed > max(times.values()) + _SAME_MOMENT:
        # No file explains the time of the folder, so one of the missing files was removed then.
        with suppress(StateError):
            for module in guard.read_modules(state_dir, guard.PREVIOUS_WRITTEN):
                times[module] = times[module] or folder_changed
    confirmed = history.modified(state_dir, PREVIOUS)
    return {module: at for module, at in times.items() if at > confirmed + _SAME_MOMENT}


@contextmanager
def keeping_time(state_dir: StateDir, module: str) -> Iterator[None]:
    """Let the block rewrite a last-applied configuration without making it look like a later change."""
    paths = [state_dir.file(APPLIED, f"{module}.json"), state_dir.file(APPLIED)]
    times = {path: os.stat(path).st_mtime for path in paths if os.path.exists(path)}
    yield
    for path, modified in times.items():
        with suppress(OSError):
            os.utime(path, (modified, modified))
