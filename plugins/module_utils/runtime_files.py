# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Small files in ``/run`` that describe the kernel's state, which a reboot removes together with them.

Each network namespace has its own files. They can be written if the disk is full or read-only.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import socket
import time
from collections.abc import Iterator, Mapping
from typing import Any

from .netfilter.kernel.interfaces import namespace_cookie
from .netfilter.kernel.programs import node_path
from .state_dir import try_to_lock, write_atomically
from .stored.format import StateError
from .stored.formats import RUNTIME_RECORD

#: The status of the program that follows the cluster.
FOLLOW_STATUS = "follow-status"
#: When that program has last ended in order.
FOLLOW_STOPPED = "follow-stopped"
#: Exists while the rules can be newer than the objects that it has saved.
FOLLOW_UNSAVED = "follow-unsaved"
#: How often it has started without loading the cluster or ending in order.
FOLLOW_STARTS = "follow-starts"
#: Runs on a node without that program, while entries name pods: ``nodenet.pyz follow --pods``.
FOLLOW_PODS, POD_UNIT = "follow-pods", "nodenet-pods.service"
#: The errors of the updates for pods. Either program touches this file each second.
PODS_STATUS = "pods-status"
#: With the name of a module: the configuration of a task that names pods, and has stored none.
UNSTORED = "unstored-{}"

_FOLDER = "/run/nodenet"
#: A program waits up to 10 seconds for the shared locks of :func:`is_running`.
_LOCK_ATTEMPTS, _RETRY_SECONDS = 1000, 0.01


def read_runtime_file(name: str) -> Mapping[str, Any]:
    """Return the content of a file; nothing if it does not exist or cannot be read."""
    try:
        with open(path_to_read(name), encoding="utf-8") as file:
            return RUNTIME_RECORD.read(json.load(file), file.name)
    except (OSError, ValueError, StateError):
        return {}


def write_runtime_file(name: str, content: Mapping[str, Any], misleads_if_old: bool = False) -> None:
    """Write a file, or remove it if there is no content. Errors are ignored: programs also work without the file.

    ``misleads_if_old``: remove a file that cannot be replaced, as on a full disk.
    """
    try:
        if content:
            os.makedirs(_FOLDER, mode=0o700, exist_ok=True)
            write_atomically(runtime_path(name), json.dumps(RUNTIME_RECORD.stamp(content)).encode())
        else:
            os.unlink(runtime_path(name))
    except (OSError, StateError):
        if content and misleads_if_old:
            write_runtime_file(name, {})


@contextlib.contextmanager
def running(name: str) -> Iterator[None]:
    """Show to :func:`is_running` that a program runs. Raises ``StateError`` if another instance of it does."""
    try:
        os.makedirs(_FOLDER, mode=0o700, exist_ok=True)
        handle = os.open(runtime_path(name), os.O_RDONLY | os.O_CREAT, 0o600)
    except OSError as error:
        raise StateError(f"{_FOLDER} cannot be written: {error.strerror}") from None
    try:
        _lock(handle, name)
        yield
    finally:
        os.close(handle)


@contextlib.contextmanager
def one_at_a_time(name: str, seconds: float) -> Iterator[None]:
    """Wait until no other process is in this block. Raises ``StateError`` after that time.

    If the folder cannot be written, it does not wait: programs also work without these files.
    """
    deadline = time.monotonic() + seconds
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):
            os.makedirs(_FOLDER, mode=0o700, exist_ok=True)
            handle = os.open(runtime_path(f"lock-{name}"), os.O_RDONLY | os.O_CREAT, 0o600)
            stack.callback(os.close, handle)
            while not try_to_lock(handle):
                if time.monotonic() >= deadline:
                    raise StateError(f"another run of {name} has not ended within {seconds:g} seconds. Try again.")
                time.sleep(_RETRY_SECONDS)
        yield


def has_run(name: str) -> bool:
    """Return whether a program has used :func:`running` since the node has started."""
    return os.path.exists(runtime_path(name))


def is_running(name: str) -> bool:
    """Return whether a program is between begin and end of :func:`running`."""
    try:
        handle = os.open(path_to_read(name), os.O_RDONLY)
    except OSError:
        return False
    try:
        fcntl.flock(handle, fcntl.LOCK_SH | fcntl.LOCK_NB)
        return False
    except OSError:
        return True
    finally:
        os.close(handle)


def _lock(handle: int, name: str) -> None:
    """Take the exclusive lock. Wait for shared locks, which only :func:`is_running` takes, for a moment."""
    for _attempt in range(_LOCK_ATTEMPTS):
        with contextlib.suppress(OSError):
            if try_to_lock(handle):
                return
        if is_running(name):
            raise StateError(f"{name} is already running in this network namespace")
        time.sleep(_RETRY_SECONDS)
    raise StateError(f"{runtime_path(name)} cannot be locked. Stop the process that has this file open")


def path_to_read(name: str) -> str:
    """Return the path of a file. A process in a pod reads that of its node, unless it has written its own."""
    path = runtime_path(name)
    return path if os.path.exists(path) else node_path(path)


def machine_identity() -> str:
    """Return a text that two hosts share only if they are one network namespace of one machine; empty if unknown."""
    try:
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
            boot = file.read().strip()
    except OSError:
        return ""
    # Clones of a running virtual machine have the same boot id.
    return " ".join([boot, socket.gethostname(), runtime_path("namespace")])


def runtime_path(name: str) -> str:
    """Return the path of a file for this network namespace."""
    return f"{_FOLDER}/{name}-{namespace_cookie()}"
