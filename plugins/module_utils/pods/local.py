# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the pods of this node. Only a network namespace with a link to the node proves that a pod exists."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.interfaces import global_addresses, namespace_cookie
from ..netfilter.kernel.namespaces import in_pods, pids_by_namespace, pod_uid
from ..netfilter.kernel.routes import PAIRS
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
    uid: str = ""
    name: PodName = PodName("", "", 0)

    @property
    def is_complete(self) -> bool:
        """Whether the CNI is done with it: it has left its result, or the first process runs."""
        return bool(self.name.addresses or (self.name.name and self.uid and self.on_link))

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
    """Reads the pods again and again. A pod with a name and an address is read only once."""

    def __init__(self) -> None:
        self._cache = CniCache()
        self._complete: dict[int, _Sandbox] = {}
        #: Whether the cache of the CNI had all pods at the last read. It will then also have the next one.
        self.has_all_in_cache = False

    def forget(self) -> None:
        """Read all pods the next time. Call this whenever one may have ended."""
        self._complete = {}

    def read(self) -> list[LocalPod]:
        """Return the pods, the newest named one last. Raises ``NetfilterError``."""
        try:
            new = in_pods(bool, _read_sandbox, self._complete)
            pids = pids_by_namespace() if new else {}
            sandboxes = [*self._complete.values(), *self._with_names(new, pids)]
        except OSError as error:
            raise NetfilterError(f"the pods of the node could not be found: {error.strerror or error}") from None
        self._complete = {sandbox.inode: sandbox for sandbox in sandboxes if sandbox.is_complete}
        self.has_all_in_cache = bool(sandboxes) and all(sandbox.name.addresses for sandbox in sandboxes)
        if shared := _shared_addresses(sandboxes):
            sandboxes = _without_abandoned(sandboxes, shared, pids or pids_by_namespace())
        return [LocalPod(sandbox.cookie, sandbox.uid or sandbox.name.uid, sandbox.pod_addresses, sandbox.name.name)
                for sandbox in sorted(sandboxes, key=lambda sandbox: (sandbox.name.created, sandbox.cookie))]

    def _with_names(self, sandboxes: Sequence[_Sandbox], pids: Mapping[int, Sequence[str]]) -> list[_Sandbox]:
        if not sandboxes:
            return []
        # A process of the node can have entered a namespace, and the node itself can be a pod.
        foreign = ("", pod_uid("self"))
        uids = {inode: next((uid for uid in map(pod_uid, pids.get(inode, ())) if uid not in foreign), "")
                for inode in (sandbox.inode for sandbox in sandboxes)}
        cached = self._cache.names()
        logged = names_in_logs({uid for inode, uid in uids.items() if uid and inode not in cached})
        return [sandbox._replace(uid=uids[sandbox.inode],
                                 name=cached.get(sandbox.inode) or logged.get(uids[sandbox.inode], sandbox.name))
                for sandbox in sandboxes]


def _read_sandbox(namespace: int, addresses: list[str]) -> _Sandbox:
    return _Sandbox(os.fstat(namespace).st_ino, namespace_cookie(), addresses, global_addresses(POD_LINK))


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


LOCAL_PODS: Part[list[LocalPod]] = Part("local pods", "pods", read=lambda _node: PodReader().read(),
                                        from_json=lambda rows: [LocalPod(*row) for row in rows], unknown=[])
#: Whether a pod is not on the node if no ``LocalPod`` has its name.
SHOWS_NAMES: Part[bool] = Part("shows names", "names of pods", read=_shows_names, from_json=bool, unknown=False)
