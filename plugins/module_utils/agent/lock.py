# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lock of a state directory: only one program at a time changes the node's rules or the files in the directory.

The exception is the service for pods, which only repeats stored configurations. It takes the lock of one module
(``module_locks.py``). The holder of the node's lock has those of all modules, until it calls :func:`keep_only`.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import time
from collections.abc import Callable, Collection, Iterator
from enum import IntEnum
from functools import partial

from ..netfilter.kernel import process
from ..netfilter.kernel.process_tree import open_files
from ..state_dir import LOCK, StateDir, try_to_lock
from ..stored.format import StateError
from . import lock_carrier
from .module_locks import LOCKED_MODULES, claim

#: Seconds to wait for another program. The first run with a very large cluster takes long.
WAIT = 60.0
_RETRY_SECONDS = 0.01

#: The descriptors of the locks that this process holds, each with that of its carrier if it has one.
_held: dict[int, int | None] = {}
#: Those of them that have released the lock of a module.
_narrowed: set[int] = set()
#: Those of them that have not changed ``lock_time`` yet.
_quiet: set[int] = set()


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
    #: It has only the lock of one module.
    ONE_MODULE = 0x6E6E04


class LockedError(StateError):
    """Another program holds the lock."""


@contextlib.contextmanager
def locked(state_dir: StateDir, holder: str | None, wait: float = WAIT,
           while_waiting: Callable[[], None] = lambda: None, is_quiet: bool = False) -> Iterator[int]:
    """Hold the lock. Raises ``LockedError``.

    ``holder``: shown in the messages of programs that wait. The kernel releases the lock when this process and all
    tools that it started have ended. So if a run is killed, the next one waits until its ``iptables-restore`` is done.
    ``while_waiting`` is called after each attempt that fails. A program that only reads has no name, so it does not
    change ``lock_time``. Only a program with a name creates the state directory, so no service brings it back after
    a removal. The block gets the ``lock_time`` that the previous holder has left.

    ``is_quiet``: ``lock_time`` stays until :func:`end_quiet`. After each change of it, the node's services read the
    node again, and the next module waits for them.
    """
    handle = _acquire(state_dir, _try_node, wait, while_waiting, may_create=holder is not None)
    with _holding(handle, Purpose.OTHER):
        previous = lock_time(state_dir)
        if holder is not None:
            # The text is only informative. A full or read-only disk must not prevent a rollback.
            with contextlib.suppress(OSError), open(state_dir.file(LOCK), "w", encoding="utf-8") as file:
                file.write(f"{holder} (pid {os.getpid()})\n")
        if is_quiet:
            _quiet.add(handle)
            with contextlib.suppress(OSError):
                os.utime(handle, ns=(previous, previous))
        try:
            yield previous
        finally:
            if holder is not None and handle in _narrowed - _quiet:
                _change_lock_time(handle)
            _quiet.discard(handle)


def end_quiet() -> None:
    """Change ``lock_time`` if this process holds the lock quietly. Call this before it changes the node."""
    while _quiet:
        _change_lock_time(_quiet.pop())


@contextlib.contextmanager
def module_locked(state_dir: StateDir, module: str) -> Iterator[None]:
    """Hold the lock of one module, whose configuration and rules no run changes meanwhile.

    Raises ``LockedError`` at once if another program has it.
    """
    handle = _acquire(state_dir, partial(claim, modules=[module]), 0, lambda: None, may_create=False)
    with _holding(handle, Purpose.ONE_MODULE):
        yield


def keep_only(modules: Collection[str]) -> None:
    """Let the service for pods go on with all modules but these, if this process holds the node's lock.

    The caller must leave the rules and the configurations of the other modules alone, until it calls this with them.
    Raises ``LockedError`` if the service does not give a module back.
    """
    deadline = time.monotonic() + WAIT
    for handle in _held:
        while not claim(handle, modules):
            if time.monotonic() >= deadline:
                raise LockedError(f"the service for pods has not ended its update within {WAIT:g} seconds. Try again.")
            time.sleep(_RETRY_SECONDS)
        if handle in _narrowed and not set(modules).isdisjoint(LOCKED_MODULES):
            _change_lock_time(handle)
        _narrowed.add(handle)


def _change_lock_time(handle: int) -> None:
    """Let the service read the configurations again. It may have done so since this process has got the lock."""
    with contextlib.suppress(OSError):
        os.utime(handle, ns=(time.time_ns(), time.time_ns()))


@contextlib.contextmanager
def _holding(handle: int, purpose: Purpose) -> Iterator[None]:
    """Let tools inherit a lock, and release it at the end."""
    try:
        os.lseek(handle, purpose, os.SEEK_SET)
        carrier = _held[handle] = lock_carrier.create(handle, purpose)
        with process.inherited_by_tools(handle if carrier is None else carrier):
            yield
    finally:
        _narrowed.discard(handle)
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
            if "lock" in fields and os.path.samefile(f"/proc/{pid}/fd/{descriptor}", path):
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


def _try_node(handle: int) -> bool:
    """Take the node's lock with those of all modules, or none. A program that waits must not look like a holder."""
    if not try_to_lock(handle):
        return False
    if claim(handle, LOCKED_MODULES):
        return True
    claim(handle, ())
    fcntl.flock(handle, fcntl.LOCK_UN)
    return False


def _acquire(state_dir: StateDir, try_once: Callable[[int], bool], wait: float, while_waiting: Callable[[], None],
             may_create: bool) -> int:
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
            while not try_once(handle):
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
