# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces the objects of a cluster to those of an export."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION, MARKER_KIND
from ...module_utils.cluster.kinds import FROM_EMPTY_LIST, markers, markers_of_empty_list
from ...module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ...module_utils.cluster.reduce import keep_fields, reduce_item, sort_key
from ...module_utils.cluster.workloads import CALICO_POLICY, GLOBAL_POLICY
from ..common.cluster.reduce import without_secrets
from ..common.cluster.selection import title
from ..common.cluster.workload_fields import WORKLOAD_RESOURCES
from ..diagnose.workloads.objects import read_marker
from ..preview.apply.previous import TOOL_ANNOTATIONS
from ..preview.manifests.objects import key_of
from ..preview.remarks.calico_changes import STARTS_BIRD, starts_bird
from .fields import EXPORT_FIELDS, OTHER_POLICY, VERSION_FIELDS, fields_key, listed_kind, without_names

#: Most objects of these kinds name no Service. The value is the place of that name in the spec.
_SERVICE_PLACES = {"APIService": ("service",), "CustomResourceDefinition": ("conversion", "webhook")}
#: The keys below which the spec of a policy has the values of HTTP headers. The other policies include Cilium's.
_HEADER_KEYS = {OTHER_POLICY: frozenset(("rules", "headers", "queryParams")),
                **dict.fromkeys((CALICO_POLICY, GLOBAL_POLICY), frozenset(("values",)))}
_TOOL_KEYS = frozenset(f"f:{name}" for name in TOOL_ANNOTATIONS)


def exported_objects(items: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the objects that the collection reads, reduced and sorted. Raises ``ClusterFileError``."""
    return sorted(filter(None, map(_exported, items)), key=lambda item: (sort_key(item), str(item.get("apiVersion"))))


def kinds_in(items: Iterable[dict[str, Any]]) -> set[str]:
    """Return the kinds that have an object or a marker, as ``listed_kind`` calls them."""
    return {str(value_at(item, "metadata", "name")) if item["kind"] == MARKER_KIND else listed_kind(item)
            for item in items}


def empty_kinds(kinds: Collection[str], has_no_pods: bool) -> list[dict[str, Any]]:
    """Return the markers for kinds that were read, and have no objects.

    ``has_no_pods``: the cluster has none. Otherwise the marker of Pods says that a snapshot has left them out.
    """
    of_audits = [read_marker(kind, 0) for kind in sorted(kinds) if kind in WORKLOAD_RESOURCES and kind != "Pod"]
    if "Pod" in kinds and has_no_pods:
        return [*markers({*kinds} - {"Pod"}), *markers_of_empty_list("PodList"), *of_audits]
    return [*markers(kinds), *of_audits]


def lists_no_pods(items: Iterable[dict[str, Any]]) -> bool:
    """Return whether a file has an empty list of Pods."""
    return any(item.get(FROM_EMPTY_LIST) for item in items)


def _exported(item: dict[str, Any]) -> dict[str, Any] | None:
    kind = fields_key(item)
    if not kind or (kind in _SERVICE_PLACES and not value_at(item, "spec", *_SERVICE_PLACES[kind])):
        return None
    if kind == "ConfigMap":
        if (of_modules := reduce_item(item)) is None:
            return None
        item = {**item, **of_modules, "metadata": item["metadata"]}
    elif kind == "Pod":
        item = _prepared_pod(item)
    kept: dict[str, Any] = keep_fields(item, EXPORT_FIELDS[kind])
    _check_forms(item, kept, EXPORT_FIELDS[kind], "")
    if kind in _HEADER_KEYS:
        kept = {**without_names(kept, _HEADER_KEYS[kind]), "metadata": kept.get("metadata", {})}
    kept = without_secrets(kept)
    metadata = mapping_in(kept, "metadata")
    if not metadata.get("annotations"):
        metadata.pop("annotations", None)
    # No manifest describes an object that a controller owns.
    if key_of(item) and kind != "ConfigMap" and not metadata.get("ownerReferences") and (
            owners := _owners(item, kept)):
        metadata["managedFields"] = owners
    return kept


def _prepared_pod(pod: dict[str, Any]) -> dict[str, Any]:
    """Return a Pod with what a preview concludes from its environment, and with versions only if modules read it."""
    if not value_at(pod, "metadata", "annotations", FLOATING_IPS_ANNOTATION):
        pod = {**pod, "metadata": {name: value for name, value in pod["metadata"].items()
                                   if name not in VERSION_FIELDS}}
    containers = mappings_among(value_at(pod, "spec", "containers"))
    if not any(map(starts_bird, containers)):
        return pod
    return {**pod, "spec": {**pod["spec"], "containers": [
        {**container, STARTS_BIRD: True} if starts_bird(container) else container for container in containers]}}


def _check_forms(item: Mapping[str, Any], value: Any, fields: Any, path: str) -> None:
    """Refuse a value that has another form than its fields. It could not be reduced, so no message may quote it."""
    if fields is True or not value:
        return
    form = list if isinstance(fields, list) else dict
    if not isinstance(value, form):
        raise ClusterFileError(f"{title(item)}: {path.removeprefix('.')} is not a "
                               f"{'list' if form is list else 'mapping'}, but has the type {type(value).__name__}")
    if isinstance(value, list):
        for index, entry in enumerate(value):
            _check_forms(item, entry, fields[0], f"{path}[{index}]")
    elif isinstance(value, dict):
        for name, part in value.items():
            _check_forms(item, part, fields[name], f"{path}.{name}")


def _owners(item: dict[str, Any], kept: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the ``managedFields`` of the kept fields. They tell a preview what the last manifest had."""
    return [{"operation": entry.get("operation"), "fieldsV1": fields}
            for entry in mappings_among(value_at(item, "metadata", "managedFields"))
            if not entry.get("subresource") and (fields := _owned(mapping_in(entry, "fieldsV1"), kept))]


def _owned(fields: dict[str, Any], value: Any) -> dict[str, Any]:
    """Return the part of a set in the format FieldsV1 that a value has, and the names that tell the tool."""
    owned: dict[str, Any] = {}
    for key in fields:
        name, inner = key.removeprefix("f:"), mapping_in(fields, key)
        if key in _TOOL_KEYS:
            owned[key] = {}
        elif key.startswith("k:") and isinstance(value, list):
            of_any_entry = {field: part for entry in mappings_among(value) for field, part in entry.items()}
            owned[key] = _owned(inner, of_any_entry)
        elif isinstance(value, dict) and (name in value or name == "annotations"):
            part = _owned(inner, value.get(name))
            # A set that has become empty would own the whole value.
            if part or (not inner and name in value):
                owned[key] = part
    return owned
