# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs code in the network namespaces of pods, without the help of a container runtime."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import glob
import os
import re
import struct
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cache
from typing import TypeVar

from .interfaces import local_addresses
from .netlink import NETLINK_ROUTE, Netlink, attribute, attributes
from .programs import node_path

_NAMED_NAMESPACES = ("/run/netns/*", "/run/docker/netns/*")
_CLONE_NEWNET = 0x40000000
# Constants of linux/rtnetlink.h, if_link.h, net_namespace.h and nsfs.h.
_RTM_GETLINK, _LINK_HEADER_BYTES, _IFLA_LINK_NETNSID = 18, 16, 37
_RTM_GETNSID, _ID_HEADER_BYTES, _NETNSA_NSID, _NETNSA_FD = 90, 4, 1, 3
_NS_GET_USERNS, _NS_GET_OWNER_UID = 0xB701, 0xB704
_NUMBER = struct.Struct("=i")
_CGROUPS = "/sys/fs/cgroup"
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


def run_in_each(namespaces: Iterable[int], action: Callable[[], _Result]) -> dict[int, _Result]:
    """Return what an action returns in each network namespace, with one thread. ``OSError`` leaves a namespace out."""
    def visit_all() -> dict[int, _Result]:
        results = {}
        for namespace in namespaces:
            with suppress(OSError):
                _enter(namespace)
                results[namespace] = action()
        return results

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(visit_all).result()


def run_in_new_network(action: Callable[[], _Result]) -> _Result:
    """Return what an action returns in an empty network namespace, which ends with it. Raises ``OSError``."""
    def create_and_run() -> _Result:
        if _libc().unshare(_CLONE_NEWNET):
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
    uids = _uids_in_cgroups(pid)
    # The node itself can be a pod. Below the cgroup of a pod, its programs may choose the names.
    outer = _uids_in_cgroups("self") if uids[1:] else []
    return next((uid for uid in uids if uid not in outer), uids[-1]) if uids else ""


def _uids_in_cgroups(pid: str) -> list[str]:
    """Return the UIDs in the path of a process's cgroup, the outer one first. Only the cgroups of root count."""
    with suppress(OSError), open(f"/proc/{pid}/cgroup", encoding="utf-8", errors="surrogateescape") as file:
        for line in file.read().split("\n"):
            if re.search(_POD_CGROUP, line):
                _number, controllers, path = line.split(":", 2)
                uids = re.findall(_POD_CGROUP, _part_of_root(controllers.removeprefix("name="), path))
                return [uid.replace("_", "-") for uid in uids]
    return []


def _part_of_root(controllers: str, path: str) -> str:
    """Return the path of a cgroup down to the first one that a user owns. systemd gives one to each user."""
    mount = node_path(_CGROUPS)
    if os.path.isdir(hierarchy := f"{mount}/{controllers or 'unified'}"):
        mount = hierarchy
    names = path.split("/")
    # A process with its own namespace of cgroups cannot look up all paths.
    with suppress(OSError):
        for depth in range(2, len(names) + 1):
            if os.stat(mount + "/".join(names[:depth])).st_uid:
                return "/".join(names[:depth - 1])
    return path


def is_of_user(namespace: int) -> bool:
    """Return whether a namespace belongs to a user namespace that somebody other than root has created."""
    try:
        with open(fcntl.ioctl(namespace, _NS_GET_USERNS), "rb", buffering=0) as users:
            if os.path.samestat(os.fstat(users.fileno()), os.stat("/proc/self/ns/user")):
                return False
            return any(fcntl.ioctl(users, _NS_GET_OWNER_UID, bytes(_NUMBER.size)))
    except OSError:
        # It belongs to a user namespace above this one, or the kernel has none.
        return False


def named_namespaces() -> set[int]:
    """Return the inodes of the network namespaces that root has mounted, as each container runtime does."""
    inodes = set()
    for path in _named_paths():
        with suppress(OSError):
            inodes.add(os.stat(path).st_ino)
    return inodes


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)


def _enter(namespace: int) -> None:
    setns = _libc().setns
    # The unit of the follower has RestrictNamespaces, with which systemd refuses a call that names no type.
    if setns(namespace, _CLONE_NEWNET) and (ctypes.get_errno() != errno.EINVAL or setns(namespace, 0)):
        raise OSError(ctypes.get_errno(), f"a namespace cannot be entered: {os.strerror(ctypes.get_errno())}")


def _all_paths() -> list[str]:
    """Return at least one path for each network namespace of the machine."""
    return [*_named_paths(), *(f"/proc/{pid}/ns/net" for pid in os.listdir("/proc") if pid.isdigit())]


def _named_paths() -> list[str]:
    return [path for pattern in _NAMED_NAMESPACES for path in glob.glob(node_path(pattern))]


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
    """Return whether a link of this namespace has its peer or its parent in another one.

    Nested clusters can use the same addresses. An id for the other namespace proves nothing, because each user can set
    one in a namespace of their own.
    """
    with Netlink(NETLINK_ROUTE) as kernel:
        # While the kernel lists links, it gives an id to each namespace that one of them leads to.
        links = kernel.dump(_RTM_GETLINK, bytes(_LINK_HEADER_BYTES))
        try:
            [reply] = kernel.request(_RTM_GETNSID, bytes(_ID_HEADER_BYTES) + attribute(_NETNSA_FD, _NUMBER.pack(other)))
        except OSError:
            return False
    other_id = dict(attributes(reply, _ID_HEADER_BYTES))[_NETNSA_NSID]
    # Most links need not be parsed.
    encoded = attribute(_IFLA_LINK_NETNSID, other_id)
    return _NUMBER.unpack(other_id)[0] >= 0 and any(
        (_IFLA_LINK_NETNSID, other_id) in attributes(link, _LINK_HEADER_BYTES) for link in links if encoded in link)
