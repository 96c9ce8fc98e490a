# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The note that an operator has opened the ingress filter. While it exists, the node agent does not write the filter.

The next write of the entries removes the note. Under a guard it only moves the note aside, so that a rollback returns
to the open filter, and not to the entries that have locked the operator out. The functions that write need the lock.
"""

from __future__ import annotations

from ..runtime_files import read_runtime_file, write_runtime_file
from ..state_dir import GUARD, OPENED_FILTER, StateDir

_BEFORE_RUN = (GUARD, OPENED_FILTER)


def is_opened(state_dir: StateDir) -> bool:
    """Return whether the filter must stay open."""
    return state_dir.exists(OPENED_FILTER) or read_runtime_file(OPENED_FILTER).get("state_dir") == state_dir.path


def was_opened_before_run(state_dir: StateDir) -> bool:
    """Return whether a run with a guard has closed the filter, and its end is not recorded yet."""
    return state_dir.exists(*_BEFORE_RUN)


def note_opened(state_dir: StateDir) -> None:
    """Keep the filter open. Raises ``StateError`` if the disk fails. The note then lasts until the next reboot."""
    write_runtime_file(OPENED_FILTER, {"state_dir": state_dir.path})
    # An empty file needs no space for data.
    state_dir.write(b"", OPENED_FILTER)


def note_closed(state_dir: StateDir, is_guarded: bool = False) -> None:
    """Let the node agent keep the filter again. Raises ``StateError``."""
    if not is_opened(state_dir):
        return
    if is_guarded:
        state_dir.write(b"", *_BEFORE_RUN)
    state_dir.remove(OPENED_FILTER)
    write_runtime_file(OPENED_FILTER, {})


def forget_run(state_dir: StateDir) -> None:
    """Remove what :func:`note_closed` has kept for a rollback. Raises ``StateError``."""
    state_dir.remove(*_BEFORE_RUN)
