# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the objects that a cluster would have after manifests are deleted and applied."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import Enum
from functools import cached_property
from typing import Any, NamedTuple

from ....module_utils.cluster.calico_locks import CALICO_V1, CALICO_V3
from ....module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION
from ....module_utils.cluster.kinds import CALICO_KINDS, kinds_read, markers
from ....module_utils.cluster.lenient import value_at
from ....module_utils.pods.cluster_pods import ClusterPods
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from ..apply.allocation import Allocator
from ..apply.apply import claimed_values, content_of, kept_fields, requested_objects
from ..apply.other_kinds import stored_object
from ..apply.services import stored_service
from ..apply.tools import Tool
from ..apply.traffic import ServiceFrontends
from ..apply.worst import ToolComparison, ToolRun, comparable
from ..controllers.endpoints import MANAGED_BY, SLICE_CONTROLLER
from ..controllers.hints import ZONE_LABEL
from ..manifests.manifests import Manifest, Manifests, ObjectEdit
from ..manifests.objects import NAMESPACED_KINDS, ApiObject, RejectedField, annotations_of, is_calico_kind, labels_of
from ..manifests.sources import source_remarks
from ..manifests.store import ObjectStore, service_of
from ..remarks.policies import policy_remarks
from ..remarks.references import reference_remarks, referring_objects
from ..remarks.unevaluated import open_remarks
from .controllers import Controllers


class ChangeAction(str, Enum):
    """What a manifest does to its object."""

    CREATED = "created"
    CHANGED = "changed"
    UNCHANGED = "unchanged"
    DELETED = "deleted"


class ProposedChange(NamedTuple):
    """The effect of one manifest on the objects."""

    kind: str
    namespace: str
    name: str
    file: str
    action: ChangeAction
    #: ``namespace/name`` of the Services whose rules it can change. Empty for options that apply to all of them.
    services: tuple[str, ...]


class Proposal(NamedTuple):
    """The objects of a cluster without and with the manifests. The lists share objects, so do not modify these."""

    before: list[Any]
    after: list[Any]
    #: The deletions, and then the applied manifests.
    changes: list[ProposedChange]
    #: What each address or node port stands for that is not allocated yet, such as "the cluster IP of default/shop".
    placeholders: dict[str, str]
    #: Such as ``Deployment default/web (file)``.
    not_evaluated: list[str]
    notes: list[str]
    remarks: list[Remark]


def apply_manifests(items: list[Any], manifests: Manifests, tools: Sequence[Tool]) -> Proposal:
    """Return the objects of a cluster without and with the manifests. Deletions come first.

    ``items``: the unreduced objects, which are not modified. Where the ``tools`` differ, each object is as the worst of
    them leaves it. Raises ``ClusterFileError`` if the API server would reject a manifest from each tool, or if Pods are
    needed and missing.
    """
    first = _Proposer(items, manifests, tools, {})
    proposal = first.run()
    if not first.disputed:
        return proposal
    runs = {tools[0]: ToolRun(ServiceFrontends(proposal.before), ServiceFrontends(proposal.after), first.rejections)}
    for tool in tools[1:]:
        proposer = _Proposer(items, manifests, [tool, *tools], {})
        proposal = proposer.run()
        runs[tool] = ToolRun(ServiceFrontends(proposal.before), ServiceFrontends(proposal.after), proposer.rejections)
    for key, manifest in first.disputed.items():
        if all(key in run.rejections for run in runs.values()):
            raise manifest.error(first.rejections[key], first.explanations(manifest))
    comparisons = {key: ToolComparison(manifest, runs) for key, manifest in first.disputed.items()}
    proposal = _Proposer(items, manifests, tools, {key: results.worst for key, results in comparisons.items()}).run()
    for comparison in comparisons.values():
        proposal.remarks.extend(comparison.remarks())
        proposal.notes.extend(comparison.notes())
    return proposal


