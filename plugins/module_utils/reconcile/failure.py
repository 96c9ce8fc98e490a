# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a run does after a step has failed: undo all changes, and say what the node has now."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ..netfilter.errors import NetfilterError, ToolError
from ..netfilter.kernel.repetition import renew_limit
from ..netfilter.undo import Undo
from .timings import PhaseTimer


class ReconcileError(NetfilterError):
    """A run that failed after it started to write. ``details`` becomes part of the module's result."""

    def __init__(self, message: str, details: dict[str, Any]) -> None:
        super().__init__(message)
        self.details = details


@contextmanager
def undone_on_failure(timer: PhaseTimer) -> Iterator[list[Undo]]:
    """Undo what the block has written if it fails, and raise ``ReconcileError``.

    The block adds each step to the list before it writes.
    """
    undos: list[Undo] = []
    try:
        yield undos
    except NetfilterError as error:
        with timer.phase("undo"):
            raise _undo_all(error, undos) from error
    except BaseException as error:
        # Also after a signal or a bug in this program, the node must get its old rules.
        with timer.phase("undo"):
            raise _undo_all(NetfilterError(f"interrupted by {error!r}"), undos) from error


def _undo_all(error: NetfilterError, applied: Sequence[Undo]) -> ReconcileError:
    """Undo the changes in reverse order. Return the error with a description of what was undone."""
    undone: list[str] = []
    failures: dict[str, str] = {}
    notes: list[str] = []
    for label, undo in reversed(applied):
        renew_limit()
        try:
            undone += undo(notes)
        except Exception as failure:
            # The other families must get their old rules in any case.
            failures[label] = str(failure) if isinstance(failure, NetfilterError) else repr(failure)
    tables = sorted(set(undone))
    details: dict[str, Any] = {"changed": bool(undone or failures), "applied_tables": tables,
                               "rolled_back": not failures}
    if isinstance(error, ToolError):
        details["failed_command"] = {"argv": error.argv, "rc": error.rc, "stderr": error.stderr, "table": error.table,
                                     "line": error.line, "input": error.excerpt}
    if failures:
        reasons = "; ".join(f"{label}: {text}" for label, text in failures.items())
        return ReconcileError(f"{error}. The old state could NOT be restored: {reasons}. Still changed, at least in "
                              f"part: {', '.join(failures)}. Undone: {', '.join(tables) or 'nothing'}", details)
    if undone:
        return ReconcileError(". ".join([
            str(error), f"These changes were undone: {', '.join(tables)}", "The node has its old rules",
            *dict.fromkeys(notes)]), details)
    return ReconcileError(f"{error}. Nothing was written", details)


def changed_since_check(option: str, label: str, names: Sequence[str]) -> str:
    """Return the error for a run that would have to write more than the plan that ``option`` has checked."""
    return (f"{option}: another program has changed {label} since the plan was checked: {', '.join(names[:5])}. Plan "
            "again and review the difference")
