# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the Pods of a cluster follow the changed workloads, as their controllers do."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import NamedTuple

from ....module_utils.cluster.lenient import mapping_in
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..manifests.manifests import Manifest, ObjectEdit
from ..manifests.objects import ApiObject, RejectedField, labels_of, spec_of
from ..manifests.store import ObjectStore
from ..manifests.templates import BUILT_IN, UnselectedTemplate, Workload, can_have_pods
from .new_pods import NewPods
from .ownership import Ownership, controller_of
from .replicas import Pods, Rollout
from .slice_controller import EXPORT_PODS, SliceController


class WorkloadChange(NamedTuple):
    """A workload whose Pods have followed its manifest."""

    edit: ObjectEdit
    #: None if the base lacks it, or if there is no base.
    old: Workload | None
    #: None if it is deleted.
    new: Workload | None
    old_pods: Pods
    #: The Services for which these Pods differ.
    services: list[ObjectKey]


class WorkloadController:
    """Replaces the Pods in a store. The Services there must be the final ones."""

    def __init__(self, store: ObjectStore, slices: SliceController, new_pods: NewPods, remarks: list[Remark],
                 notes: list[str]) -> None:
        self._store, self._slices, self._new_pods, self._remarks, self._notes = store, slices, new_pods, remarks, notes
        #: The manifests of the base and of the head.
        self._bodies: tuple[dict[ObjectKey, ApiObject | None], ...] = ({}, {})
        self._deleted: set[ObjectKey] = set()
        #: The nodes on which Pods have ended, by Service.
        self._vacated: dict[ObjectKey, set[str]] = defaultdict(set)

    def follow(self, edits: Sequence[ObjectEdit], unchanged: Sequence[Manifest]) -> list[WorkloadChange]:
        """Return the changes of the workloads among the edits. Those that end pods come first, to make room."""
        for manifest in unchanged:
            self._bodies[0][manifest.key] = self._bodies[1][manifest.key] = manifest.body
        for edit in sorted(edits, key=lambda edit: edit.new is not None):
            self._bodies[0][edit.key], self._bodies[1][edit.key] = edit.old, edit.new
        referring = [ObjectEdit(key, body["apiVersion"], file, body, body) for key, file, body, *_rest in unchanged
                     if self._workload(key, body, 0) != self._workload(key, body, 1)]
        ordered = sorted((*edits, *referring),
                         key=lambda edit: (edit.new is not None, spec_of(edit.new).get("replicas") != 0))
        return [change for edit in ordered if (change := self._follow(edit))]

    def _follow(self, edit: ObjectEdit) -> WorkloadChange | None:
        new = self._workload(edit.key, edit.new, 1)
        try:
            self._checked(new)
        except UnselectedTemplate:
            self._rejected(edit, new.labels if new else {})
            return None
        except RejectedField as rejection:
            self._unknown(edit, str(rejection))
            return None
        old = None
        # A mistake in the base has never reached the cluster.
        with suppress(RejectedField):
            old = None if edit.key in self._deleted else self._checked(self._workload(edit.key, edit.old, 0))
        if new is None and edit.new is not None:
            if old or (can_have_pods(None, edit.new) and self._ownership.pods_of(edit.key, None, False)):
                self._unknown(edit, "its manifest has no pod template")
            return None
        return self._follow_workload(edit, old, new)

    def _follow_workload(self, edit: ObjectEdit, old: Workload | None, new: Workload | None) -> WorkloadChange | None:
        workload = new or old
        if workload and workload.is_job:
            return WorkloadChange(edit, old, new, {}, [])
        pods = self._pods_of(edit.key, old, new)
        if not (workload or pods or edit.api_version == BUILT_IN):
            return None
        if not (old and new and old.outline == new.outline):
            if not self._slices.has_pods(edit.key.namespace):
                self._unknown(edit, "the cluster's objects lack the Pods", f". {EXPORT_PODS}", lacks_input=True)
                return None
            if not pods and (stray := self._stray_pod(edit.key.namespace, old, new)):
                self._unknown(edit, f"it is unknown whether it owns {stray.title}")
        return self._replace_pods(edit, old, new, pods)

    def _replace_pods(self, edit: ObjectEdit, old: Workload | None, new: Workload | None, pods: Pods) -> WorkloadChange:
        result: Pods = {}
        if new is None:
            self._deleted.add(edit.key)
        else:
            rollout = Rollout(edit.key, old, new, pods, self._new_pods)
            result = rollout.result(self._vacated_nodes(edit.key.namespace, new), self._store)
            if old is None and (lost := sorted(rollout.old_labels.keys() - new.labels.keys())):
                self._notes.append(f"The pods of {edit.key.title} count as losing the labels that its template lacks: "
                                   f"{', '.join(lost)}. If another program sets them, give the preview a base")
        for key in pods.keys() - result:
            for service in self._slices.services_selecting(key.namespace, labels_of(pods[key])):
                self._vacated[service].add(str(spec_of(pods[key]).get("nodeName")))
        services = []
        for key in {**pods, **result}:
            if pods.get(key) != result.get(key):
                self._store.replaced[key] = result.get(key)
                services += self._slices.services_of_pod(key.namespace, pods.get(key), result.get(key))
        return WorkloadChange(edit, old, new, pods, list(dict.fromkeys(services)))

    def _workload(self, key: ObjectKey, body: ApiObject | None, side: int) -> Workload | None:
        """Return the workload in a manifest. A Rollout can use the template of another one on the same side."""
        if body and (reference := mapping_in(spec_of(body), "workloadRef")):
            other = Workload.of(self._bodies[side].get(
                ObjectKey(str(reference.get("kind")), key.namespace, str(reference.get("name")))))
            return other and Workload(body, other.template)
        return Workload.of(body)

    @staticmethod
    def _checked(workload: Workload | None) -> Workload | None:
        if workload:
            workload.check()
        return workload

    def _pods_of(self, key: ObjectKey, old: Workload | None, new: Workload | None) -> Pods:
        if key in self._deleted or key.kind == "Pod":
            return {}
        keys = self._ownership.pods_of(key, old or new, old is not None)
        return {pod_key: pod for pod_key in keys if (pod := self._store.get(pod_key))}

    def _stray_pod(self, namespace: str, old: Workload | None, new: Workload | None) -> ObjectKey | None:
        """Return a Pod that a workload selects, if its owner is unknown or can be one that a custom kind has made."""
        workload = old or new
        if workload is None or workload.replicas == 0 or workload.is_pod:
            return None
        for pod in self._slices.old_pods.matching(namespace, workload.selector):
            key = ObjectKey("Pod", namespace, pod["metadata"]["name"])
            if self._store.get(key) and (not controller_of(pod) or (old and not old.is_built_in)):
                return key
        return None

    def _vacated_nodes(self, namespace: str, workload: Workload) -> set[str]:
        """Return the nodes of the ended pods whose Services the new pods of a workload get."""
        services = self._slices.services_selecting(namespace, workload.labels)
        return {node for service in services for node in self._vacated[service]}

    def _rejected(self, edit: ObjectEdit, labels: dict[str, str]) -> None:
        services = tuple(key.full_name for key in self._slices.services_selecting(edit.key.namespace, labels))
        self._remarks.append(Remark(
            RemarkLevel.WARNING, "its template does not match spec.selector",
            f"the API server rejects {edit.key.title}, because its selector does not match its template. No pod gets "
            "the new template", edit.key, edit.file, services))

    def _unknown(self, edit: ObjectEdit, text: str, advice: str = "", lacks_input: bool = False) -> None:
        self._remarks.append(Remark(RemarkLevel.UNKNOWN, text, f"the endpoints of its Services are unknown{advice}",
                                    edit.key, edit.file, lacks_input=lacks_input))

    @cached_property
    def _ownership(self) -> Ownership:
        return Ownership(self._store.original("Pod"), {key for key, body in self._bodies[0].items() if body})
