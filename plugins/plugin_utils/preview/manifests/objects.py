# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What all steps of a proposal share: the identity of an object, and the error about one of its fields."""

from __future__ import annotations

from typing import Any

from ....module_utils.cluster.calico_locks import CALICO_V1, CALICO_V3
from ....module_utils.cluster.lenient import mapping_in
from ...common.cluster.object_key import ObjectKey

ApiObject = dict[str, Any]

_CALICO = (CALICO_V1, CALICO_V3)
#: The kinds that a proposal evaluates, with the versions in which the API server accepts them.
API_VERSIONS = {
    "Service": ("v1",), "EndpointSlice": ("discovery.k8s.io/v1",), "Node": ("v1",), "Pod": ("v1",),
    "ConfigMap": ("v1",), "Namespace": ("v1",),
    "IPPool": _CALICO, "BGPConfiguration": _CALICO, "FelixConfiguration": _CALICO, "WorkloadEndpoint": _CALICO}
NAMESPACED_KINDS = ("Service", "EndpointSlice", "Pod", "ConfigMap", "WorkloadEndpoint")
_GROUPS = {kind: {version.rpartition("/")[0] for version in versions} for kind, versions in API_VERSIONS.items()}


class RejectedField(ValueError):
    """The API server would reject an object because of a field, such as ``spec.ports[0].port``."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(f"{field}: {problem}")


def key_of(item: Any) -> ObjectKey | None:
    """Return the identity of an object; None unless it has a name and one of the evaluated kinds."""
    kind = item.get("kind") if isinstance(item, dict) else None
    if not isinstance(kind, str) or kind not in _GROUPS:
        return None
    # Other programs have kinds with the same names, such as the Services of Knative.
    if item.get("apiVersion") and str(item["apiVersion"]).rpartition("/")[0] not in _GROUPS[kind]:
        return None
    metadata = mapping_in(item, "metadata")
    if not isinstance(metadata.get("name"), str):
        return None
    namespace = str(metadata.get("namespace") or "default") if kind in NAMESPACED_KINDS else ""
    return ObjectKey(kind, namespace, metadata["name"])


def is_calico_kind(kind: str) -> bool:
    """Return whether an evaluated kind belongs to Calico."""
    return API_VERSIONS[kind] == _CALICO


def spec_of(item: ApiObject | None) -> ApiObject:
    """Return the spec of an object; empty if there is none."""
    return mapping_in(item or {}, "spec")


def labels_of(item: ApiObject | None) -> dict[str, Any]:
    """Return the labels of an object; empty if there are none."""
    return mapping_in(mapping_in(item or {}, "metadata"), "labels")


def annotations_of(item: ApiObject | None) -> dict[str, Any]:
    """Return the annotations of an object; empty if there are none."""
    return mapping_in(mapping_in(item or {}, "metadata"), "annotations")
