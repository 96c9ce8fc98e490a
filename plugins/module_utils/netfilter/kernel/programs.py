# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find other software on this node that manages the same rules, such as kube-proxy or Calico's Felix."""

from __future__ import annotations

import os
import struct
from collections.abc import Iterable, Sequence
from typing import NamedTuple

#: Programs that contain kube-proxy, and also run while it is disabled. With a log file, k3s starts itself again, and
#: then only its command line has its name.
EMBEDDING_PROGRAMS = ("kubelite", "k3s-server", "k3s-agent", "k3s server", "k3s agent")
PROXY_PROGRAMS = ("kube-proxy", *EMBEDDING_PROGRAMS)
#: The commands that can be Felix. Since version 3.33, all of Calico is one program.
FELIX_PROGRAMS = ("calico-node", "calico-felix", "calico component felix")
_NODE_ROOT, _MOST_STEPS = "/proc/1/root", 256
CAP_NET_ADMIN, _AT_UID, _AT_EUID = 1 << 12, 11, 12


class OtherProgram(NamedTuple):
    """Other software in this network namespace that manages the same rules."""

    name: str
    #: What it was recognised by: ``pid 812``, ``interface kube-ipvs0``, …
    sign: str

    @property
    def pid(self) -> str:
        """The process id, if the program was recognised by it."""
        return self.sign.rpartition(" ")[2]

    @property
    def is_process(self) -> bool:
        """Whether the program was recognised by its process, so that it certainly runs."""
        return self.pid.isdigit()


def describe(programs: Sequence[OtherProgram]) -> str:
    """Return a sentence without its full stop: ``kube-proxy is running on this node (pid 812)``.

    An interface or a table stays when its program ends.
    """
    names = list(dict.fromkeys(program.name for program in programs))
    signs = ", ".join(program.sign for program in programs)
    if not any(program.is_process for program in programs):
        verb = "is or was" if len(names) == 1 else "are or were"
        return f"{' and '.join(names)} {verb} in use on this node ({signs})"
    return f"{' and '.join(names)} {'is' if len(names) == 1 else 'are'} running on this node ({signs})"


def running_programs(names: Sequence[str], pids: Iterable[int] | None = None) -> list[OtherProgram]:
    """Return the processes in this network namespace that run a program with one of these names, and can write rules.

    ``pids``: check only these processes or threads.
    """
    namespace = _namespace("thread-self", "net")
    found = []
    for pid in sorted(filter(str.isdigit, os.listdir("/proc")), key=int) if pids is None else map(str, pids):
        name = _program_name(pid, names) if _namespace(pid, "net") == namespace else None
        if name and not _is_posing(pid, name):
            found.append(OtherProgram(name, f"pid {pid}"))
    return found


def process_status(folder: str) -> dict[str, str]:
    """Return the fields of the file ``status`` in a process's directory."""
    with open(f"{folder}/status", encoding="utf-8", errors="replace", newline="\n") as file:
        return {name: value for name, _colon, value in (line.partition(":") for line in file)}


def users_at_start(folder: str) -> tuple[int | None, int | None]:
    """Return the real and the effective user id with which a process has started its program.

    A setuid program, such as sudo, is root with the name and the environment that any user has chosen. Only these
    values still tell who that was.
    """
    with open(f"{folder}/auxv", "rb") as file:
        vector = file.read()
    entries = dict(struct.iter_unpack("LL", vector[:len(vector) - len(vector) % struct.calcsize("LL")]))
    return entries.get(_AT_UID), entries.get(_AT_EUID)


def newest_pid() -> int:
    """Return the id of the process or thread that was created last; 0 if it is unknown."""
    try:
        return int(_read("/proc/loadavg").rpartition(" ")[2])
    except (OSError, ValueError):
        return 0


def is_in_pod() -> bool:
    """Return whether this process has the network and sees the processes of a node, but has other files."""
    try:
        return _namespace("1", "net") == _namespace("self", "net") and not os.path.samefile(_NODE_ROOT, "/")
    except OSError:
        return False


def node_path(path: str) -> str:
    """Return the path at which this process finds a file of the node."""
    return _NODE_ROOT + ((follow_links(_NODE_ROOT, path) or [path])[-1] or "/") if is_in_pod() else path


def follow_links(root: str, path: str) -> list[str]:
    """Return each path that the kernel passes on the way to a file, if ``root`` is the root directory.

    The last one is that of the file itself. The root directory is an empty text. For a loop of links, there is none.
    """
    steps, folder, waiting = [""], "", path.split("/")
    while waiting and len(steps) < _MOST_STEPS:
        steps.append(os.path.normpath(f"{folder}/{waiting.pop(0)}").rstrip("/"))
        try:
            target = os.readlink(root + (steps[-1] or "/."))
        except OSError:
            folder = steps[-1]
        else:
            folder, waiting = "" if target.startswith("/") else folder, [*target.split("/"), *waiting]
    return [] if waiting else steps


def _namespace(pid: str, kind: str) -> str | None:
    try:
        return os.readlink(f"/proc/{pid}/ns/{kind}")
    except OSError:
        return None


def _is_posing(pid: str, name: str) -> bool:
    """Return whether a process is shown to have only the name of a program, which anybody can choose."""
    folder = f"/proc/{pid}"
    try:
        if (not int(process_status(folder)["CapPrm"], 16) & CAP_NET_ADMIN
                or os.readlink(f"{folder}/ns/user") != os.readlink("/proc/self/ns/user")):
            return True
        real, effective = users_at_start(folder)
        # Calico's own file is setuid, so that its pod can run as another user.
        file = os.path.basename(os.readlink(f"{folder}/exe")).removesuffix(" (deleted)")
        return real != effective and file != name.split()[0]
    except OSError:
        return False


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
    # k3s replaces its arguments with one text, such as "/usr/local/bin/k3s agent".
    title = known[1].split()
    for name in names:
        program, *subcommands = name.split()
        if (program in known and all(word in arguments for word in subcommands)) or title == [program, *subcommands]:
            return name
    return None


def _read(path: str) -> str:
    """Return the beginning of a file. This is faster than ``open``, and runs for each process before each write."""
    handle = os.open(path, os.O_RDONLY)
    try:
        return os.read(handle, 1 << 16).decode("utf-8", "replace")
    finally:
        os.close(handle)
