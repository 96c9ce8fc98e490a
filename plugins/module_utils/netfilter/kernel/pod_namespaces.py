# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the network namespace in which a pod's programs run. An abandoned sandbox can still have the pod's address."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import NamedTuple

from ..errors import NetfilterError
from .listeners import node_listeners
from .namespaces import in_pods, pids_by_namespace, pod_uid, run_in_each


class PodNamespace(NamedTuple):
    """The namespace that stands for the address of a pod."""

    descriptor: int
    #: A process in it that does more than hold the namespace, and the UID of its Pod. Both can be empty.
    pid: str
    uid: str
    has_address: bool
    #: It has no process and no listener, although the processes of other pods are visible.
    is_abandoned: bool = False
    #: How many other namespaces have the address.
    rivals: int = 0


def find_namespaces(is_wanted: Callable[[str], bool], uids: Mapping[str, str],
                    cleanup: ExitStack) -> dict[str, PodNamespace]:
    """Return a namespace for each wanted address that a pod of this node has. Raises ``NetfilterError``.

    ``uids``: those of the Pods, by address. ``cleanup`` closes the namespaces.
    """
    kept: list[tuple[int, list[str]]] = []

    def visit(namespace: int, addresses: list[str]) -> int:
        if wanted := list(filter(is_wanted, addresses)):
            descriptor = os.dup(namespace)
            cleanup.callback(os.close, descriptor)
            kept.append((descriptor, wanted))
        return os.fstat(namespace).st_ino

    try:
        inodes = in_pods(bool, visit)
        # In the other order, a pod that starts in between would have no process.
        pids = pids_by_namespace()
        sees_processes = any(inode in pids for inode in inodes)
        holders = _holders(kept, pids)
        pids.pop(os.stat("/proc/thread-self/ns/net").st_ino, None)
    except OSError as error:
        raise NetfilterError(f"the pods of the node could not be found: {error.strerror or error}") from None
    programs = {uid: pid for pid, uid in map(_program, pids.values()) if pid and uid} if uids else {}
    chosen = {address: _choose(holders.get(address, ()), uids.get(address, ""), programs, cleanup)
              for address in (*holders, *filter(is_wanted, uids))}
    return {address: namespace._replace(is_abandoned=namespace.is_abandoned and sees_processes)
            for address, namespace in chosen.items() if namespace}


def _holders(namespaces: Sequence[tuple[int, Sequence[str]]],
             pids: Mapping[int, Sequence[str]]) -> dict[str, list[PodNamespace]]:
    """Return the namespaces by address. ``namespaces``: the descriptor and the addresses of each."""
    own = {descriptor: pids.get(os.fstat(descriptor).st_ino, ()) for descriptor, _addresses in namespaces}
    listeners = run_in_each((descriptor for descriptor in own if not own[descriptor]), node_listeners)
    holders = dict[str, list[PodNamespace]]()
    for descriptor, addresses in namespaces:
        holder = PodNamespace(descriptor, *_program(own[descriptor]), True, listeners.get(descriptor) == [])
        for address in addresses:
            holders.setdefault(address, []).append(holder)
    return holders


def program_of(uid: str) -> str:
    """Return a process of a Pod that uses the network of the node; empty if there is none."""
    pids = pids_by_namespace().get(os.stat("/proc/thread-self/ns/net").st_ino, ())
    return _program([pid for pid in pids if pod_uid(pid) == uid])[0]


def _choose(holders: Sequence[PodNamespace], uid: str, programs: Mapping[str, str],
            cleanup: ExitStack) -> PodNamespace | None:
    """Return the namespace of the Pod's programs, or else the most active one of those with its address."""
    own = [holder for holder in holders if holder.pid and holder.uid == uid]
    if uid in programs and not own:
        with suppress(OSError):
            descriptor = os.open(f"/proc/{programs[uid]}/ns/net", os.O_RDONLY)
            cleanup.callback(os.close, descriptor)
            return PodNamespace(descriptor, programs[uid], uid, has_address=False, rivals=len(holders))
    best = min(own or holders, key=lambda holder: (not holder.pid, holder.is_abandoned), default=None)
    return best._replace(rivals=len(holders) - 1) if best else None


def _program(pids: Sequence[str]) -> tuple[str, str]:
    """Return the first process of a namespace that is not ``pause``, and the UID of its Pod."""
    first, own_uid = "", pod_uid("self")
    for pid in sorted(pids, key=int):
        with suppress(OSError), open(f"/proc/{pid}/comm", "rb") as name:
            if name.read() == b"pause\n":
                continue
            # A process of the node can have entered the namespace, and the node itself can be a pod.
            if (uid := pod_uid(pid)) not in ("", own_uid):
                return pid, uid
            first = first or pid
    return first, ""
