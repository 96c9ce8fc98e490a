# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs code in the network namespaces of pods, without the help of a container runtime."""

from __future__ import annotations

import ctypes
import errno
import glob
import os
import re
import socket
import struct
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TypeVar

from .interfaces import local_addresses
from .netlink import NETLINK_ROUTE, attributes
from .programs import node_path

_NAMED_NAMESPACES = ("/run/netns/*", "/run/docker/netns/*")
_CLONE_NEWNET = 0x40000000
_RTM_NEWNSID, _RTM_GETNSID, _NLM_F_REQUEST, _NETNSA_NSID, _NETNSA_FD = 88, 90, 1, 1, 3
#: The header of netlink with an empty ``rtgenmsg``, and an attribute with a number.
_HEADER, _NUMBER = struct.Struct("=IHH12x"), struct.Struct("=HHi")
#: The name of a pod's cgroup. systemd replaces the hyphens, and the UID of a static pod has none.
_POD_CGROUP = r"pod([0-9a-f]{8}(?:[-_]?[0-9a-f]{4}){3}[-_]?[0-9a-f]{12})"
_Result = TypeVar("_Result")


def run_in(namespace: int, action: Callable[[], _Result]) -> _Result:
    """Return what an action returns in the namespace with this file descriptor. Raises ``OSError``.

    For a PID namespace, only the processes that the action starts are in it.
    """
    def enter_and_run() -> _Result:
        _enter(namespace)
        return action()

    # Only the new thread changes its namespace. A socket stays in the namespace in which it was created.
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(enter_and_run).result()


def run_in_new_network(action: Callable[[], _Result]) -> _Result:
    """Return what an action returns in an empty network namespace, which ends with it. Raises ``OSError``."""
    def create_and_run() -> _Result:
        if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        return action()

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(create_and_run).result()


def in_pods(is_wanted: Callable[[str], bool], action: Callable[[int, list[str]], _Result],
            left_out: Iterable[int] = (), paths: Iterable[str] | None = None) -> list[_Result]:
    """Run an action in each namespace that has a link to this one and a wanted address, and return the results.

    The action gets a file descriptor of the namespace, which is closed afterwards, and its wanted addresses.
    ``left_out``: the inodes of namespaces that are not entered. ``paths``: look only at these namespaces.
    Raises ``NetfilterError`` and ``OSError``, also if namespaces exist but none can be entered.
    """
    def visit_all(node: int) -> list[_Result]:
        results, errors, entered = [], [], False
        for namespace in _namespaces(left_out, _all_paths() if paths is None else paths):
            try:
                _enter(namespace)
            except OSError as error:
                errors.append(error)
                continue
            entered = True
            if os.path.sameopenfile(namespace, node) or not _has_link_to(node):
                continue
            if addresses := list(filter(is_wanted, local_addresses())):
                results.append(action(namespace, addresses))
        if errors and not entered:
            raise errors[0]
        return results

    with open("/proc/thread-self/ns/net", "rb") as own, ThreadPoolExecutor(1) as thread:
        return thread.submit(visit_all, own.fileno()).result()


def pids_by_namespace() -> dict[int, list[str]]:
    """Return the running processes by the inode of their network namespace."""
    pids: dict[int, list[str]] = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            pids.setdefault(os.stat(f"/proc/{pid}/ns/net").st_ino, []).append(pid)
    return pids


def pod_uid(pid: str) -> str:
    """Return the UID of the Pod to which a process belongs; empty if its cgroup does not tell."""
    uids: list[str] = []
    with suppress(OSError), open(f"/proc/{pid}/cgroup", encoding="utf-8", errors="replace") as file:
        uids = re.findall(_POD_CGROUP, file.read())
    # If the node itself is a pod, the last name is that of the inner one.
    return uids[-1].replace("_", "-") if uids else ""


def _enter(namespace: int) -> None:
    setns = ctypes.CDLL(None, use_errno=True).setns
    # The unit of the follower has RestrictNamespaces, with which systemd refuses a call that names no type.
    if setns(namespace, _CLONE_NEWNET) and (ctypes.get_errno() != errno.EINVAL or setns(namespace, 0)):
        raise OSError(ctypes.get_errno(), f"a namespace cannot be entered: {os.strerror(ctypes.get_errno())}")


def _all_paths() -> list[str]:
    """Return at least one path for each network namespace of the machine."""
    named = [path for pattern in _NAMED_NAMESPACES for path in glob.glob(node_path(pattern))]
    return [*named, *(f"/proc/{pid}/ns/net" for pid in os.listdir("/proc") if pid.isdigit())]


def _namespaces(left_out: Iterable[int], paths: Iterable[str]) -> Iterator[int]:
    """Yield one file descriptor for each network namespace."""
    seen = set(left_out)
    for path in paths:
        try:
            if os.stat(path).st_ino not in seen:
                with open(path, "rb", buffering=0) as file:
                    seen.add(os.fstat(file.fileno()).st_ino)
                    yield file.fileno()
        except OSError:
            continue  # The process has ended.


def _has_link_to(other: int) -> bool:
    """Return whether a link of this namespace leads to another one. Nested clusters can use the same addresses."""
    # While the kernel lists links, it gives an id to each namespace that one of them leads to.
    socket.if_nameindex()
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_ROUTE) as kernel:
        kernel.send(_HEADER.pack(_HEADER.size + _NUMBER.size, _RTM_GETNSID, _NLM_F_REQUEST)
                    + _NUMBER.pack(_NUMBER.size, _NETNSA_FD, other))
        reply = kernel.recv(4096)
    if _HEADER.unpack_from(reply)[1] != _RTM_NEWNSID:
        return False
    return bool(struct.unpack("=i", dict(attributes(reply, _HEADER.size))[_NETNSA_NSID])[0] >= 0)
