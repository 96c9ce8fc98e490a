# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes a fork of the resident process like its client, so that it can do and see just what the client could.

It takes what differs between two sessions of one user: environment, directory, mounts and control group. Then it
compares these and all that it cannot take, such as rights, limits, the other namespaces and the SELinux domain.
"""

from __future__ import annotations

import ctypes
import os
import socket
import struct
import tempfile
import time
from contextlib import suppress

from ..netfilter.kernel.programs import process_status

_CLONE_NEWNS = 0x20000
_CREDENTIALS = struct.Struct("iII")
_STATUS_FIELDS = ("Uid", "Gid", "Groups", "Umask", "CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb", "NoNewPrivs",
                  "Seccomp", "Seccomp_filters", "Cpus_allowed")
_FILES = ("limits", "cgroup", "loginuid", "oom_score_adj", "attr/current")


def root_peer(client: socket.socket) -> int:
    """Return the process id of a client; 0 if it is not root, or is in a PID namespace that this process cannot see."""
    pid, user, _group = _CREDENTIALS.unpack(client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size))
    return pid if user == 0 else 0


def become_like(pid: int) -> bool:
    """Take the surroundings of a process, and return whether nothing else differs. This process needs one thread."""
    folder = f"/proc/{pid}"
    try:
        wanted = _properties(pid)
        variables = _read(f"{folder}/environ").split(b"\0")
        directory = os.open(f"{folder}/cwd", os.O_PATH)
        _join_control_group(folder)
        _enter_mounts(folder)
        os.chdir(directory)
        os.close(directory)
        if _properties(os.getpid()) != wanted:
            return False
    except OSError:
        return False
    os.environb.clear()
    os.environb.update({name: value for name, _sign, value in (entry.partition(b"=") for entry in variables) if name})
    tempfile.tempdir = None
    time.tzset()
    return True


def _join_control_group(folder: str) -> None:
    """systemd can end all processes of an SSH session with it, and a write opens a new one."""
    groups = _read(f"{folder}/cgroup")
    if groups != _read("/proc/self/cgroup") and groups.startswith(b"0::"):
        with open(b"/sys/fs/cgroup%s/cgroup.procs" % groups[3:].rstrip(b"\n"), "r+b", buffering=0) as members:
            members.write(b"0")


def _enter_mounts(folder: str) -> None:
    """``ip netns exec`` and pam_namespace give each command a namespace of its own."""
    if os.readlink(f"{folder}/ns/mnt") != os.readlink("/proc/self/ns/mnt"):
        with open(f"{folder}/ns/mnt", "rb") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), _CLONE_NEWNS):
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _properties(pid: int) -> dict[str, object]:
    folder = f"/proc/{pid}"
    status, root = process_status(folder), os.stat(f"{folder}/root")
    properties: dict[str, object] = {name: status.get(name) for name in _STATUS_FIELDS}
    properties.update({name: os.readlink(f"{folder}/ns/{name}") for name in os.listdir(f"{folder}/ns")},
                      root=(root.st_dev, root.st_ino), priority=os.getpriority(os.PRIO_PROCESS, pid))
    for name in _FILES:
        # The kernel may have no audit and no security module.
        with suppress(OSError):
            properties[f"file {name}"] = _read(f"{folder}/{name}")
    return properties


def _read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()
