# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves each sysctl and file before a guarded run changes it, so that the rollback of that run can restore it."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress

from ...state_dir import StateDir
from ...stored.format import StateError
from ..lock import locked
from . import guard, runs
from .history import why_not_armed

#: A path, and its content; None if there was no such file.
OldSetting = tuple[str, "str | None"]


@contextmanager
def saving(state_dir: StateDir, run_id: str) -> Iterator[Callable[[str, str | None], None]]:
    """Yield a function that saves the old content of a path. No rollback can begin meanwhile. Raises ``StateError``."""
    def save(path: str, content: str | None) -> None:
        armed, saved = guard.read_armed(state_dir), read(state_dir)
        if armed is None or armed.run_id != run_id:
            raise StateError(f"guard: {why_not_armed(state_dir, run_id)}")
        if path not in dict(saved):
            runs.update(state_dir, runs.of_guard(state_dir, armed)._replace(has_sysctls=True))
            files = [{"path": name, "content": text} for name, text in (*saved, (path, content))]
            state_dir.write_json({"files": files}, *guard.SYSTEM)

    with locked(state_dir, "module prepare_node"):
        yield save


def read(state_dir: StateDir) -> list[OldSetting]:
    """Return what has been saved, in that order. Raises ``StateError``."""
    try:
        return [(file["path"], file["content"]) for file in (state_dir.read_json(*guard.SYSTEM) or {}).get("files", ())]
    except (KeyError, TypeError) as error:
        raise StateError(f"{state_dir.file(*guard.SYSTEM)} is damaged: {error!r}") from None


def restore(settings: Sequence[OldSetting], log: Callable[[str], None]) -> None:
    """Undo the changes, the last one first. A failure is only logged, because the rules must still be restored."""
    for path, content in reversed(settings):
        try:
            # The link of a sysctl can be gone.
            with suppress(FileNotFoundError):
                _put_back(path, content)
        except OSError as error:
            log(f"warning: {path} cannot be restored: {error.strerror}")


def _put_back(path: str, content: str | None) -> None:
    if content is None:
        os.unlink(path)
        return
    # To write in place keeps owner, mode and label, and needs no space on the disk.
    with open(path, "w", encoding="utf-8", errors="surrogateescape") as file:
        file.write(content)
        if not path.startswith("/proc/"):
            file.flush()
            os.fsync(file.fileno())
