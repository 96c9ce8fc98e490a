# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which EndpointSlices the controllers replace after Services and Pods have changed."""

from __future__ import annotations

from collections import defaultdict
from functools import cached_property

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.lenient import mappings_among, value_at
from .endpoints import MANAGED_BY, SLICE_CONTROLLER, EndpointSource, computed_slices, slice_labels
from .hints import AUTOMATIC, observed_hint_mode
from .objects import ApiObject, ObjectKey, labels_of, spec_of
from .pod_index import PodIndex
from .store import ObjectStore, service_of

#: It copies the Endpoints object of a Service without a selector.
_MIRRORING_CONTROLLER = "endpointslicemirroring-controller.k8s.io"
EXPORT_PODS = ("Export the objects with all Pods: kubectl get nodes,services,endpointslices,pods -A -o json. If the "
               "API is the source, its user needs the verb list for the resource pods")


class SliceController:
    """Updates the slices in a store. ``has_pods``: Pods were read, even if there are none."""

    def __init__(self, store: ObjectStore, has_pods: bool, notes: list[str]) -> None:
        self._store, self._has_pods, self._notes = store, has_pods, notes
        #: Replacements for the objects before the change. Slices and Pods are read at different times, so where the
        #: new slices come from the Pods, the old ones must come from the same Pods.
        self.baseline: dict[ObjectKey, ApiObject | None] = {}

    def services_of_pod(self, key: ObjectKey) -> list[ObjectKey]:
        """Return the Services that a running Pod joins or leaves because of its new labels or its deletion."""
        old, new = self._store.original("Pod").get(key), self._store.get(key)
        if old is None:
            return []
        return [service for service, source in self._sources[key.namespace]
                if source.selects(old) != source.selects(new)]

    def services_with_hints(self) -> list[ObjectKey]:
        """Return the Services whose rules depend on the zone of a node."""
        return [service for service, slices in self._slices.items() if any(
            endpoint.get("hints") for item in slices.values() for endpoint in mappings_among(item.get("endpoints")))]

    def remove_slices(self, key: ObjectKey, service: ApiObject) -> None:
        """Remove the slices that are deleted with a Service: those of the controllers, and those that it owns."""
        for slice_key, item in self._slices.get(key, {}).items():
            owners = mappings_among(value_at(item, "metadata", "ownerReferences"))
            is_owned = any(owner.get("uid") and owner["uid"] == service["metadata"].get("uid") for owner in owners)
            if is_owned or labels_of(item).get(MANAGED_BY) in (SLICE_CONTROLLER, _MIRRORING_CONTROLLER):
                self._store.replaced[slice_key] = None

    def update(self, key: ObjectKey, file: str, must_compute: bool) -> None:
        """Update the slices of a Service. ``must_compute``: its Pods have changed, or it was deleted before.

        Raises ``ClusterFileError`` if that needs Pods that the input lacks.
        """
        old, new = self._store.original("Service").get(key), self._store.get(key)
        old_source, source = EndpointSource.of(old), EndpointSource.of(new)
        managed = self._managed(key, SLICE_CONTROLLER)
        if new is None or source is None:
            if old_source and not must_compute:
                self._note_lost_selector(key, new)
            return
        if old_source and not old_source.hint_mode and not value_at(old, "metadata", "uid"):
            # A reduced Service, as in an archive, has lost its trafficDistribution.
            old_source = old_source._replace(hint_mode=observed_hint_mode(managed.values()))
            source = source._replace(hint_mode=source.hint_mode or old_source.hint_mode)
        if source == old_source and not must_compute:
            if labels_of(old) != labels_of(new):
                self._relabel(managed, slice_labels(key, new))
            return
        self._check_pods(key, file)
        if old and old_source and managed:
            slices = computed_slices(key, old, old_source, self._old_pods.selected(key, old_source), self._old_nodes)
            self.baseline.update({**dict.fromkeys(managed), **_by_key(slices)})
        pods = self._new_pods.selected(key, source)
        slices = computed_slices(key, new, source, pods, self._new_nodes)
        self._store.replaced.update({**dict.fromkeys([*managed, *self._managed(key, _MIRRORING_CONTROLLER)]),
                                     **_by_key(slices)})
        self._add_notes(key, source, pods)

    def _note_lost_selector(self, key: ObjectKey, service: ApiObject | None) -> None:
        if service and spec_of(service)["type"] != "ExternalName":
            self._notes.append(f"{key.title} loses its selector. Its endpoints stay, and no longer follow the pods")

    def _add_notes(self, key: ObjectKey, source: EndpointSource, pods: list[ApiObject]) -> None:
        if not pods:
            self._notes.append(f"The selector of {key.title} matches no pod that exists now")
        elif source.hint_mode == AUTOMATIC:
            self._notes.append(f"{key.title} has topology aware routing. If a zone lends endpoints to another one, "
                               "the controller can choose others than the preview")

    def _relabel(self, slices: dict[ObjectKey, ApiObject], labels: ApiObject) -> None:
        for key, item in slices.items():
            self._store.replaced.setdefault(key, {**item, "metadata": {**item["metadata"], "labels": labels}})

    def _managed(self, key: ObjectKey, controller: str) -> dict[ObjectKey, ApiObject]:
        return {slice_key: item for slice_key, item in self._slices.get(key, {}).items()
                if labels_of(item).get(MANAGED_BY) == controller}

    def _check_pods(self, key: ObjectKey, file: str) -> None:
        """Raise an error unless the input has the Pods of a namespace. A snapshot has only a part of a few Pods."""
        pods = self._old_pods.in_namespace(key.namespace)
        if pods:
            is_complete = any(labels_of(pod) or "containers" in spec_of(pod) for pod in pods)
        else:
            is_complete = self._has_pods and key.namespace not in self._namespaces_with_endpoints
        if not is_complete:
            raise ClusterFileError(f"{file}: the endpoints of {key.title} follow from the Pods of its namespace, "
                                   f"which the cluster's objects do not include. {EXPORT_PODS}")

    @cached_property
    def _slices(self) -> dict[ObjectKey, dict[ObjectKey, ApiObject]]:
        """The cluster's slices by Service."""
        slices: dict[ObjectKey, dict[ObjectKey, ApiObject]] = {}
        for key, item in self._store.original("EndpointSlice").items():
            if service := service_of(key, item):
                slices.setdefault(service, {})[key] = item
        return slices

    @cached_property
    def _namespaces_with_endpoints(self) -> set[str]:
        return {key.namespace for key, item in self._store.original("EndpointSlice").items()
                if item.get("endpoints") and labels_of(item).get(MANAGED_BY) == SLICE_CONTROLLER}

    @cached_property
    def _sources(self) -> dict[str, list[tuple[ObjectKey, EndpointSource]]]:
        """The Services with a selector, by namespace."""
        sources = defaultdict(list)
        for key, service in self._store.current("Service").items():
            if source := EndpointSource.of(service):
                sources[key.namespace].append((key, source))
        return sources

    @cached_property
    def _old_pods(self) -> PodIndex:
        return PodIndex(self._store.original("Pod"))

    @cached_property
    def _new_pods(self) -> PodIndex:
        """The Pods that run now and are not deleted, with their new labels."""
        if not any(key.kind == "Pod" for key in self._store.replaced):
            return self._old_pods
        running = self._store.original("Pod")
        return PodIndex({key: pod for key, pod in self._store.current("Pod").items() if key in running})

    @cached_property
    def _old_nodes(self) -> dict[str, ApiObject]:
        return {key.name: node for key, node in self._store.original("Node").items()}

    @cached_property
    def _new_nodes(self) -> dict[str, ApiObject]:
        return {key.name: node for key, node in self._store.current("Node").items()}


def _by_key(slices: list[ApiObject]) -> dict[ObjectKey, ApiObject]:
    return {ObjectKey("EndpointSlice", item["metadata"]["namespace"], item["metadata"]["name"]): item
            for item in slices}
