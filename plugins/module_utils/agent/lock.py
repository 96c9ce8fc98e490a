# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lock of a state directory: only one program at a time changes the node's rules or the files in the directory."""

from __future__ import annotations

import contextlib
import fcntl
import os
import time
from collections.abc import Iterator

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import process
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import LOCK, StateDir
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError

#: Seconds to wait for another program. The first run with a very large cluster takes long.
WAIT = 60.0
_RETRY_SECONDS = 0.05


class LockedError(StateError):
    """Another program holds the lock."""


@contextlib.contextmanager
def locked(state_dir: StateDir, holder: str, wait: float = WAIT) -> Iterator[None]:
    """Hold the lock, and create the state directory if it does not exist. Raises ``LockedError``.

    ``holder``: shown in the messages of programs that wait. The kernel releases the lock when this process and all
    tools that it started have ended. So if a run is killed, the next one waits until its ``iptables-restore`` is done.
    """
    handle = _acquire(state_dir, time.monotonic() + wait, wait)
    try:
        # The text is only informative. A full or read-only disk must not prevent a rollback.
        with contextlib.suppress(OSError), open(state_dir.file(LOCK), "w", encoding="utf-8") as file:
            file.write(f"{holder} (pid {os.getpid()})\n")
        with process.inherited_by_tools(handle):
            yield
    finally:
        os.close(handle)


def lock_time(state_dir: StateDir) -> int:
    """Return a number that differs after another program has held the lock."""
    try:
        return os.stat(state_dir.file(LOCK)).st_mtime_ns
    except OSError:
        return 0


def _acquire(state_dir: StateDir, deadline: float, wait: float) -> int:
    """Return the file descriptor of the locked file."""
    path = state_dir.file(LOCK)
    while True:
        state_dir.create()
        try:
            # An existing file can be opened for reading on a read-only disk.
            handle = os.open(path, os.O_RDONLY | os.O_CREAT, 0o600)
        except OSError as error:
            raise StateError(f"{path} cannot be opened: {error.strerror}") from None
        try:
            _wait_for_lock(handle, path, deadline, wait)
            if _is_same_file(path, handle):
                return handle
        except BaseException:
            os.close(handle)
            raise
        # The previous holder removed the directory. Another program may have locked the new file, so start again.
        os.close(handle)


def _is_same_file(path: str, handle: int) -> bool:
    try:
        return os.path.samestat(os.stat(path), os.fstat(handle))
    except OSError:
        return False


def _wait_for_lock(handle: int, path: str, deadline: float, wait: float) -> None:
    while True:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return
        except OSError:
            if time.monotonic() >= deadline:
                holder = os.pread(handle, 200, 0).decode("utf-8", "replace").strip() or "another program"
                raise LockedError(f"{holder} has held {path} for more than {wait:g} seconds. Try again.") from None
        time.sleep(_RETRY_SECONDS)
