# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find and run the commands that another process has: in its container, in its ``PATH``, or bundled with it.

The commands run as root, and anybody can give a process the name ``kube-proxy``. So the process must already have all
our privileges, and only root may be able to change the command.

Many images and some nodes have neither ``nsenter`` nor a shell. So the child itself changes its root directory to that
of the other process, and starts in its PID namespace.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cached_property, partial
from typing import TypeVar

from .namespaces import run_in
from .process import BorrowedTool, search_path
from .programs import (
    EMBEDDING_PROGRAMS,
    PROXY_PROGRAMS,
    OtherProgram,
    follow_links,
    is_in_pod,
    process_status,
    running_programs,
    users_at_start,
)

#: The name of the source that is the first process of the node.
NODE = "the node"
#: Searched after the ``PATH`` of a process. The first process of a node often has none.
_STANDARD = ("/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/local/bin", "/usr/bin", "/bin",
             "/run/current-system/sw/bin")
#: The commands in a snap do not start without these lists of directories.
_LIBRARY_VARIABLES = ("LD_LIBRARY_PATH", "XTABLES_LIBDIR")
#: These choose a backend at their first call, and replace the links to themselves. Reading must not cause that.
_CHOOSERS = ("iptables-detect.sh", "iptables-wrapper")
_CAP_SYS_ADMIN = 1 << 21
_Result = TypeVar("_Result")


class ToolSource:
    """A process whose commands may be run."""

    #: The descriptor of the process's directory in /proc. Unlike its id, it never refers to a later process.
    _descriptor = -1

    def __init__(self, name: str, pid: str) -> None:
        """Raises ``OSError`` if the process has ended, or if it may not be trusted."""
        self.name = name
        self._descriptor = os.open(f"/proc/{pid}", os.O_RDONLY | os.O_DIRECTORY)
        self._proc = f"/proc/self/fd/{self._descriptor}"
        if not self._is_privileged() or (name != NODE and not running_programs((name,), (int(pid),))):
            raise PermissionError(f"the commands of process {pid} are not trusted")
        self.has_own_mounts = not self._shares("mnt")

    def __del__(self, close: Callable[[int], None] = os.close) -> None:
        if self._descriptor >= 0:
            close(self._descriptor)

    @property
    def place(self) -> str:
        """Where the commands are, for messages."""
        return f"of {self.name}" if self.name in (NODE, *EMBEDDING_PROGRAMS) or not self.has_own_mounts else (
            f"in the container of {self.name}")

    def find(self, name: str) -> BorrowedTool | None:
        """Return a command; None if the process has none that only root can change."""
        for folder in self._folders:
            path = f"{folder}/{name}"
            target = self._resolve(path)
            if target and os.path.basename(target) not in _CHOOSERS and _is_program(f"{self._proc}/root{target}"):
                tool = BorrowedTool(path)
                tool.launch = self._launch
                return tool
        return None

    def _is_privileged(self) -> bool:
        own, status = process_status("/proc/self"), process_status(self._proc)
        needed = int(own["CapEff"], 16) | _CAP_SYS_ADMIN
        return (self._shares("user") and self._shares("net") and set(status["Uid"].split()) == {"0"}
                and int(status["CapEff"], 16) & needed == needed and users_at_start(self._proc)[0] == 0)

    def _shares(self, kind: str) -> bool:
        return os.readlink(f"{self._proc}/ns/{kind}") == os.readlink(f"/proc/self/ns/{kind}")

    def _read(self, name: str) -> bytes:
        with open(f"{self._proc}/{name}", "rb") as file:
            return file.read()

    @cached_property
    def _variables(self) -> dict[str, str]:
        with suppress(OSError):
            entries = (entry.partition("=") for entry in os.fsdecode(self._read("environ")).split("\0"))
            return {name: value for name, _equals, value in entries}
        return {}

    @cached_property
    def _path(self) -> list[str]:
        bundled = []
        if self.name.startswith("k3s"):
            # k3s can overwrite its environment when it hides its arguments. It unpacks its commands beside itself.
            with suppress(OSError):
                folder = os.path.dirname(os.readlink(f"{self._proc}/exe"))
                bundled = [folder, f"{folder}/aux"]
        return self._trusted([*bundled, *self._variables.get("PATH", "").split(":"), *_STANDARD])

    @cached_property
    def _folders(self) -> list[str]:
        """The directories to search, without those that this process searches anyway."""
        own = [] if self.has_own_mounts else search_path().split(":")
        return [folder for folder in self._path if folder not in own]

    @cached_property
    def _environment(self) -> dict[str, str]:
        lists = {name: self._trusted(self._variables.get(name, "").split(":")) for name in _LIBRARY_VARIABLES}
        return {"LC_ALL": "C", **{name: ":".join(folders) for name, folders in {**lists, "PATH": self._path}.items()
                                  if folders}}

    def _trusted(self, folders: Iterable[str]) -> list[str]:
        return [folder for folder in dict.fromkeys(folders) if folder.startswith("/") and self._resolve(folder)]

    def _resolve(self, path: str) -> str:
        """Return a path without links, as the process sees it; empty if it is missing or not only root's."""
        root = f"{self._proc}/root"
        steps = follow_links(root, path)
        with suppress(OSError):
            # Without the dot, the root directory itself would be seen as a link.
            if steps and all(_only_root_changes(os.lstat(root + (step or "/.")), step == steps[-1])
                             for step in steps):
                return steps[-1]
        return ""

    def _launch(self, start: Callable[..., _Result]) -> _Result:
        """Call ``start`` with the arguments of ``subprocess.Popen`` that put the child where the process is."""
        run = partial(start, env=self._environment, preexec_fn=self._enter_root if self.has_own_mounts else None)
        if self._shares("pid"):
            return run()
        # With the container's /proc but the node's PID namespace, the legacy commands would print no rules.
        with open(f"{self._proc}/ns/pid", "rb") as namespace:
            return run_in(namespace.fileno(), run)

    def _enter_root(self) -> None:
        os.fchdir(self._descriptor)
        os.chroot("root")
        os.chdir("/")


def tool_sources(programs: Iterable[OtherProgram]) -> list[ToolSource]:
    """Return those that can be trusted: proxies first, then Felix, then the node if this process runs in a pod."""
    candidates = [(program.name, program.pid) for program in programs]
    candidates.sort(key=lambda candidate: candidate[0] not in PROXY_PROGRAMS)
    if is_in_pod():
        candidates.append((NODE, "1"))
    sources = []
    for name, pid in candidates:
        with suppress(OSError):
            sources.append(ToolSource(name, pid))
    return sources


def _is_program(path: str) -> bool:
    return os.path.isfile(path) and os.access(path, os.X_OK)


def _only_root_changes(info: os.stat_result, is_last: bool) -> bool:
    is_shared = info.st_mode & stat.S_IWOTH or (info.st_mode & stat.S_IWGRP and info.st_gid)
    # In a sticky directory such as /tmp, others can add entries, but cannot replace those of root.
    is_passed = stat.S_ISDIR(info.st_mode) and info.st_mode & stat.S_ISVTX and not is_last
    return info.st_uid == 0 and bool(stat.S_ISLNK(info.st_mode) or is_passed or not is_shared)
