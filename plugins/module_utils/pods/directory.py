# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The pod directory: which addresses the pods with some name have on this node.

An entry must never pass to the next pod at an address, and objects can be old. So the node has the last word. A pod
whose name it shows needs no object. For each other pod that the objects have on this node:

==================================================  ==============================================================
the node shows                                      the pod has
==================================================  ==============================================================
a pod with its UID in the cgroup                    the addresses of that pod, which are new after a reboot
a pod with a name or another UID at its address     none
a pod without either at its address                 that address, if the network namespace is bound to it
other pods, and none at its address                 none
no pod at all, as if it could not see them          its address, if that state is bound to it
==================================================  ==============================================================

Runs bind what they see, in a runtime file. The node agent binds nothing. If the objects have the pod's UID, the first
binding is final.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from difflib import get_close_matches
from enum import Enum, auto

from .local import LocalPod
from .selection import SelectedPod, selects


class Binding(Enum):
    """Which exported pods are taken to be the nameless pod at their address."""

    #: For the node agent: only those that a run has bound.
    NONE = auto()
    #: For an audit: also those that no run has seen.
    UNSEEN = auto()
    #: For a run: also those without a UID, whose objects cannot show that they were created again.
    WITHOUT_UID = auto()


class PodDirectory:
    """The pods of a node at one moment."""

    def __init__(self, local: Sequence[LocalPod], bindings: Mapping[str, int], binding: Binding = Binding.NONE) -> None:
        """``bindings``: the cookie of a namespace by ``SelectedPod.key``; 0 if no pod was visible."""
        self._binding, self.bindings = binding, dict(bindings)
        self._named = [pod for pod in local if pod.name]
        # An abandoned sandbox has no UID, and must not hide the pod that has its address now.
        pods = sorted(local, key=lambda pod: (bool(pod.uid or pod.name), pod.cookie))
        self._by_address = {address: pod for pod in pods for address in pod.addresses}
        self._by_uid = {pod.uid: pod for pod in pods if pod.uid}

    def addresses_of(self, selector: str, exported: Iterable[SelectedPod] = ()) -> list[str]:
        """Return the addresses of the selected pods, those of the newest one first.

        ``exported``: the selected pods that the objects have on this node.
        """
        named = (pod.addresses for pod in reversed(self._named) if selects(selector, pod.name))
        return list(dict.fromkeys(address for own in (*named, *map(self._of_exported, exported)) for address in own))

    def name_at(self, address: str) -> str | None:
        """Return the name of the pod with an address. It is empty if it is unknown, and None without such a pod."""
        return self._by_address[address].name if address in self._by_address else None

    def similar_name(self, selector: str) -> str:
        """Return the name of a pod that a misspelled selector could mean; empty if there is none."""
        wanted = selector.removesuffix("*")
        names = {pod.name[:len(wanted)] if wanted != selector else pod.name: pod.name for pod in self._named}
        return next((names[match] for match in get_close_matches(wanted, names, 1)), "")

    def _of_exported(self, pod: SelectedPod) -> Sequence[str]:
        own = self._by_uid.get(pod.uid)
        if own is None:
            return self._of_bound(pod)
        if own.name and own.addresses:
            return ()
        if own.addresses:
            return pod.addresses if set(pod.addresses) <= set(own.addresses) else own.addresses
        # A virtual machine has taken the address out of the namespace.
        return [address for address in pod.addresses if address not in self._by_address]

    def _of_bound(self, pod: SelectedPod) -> list[str]:
        holder = next(filter(None, map(self._by_address.get, pod.addresses)), None)
        if holder is None and (self._by_address or self._named):
            return []
        if holder and (holder.name or (holder.uid and pod.uid)):
            return []
        if not self._bind(pod, holder.cookie if holder else 0):
            return []
        return [address for address in pod.addresses if self._by_address.get(address) is holder]

    def _bind(self, pod: SelectedPod, cookie: int) -> bool:
        """Bind a pod to a namespace if that is allowed. Return whether it is bound to it."""
        is_final = self.bindings.get(pod.key) and (pod.uid or self._binding == Binding.UNSEEN)
        if self._binding != Binding.NONE and not is_final:
            self.bindings[pod.key] = cookie
        return self.bindings.get(pod.key) == cookie
