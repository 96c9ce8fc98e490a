# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the Pods of a cluster with the workloads of the base. An export has no workloads, so only Pods can tell."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.pods.cluster_pods import ClusterPods
from ...common.cluster.object_key import ObjectKey
from ..controllers.ownership import Ownership, controller_of, has_owner_of_kind
from ..controllers.pod_index import PodIndex
from ..controllers.replicas import Pods, active_pods, common_labels
from ..manifests.base import HELM_HOOK, Manifest
from ..manifests.manifests import ObjectEdit
from ..manifests.objects import ApiObject, RejectedField, annotations_of, labels_of, spec_of
from ..manifests.store import ObjectStore
from ..manifests.templates import CONTAINER_LISTS, Workload, declared_ports, is_transient


class _Running(NamedTuple):
    """A workload of the base, and the active Pods that the cluster has of it."""

    manifest: Manifest
    workload: Workload
    pods: Pods


class EarlierPods:
    """The Pods in a store, whose Services must be those of the base."""

    def __init__(self, store: ObjectStore, known_pods: ClusterPods, base: Sequence[Manifest]) -> None:
        self._store, self._index = store, PodIndex(store.original("Pod"))
        ownership = Ownership(store.original("Pod"), {manifest.key for manifest in base})
        self._scaled = {(manifest.key.namespace, str(value_at(manifest.body, "spec", "scaleTargetRef", "name")))
                        for manifest in base}
        self._owned = {manifest.key for manifest in base}
        self._running: dict[str, list[_Running]] = defaultdict(list)
        for manifest in base:
            workload = None if manifest.key.kind == "Pod" else Workload.of(manifest.body)
            keys = ownership.pods_of(manifest.key, workload, True)
            self._owned.update(keys)
            if workload and self.keeps_running(manifest.body) and known_pods.misses_none_in(manifest.key.namespace):
                pods = active_pods({key: store.original("Pod")[key] for key in keys})
                self._running[manifest.key.namespace].append(_Running(manifest, workload, pods))

    @staticmethod
    def keeps_running(body: ApiObject | None) -> bool:
        """Return whether a manifest is a valid workload or Pod, and neither a job nor a hook of Helm."""
        if workload := Workload.of(body):
            with suppress(RejectedField):
                workload.check()
                return not workload.is_job and HELM_HOOK not in annotations_of(body)
        return False

    @cached_property
    def differ(self) -> bool:
        """Whether the Pods show that the objects are older than the base."""
        return any(self._differs(running) for running in self._all())

    def edits(self) -> list[ObjectEdit]:
        """Return what makes the Pods those of the base. Call this only if the objects are known to be older."""
        edits = []
        for running in self._all():
            key, file, body = running.manifest[:3]
            old_labels = self._old_labels(running)
            if self._differs(running) or old_labels.keys() - running.workload.labels.keys():
                edits.append(ObjectEdit(key, body["apiVersion"], file, self._old_body(running, old_labels), body))
        return edits

    def leftovers(self) -> Pods:
        """Return the Pods that are left from a workload that was renamed or deleted.

        They have the selector of a missing workload, or share a Service of the base with one of its workloads.
        """
        pods = {}
        for running in self._all():
            if not running.pods and self._is_missing(running):
                pods.update(self._others(running.manifest.key.namespace, running.workload.selector))
        for key in (key for key in self._owned if key.kind == "Service"):
            service = self._store.get(key)
            if any(running.pods or self._is_missing(running) for running in self._selected(key, service)):
                for state in (service, self._store.original("Service").get(key)):
                    pods.update(self._others(key.namespace, _selector(state)))
        return pods

    def _all(self) -> Iterator[_Running]:
        return (running for of_namespace in self._running.values() for running in of_namespace)

    def _selected(self, key: ObjectKey, service: ApiObject | None) -> Iterator[_Running]:
        """Return the workloads whose template a Service selects, or some of the Pods that they select."""
        selector = _selector(service)
        labels = [labels_of(pod) for pod in self._index.matching(key.namespace, selector)]
        return (running for running in self._running.get(key.namespace, ())
                if (selector and selector.items() <= running.workload.labels.items())
                or any(running.workload.selector.items() <= of_pod.items() for of_pod in labels))

    def _others(self, namespace: str, selector: dict[str, Any]) -> Pods:
        pods = {ObjectKey("Pod", namespace, pod["metadata"]["name"]): pod
                for pod in self._index.matching(namespace, selector)}
        return {key: pod for key, pod in pods.items()
                if key not in self._owned and controller_of(pod) and not is_transient(pod)}

    def _differs(self, running: _Running) -> bool:
        workload, pods = running.workload, list(running.pods.values())
        if not pods:
            return workload.replicas != 0 and self._is_missing(running)
        if self._replicas(running) != workload.replicas or not any(_agrees(pod, workload) for pod in pods):
            return True
        return not self._written_labels.isdisjoint(
            (name, value) for name, value in common_labels(pods).items() if name not in workload.labels)

    def _is_missing(self, running: _Running) -> bool:
        """Return whether a workload without known Pods has none. A custom kind can own them in its own way."""
        workload, namespace = running.workload, running.manifest.key.namespace
        if workload.is_on_each_node and not any(workload.node_selector.items() <= labels_of(node).items()
                                                for node in self._store.current("Node").values()):
            return False
        return all(controller_of(pod) and (workload.is_built_in or has_owner_of_kind(pod, running.manifest.key.kind))
                   for pod in self._index.matching(namespace, workload.selector))

    def _replicas(self, running: _Running) -> int | None:
        """Return the number of replicas that the manifest had at the time of the export."""
        key = running.manifest.key
        if running.workload.replicas is None or (key.namespace, key.name) in self._scaled:
            return running.workload.replicas
        return len(running.pods)

    def _old_labels(self, running: _Running) -> dict[str, Any]:
        """Return the labels of the Pods that come from a template. One that a Service needs can be from an operator."""
        needed = self._selected_labels[running.manifest.key.namespace] - self._written_labels
        return {name: value for name, value in common_labels(list(running.pods.values())).items()
                if name in running.workload.labels or (name, value) not in needed}

    def _old_body(self, running: _Running, labels: dict[str, Any]) -> ApiObject | None:
        """Return the manifest from which the Pods come, as far as they show it."""
        if not running.pods:
            return None
        spec = _written_spec(next(iter(running.pods.values())), running.workload)
        template = {"metadata": {"labels": labels}, "spec": spec}
        return {**running.manifest.body, "spec": {**running.workload.spec, "selector": {"matchLabels": labels},
                                                  "replicas": self._replicas(running), "template": template}}

    @cached_property
    def _written_labels(self) -> set[tuple[str, Any]]:
        return {label for running in self._all() for label in running.workload.labels.items()}

    @cached_property
    def _selected_labels(self) -> dict[str, set[tuple[str, Any]]]:
        labels: dict[str, set[tuple[str, Any]]] = defaultdict(set)
        for key, service in self._store.current("Service").items():
            labels[key.namespace].update((name, str(value)) for name, value in _selector(service).items())
        return labels


