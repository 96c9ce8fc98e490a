# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the pods of this node. Only a network namespace that the container runtime has made counts as a pod.

A user without privileges can make namespaces and cgroups, too. So each proof is one that only root can give:

- A link of the namespace has its peer or its parent on the node.
- If it belongs to the user namespace of a user, as with ``hostUsers: false``, it is mounted or in the cache of the CNI.
- Its name comes from that cache, or from a cgroup of root with a UID that the cache has for no other namespace.
"""

from __future__ import annotations

import os
import socket
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel import shared_reads
from ..netfilter.kernel.interfaces import global_addresses, namespace_cookie
from ..netfilter.kernel.namespaces import in_pods, is_of_user, named_namespaces, pids_by_namespace, pod_uid
from ..netfilter.kernel.routes import PAIRS
from ..netfilter.kernel.rtnetlink import peer_index
from ..node_state.part import Part
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from .names import POD_LINK, CniCache, PodName, has_kubelet, names_in_logs


class LocalPod(NamedTuple):
    """A network namespace with a link to the node. Without a UID and a name, it can also be something else."""

    cookie: int
    #: Empty if nothing tells.
    uid: str
    addresses: Sequence[str]
    #: NAMESPACE/NAME; empty if the node does not show it.
    name: str = ""


class _Sandbox(NamedTuple):
    inode: int
    cookie: int
    addresses: Sequence[str]
    #: Those on ``POD_LINK``; None without that link.
    on_link: Sequence[str] | None
    #: The index of the other end of ``POD_LINK``; 0 if that is no pair, such as a macvlan.
    peer: int
    is_of_user: bool
    uid: str = ""
    name: PodName = PodName("", "", 0)

    @property
    def is_complete(self) -> bool:
        """Whether the CNI is done with it: it has left its result, or the first process runs."""
        return bool(self.name.addresses or (self.name.name and self.uid and self.on_link))

    @property
    def cached_name(self) -> PodName | None:
        """What the cache of the CNI had for it."""
        return self.name if self.name.path else None

    @property
    def pod_addresses(self) -> Sequence[str]:
        """Those that the CNI has given it. A privileged pod can add any other, also that of another pod."""
        if not (self.uid or self.name.name):
            return self.addresses
        if self.on_link is None:
            return [address for address in self.addresses if not address.startswith(("127.", "::1", "fe80:"))]
        if not self.name.addresses:
            return self.on_link
        # A virtual machine or gVisor takes all addresses out of the namespace.
        return [address for address in self.name.addresses if address in self.on_link or not self.on_link]


class PodReader:
    """Reads the pods again and again. One with a name, an address and a link on the node is read only once.

    That link shows the end of the pod, because the kernel does not use its index again. The inode of a namespace
    cannot: the next one gets it.
    """

    def __init__(self) -> None:
        self._cache = CniCache()
        self._complete: list[_Sandbox] = []
        self._uncached: list[_Sandbox] = []
        #: Whether the cache of the CNI had all pods at the last read. It will then also have the next one.
        self.has_all_in_cache = False

    def read(self, is_quick: bool = False) -> list[LocalPod]:
        """Return the pods, the newest named one last. Raises ``NetfilterError``.

        ``is_quick``: find only those new pods that the cache of the CNI has. That needs no look at each process.
        """
        try:
            sandboxes = self._find(is_quick)
        except OSError as error:
            raise NetfilterError(f"the pods of the node could not be found: {error.strerror or error}") from None
        # The others are no pods, such as the containers of Docker, or the CNI is not done with them.
        pods = [sandbox for sandbox in sandboxes if sandbox.uid or sandbox.name.name]
        self.has_all_in_cache = bool(pods) and all(sandbox.name.addresses for sandbox in pods)
        if shared := _shared_addresses(sandboxes):
            sandboxes = _without_abandoned(sandboxes, shared, pids_by_namespace())
        return [LocalPod(sandbox.cookie, sandbox.uid or sandbox.name.uid, sandbox.pod_addresses, sandbox.name.name)
                for sandbox in sorted(sandboxes, key=lambda sandbox: (sandbox.name.created, sandbox.cookie))]

    def _find(self, is_quick: bool) -> list[_Sandbox]:
        links, cached = dict(socket.if_nameindex()), self._cache.names()
        known = {sandbox.inode: sandbox for sandbox in self._complete
                 if sandbox.peer in links and cached.get(sandbox.inode) == sandbox.cached_name}
        paths = [name.path for inode, name in cached.items() if inode not in known] if is_quick else None
        new = _with_names(_of_runtime(in_pods(bool, _read_sandbox, known, paths), cached), cached)
        self._complete = [*known.values(), *filter(_needs_no_more_reads, new)]
        if is_quick:
            new += self._still_uncached(links, cached)
        self._uncached = [sandbox for sandbox in new if sandbox.inode not in cached and sandbox not in self._complete]
        return [*known.values(), *new]

    def _still_uncached(self, links: Collection[int], cached: Collection[int]) -> list[_Sandbox]:
        """Return the sandboxes that only a complete read finds, as the last one has found them."""
        return [sandbox for sandbox in self._uncached
                if sandbox.inode not in cached and (sandbox.peer in links or not sandbox.peer)]


def read_pods(is_stale: bool = False) -> list[LocalPod]:
    """Return the pods of this node. ``is_stale``: see ``shared_reads.seen``. Raises ``NetfilterError``."""
    return shared_reads.seen("pods", PodReader().read, is_stale)


def _of_runtime(sandboxes: Sequence[_Sandbox], cached: Collection[int]) -> list[_Sandbox]:
    unproven = {sandbox.inode for sandbox in sandboxes if sandbox.is_of_user and sandbox.inode not in cached}
    if unproven:
        unproven -= named_namespaces()
    return [sandbox for sandbox in sandboxes if sandbox.inode not in unproven]


def _uids_in_cgroups(inodes: Sequence[int], cached: Mapping[int, PodName]) -> dict[int, str]:
    """Return the UID that the processes of each namespace show; an empty one if they show none that can be its own."""
    has_all_uids = all(inode in cached and cached[inode].uid for inode in inodes)
    pids = {} if has_all_uids else pids_by_namespace()
    # A process of the node can have entered a namespace, and the node itself can be a pod.
    foreign, taken = ("", pod_uid("self")), {name.uid for name in cached.values()}
    uids = {inode: next((uid for uid in map(pod_uid, pids.get(inode, ())) if uid not in foreign), "")
            for inode in inodes}
    return {inode: "" if uid in taken and inode not in cached else uid for inode, uid in uids.items()}


def _with_names(sandboxes: Sequence[_Sandbox], cached: Mapping[int, PodName]) -> list[_Sandbox]:
    uids = _uids_in_cgroups([sandbox.inode for sandbox in sandboxes], cached)
    logged = names_in_logs({uid for inode, uid in uids.items() if uid and inode not in cached})
    return [sandbox._replace(uid=uids[sandbox.inode],
                             name=cached.get(sandbox.inode) or logged.get(uids[sandbox.inode], sandbox.name))
            for sandbox in sandboxes]


def _read_sandbox(namespace: int, addresses: list[str]) -> _Sandbox:
    return _Sandbox(os.fstat(namespace).st_ino, namespace_cookie(), addresses, global_addresses(POD_LINK),
                    peer_index(POD_LINK), is_of_user(namespace))


def _needs_no_more_reads(sandbox: _Sandbox) -> bool:
    return bool(sandbox.is_complete and sandbox.peer and peer_index(sandbox.peer))


def _shared_addresses(sandboxes: Sequence[_Sandbox]) -> set[str]:
    holders = Counter(address for sandbox in sandboxes if sandbox.uid or sandbox.name.name
                      for address in sandbox.pod_addresses)
    return {address for address, count in holders.items() if count > 1}


def _without_abandoned(sandboxes: Sequence[_Sandbox], shared: set[str],
                       pids: Mapping[int, Sequence[str]]) -> list[_Sandbox]:
    """Leave out each sandbox without a process whose address the CNI has given away again."""
    return [sandbox for sandbox in sandboxes if sandbox.inode in pids or shared.isdisjoint(sandbox.pod_addresses)]


def _shows_names(node: NodeState) -> bool:
    pods = node.read(LOCAL_PODS)
    if any(pod.name or pod.uid for pod in pods):
        return any(pod.name for pod in pods)
    # A machine that has not joined yet has neither a kubelet nor anything that could be a pod.
    return has_kubelet() or not (pods or any(link.kind in PAIRS for link in node.read(NETWORK).links.values()))


LOCAL_PODS: Part[list[LocalPod]] = Part("local pods", "pods", read=lambda _node: read_pods(),
                                        from_json=lambda rows: [LocalPod(*row) for row in rows], unknown=[])
#: Whether a pod is not on the node if no ``LocalPod`` has its name.
SHOWS_NAMES: Part[bool] = Part("shows names", "names of pods", read=_shows_names, from_json=bool, unknown=False)
