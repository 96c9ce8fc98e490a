# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the controllers of a cluster after its objects have changed: first those of the Pods, then of the slices."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ....module_utils.pods.cluster_pods import ClusterPods
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..controllers.endpoints import pod_addresses
from ..controllers.mirroring import check_endpoints, is_endpoints, mirrored_slices
from ..controllers.new_pods import NewPods
from ..controllers.slice_controller import SliceController
from ..controllers.workloads import WorkloadChange, WorkloadController
from ..manifests.manifests import Manifest, ObjectEdit
from ..manifests.objects import ApiObject, RejectedField, labels_of
from ..manifests.store import ObjectStore, service_of, slices_by_service
from ..remarks.policies import PodChange
from ..remarks.service_remarks import ServiceReview, ServiceState
from ..remarks.workload_remarks import workload_remarks


class Effect(NamedTuple):
    """What the controllers have made of a Pod, a workload or an Endpoints object."""

    edit: ObjectEdit
    is_new: bool
    services: list[ObjectKey]


class Controllers:
    """Updates the Pods and slices in a store."""

    def __init__(self, store: ObjectStore, known_pods: ClusterPods, remarks: list[Remark], notes: list[str]) -> None:
        self._store, self._remarks = store, remarks
        self.slices, self.new_pods = SliceController(store, known_pods, notes), NewPods(store, notes)
        self._workloads = WorkloadController(store, self.slices, self.new_pods, remarks, notes)
        #: The pods of each edit that ``run`` has followed.
        self.pod_changes: list[PodChange] = []

    def run(self, edits: Sequence[ObjectEdit], unchanged: Sequence[Manifest], applied: dict[ObjectKey, str],
            deleted: set[ObjectKey]) -> list[Effect]:
        """Return the effects of the edits that controllers act on. ``applied``: the file of each applied object.

        Raises ``ClusterFileError`` if a changed Service needs Pods that the input lacks.
        """
        others = [edit for edit in edits if not edit.is_evaluated]
        workloads = self._workloads.follow(others, unchanged)
        effects = list(self._of_pods(edits))
        self.pod_changes = [*_edited_pods(edits), *filter(None, map(self._pod_change, workloads))]
        effects += [Effect(change.edit, not (change.old or change.old_pods), change.services) for change in workloads]
        of_pods = {key: effect.edit.file for effect in effects for key in effect.services}
        files = {**of_pods, **{key: file for key, file in applied.items() if key.kind == "Service"}}
        for key, file in files.items():
            self.slices.update(key, file, key in deleted or key in of_pods)
        effects += self._mirror(others, unchanged, files)
        self._remarks += workload_remarks(workloads, self._store, self.slices)
        self._remarks += self._review({**dict(_edited_services(edits)), **files}, workloads)
        self._forget_unused_placeholders(edits)
        return effects

    def _pod_change(self, change: WorkloadChange) -> PodChange | None:
        """Return a Pod that stays, because it has the labels that others add. Otherwise, return the templates."""
        for key, pod in change.old_pods.items():
            if followed := self._store.get(key):
                return PodChange(change.edit, pod, followed)
        return PodChange(change.edit, change.old.template, change.new.template) if change.old and change.new else None

    def _of_pods(self, edits: Sequence[ObjectEdit]) -> Iterator[Effect]:
        """Yield the effects of the manifests of Pods. One with floating IPs can be new in an input without Pods."""
        for edit in edits:
            if edit.is_evaluated and edit.key.kind == "Pod" and (edit.old or self.slices.has_pods(edit.key.namespace)):
                yield Effect(edit, not edit.old, self.slices.services_of_pod(edit.key.namespace, edit.old, edit.new))

    def _mirror(self, edits: Sequence[ObjectEdit], unchanged: Sequence[Manifest],
                services: Iterable[ObjectKey]) -> Iterator[Effect]:
        """Mirror the changed Endpoints objects, and the unchanged ones of changed Services."""
        known = {manifest.key: manifest for manifest in unchanged if is_endpoints(manifest.body)}
        for key in services:
            if (manifest := known.get(key._replace(kind="Endpoints"))) and not self.slices.is_mirrored(key):
                self._mirror_one(ObjectEdit(manifest.key, "v1", manifest.file, None, manifest.body))
        for edit in sorted(edits, key=lambda edit: edit.new is not None):
            key = edit.key._replace(kind="Service")
            if is_endpoints(edit.new or edit.old) and self._mirror_one(edit):
                yield Effect(edit, edit.old is None and key not in self._store.original("Service"), [key])

    def _mirror_one(self, edit: ObjectEdit) -> bool:
        """Return whether the object is valid. If neither manifest has subsets, another program writes them."""
        key = edit.key._replace(kind="Service")
        try:
            if edit.new:
                check_endpoints(edit.new)
        except RejectedField as rejection:
            self._remarks.append(Remark(RemarkLevel.UNKNOWN, str(rejection), "the endpoints of its Service are unknown",
                                        edit.key, edit.file))
            return False
        if edit.new is None or any(body.get("subsets") for body in (edit.old or {}, edit.new)):
            self.slices.mirror(key, mirrored_slices(key, self._store.get(key), edit.new))
        return True

    def _review(self, files: dict[ObjectKey, str], changes: list[WorkloadChange]) -> Iterator[Remark]:
        workloads = defaultdict(list)
        for change in changes:
            for key in change.services or self._joined_by_job(change):
                workloads[key].append(change)
                files.setdefault(key, change.edit.file)
        if not files:
            return
        before = slices_by_service({**self._store.original("EndpointSlice"), **self.slices.baseline})
        after = slices_by_service(self._store.current("EndpointSlice"))
        for key, file in files.items():
            old = ServiceState(self._store.original("Service").get(key), before.get(key, {}).values())
            new = ServiceState(self._store.get(key), after.get(key, {}).values())
            yield from ServiceReview(key, file, old, new, self.slices, workloads[key]).remarks()

    def _joined_by_job(self, change: WorkloadChange) -> list[ObjectKey]:
        if change.new is None or not change.new.is_job:
            return []
        return self.slices.services_of_pod(change.edit.key.namespace, change.old and change.old.template,
                                           change.new.template)

    def _forget_unused_placeholders(self, edits: Sequence[ObjectEdit]) -> None:
        """Forget the addresses of the new pods that are in no rule."""
        with_floating_ips = {edit.key for edit in edits if edit.is_evaluated}
        for key, pod in self._store.replaced.items():
            if key.kind == "Pod" and pod and key not in with_floating_ips and not self._is_selected(key, pod):
                for address in pod_addresses(pod):
                    self.new_pods.placeholders.pop(address, None)

    def _is_selected(self, key: ObjectKey, pod: ApiObject) -> bool:
        return bool(self.slices.services_selecting(key.namespace, labels_of(pod)))


def _edited_pods(edits: Sequence[ObjectEdit]) -> Iterator[PodChange]:
    for edit in edits:
        if edit.is_evaluated and edit.key.kind == "Pod" and edit.old and edit.new:
            yield PodChange(edit, edit.old, edit.new)


def _edited_services(edits: Sequence[ObjectEdit]) -> Iterator[tuple[ObjectKey, str]]:
    """Yield each Service that is edited itself, or whose endpoints are, with the file."""
    for edit in edits:
        if is_endpoints(edit.new or edit.old) or (edit.is_evaluated and edit.key.kind == "Service"):
            yield edit.key._replace(kind="Service"), edit.file
        elif edit.is_evaluated and edit.key.kind == "EndpointSlice" and (key := service_of(edit.key, edit.old)):
            yield key, edit.file
