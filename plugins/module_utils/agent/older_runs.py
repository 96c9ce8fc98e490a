# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the runs from the files that releases up to 0.14.0 have instead of ``guard/runs.json``.

Each of these files has one part of a run, and the older a release is, the fewer of them it has. They stay until the
first record is saved, so the guard of such a release can still roll back with its own agent.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from ..state_dir import APPLIED, GUARD, PENDING, PREVIOUS, StateDir
from ..stored.format import StateError
from . import last_applied
from .last_applied import MODULE_ORDER, Configuration

_Record = dict[str, Any]
_PREVIOUS_SNAPSHOT = (PREVIOUS, "snapshot.json")
OLDER_FILES = (_PREVIOUS_SNAPSHOT, (PREVIOUS, "written.json"), *(
    (GUARD, f"{name}.json") for name in ("history", "writes", "notes", "left", "later", "last", "written")))
#: Begins the name of each folder with the snapshot of a run whose rollback has left rules.
LEFT_PREFIX = "left-"
#: A confirmation has moved its snapshot at most this many seconds before it wrote ``last.json``.
_CONFIRMATION_SECONDS = 10
#: A copy of a state directory can give its files times that differ by this many seconds.
_SAME_MOMENT = 1.0


def older_records(state_dir: StateDir) -> list[_Record]:
    """Return the fields of each ``Run``. Raises ``StateError``."""
    if not any(state_dir.exists(*path) for path in OLDER_FILES):
        return []
    try:
        return _OlderFiles(state_dir).records()
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise StateError(f"a file in {state_dir.file(GUARD)} is damaged: {error!r}") from None


