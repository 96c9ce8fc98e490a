# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Pods of a workload. The input has no ReplicaSets, so the chain of owners is read from the Pods alone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterator

from ....module_utils.cluster.lenient import mappings_among, value_at
from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, labels_of
from ..manifests.templates import Workload

POD_NAME_LABEL, POD_INDEX_LABEL = "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"
#: These kinds name a ReplicaSet after themselves and the value of this label.
_HASH_LABELS = {"rollouts-pod-template-hash": "Rollout", "pod-template-hash": "Deployment"}
#: An archive of ``collect`` has no owner references. These labels tell the kind of the owner.
_OWNER_LABELS = {POD_NAME_LABEL: "StatefulSet", "pod-template-generation": "DaemonSet", "job-name": "Job",
                 **dict.fromkeys(_HASH_LABELS, "ReplicaSet")}
#: Controllers add these labels to those of the template.
CONTROLLER_LABELS = frozenset((*_OWNER_LABELS, POD_INDEX_LABEL, "controller-revision-hash"))


class Ownership:
    """The Pods of a cluster by their owners. ``documents``: the objects that are known to exist."""

    def __init__(self, pods: dict[ObjectKey, ApiObject], documents: Container[ObjectKey]) -> None:
        self._pods, self._documents = pods, documents
        self._by_name: dict[tuple[str, str], list[tuple[str, ObjectKey]]] = defaultdict(list)
        for key, pod in pods.items():
            for kind, name in _owners(key, pod):
                self._by_name[key.namespace, name].append((kind, key))

    def pods_of(self, key: ObjectKey, workload: Workload | None, exists: bool) -> list[ObjectKey]:
        """Return the Pods of a workload. ``exists``: the cluster is known to have it.

        A custom kind can run its pods through another workload of its name. The selector must then confirm it.
        """
        candidates = self._by_name.get((key.namespace, key.name), [])
        pods = [pod for kind, pod in candidates if kind == key.kind]
        if pods or workload is None:
            return pods
        return [pod for kind, pod in candidates
                if (not kind or (exists and key._replace(kind=kind) not in self._documents))
                and workload.selector.items() <= labels_of(self._pods[pod]).items()]


def controller_of(pod: ApiObject) -> ApiObject:
    """Return the reference to the owner that controls a Pod; empty if there is none."""
    owners = mappings_among(value_at(pod, "metadata", "ownerReferences"))
    return next((owner for owner in owners if owner.get("controller")), owners[0] if owners else {})


def has_owner_of_kind(pod: ApiObject, kind: str) -> bool:
    """Return whether a workload of a kind runs a Pod, directly or through a ReplicaSet."""
    return any(owner == kind for owner, _name in _owners(ObjectKey("Pod", "", pod["metadata"]["name"]), pod))


def _owners(key: ObjectKey, pod: ApiObject) -> Iterator[tuple[str, str]]:
    """Yield the kind and name of the owner of a Pod, and of the owner of that. An unknown kind is empty."""
    labels = labels_of(pod)
    if controller := controller_of(pod):
        kind, name = str(controller.get("kind")), str(controller.get("name"))
    else:
        kind = next((kind for label, kind in _OWNER_LABELS.items() if label in labels), "")
        name = key.name.rpartition("-")[0]
    yield kind, name
    parent, _hyphen, suffix = name.rpartition("-")
    if kind == "ReplicaSet" and suffix in labels.values():
        yield next((kind for label, kind in _HASH_LABELS.items() if labels.get(label) == suffix), ""), parent
