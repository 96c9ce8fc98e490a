# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods of the cluster that the entries of ``egress_nat`` name."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ..cluster.fields import is_name
from ..cluster.lenient import mappings_among
from .cluster_pods import ClusterPods

#: In place of a pod's name: all pods of the namespace.
ANY_POD = "*"


class SelectedPod(NamedTuple):
    """A running pod with its own network, as the cluster's objects have it."""

    name: str
    node: str
    addresses: Sequence[str]
    #: Empty if it is unknown.
    uid: str

    @property
    def key(self) -> str:
        """A text that changes if the pod is created again, or gets another address."""
        return " ".join([self.name, self.uid, *self.addresses])


def names_pods(source: object) -> bool:
    """Return whether the key ``from`` is NAMESPACE/POD or NAMESPACE/*. A namespace has neither dots nor colons."""
    namespace, _slash, pod = str(source).partition("/")
    return is_name(namespace) and not {".", ":"} & {*namespace} and (pod == ANY_POD or is_name(pod))


def pod_selectors(entries: object) -> list[str]:
    """Return the keys ``from`` for which the option ``entries`` needs Pods. It need not be valid."""
    return list(dict.fromkeys(str(entry["from"]) for entry in mappings_among(entries) if names_pods(entry.get("from"))))


def selected_pods(directory: ClusterPods, selectors: Iterable[str]) -> dict[str, list[SelectedPod]]:
    """Return the pods of each selector, which is left out if they are unknown."""
    by_namespace: dict[str, list[str]] = {}
    for name in sorted(directory.pods):
        by_namespace.setdefault(name.partition("/")[0], []).append(name)
    selected = {}
    for selector in selectors:
        namespace, _slash, pod_name = selector.partition("/")
        if directory.has_all_in(namespace):
            names = by_namespace.get(namespace, ()) if pod_name == ANY_POD else [selector]
            selected[selector] = [
                SelectedPod(name, pod.node, sorted(pod.addresses.values()), directory.uids.get(name, ""))
                for name in names if (pod := directory.find(name)).addresses]
    return selected