class _OlderFiles:
    def __init__(self, state_dir: StateDir) -> None:
        self._state_dir = state_dir
        self._last = state_dir.read_json(GUARD, "last.json") or {}
        self._guard = state_dir.read_json(GUARD, "armed.json") or state_dir.read_json(GUARD, "confirmed.json") or {}

    def records(self) -> list[_Record]:
        runs = self._history()
        writes, notes, left = map(self._by_run, ("writes", "notes", "left"))
        running = runs[-1] if self._guard else None
        # An interrupted confirmation may have moved the snapshot already.
        is_moved = running is not None and not self._state_dir.exists(GUARD, "snapshot.json")
        change = next((run for run in reversed(runs) if run["outcome"] in ("confirmed", "undone")
                       and (is_moved or run is not running)), None)
        for run in runs:
            key = run["run_id"], run["since"]
            run.update(writes.get(key, {}), left=left.get(key, {}).get("modules", []))
            self._add_end(run, notes.get(key, {}))
            if run is change:
                self._add_snapshot(run, _PREVIOUS_SNAPSHOT, self._written(GUARD if is_moved else "", PREVIOUS))
                run.update(self._later(run))
            elif run is running:
                self._add_snapshot(run, (GUARD, "snapshot.json"), self._written(GUARD))
            elif run["left"]:
                folder = os.path.join(GUARD, f"{LEFT_PREFIX}{run['run_id']}-{run['since']:.6f}")
                self._add_snapshot(run, (folder, "snapshot.json"), run["left"])
            elif run["outcome"] == "confirmed":
                # Without its snapshot, nothing shows that it had no edits.
                run["edited"] = list(run.setdefault("modules", dict.fromkeys(MODULE_ORDER, "rules")))
            run["outcome"] = {"unchanged": "confirmed"}.get(run["outcome"], run["outcome"])
        return runs

    def _by_run(self, name: str) -> dict[tuple[str, float], _Record]:
        return {(run.pop("run_id"), run.pop("since")): run for run in self._optional(name, "runs") or ()}

    def _history(self) -> list[_Record]:
        """Return id, time and outcome. A release without a history, or its timer, notes a run only in last.json."""
        runs = list((self._state_dir.read_json(GUARD, "history.json") or {"runs": []})["runs"])
        if self._last and all(run["run_id"] != self._last["run_id"] for run in runs):
            ended, outcome = self._modified(GUARD, "last.json"), self._last["outcome"]
            if outcome == "confirmed" and ended - self._modified(PREVIOUS) > _CONFIRMATION_SECONDS:
                outcome = "unchanged"
            runs.append({"run_id": self._last["run_id"], "since": ended, "outcome": outcome})
        has_change = any(run["outcome"] in ("confirmed", "undone") for run in runs)
        if not has_change and self._state_dir.exists(*_PREVIOUS_SNAPSHOT):
            runs.insert(0, {"run_id": "", "since": self._modified(*_PREVIOUS_SNAPSHOT), "outcome": "confirmed"})
        if self._guard and self._guard["since"] not in [run["since"] for run in runs[-1:]]:
            runs.append({"run_id": self._guard["run_id"], "since": self._guard["since"], "outcome": "armed"})
        return runs

    def _add_end(self, run: _Record, note: _Record) -> None:
        run.update({key: note[key] for key in ("marks", "reason", "is_told") if key in note}, ended=note.get("time", 0))
        if self._last.get("run_id") == run["run_id"] and not run["ended"]:
            reason = str(self._last["reason"])
            run.update(ended=self._modified(GUARD, "last.json"), reason=reason,
                       is_told=reason.startswith("requested by the user"))

    def _written(self, *folders: str) -> list[str]:
        """Return the modules in the first ``written.json``."""
        for folder in filter(None, folders):
            if (content := self._state_dir.read_json(folder, "written.json")) is not None:
                return list(content["modules"])
        return list(MODULE_ORDER) if PREVIOUS in folders else []

    def _add_snapshot(self, run: _Record, path: tuple[str, str], written: list[str]) -> None:
        """Add what a run has written. It has edited the modules whose options differ from those in its snapshot."""
        # This loads the code of all modules.
        from .commit_confirm.rules_before import modules_with_rules
        from .commit_confirm.snapshot import read_snapshot

        run.update(snapshot=path, modules={module: run.get("modules", {}).get(module, "rules") for module in written})
        folders = (PENDING, APPLIED) if run["since"] == self._guard.get("since") else (APPLIED,)
        # Only the rollback of this run must fail because of a damaged file.
        with suppress(StateError):
            if snapshot := read_snapshot(self._state_dir, path):
                run["rules_before"] = modules_with_rules(snapshot)
                run["edited"] = [
                    module for module, kind in run["modules"].items() if kind != "objects" and not any(
                        old.has_same_options(self._configuration(module, folders))
                        for old in filter(None, [snapshot.configuration_of(module)]))]

    def _configuration(self, module: str, folders: tuple[str, ...]) -> Configuration:
        stored = (last_applied.read(self._state_dir, folder, module) for folder in folders)
        return next(filter(None, stored), Configuration(module, None))

    def _later(self, run: _Record) -> _Record:
        """Return the tasks without a guard since the last change. Without their file, the times of others tell."""
        times, is_complete = self._optional("later", "modules"), self._optional("later", "is_complete")
        if times is None or self._optional("later", "run_id") != run["run_id"]:
            times, is_complete = self._stored_since_confirmation(run), False
        return {"later": {module: {"at": float(at), "is_edit": True} for module, at in times.items()},
                "has_all_later": bool(is_complete)}

    def _stored_since_confirmation(self, run: _Record) -> dict[str, float]:
        times = {module: self._modified(APPLIED, f"{module}.json") for module in MODULE_ORDER}
        folder_changed = self._modified(APPLIED)
        if folder_changed > max(times.values()) + _SAME_MOMENT:
            # No file explains the time of the folder, so one of the missing files was removed then.
            times.update({module: times[module] or folder_changed for module in run["modules"]})
        return {module: at for module, at in times.items() if at > self._modified(PREVIOUS) + _SAME_MOMENT}

    def _optional(self, name: str, key: str) -> Any:
        """Return a value of a file without which a rollback works, too; None if it is missing or damaged."""
        with suppress(StateError):
            return (self._state_dir.read_json(GUARD, f"{name}.json") or {}).get(key)
        return None

    def _modified(self, *parts: str) -> float:
        with suppress(OSError):
            return os.stat(self._state_dir.file(*parts)).st_mtime
        return 0.0
