# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which EndpointSlices the controllers replace after Services and Pods have changed."""

from __future__ import annotations

from collections import defaultdict
from functools import cached_property
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kinds import EXPORT_COMMAND
from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.pods.cluster_pods import ClusterPods
from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.store import ObjectStore, slices_by_service
from ..manifests.templates import declared_ports, is_transient
from .endpoints import (
    MANAGED_BY,
    MIRRORING_CONTROLLER,
    SLICE_CONTROLLER,
    EndpointSource,
    computed_slices,
    pod_addresses,
    slice_labels,
)
from .hints import AUTOMATIC, is_ready, observed_hint_mode
from .pod_index import PodIndex

EXPORT_PODS = (f"Export the objects with all Pods: {EXPORT_COMMAND}. The user of the API needs the verb "
               "list for the resource pods")
_Texts = tuple[str, ...]


class SliceController:
    """Updates the slices in a store."""

    def __init__(self, store: ObjectStore, known_pods: ClusterPods, notes: list[str]) -> None:
        self._store, self._known_pods, self._notes = store, known_pods, notes
        #: Replacements for the objects before the change. Slices and Pods are read at different times, so where the
        #: new slices come from the Pods, the old ones must come from the same Pods.
        self.baseline: dict[ObjectKey, ApiObject | None] = {}

    def services_of_pod(self, namespace: str, old: ApiObject | None, new: ApiObject | None) -> list[ObjectKey]:
        """Return the Services that a Pod joins or leaves, or in which it gets other ports or addresses."""
        before, after = (set(self.services_selecting(namespace, labels_of(pod))) for pod in (old, new))
        return sorted(before ^ after if old and new and _sockets(old) == _sockets(new) else before | after)

    def services_selecting(self, namespace: str, labels: dict[str, Any]) -> list[ObjectKey]:
        """Return the Services that select a Pod with these labels."""
        return [service for names, by_values in self._selectors[namespace].items() if labels.keys() >= set(names)
                for service in by_values.get(tuple(str(labels[name]) for name in names), ())]

    def has_pods(self, namespace: str) -> bool:
        """Return whether the input has the Pods of a namespace."""
        return self._known_pods.misses_none_in(namespace)

    def selected_pods(self, key: ObjectKey, source: EndpointSource) -> list[ApiObject]:
        """Return the final Pods of a Service. Those of a Job cannot replace the others, because they end."""
        pods = self._new_pods.matching(key.namespace, source.selector)
        lasting = [pod for pod in pods if not is_transient(pod)]
        if len(lasting) == len(pods) or any(map(is_ready, lasting)):
            return pods
        old_selector = spec_of(self._store.original("Service").get(key)).get("selector") or {}
        return pods if all(map(is_transient, self.old_pods.matching(key.namespace, old_selector))) else lasting

    def is_mirrored(self, key: ObjectKey) -> bool:
        """Return whether a Service still has the cluster's copies of its Endpoints object."""
        return any(map(self._store.get, self._managed(key, MIRRORING_CONTROLLER)))

    def mirror(self, key: ObjectKey, slices: list[ApiObject]) -> None:
        """Replace the slices that are copies of the Endpoints object of a Service."""
        self._store.replaced.update({**dict.fromkeys(self._managed(key, MIRRORING_CONTROLLER)), **_by_key(slices)})

    def services_with_hints(self) -> list[ObjectKey]:
        """Return the Services whose rules depend on the zone of a node."""
        return [service for service, slices in self._slices.items() if any(
            endpoint.get("hints") for item in slices.values() for endpoint in mappings_among(item.get("endpoints")))]

    def remove_slices(self, key: ObjectKey, service: ApiObject) -> None:
        """Remove the slices that are deleted with a Service: those of the controllers, and those that it owns."""
        for slice_key, item in self._slices.get(key, {}).items():
            owners = mappings_among(value_at(item, "metadata", "ownerReferences"))
            is_owned = any(owner.get("uid") and owner["uid"] == service["metadata"].get("uid") for owner in owners)
            if is_owned or labels_of(item).get(MANAGED_BY) in (SLICE_CONTROLLER, MIRRORING_CONTROLLER):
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
            pods = self.old_pods.matching(key.namespace, old_source.selector)
            slices = computed_slices(key, old, old_source, pods, self._old_nodes)
            self.baseline.update({**dict.fromkeys(managed), **_by_key(slices)})
        pods = self.selected_pods(key, source)
        slices = computed_slices(key, new, source, pods, self._new_nodes)
        self._store.replaced.update({**dict.fromkeys([*managed, *self._managed(key, MIRRORING_CONTROLLER)]),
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
        if not self.has_pods(key.namespace):
            raise ClusterFileError(f"{file}: the endpoints of {key.title} follow from the Pods of its namespace, "
                                   f"which the cluster's objects do not include. {EXPORT_PODS}")

    @cached_property
    def _slices(self) -> dict[ObjectKey, dict[ObjectKey, ApiObject]]:
        """The cluster's slices by Service."""
        return slices_by_service(self._store.original("EndpointSlice"))

    @cached_property
    def _selectors(self) -> dict[str, dict[_Texts, dict[_Texts, list[ObjectKey]]]]:
        """The Services by namespace, by the names of the labels that they select, and by the values of these."""
        selectors: dict[str, dict[_Texts, dict[_Texts, list[ObjectKey]]]] = defaultdict(dict)
        for key, service in self._store.current("Service").items():
            if source := EndpointSource.of(service):
                by_values = selectors[key.namespace].setdefault(tuple(source.selector), {})
                by_values.setdefault(tuple(map(str, source.selector.values())), []).append(key)
        return selectors

    @cached_property
    def old_pods(self) -> PodIndex:
        """The Pods that the cluster has."""
        return PodIndex(self._store.original("Pod"))

    @cached_property
    def _new_pods(self) -> PodIndex:
        if not any(key.kind == "Pod" for key in self._store.replaced):
            return self.old_pods
        return PodIndex(self._store.current("Pod"))

    @cached_property
    def _old_nodes(self) -> dict[str, ApiObject]:
        return {key.name: node for key, node in self._store.original("Node").items()}

    @cached_property
    def _new_nodes(self) -> dict[str, ApiObject]:
        return {key.name: node for key, node in self._store.current("Node").items()}


def _sockets(pod: ApiObject) -> tuple[list[str], list[tuple[Any, ...]]]:
    return list(pod_addresses(pod)), [(port.get("name") or "", port.get("containerPort"), port["protocol"])
                                      for port in declared_ports(pod)]


def _by_key(slices: list[ApiObject]) -> dict[ObjectKey, ApiObject]:
    return {ObjectKey("EndpointSlice", item["metadata"]["namespace"], item["metadata"]["name"]): item
            for item in slices}
