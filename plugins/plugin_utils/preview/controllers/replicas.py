# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the Pods that one workload has when its rollout has ended."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import count

from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.store import ObjectStore
from ..manifests.templates import CONTAINER_LISTS, Workload
from .hints import is_ready
from .new_pods import NewPods
from .ownership import CONTROLLER_LABELS, POD_INDEX_LABEL, POD_NAME_LABEL

Pods = dict[ObjectKey, ApiObject]
#: More new pods of one workload would show nothing else.
_MAX_NEW_PODS = 1000
#: These labels get another value with each change of the template. Argo updates the Services that select its own.
_REVISION_LABELS = ("pod-template-hash", "controller-revision-hash")


class Rollout:
    """The change of one workload. ``old``: its manifest in the base, if that is known. ``pods``: those that it has."""

    def __init__(self, key: ObjectKey, old: Workload | None, new: Workload, pods: Pods, new_pods: NewPods) -> None:
        self._key, self._old, self._new, self._pods, self._new_pods = key, old, new, pods, new_pods
        self._active = active_pods(pods)
        self._owners = [{"kind": key.kind, "name": key.name, "controller": True}]
        #: The labels that come from the previous template. Others are those of controllers and webhooks.
        self.old_labels = old.labels if old else common_labels(list(self._active.values()))

    def result(self, vacated_nodes: set[str], store: ObjectStore) -> Pods:
        """Return the Pods. New ones prefer the nodes of the pods that they replace, and get names that are free."""
        if self._old and self._old.outline == self._new.outline:
            return {key: self._followed(key, pod) for key, pod in self._pods.items()}
        if self._new.is_on_each_node:
            kept, nodes = self._on_each_node()
        else:
            kept = self._kept()
            nodes = self._spread(kept, vacated_nodes)
        ending = [key for key in self._pods if key not in self._active] if kept else []
        pods = {key: self._followed(key, self._pods[key]) for key in (*kept, *ending)}
        for (key, labels), node in zip(self._new_identities(kept, store), nodes):
            metadata = {"name": key.name, "namespace": key.namespace, "labels": {**self._new.labels, **labels},
                        "ownerReferences": self._owners}
            pods[key] = self._new_pods.started(key, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata,
                                                     "spec": {**self._new.network, "nodeName": node}})
        return pods

    @property
    def _wanted(self) -> int:
        """The number of pods. That of the cluster, where an autoscaler can set it, stays unless it is changed."""
        replicas = self._new.replicas
        is_same = self._old.replicas == replicas if self._old else replicas is None
        if is_same and self._active:
            return len(self._active)
        if replicas is None:
            # All tools remove the field, and the API server then sets its default.
            return 0 if is_same and self._old else 1
        return min(replicas, len(self._active) + _MAX_NEW_PODS)

    def _allowed_nodes(self) -> list[str]:
        name = _node(self._new.template)
        return [name] if name else self._new_pods.nodes_for(self._new.node_selector)

    def _on_each_node(self) -> tuple[list[ObjectKey], list[str]]:
        """Return the pods that stay, and the nodes that get one. Taints can be why an allowed node has none now."""
        allowed = self._allowed_nodes()
        kept = [key for key, pod in self._active.items() if _node(pod) in allowed or allowed == [""]]
        settled = {_node(pod) for pod in self._active.values()}
        if self._active:
            template = self._old.template if self._old else next(iter(self._active.values()))
            settled.update(self._new_pods.nodes_for(mapping_in(spec_of(template), "nodeSelector")))
        return kept, [node for node in allowed if node not in settled]

    def _kept(self) -> list[ObjectKey]:
        """Return the pods that stay. A ReplicaSet first ends those that are not ready, or share their node."""
        if self._new.first_ordinal is not None:
            names = set(self._numbered_names())
            return [key for key in self._active if key.name in names]
        on_node: Counter[str] = Counter()
        ranks = {}
        for key, pod in sorted(self._active.items(), key=lambda pair: not is_ready(pair[1])):
            on_node[_node(pod)] += 1
            ranks[key] = not is_ready(pod), on_node[_node(pod)]
        return sorted(ranks, key=ranks.__getitem__)[:self._wanted]

    def _spread(self, kept: list[ObjectKey], vacated_nodes: set[str]) -> list[str]:
        """Return the node of each new pod: one with the fewest pods of this workload."""
        on_node = Counter(_node(self._active[key]) for key in kept)
        allowed = self._allowed_nodes() if self._wanted > len(kept) else []
        nodes = []
        for _replica in range(self._wanted - len(kept) if allowed else 0):
            nodes.append(min(allowed, key=lambda node: (on_node[node], node not in vacated_nodes)))
            on_node[nodes[-1]] += 1
        return nodes

    def _numbered_names(self) -> list[str]:
        first = self._new.first_ordinal or 0
        return [f"{self._key.name}-{ordinal}" for ordinal in range(first, first + self._wanted)]

    def _new_identities(self, kept: list[ObjectKey], store: ObjectStore) -> Iterator[tuple[ObjectKey, dict[str, str]]]:
        """Yield the key of each new pod, and the labels that only this pod has."""
        keys = (ObjectKey("Pod", self._key.namespace, f"{self._key.name}-new-{number}") for number in count(1))
        free_keys = (key for key in keys if not store.get(key))
        if self._new.is_pod:
            yield self._key, {}
        elif self._new.first_ordinal is None:
            yield from ((key, {}) for key in free_keys)
        else:
            names = {key.name for key in kept}
            for name, free_key in zip((name for name in self._numbered_names() if name not in names), free_keys):
                key = free_key._replace(name=name)
                labels = {POD_NAME_LABEL: name, POD_INDEX_LABEL: name.rpartition("-")[2]}
                yield free_key if store.get(key) and key not in self._pods else key, labels

    def _followed(self, key: ObjectKey, pod: ApiObject) -> ApiObject:
        """Return a Pod with the new template. It keeps its node and address, so that only the change is seen."""
        old, new = self._old, self._new
        labels, spec, metadata = labels_of(pod), spec_of(pod), pod["metadata"]
        if self.old_labels != new.labels:
            labels = {**{name: value for name, value in labels.items() if name not in self.old_labels}, **new.labels}
        if old and old.template != new.template:
            labels = {**labels, **{name: "new" for name in _REVISION_LABELS if name in labels.keys() - new.labels}}
            # The name of its ReplicaSet no longer leads to the workload.
            metadata = {**metadata, "ownerReferences": self._owners}
        if old is None or old.network != new.network:
            spec = {**spec, **new.network, **self._with_injected(spec)}
        followed = {**pod, "metadata": {**metadata, "labels": labels}, "spec": spec}
        if bool(spec.get("hostNetwork")) != bool(spec_of(pod).get("hostNetwork")):
            return self._new_pods.started(key, followed)
        return followed

    def _with_injected(self, spec: ApiObject) -> ApiObject:
        """Return the new containers, and those that a webhook has added. Only the base tells which these are."""
        if self._old is None:
            return {}
        networks = self._old.network, self._new.network
        names = [container.get("name") for network in networks for field in CONTAINER_LISTS
                 for container in network[field]]
        return {field: [*networks[1][field], *(container for container in mappings_among(spec.get(field))
                                               if container.get("name") not in names)] for field in CONTAINER_LISTS}


def active_pods(pods: Pods) -> Pods:
    """Return the Pods that count as replicas: they have not ended, and are not being deleted."""
    return {key: pod for key, pod in pods.items() if not pod["metadata"].get("deletionTimestamp")
            and value_at(pod, "status", "phase") not in ("Succeeded", "Failed")}


def _node(pod: ApiObject) -> str:
    return str(spec_of(pod).get("nodeName") or "")


def common_labels(pods: list[ApiObject]) -> dict[str, str]:
    """Return the labels that can be those of a template: all pods have them with one value."""
    return {name: value for pod in pods[:1] for name, value in labels_of(pod).items()
            if name not in CONTROLLER_LABELS and all(labels_of(other).get(name) == value for other in pods)}
