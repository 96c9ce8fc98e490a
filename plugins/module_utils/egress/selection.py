# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods of the cluster that the entries of ``egress_nat`` name."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..cluster.kinds import MissingKindError
from ..cluster.lenient import mappings_among
from ..felix.floating_ips.pod_directory import PodDirectory
from .entries import ANY_POD, EgressEntry, names_pods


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


def pod_selectors(entries: object) -> list[str]:
    """Return the keys ``from`` for which the option ``entries`` needs Pods. It need not be valid."""
    return list(dict.fromkeys(str(entry["from"]) for entry in mappings_among(entries) if names_pods(entry.get("from"))))


def selected_pods(directory: PodDirectory, selectors: Iterable[str]) -> dict[str, list[SelectedPod]]:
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


def pods_on_node(entries: Sequence[EgressEntry], selected: Mapping[str, Sequence[Any]], node: str,
                 cluster: str | None) -> dict[str, list[SelectedPod]]:
    """Return the pods of one node from the result of :func:`selected_pods`. Raises ``MissingKindError``."""
    for entry in entries:
        if entry.network is None and entry.source not in selected:
            source = f"cluster: {cluster} does not show" if cluster else "without cluster, nothing shows"
            raise MissingKindError(
                f"{entry.place}: from: {entry.source!r}: {source} which pods these are",
                "Export the Pods, too: kubectl get pods -A -o yaml",
                "If the API is the source, its option kinds must contain Pod, and its user needs the verb list for "
                "pods")
    return {selector: [pod for pod in map(SelectedPod._make, pods) if pod.node == node]
            for selector, pods in selected.items()}
