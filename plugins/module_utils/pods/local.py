# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which addresses the selected pods have on this node. An entry must never pass to the next pod at an address.

Objects can be old, so the node has the last word:

==================================================  ==============================================================
the node shows                                      the pod has
==================================================  ==============================================================
a pod with its UID in the cgroup                    the addresses of that pod, which are new after a reboot
a pod with another UID at its address               none
a pod without a UID at its address                  that address, if the network namespace is bound to it
other pods, and none at its address                 none
no pod at all, as if it could not see them          its address, if that state is bound to it
==================================================  ==============================================================

Runs and the follower bind what they see, in a runtime file. The node agent with stored objects binds nothing. If the
objects have the pod's UID, the first binding is final.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..cluster.inside import ClusterAddresses
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.interfaces import local_addresses, namespace_cookie
from ..netfilter.kernel.namespaces import in_pods, pids_by_namespace, pod_uid
from ..node_state.part import Part
from ..runtime_files import read_runtime_file
from .selection import SelectedPod

RECORD = "egress-pods"
#: Those of ended pods are kept, so that an old export does not bind them again.
_MOST_BINDINGS = 5000


class LocalPod(NamedTuple):
    """A network namespace with a link to the node."""

    cookie: int
    #: Empty if no cgroup tells.
    uid: str
    addresses: Sequence[str]


def read_local_pods() -> list[LocalPod]:
    """Return the pods of this node. Raises ``NetfilterError``."""
    try:
        namespaces = in_pods(bool, lambda namespace, addresses: (os.fstat(namespace).st_ino, namespace_cookie(),
                                                                 addresses))
    except OSError as error:
        raise NetfilterError(f"the pods of the node could not be found: {error.strerror or error}") from None
    # A process of the node can have entered a namespace, and the node itself can be a pod.
    pids, foreign = pids_by_namespace(), ("", pod_uid("self"))
    return [LocalPod(cookie, next((uid for uid in map(pod_uid, pids.get(inode, ())) if uid not in foreign), ""), own)
            for inode, cookie, own in namespaces]


LOCAL_PODS: Part[list[LocalPod]] = Part("local pods", "pods", read=lambda _node: read_local_pods(),
                                        from_json=lambda rows: [LocalPod(*row) for row in rows], unknown=[])


class PodResolver:
    """Compares selected pods with those of the node."""

    def __init__(self, local: Iterable[LocalPod], inside: ClusterAddresses, bindings: Mapping[str, int],
                 may_bind: bool) -> None:
        """``bindings``: the cookie of a namespace by ``SelectedPod.key``; 0 if no pod was visible."""
        self._inside, self._may_bind, self.bindings = inside, may_bind, dict(bindings)
        # An abandoned sandbox has no UID, and must not hide the pod that has its address now.
        pods = sorted(local, key=lambda pod: (bool(pod.uid), pod.cookie))
        self._by_address = {address: pod for pod in pods for address in pod.addresses}
        self._by_uid = {pod.uid: pod for pod in pods if pod.uid}

    def addresses_of(self, pod: SelectedPod) -> list[str]:
        """Return the addresses that a pod has now; none if it is gone."""
        own = self._by_uid.get(pod.uid)
        return self._of_identified(pod, own) if own else self._of_bound(pod)

    def _of_identified(self, pod: SelectedPod, own: LocalPod) -> list[str]:
        if set(pod.addresses) <= set(own.addresses):
            return list(pod.addresses)
        if present := list(filter(self._inside.has_pod, own.addresses)):
            return present
        # A virtual machine has taken the address out of the namespace.
        return [address for address in pod.addresses if self._by_address.get(address, own) is own]

    def _of_bound(self, pod: SelectedPod) -> list[str]:
        holder = next(filter(None, map(self._by_address.get, pod.addresses)), None)
        if (holder is None and self._by_address) or (holder and holder.uid and pod.uid):
            return []
        cookie = holder.cookie if holder else 0
        if self._may_bind and not (pod.uid and self.bindings.get(pod.key)):
            self.bindings[pod.key] = cookie
        if self.bindings.get(pod.key) != cookie:
            return []
        return [address for address in pod.addresses if self._by_address.get(address) is holder]


def read_bindings() -> Mapping[str, int]:
    """Return the bindings of earlier runs since the node has started."""
    bindings: Mapping[str, int] = read_runtime_file(RECORD).get("bindings", {})
    return bindings


def new_record(sources: Mapping[str, Sequence[str]], pods: Iterable[SelectedPod], bindings: Mapping[str, int],
               inside: ClusterAddresses, addresses: Mapping[str, bool]) -> dict[str, Any]:
    """Return on what the rules depend. ``sources``: the result of ``addresses_of`` by ``SelectedPod.key``.

    ``addresses``: those of the entries, each with whether the node has it.
    """
    if not (sources or addresses):
        return {}
    newest = sorted(bindings.items(), key=lambda binding: binding[0] in sources)[-_MOST_BINDINGS:]
    return {"sources": sources, "pods": list(pods), "bindings": dict(newest), "addresses": addresses,
            "networks": inside.pods}


def has_changed() -> bool:
    """Return whether the last options would now give other rules. Raises ``NetfilterError``."""
    record = read_runtime_file(RECORD)
    if not record:
        return False
    own: Collection[str] = local_addresses()
    if any((address in own) != had for address, had in record["addresses"].items()):
        return True
    if not record["pods"]:
        return False
    resolver = PodResolver(read_local_pods(), ClusterAddresses(record["networks"]), record["bindings"], may_bind=False)
    pods = map(SelectedPod._make, record["pods"])
    return any(resolver.addresses_of(pod) != record["sources"][pod.key] for pod in pods)
