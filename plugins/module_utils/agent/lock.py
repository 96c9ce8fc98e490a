# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lock of a state directory: only one program at a time changes the node's rules or the files in the directory."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator
from enum import IntEnum

from ..netfilter.kernel import process
from ..netfilter.kernel.process_tree import open_files
from ..state_dir import LOCK, StateDir, try_to_lock
from ..stored.format import StateError
from . import lock_carrier

#: Seconds to wait for another program. The first run with a very large cluster takes long.
WAIT = 60.0
_RETRY_SECONDS = 0.05

#: The descriptors of the locks that this process holds, each with that of its carrier if it has one.
_held: dict[int, int | None] = {}


class Purpose(IntEnum):
    """Why a process holds the lock.

    The value is the position of the open lock file, which ``/proc`` shows. Tools have it from ``lock_carrier.py``.
    Unlike text in the file, it cannot outlive its holder, and needs no space on the disk.
    """

    #: The process is no program of the collection, or an installed agent that does not mark its lock.
    UNKNOWN = -1
    OTHER = 0x6E6E01
    GUARDED_WRITE = 0x6E6E02
    ROLLBACK = 0x6E6E03


class LockedError(StateError):
    """Another program holds the lock."""


@contextlib.contextmanager
def locked(state_dir: StateDir, holder: str | None, wait: float = WAIT,
           while_waiting: Callable[[], None] = lambda: None) -> Iterator[int]:
    """Hold the lock. Raises ``LockedError``.

    ``holder``: shown in the messages of programs that wait. The kernel releases the lock when this process and all
    tools that it started have ended. So if a run is killed, the next one waits until its ``iptables-restore`` is done.
    ``while_waiting`` is called after each attempt that fails. A program that only reads has no name, so it does not
    change ``lock_time``. Only a program with a name creates the state directory, so no service brings it back after
    a removal. The block gets the ``lock_time`` that the previous holder has left.
    """
    handle = _acquire(state_dir, wait, while_waiting, may_create=holder is not None)
    try:
        carrier = _held[handle] = lock_carrier.create(handle, Purpose.OTHER)
        previous = lock_time(state_dir)
        if holder is not None:
            # The text is only informative. A full or read-only disk must not prevent a rollback.
            with contextlib.suppress(OSError), open(state_dir.file(LOCK), "w", encoding="utf-8") as file:
                file.write(f"{holder} (pid {os.getpid()})\n")
        with process.inherited_by_tools(handle if carrier is None else carrier):
            yield previous
    finally:
        if (carrier := _held.pop(handle, None)) is not None:
            os.close(carrier)
        os.close(handle)


def declare(purpose: Purpose) -> None:
    """Show to other programs why this process holds the lock, if it does."""
    for handle, carrier in _held.items():
        os.lseek(handle, purpose, os.SEEK_SET)
        if carrier is not None:
            lock_carrier.label(carrier, handle, purpose)


def purpose_of(pid: int, path: str) -> Purpose | None:
    """Return why a process holds the lock file ``path``. None if it does not, also if it only waits for it."""
    for descriptor, target in open_files(pid).items():
        if target.startswith("socket:") and (number := lock_carrier.read_label(f"/proc/{pid}/fd/{descriptor}", path)):
            return _purpose(number)
        # The process may see the file in another directory. Look at no other files: their file system may hang.
        if os.path.basename(target) != LOCK:
            continue
        with contextlib.suppress(OSError), open(f"/proc/{pid}/fdinfo/{descriptor}", encoding="utf-8") as file:
            fields = {name: value for name, _colon, value in (line.partition(":") for line in file)}
            if "FLOCK" in fields.get("lock", "") and os.path.samefile(f"/proc/{pid}/fd/{descriptor}", path):
                return _purpose(int(fields["pos"]))
    return None


def _purpose(number: int) -> Purpose:
    return next((purpose for purpose in Purpose if purpose == number), Purpose.UNKNOWN)


def holder_name(state_dir: StateDir) -> str:
    """Return what the last holder has written about itself."""
    with contextlib.suppress(OSError), open(state_dir.file(LOCK), encoding="utf-8", errors="replace") as file:
        if name := file.read(200).strip():
            return name
    return "another program"


def lock_time(state_dir: StateDir) -> int:
    """Return a number that differs after another program has held the lock."""
    try:
        return os.stat(state_dir.file(LOCK)).st_mtime_ns
    except OSError:
        return 0


def _acquire(state_dir: StateDir, wait: float, while_waiting: Callable[[], None], may_create: bool) -> int:
    """Return the file descriptor of the locked file."""
    path, deadline = state_dir.file(LOCK), time.monotonic() + wait
    while True:
        if may_create:
            state_dir.create()
        # A removal deletes the lock file last, so the order of these questions matters.
        creates_file = may_create or not (state_dir.exists(LOCK) or state_dir.is_empty())
        try:
            # An existing file can be opened for reading on a read-only disk.
            handle = os.open(path, os.O_RDONLY | (os.O_CREAT if creates_file else 0), 0o600)
        except FileNotFoundError:
            raise LockedError(f"{state_dir.path} was removed") from None
        except OSError as error:
            raise StateError(f"{path} cannot be opened: {error.strerror}") from None
        try:
            os.lseek(handle, Purpose.OTHER, os.SEEK_SET)
            while not try_to_lock(handle):
                if time.monotonic() >= deadline:
                    raise LockedError(f"{holder_name(state_dir)} has held {path} for more than {wait:g} seconds. "
                                      "Try again.")
                while_waiting()
                time.sleep(_RETRY_SECONDS)
            if _is_same_file(path, handle):
                return handle
        except OSError as error:
            os.close(handle)
            raise StateError(f"{path} cannot be locked: {error.strerror}") from None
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