def _selector(service: ApiObject | None) -> dict[str, Any]:
    return mapping_in(spec_of(service), "selector")


def _written_spec(pod: ApiObject, workload: Workload) -> ApiObject:
    """Return the spec of a Pod without its node, and without the containers that a webhook can have added."""
    spec, network = spec_of(pod), workload.network
    names = [container.get("name") for field in CONTAINER_LISTS for container in network[field]]
    containers = {field: [container for container in mappings_among(spec.get(field)) if container.get("name") in names]
                  for field in CONTAINER_LISTS}
    if not containers["containers"]:
        containers["containers"] = mappings_among(spec.get("containers"))
    return {"hostNetwork": spec.get("hostNetwork"), "nodeSelector": spec.get("nodeSelector"), **containers}


def _agrees(pod: ApiObject, workload: Workload) -> bool:
    """Return whether a Pod can come from a template. One of an archive has no containers to compare."""
    if not workload.labels.items() <= labels_of(pod).items():
        return False
    if "containers" not in spec_of(pod):
        return True
    spec = _written_spec(pod, workload)
    ports, written = ({str((port.get("name"), port.get("containerPort"), port["protocol"]))
                       for port in declared_ports(item)} for item in ({"spec": spec}, workload.template))
    has_nodes = not workload.is_on_each_node or mapping_in(spec, "nodeSelector") == workload.node_selector
    return ports == written and bool(spec["hostNetwork"]) == workload.network["hostNetwork"] and has_nodes
