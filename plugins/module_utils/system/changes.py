# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Changes configuration files of the operating system, and records what a run has changed."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Callable
from typing import Any

from ..harms.harm import Harm, add_harms
from ..state_dir import read_text, write_atomically
from ..stored.format import StateError
from .end_state import ABSENT, END_STATE, HostItem, ItemKind
from .system_change import FILE, SYSTEM_CHANGES, UNIT, SystemChange

_MODE = 0o644
_SELINUX_LABEL = "security.selinux"


class SystemChanges:
    """What one run changes, or would change in check mode. Its methods raise ``StateError``."""

    def __init__(self, check_mode: bool, save_old: Callable[[str, str | None], None] | None = None) -> None:
        """``save_old``: gets each path with its content before it changes, for a rollback."""
        self.check_mode, self._save_old = check_mode, save_old
        self.changed = False
        #: Sentences that the task shows.
        self.notes: list[str] = []
        #: What a check has found that the changes would break.
        self.harms: list[Harm] = []
        self._diffs: list[dict[str, str]] = []
        self._listed: list[SystemChange] = []
        self._items: list[HostItem] = []

    def result(self, with_diff: bool) -> dict[str, Any]:
        """Return the result of the module."""
        result: dict[str, Any] = {"changed": self.changed, "notes": self.notes,
                                  SYSTEM_CHANGES: [list(change) for change in self._listed],
                                  END_STATE: [list(item) for item in self._items]}
        add_harms(result, self.harms)
        if with_diff and self._diffs:
            result["diff"] = self._diffs
        return result

    def list_change(self, kind: str, name: str, detail: str) -> None:
        """Add a change to those that a review shows."""
        self._listed.append(SystemChange(kind, name, detail))

    def leaves(self, kind: ItemKind, name: str, value: str, present: str, is_required: bool = True) -> None:
        """Add an item to the end state, which a plan pins. Call this also if it needs no change."""
        self._items.append(HostItem(kind.value, name, value, present, is_required))

    def _leaves_file(self, path: str, text: str | None, present: str | None, is_unit: bool) -> None:
        self.leaves(ItemKind.UNIT if is_unit else ItemKind.FILE, path, file_value(text), file_value(present))

    def _list_file(self, path: str, detail: str, is_unit: bool = False) -> None:
        self.list_change(*((UNIT, os.path.basename(path)) if is_unit else (FILE, path)), detail)

    def record(self, subject: str, before: str, after: str) -> None:
        """Record a change that the caller makes."""
        self.changed = True
        self._diffs.append({"before_header": subject, "after_header": subject, "before": before, "after": after})

    def describe(self, change: str) -> None:
        """Record a change that has no text before and after it."""
        self.changed = True
        self._diffs.append({"prepared": f"# {change}\n"})

    def before_change(self, path: str, content: str | None) -> None:
        """Let a guard save what is about to change. ``content``: None if the file does not exist."""
        if self._save_old and not self.check_mode:
            self._save_old(path, content)

    def write_own_file(self, path: str, text: str, is_unit: bool = False) -> bool:
        """Write a file that belongs to root, and that all can read. Return whether it has changed."""
        before = read_text(path)
        self._leaves_file(path, text, before, is_unit)
        return self._replace_file(path, before, text, is_unit)

    def _replace_file(self, path: str, before: str | None, text: str, is_unit: bool = False) -> bool:
        if before == text and _has_own_permissions(path):
            return False
        self._list_file(path, "created" if before is None else "changed", is_unit)
        if before == text:
            self.describe(f"{path} gets its owner and mode back")
        else:
            self.record(path, before or "", text)
            self.before_change(path, before)
        if not self.check_mode:
            write_atomically(path, text.encode("utf-8", "surrogateescape"), _MODE)
            _set_owner(path, os.geteuid(), os.getegid())
        return True

    def edit_file(self, path: str, text: str, is_undone: bool = True) -> None:
        """Write a file that may be the user's. It keeps its owner, its mode, and the links that lead to it.

        ``is_undone``: whether a guard's rollback restores the old text.
        """
        before = read_text(path)
        if text == (before or ""):
            return
        if before is None:
            self._replace_file(os.path.realpath(path), None, text)
            return
        self._list_file(os.path.realpath(path), "changed")
        self.record(path, before, text)
        if is_undone:
            self.before_change(path, before)
        if self.check_mode:
            return
        target, status, label = os.path.realpath(path), os.stat(path), None
        with contextlib.suppress(OSError):
            label = os.getxattr(target, _SELINUX_LABEL)
        write_atomically(target, text.encode("utf-8", "surrogateescape"), stat.S_IMODE(status.st_mode))
        _set_owner(target, status.st_uid, status.st_gid)
        if label:
            with contextlib.suppress(OSError):
                os.setxattr(target, _SELINUX_LABEL, label)

    def remove_file(self, path: str, is_unit: bool = False) -> None:
        """Remove a file, if it exists."""
        before = (read_text(path) or "") if os.path.lexists(path) else None
        self._leaves_file(path, None, before, is_unit)
        if before is None:
            return
        self._list_file(path, "removed", is_unit)
        self.record(path, before, "")
        if self.check_mode:
            return
        try:
            os.unlink(path)
        except OSError as error:
            raise StateError(f"{path} cannot be removed: {error.strerror}") from None


def file_value(text: str | None) -> str:
    """Return the value of a file in an end state. ``text``: None if it does not exist."""
    return ABSENT if text is None else text.encode("utf-8", "replace").decode()


def _has_own_permissions(path: str) -> bool:
    status = os.stat(path)
    return (status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)) == (os.geteuid(), os.getegid(), _MODE)


def _set_owner(path: str, user: int, group: int) -> None:
    try:
        os.chown(path, user, group)
    except OSError as error:
        raise StateError(f"the owner of {path} cannot be set: {error.strerror}") from None
