# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Look at processes and their children, and end them. A later process with the same id is never taken for one."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

#: How often :func:`kill_tree` looks for children that were started meanwhile.
_MAX_SEARCHES = 20
_FREEZER = "/sys/fs/cgroup/freezer"
_POLL_SECONDS = 0.01


class Process(NamedTuple):
    """A process at one moment."""

    pid: int
    name: str
    #: The letter that ``ps`` shows.
    state: str
    parent: int
    #: Clock ticks that it and its finished children have used.
    cpu: int
    #: Clock ticks from the boot to its start.
    started: int


def read_process(pid: int) -> Process | None:
    """Return None if the process has ended."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as file:
            name, _bracket, rest = file.read().partition("(")[2].rpartition(")")
        fields = rest.split()
        return Process(pid, name, fields[0], int(fields[1]), sum(map(int, fields[11:15])), int(fields[19]))
    except (OSError, IndexError):
        return None


def processes() -> list[Process]:
    """Return all processes; none if /proc is missing or has the ids of another PID namespace."""
    with suppress(OSError):
        if os.readlink("/proc/self") == str(os.getpid()):
            return list(filter(None, (read_process(int(name)) for name in os.listdir("/proc") if name.isdigit())))
    return []


def open_files(pid: int) -> dict[str, str]:
    """Return the path of each file descriptor of a process."""
    paths = {}
    with suppress(OSError):
        for descriptor in os.listdir(f"/proc/{pid}/fd"):
            with suppress(OSError):
                paths[descriptor] = os.readlink(f"/proc/{pid}/fd/{descriptor}")
    return paths


def tree(is_root: Callable[[Process], bool]) -> list[Process]:
    """Return the chosen processes and their descendants, but never this process or its parent."""
    members: list[Process] = []
    children: dict[int, list[Process]] = {}
    for process in processes():
        if process.pid not in (os.getpid(), os.getppid()):
            (members if is_root(process) else children.setdefault(process.parent, [])).append(process)
    for member in members:
        members.extend(children.pop(member.pid, ()))
    return members


def kill_tree(is_root: Callable[[Process], bool]) -> list[Process]:
    """Kill what :func:`tree` returns, and return it. Does not wait: a process can be stuck in the kernel."""
    # A stopped process starts no further child, and stays the parent of those that it has.
    stopped: dict[tuple[int, int], Process] = {}
    try:
        for _search in range(_MAX_SEARCHES):
            added = [member for member in tree(is_root) if (member.pid, member.started) not in stopped]
            if not added:
                break
            for member in added:
                stopped[member.pid, member.started] = member
                _send(member, signal.SIGSTOP)
    finally:
        for member in stopped.values():
            _send(member, signal.SIGKILL)
            _thaw(member)
    return list(stopped.values())


def wait_for_end(members: Sequence[Process], seconds: float) -> None:
    """Wait until the processes have ended, at most for so many seconds."""
    deadline = time.monotonic() + seconds
    while any(state not in ("", "Z") for state in map(_state_now, members)) and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)


def _state_now(process: Process) -> str:
    current = read_process(process.pid)
    return current.state if current and current.started == process.started else ""


def _thaw(process: Process) -> None:
    """With version 1 of cgroups, a killed process that is frozen ends only after it has left its group."""
    with suppress(OSError):
        with open(f"/proc/{process.pid}/cgroup", encoding="utf-8", errors="surrogateescape") as file:
            group = file.read().partition(":freezer:")[2].partition("\n")[0]
        with open(f"{_FREEZER}{group}/freezer.state", encoding="utf-8") as file:
            is_frozen = file.read().strip() != "THAWED"
        if is_frozen and _state_now(process):
            with open(f"{_FREEZER}/cgroup.procs", "w", encoding="utf-8") as file:
                file.write(str(process.pid))


def _send(process: Process, number: int) -> None:
    if _state_now(process):
        with suppress(OSError):
            os.kill(process.pid, number)
