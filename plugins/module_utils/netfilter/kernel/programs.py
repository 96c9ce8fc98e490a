# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find other software on this node that manages the same rules, such as kube-proxy or Calico's Felix."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from typing import NamedTuple

#: kube-proxy, and programs that contain it.
PROXY_PROGRAMS = ("kube-proxy", "kubelite", "k3s-server", "k3s-agent")
#: The commands that can be Felix. Since version 3.33, all of Calico is one program.
FELIX_PROGRAMS = ("calico-node", "calico-felix", "calico component felix")


class OtherProgram(NamedTuple):
    """Other software in this network namespace that manages the same rules."""

    name: str
    #: What it was recognised by: ``pid 812``, ``interface kube-ipvs0``, …
    sign: str

    @property
    def pid(self) -> str:
        """The process id, if the program was recognised by it."""
        return self.sign.rpartition(" ")[2]


def describe(programs: Sequence[OtherProgram]) -> str:
    """Return a sentence without its full stop: ``kube-proxy is running on this node (pid 812)``."""
    names = list(dict.fromkeys(program.name for program in programs))
    signs = ", ".join(program.sign for program in programs)
    return f"{' and '.join(names)} {'is' if len(names) == 1 else 'are'} running on this node ({signs})"


def running_programs(names: Sequence[str], pids: Iterable[int] | None = None) -> list[OtherProgram]:
    """Return the processes in this network namespace that run a program with one of these names.

    ``pids``: check only these processes or threads.
    """
    namespace = _namespace("self", "net")
    found = []
    for pid in sorted(filter(str.isdigit, os.listdir("/proc")), key=int) if pids is None else map(str, pids):
        name = _program_name(pid, names) if _namespace(pid, "net") == namespace else None
        if name:
            found.append(OtherProgram(name, f"pid {pid}"))
    return found


def newest_pid() -> int:
    """Return the id of the process or thread that was created last; 0 if it is unknown."""
    try:
        return int(_read("/proc/loadavg").rpartition(" ")[2])
    except (OSError, ValueError):
        return 0


def process_in_container(programs: Sequence[OtherProgram]) -> str | None:
    """Return the process id of a program in a privileged container in this network namespace, None if there is none.

    Running a command of its container gives it no new privileges. Any pod in the network of the node can start a
    process with such a name, but only a privileged one has the capabilities of this process.
    """
    own = _capabilities("self")
    for program in programs:
        pid = program.pid
        if (_namespace(pid, "mnt") not in (None, _namespace("self", "mnt"))
                and _namespace(pid, "user") == _namespace("self", "user") and _capabilities(pid) & own == own):
            return pid
    return None


def _namespace(pid: str, kind: str) -> str | None:
    try:
        return os.readlink(f"/proc/{pid}/ns/{kind}")
    except OSError:
        return None


def _capabilities(pid: str) -> int:
    """Return the effective capabilities of a process as a bit mask."""
    try:
        with open(f"/proc/{pid}/status", encoding="utf-8", errors="replace") as file:
            return next((int(line.split()[1], 16) for line in file if line.startswith("CapEff:")), 0)
    except OSError:
        return 0


def _program_name(pid: str, names: Sequence[str]) -> str | None:
    """Return the name that matches the process's command name or the file name of its executable.

    Further words of a name are subcommands.
    """
    try:
        command = _read(f"/proc/{pid}/comm").strip()
        path, *arguments = _read(f"/proc/{pid}/cmdline").split("\0")
    except OSError:
        return None
    known = command, path.rpartition("/")[2]
    for name in names:
        program, *subcommands = name.split()
        if program in known and all(word in arguments for word in subcommands):
            return name
    return None


def _read(path: str) -> str:
    """Return the beginning of a file. This is faster than ``open``, and runs for each process before each write."""
    handle = os.open(path, os.O_RDONLY)
    try:
        return os.read(handle, 1 << 16).decode("utf-8", "replace")
    finally:
        os.close(handle)