class _Proposer:
    """Takes the place of the API server for one proposal."""

    def __init__(self, items: list[Any], manifests: Manifests, tools: Sequence[Tool],
                 chosen: Mapping[ObjectKey, Tool]) -> None:
        """The first of the ``tools`` applies the objects for which none is ``chosen``."""
        self._items, self._manifests, self._tools, self._chosen = items, manifests, tools, chosen
        #: The manifests for which the tools send different objects.
        self.disputed: dict[ObjectKey, Manifest] = {}
        #: Why the API server rejects some of these.
        self.rejections: dict[ObjectKey, RejectedField] = {}
        self._store = ObjectStore(items)
        self._kinds_read = kinds_read(items)
        self._notes = list(manifests.notes)
        self._edits = list(manifests.others)
        self._remarks = [*manifests.remarks, *source_remarks(manifests, self._store)]
        self._controllers = Controllers(self._store, ClusterPods.of(items), self._remarks, self._notes)
        self._changes: list[ProposedChange] = []
        #: The file that has applied each object.
        self._files: dict[ObjectKey, str] = {}
        self._deleted: set[ObjectKey] = set()

    def run(self) -> Proposal:
        """Return the proposal."""
        for manifest in self._manifests.deleted:
            self._delete(manifest)
        for manifest in self._manifests.applied:
            try:
                self._apply(manifest)
            except RejectedField as rejection:
                if self._chosen or manifest.key not in self.disputed:
                    raise manifest.error(rejection, self.explanations(manifest)) from None
                self.rejections[manifest.key] = rejection
        self._run_controllers()
        after = self._store.with_replacements(self._store.replaced)
        # A kind whose last object is deleted is empty, not unknown.
        after += markers(kind for kind in {key.kind for key in self._store.replaced}
                         if self._store.original(kind) and not self._store.current(kind))
        placeholders = {**(self._allocator.placeholders if "Service" in self._manifests.kinds else {}),
                        **self._controllers.new_pods.placeholders}
        before = self._store.with_replacements(self._controllers.slices.baseline)
        self._remarks += open_remarks(self._edits, before, after)
        self._remarks += self._of_references(before, after)
        not_evaluated = [f"{edit.key.title} ({edit.file})" for edit in self._edits if not edit.is_evaluated]
        return Proposal(before, after, self._changes, placeholders, not_evaluated,
                        list(dict.fromkeys(self._notes)), list(dict.fromkeys(map(self._with_lack, self._remarks))))

    def _of_references(self, before: list[Any], after: list[Any]) -> list[Remark]:
        """Return the remarks about what refers to changed objects."""
        objects = referring_objects(self._items, self._manifests)
        if not objects:
            return []
        old, new = ServiceFrontends(before), ServiceFrontends(after)
        known = {*(edit.key for edit in objects), *(edit.key for edit in self._edits if edit.is_evaluated)}
        open_keys = {remark.key for remark in self._remarks if remark.level == RemarkLevel.UNKNOWN} - known
        files = {ObjectKey("Service", *name.split("/", 1)): change.file
                 for change in self._changes for name in change.services}
        return [*policy_remarks(objects, self._controllers.pod_changes, files, old.store, new.store),
                *reference_remarks(objects, self._manifests, old, new, open_keys)]

    def _with_lack(self, remark: Remark) -> Remark:
        """Mark the remark about an object that would be evaluated if the input had its kind."""
        if remark.level == RemarkLevel.UNKNOWN and remark.key.kind in {*CALICO_KINDS} - self._kinds_read:
            return remark._replace(lacks_input=True)
        return remark

    def explanations(self, manifest: Manifest) -> list[str]:
        """Return why a rejected field can come from the merge, and not from the manifest."""
        return list(filter(None, [kept_fields(manifest, self._store.get(manifest.key))]))

    @cached_property
    def _allocator(self) -> Allocator:
        reserved = [value for manifest in self._manifests.applied if manifest.key.kind == "Service"
                    for value in claimed_values(manifest.body)]
        return Allocator.of(self._store, self._items, reserved)

    @cached_property
    def _calico_version(self) -> str:
        """The API version of Calico's objects in the cluster; empty if it has none."""
        return next((item["apiVersion"] for item in self._items if isinstance(item, dict)
                     and item.get("apiVersion") in (CALICO_V1, CALICO_V3)), "")

    def _delete(self, manifest: Manifest) -> None:
        key, live = manifest.key, self._store.get(manifest.key)
        keys = [key] if live else []
        if key.kind == "Namespace":
            keys += [inner for kind in NAMESPACED_KINDS for inner in self._store.current(kind)
                     if inner.namespace == key.name]
        if not keys and key not in self._deleted:
            self._delete_absent(manifest)
            return
        for deleted in keys:
            item = self._store.get(deleted)
            if item and deleted.kind == "Service":
                self._allocator.release(item, None)
                self._controllers.slices.remove_slices(deleted, item)
            self._store.replaced[deleted] = None
            self._deleted.add(deleted)
        self._edits.append(ObjectEdit(key, manifest.body["apiVersion"], manifest.file, live, None, is_evaluated=True))
        services = [inner for inner in keys if inner.kind == "Service"] or self._services_of(key, live, None)
        self._record(manifest, ChangeAction.DELETED, services)

    def _delete_absent(self, manifest: Manifest) -> None:
        key = manifest.key
        # The objects in a Namespace show whether it exists.
        if key.kind in self._kinds_read or key.kind == "Namespace":
            self._notes.append(f"{key.title} is not among the cluster's objects, so its deletion changes nothing")
            self._record(manifest, ChangeAction.UNCHANGED, [])
        else:
            self._edits.append(ObjectEdit(key, manifest.body["apiVersion"], manifest.file,
                                          manifest.base or manifest.body, None))

    def _apply(self, manifest: Manifest) -> None:
        key, live = manifest.key, self._store.get(manifest.key)
        requested = self._requested(manifest, live)
        if key.kind == "Service":
            stored = stored_service(key, requested, live, self._allocator, self._notes)
        else:
            stored = stored_object(manifest, requested, live, self._notes)
        if live is None and not self._can_create(manifest):
            # A new Pod is a workload, of which the ports count, too.
            bodies = (None, manifest.written) if key.kind == "Pod" else (manifest.base, manifest.body)
            self._edits.append(ObjectEdit(key, manifest.body["apiVersion"], manifest.file, *bodies))
            return
        if live is None and key.kind == "Pod":
            stored = self._controllers.new_pods.with_floating_ips(key, stored, manifest.written)
        if live is None and is_calico_kind(key.kind):
            stored = {**stored, "apiVersion": self._calico_version or stored["apiVersion"]}
        if key in self._files:
            self._notes.append(f"{key.title} is in {self._files[key]} and again in {manifest.file}. The later "
                               "manifest replaces the earlier one")
        self._files[key] = manifest.file
        self._store.replaced[key] = stored
        if live and content_of(live) == content_of(stored):
            self._record(manifest, ChangeAction.UNCHANGED, [])
        else:
            self._edits.append(ObjectEdit(key, manifest.body["apiVersion"], manifest.file, live, stored,
                                          is_evaluated=True))
            self._record(manifest, ChangeAction.CHANGED if live else ChangeAction.CREATED,
                         self._services_of(key, live, stored))

    def _requested(self, manifest: Manifest, live: ApiObject | None) -> ApiObject:
        by_tool = requested_objects(manifest, live)
        requested = by_tool[self._chosen.get(manifest.key, self._tools[0])]
        if any(by_tool[tool] != requested and comparable(by_tool[tool]) != comparable(requested)
               for tool in self._tools):
            self.disputed[manifest.key] = manifest
        if kept := kept_fields(manifest, live):
            if self._manifests.has_base or value_at(live, "metadata", "managedFields"):
                self._notes.append(kept)
            else:
                remark = manifest.remark(RemarkLevel.UNKNOWN, "the previous manifest is unknown", kept)
                self._remarks.append(remark._replace(lacks_input=True))
        return requested

    def _can_create(self, manifest: Manifest) -> bool:
        """Return whether the effect of a new object is known, and add a note if the input can lack the object."""
        key = manifest.key
        if key.kind == "Pod" and not annotations_of(manifest.body).get(FLOATING_IPS_ANNOTATION):
            return False
        if is_calico_kind(key.kind) and not self._calico_version and self._kinds_read.isdisjoint(CALICO_KINDS):
            self._notes.append("Calico's manifests are not evaluated, because the cluster's objects include none of "
                               "Calico. If it runs there, export its objects, too")
            return False
        if key.kind not in self._kinds_read:
            self._notes.append(f"The cluster's objects include no {key.kind}, so each one counts as new. If the "
                               "cluster has that kind, export it, too")
        return True

    def _services_of(self, key: ObjectKey, old: ApiObject | None, new: ApiObject | None) -> list[ObjectKey]:
        """Return the Services that a changed object affects, and add notes about the effects that come later."""
        if key.kind == "Service":
            return [key]
        if key.kind == "EndpointSlice":
            if labels_of(old).get(MANAGED_BY) == SLICE_CONTROLLER:
                self._notes.append(f"{key.title} belongs to the EndpointSlice controller, which will undo the change "
                                   "while the Service has a selector")
            return list(filter(None, (service_of(key, old), service_of(key, new))))
        if key.kind == "ConfigMap":
            self._notes.append(f"The change of {key.title} takes effect only when kube-proxy restarts on a node")
        if key.kind == "Node" and labels_of(old).get(ZONE_LABEL) != labels_of(new).get(ZONE_LABEL):
            services = self._controllers.slices.services_with_hints()
            if services:
                self._notes.append(f"The zone of {key.title} changes. The hints of its endpoints follow only when "
                                   "their Services or pods change, so that effect is not shown")
            return services
        return []

    def _record(self, manifest: Manifest, action: ChangeAction, services: list[ObjectKey]) -> None:
        self._changes.append(ProposedChange(*manifest.key, manifest.file, action, _names(services)))

    def _run_controllers(self) -> None:
        """Let the Pods follow the workloads, and the slices the final Services, Pods and Endpoints objects."""
        effects = self._controllers.run(self._edits, self._manifests.unchanged, self._files, self._deleted)
        followed = {id(effect.edit) for effect in effects}
        self._edits = [edit._replace(is_evaluated=True) if id(edit) in followed else edit for edit in self._edits]
        services = {effect.edit.key: _names(effect.services) for effect in effects}
        self._changes = [change._replace(services=services.get(ObjectKey(*change[:3]), change.services))
                         for change in self._changes]
        for edit, is_new, its_services in effects:
            if not edit.is_evaluated:
                action = ChangeAction.CREATED if is_new else ChangeAction.CHANGED
                self._changes.append(ProposedChange(*edit.key, edit.file, action if edit.new else ChangeAction.DELETED,
                                                    _names(its_services)))


def _names(services: list[ObjectKey]) -> tuple[str, ...]:
    return tuple(sorted({key.full_name for key in services}))
