# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ends the processes on the controller that belong to a command which hangs."""

from __future__ import annotations

import os
import signal
import subprocess
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

#: Seconds for a program that talks only to the controller.
_TIMEOUT = 10


def kill_commands(task_process: int) -> None:
    """Kill the children of a task's process with their descendants: ssh, or the module of a local connection."""
    doomed = []
    for pid, parent in _parents():
        with suppress(OSError):
            # A child in another session serves all hosts, see background/client.py.
            if parent == task_process and os.getsid(pid) == os.getsid(task_process):
                doomed.append(pid)
    kill_with_descendants(doomed)


def kill_with_descendants(pids: Iterable[int]) -> None:
    """Kill some processes, and all that they have started."""
    children: dict[int, list[int]] = defaultdict(list)
    for pid, parent in _parents():
        children[parent].append(pid)
    doomed = list(pids)
    while doomed:
        pid = doomed.pop()
        doomed += children.pop(pid, ())
        with suppress(OSError):
            os.kill(pid, signal.SIGKILL)


def start_without_signals(thread: threading.Thread) -> None:
    """Start a thread to which the kernel delivers no signal.

    Python runs handlers only in the main thread. A signal that another thread receives does not wake the main thread,
    so it has no effect for as long as that waits for a command.
    """
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    try:
        thread.start()
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, blocked)


def end_shared_ssh(connection: Any) -> None:
    """End the process of SSH's ControlPersist. It is nobody's child, and stays for as long as a session is frozen."""
    if connection.transport != "ssh":
        return
    # The public method reset() only makes the process refuse new sessions.
    with suppress(OSError, subprocess.TimeoutExpired):
        command = connection._build_command(connection.get_option("ssh_executable"), "ssh", "-O", "exit",
                                            connection.host)
        subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT, check=False)


def _parents() -> Iterator[tuple[int, int]]:
    """Yield each process with its parent. Containers often have no ps, and macOS has no /proc."""
    if not os.path.exists("/proc/self/stat"):
        listing = subprocess.run(["ps", "-A", "-o", "pid=", "-o", "ppid="], capture_output=True, timeout=_TIMEOUT,
                                 check=False)
        yield from ((int(pid), int(parent)) for pid, parent in map(bytes.split, listing.stdout.splitlines()))
        return
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError, IndexError):
            yield int(pid), int(Path("/proc", pid, "stat").read_bytes().rpartition(b")")[2].split()[1])
