# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the records of the runs what the undo of one concerns, and what is in its way.

The undo of a run with edits concerns only the edited modules. So other runs can follow, unless they edit one of these.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ...runtime_files import FOLLOW_STATUS, read_runtime_file
from ...state_dir import APPLIED, PENDING, StateDir
from ...stored.format import StateError
from ..last_applied import MODULE_ORDER
from . import guard, runs
from .runs import ARMED, CONFIRMED, OBJECTS, ROLLED_BACK, RULES, UNDONE, Run

#: An outcome in results: rolled back, except for rules that kube-proxy or Felix owned then.
RULES_LEFT = "rules_left"


class History:
    """The runs of a node. Raises ``StateError``."""

    def __init__(self, state_dir: StateDir) -> None:
        self._state_dir, self.runs = state_dir, runs.read(state_dir)

    @property
    def last_change(self) -> Run | None:
        """The last run that was confirmed with rules or options, also if it is undone."""
        return next((run for run in reversed(self.runs) if run.outcome in (CONFIRMED, UNDONE) and run.is_change), None)

    def after(self, run: Run) -> list[Run]:
        """Return the confirmed runs that have followed one."""
        return [later for later in self.runs[self.runs.index(run) + 1:] if later.outcome == CONFIRMED]

    def later_changes(self, run: Run) -> Mapping[str, Mapping[str, Any]]:
        """Return all that tasks without a guard have written since a run; see ``Run.later``."""
        for following in self.runs[self.runs.index(run) + 1:]:
            run = run.with_later(following.later)
        return run.later

    def open_modules(self, run: Run) -> list[str]:
        """Return the modules that the undo of a run still concerns."""
        later = self.later_changes(run)
        if run.outcome == CONFIRMED:
            # The rules of a later change stay, so the configuration that belongs to them must stay, too.
            modules = {module for module in run.edited or run.modules
                       if run.modules[module] == RULES or not self._takes_along(run, later.get(module))}
        else:
            modules = {*run.left}.difference(later, (module for following in self.after(run)
                                                     for module, kind in following.modules.items() if kind != OBJECTS))
        return [module for module in MODULE_ORDER if module in modules and run.snapshot]

    def later_edit(self, run: Run) -> Run | None:
        """Return the run that must be undone before a confirmed one."""
        return next((later for later in reversed(self.after(run)) if {*later.edited} & {*run.edited}), None)

    def later_result(self, run: Run) -> list[dict[str, Any]]:
        """Return the changes without a guard since a confirmed run, and whether its undo takes them back."""
        later, undone = self.later_changes(run), self.open_modules(run)
        return [{"module": module, "at": later[module]["at"],
                 "in_rollback": module in undone and self._takes_along(run, later[module])}
                for module in MODULE_ORDER if module in later]

    @staticmethod
    def _takes_along(run: Run, change: Mapping[str, Any] | None) -> bool:
        """The undo of an edit keeps newer objects."""
        return change is not None and (change["is_edit"] or not run.edited)

    def undoable(self) -> list[str]:
        """Return the ids of the runs that can be undone now, or after the rollback of an armed guard."""
        return [run.run_id for run in self.runs if run.outcome == ARMED
                or (self.open_modules(run) and not (run.outcome == CONFIRMED and self.later_edit(run)))]

    def as_result(self) -> dict[str, Any]:
        """Return the fields of ``commit_guard`` about the runs."""
        change = self.last_change
        return {"runs": [self._result_of(run) for run in self.runs if run.outcome != CONFIRMED or run.kinds()],
                "undoable": self.undoable(),
                "since_last_run": {"changes": self.later_result(change) if change else [],
                                   "is_complete": change is None or change.has_all_later},
                "own_rollbacks": [{"run_id": run.run_id, "reason": run.reason} for run in self.runs if run.is_untold]}

    def _result_of(self, run: Run) -> dict[str, Any]:
        is_open, is_confirmed = bool(self.open_modules(run)), run.outcome == CONFIRMED
        outcome = run.outcome
        if outcome in (ROLLED_BACK, UNDONE):
            outcome = RULES_LEFT if is_open else ROLLED_BACK
        later_edit = self.later_edit(run) if is_confirmed else None
        return {"run_id": run.run_id, "since": run.since, "outcome": outcome, "was_confirmed": run.outcome == UNDONE,
                "has_snapshot": is_open or outcome == ARMED or (is_confirmed and bool(run.snapshot)),
                "wrote": None if run.programs is None else run.kinds(), "edited": list(run.edited),
                "later_edit": later_edit and later_edit.run_id,
                "later_changes": self.later_result(run) if is_confirmed and run.snapshot else []}

    def note_undone(self, run: Run, restored: Sequence[str], left: Sequence[str]) -> None:
        """Store that the ``restored`` modules have their state before a run. Needs the lock."""
        position, records = self.runs.index(run), []
        for record in self.runs[position:]:
            if record is self.runs[position]:
                record = record._replace(left=left, outcome=UNDONE if run.outcome == CONFIRMED else run.outcome)
            elif record.outcome == CONFIRMED and not record.edited and {*record.modules} & {*restored, *left}:
                # Its snapshot has the options of the undone run.
                record = record._replace(snapshot=())
            records.append(record._replace(
                left=[module for module in record.left if module not in restored], has_all_later=True,
                later={module: change for module, change in record.later.items() if module not in restored}))
        runs.save(self._state_dir, [*self.runs[:position], *records])
        runs.forget_runtime_files()


