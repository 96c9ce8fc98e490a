# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the names with which entries select pods, and finds these pods in the objects of the cluster."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ..cluster.fields import is_name
from ..cluster.lenient import mappings_among
from .cluster_pods import ClusterPods

#: At the end of a pod's name: any rest.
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
    """Return whether a key is NAMESPACE/POD, which can end with ``*``. A namespace has neither dots nor colons."""
    namespace, _slash, pod = str(source).partition("/")
    example = f"{pod[:-1]}x" if pod.endswith(ANY_POD) else pod
    return is_name(namespace) and not {".", ":"} & {*namespace} and is_name(example)


def selects(selector: str, name: str) -> bool:
    """Return whether a selector means the pod with this NAMESPACE/NAME."""
    return name.startswith(selector[:-1]) if selector.endswith(ANY_POD) else name == selector


def pod_selectors(entries: object) -> list[str]:
    """Return the keys ``from`` for which the option ``entries`` needs Pods. It need not be valid."""
    return list(dict.fromkeys(str(entry["from"]) for entry in mappings_among(entries) if names_pods(entry.get("from"))))


def selected_pods(exported: ClusterPods, selectors: Iterable[str]) -> dict[str, list[SelectedPod]]:
    """Return the pods of each selector, which is left out if they are unknown."""
    by_namespace: dict[str, list[str]] = {}
    for name in sorted(exported.pods):
        by_namespace.setdefault(name.partition("/")[0], []).append(name)
    selected = {}
    for selector in selectors:
        namespace = selector.partition("/")[0]
        if exported.has_all_in(namespace):
            names = [name for name in by_namespace.get(namespace, ()) if selects(selector, name)]
            selected[selector] = [
                SelectedPod(name, pod.node, sorted(pod.addresses.values()), exported.uids.get(name, ""))
                for name in names if (pod := exported.find(name)).addresses]
    return selected