def describe_later(change: Mapping[str, Any]) -> str:
    """Return the module and the time of a change without a guard."""
    return f"{change['module']} at {guard.format_time(change['at'])}"


def last_outcome(state_dir: StateDir, run_id: str | None = None) -> dict[str, str]:
    """Return how the last guard with an id, or the last of all, has ended; nothing if that is unknown."""
    with suppress(StateError):
        for run in reversed(runs.read(state_dir)):
            if run.outcome != ARMED and run_id in (None, run.run_id):
                is_confirmed = run.outcome != ROLLED_BACK
                return {"run_id": run.run_id, "outcome": CONFIRMED if is_confirmed else ROLLED_BACK,
                        "at": guard.format_time(run.ended or (time.time() if is_confirmed else run.since)),
                        "reason": CONFIRMED if is_confirmed else run.reason}
    return {}


def why_not_armed(state_dir: StateDir, run_id: str) -> str:
    """Return the message for a run that has no guard."""
    last = last_outcome(state_dir, run_id)
    if not last:
        return f"run {run_id} has no guard armed on this node. Arm one with commit_guard first."
    if last["outcome"] == CONFIRMED:
        return f"run {run_id} was confirmed at {last['at']}, so its guard is no longer armed."
    return (f"run {run_id} was rolled back at {last['at']} ({last['reason']}). The node has its old state, apart from "
            "rules that other programs manage.")


def status(state_dir: StateDir) -> dict[str, Any]:
    """Return the status of the node, as ``commit_guard`` and the node agent show it."""
    armed, records = guard.read_armed(state_dir), []
    with suppress(StateError):
        records = runs.read(state_dir)
    unfinished = {"confirmation": state_dir.exists(*guard.CONFIRMED), "rollback": guard.is_rolling_back(state_dir)}
    return {"guard": armed.as_result(state_dir) if armed else None, "last": last_outcome(state_dir) or None,
            "written": any(run.modules for run in records if run.outcome == ARMED),
            "unfinished": [name for name, is_unfinished in unfinished.items() if is_unfinished],
            "applied": [name.partition(".")[0] for name in state_dir.names(APPLIED)],
            "pending": [name.partition(".")[0] for name in state_dir.names(PENDING)],
            "previous": any(run.snapshot for run in records if run.outcome == CONFIRMED),
            "follow": read_runtime_file(FOLLOW_STATUS) or None}
