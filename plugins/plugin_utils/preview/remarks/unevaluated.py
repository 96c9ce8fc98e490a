# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a remark to each change that can affect traffic, and whose effect the rules do not show."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from ....module_utils.cluster.kept_fields import PROXY_CONFIG_KEY
from ....module_utils.cluster.lenient import mapping_in
from ...change.judge.remarks import Remark, unknown_remark
from ...common.cluster.reduce import proxy_configuration
from ..manifests.manifests import ObjectEdit
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.templates import Workload
from .calico_changes import CalicoChanges
from .field_changes import FieldChange, describe_fields, field_changes
from .harmless import (
    EVALUATED_FIELDS,
    is_harmless_field,
    is_harmless_kind,
    is_monitoring_kind,
    is_open_pod_field,
    network_api,
    network_component,
)

_DEFINITION = "apiextensions.k8s.io/CustomResourceDefinition"
#: What a kind can do, by a part of ``<API group>/<kind>``. The first that fits counts.
_CONSEQUENCES = (
    ("operator.tigera.io/", "the operator derives Calico's pools and settings from it"),
    ("NetworkPolicy", "a policy can drop connections"),
    ("metallb.io/", "load balancers can lose their addresses, or the routes to them"),
    ("/Helm", "a controller renders manifests from it"),
    ("argoproj.io/Application", "a controller renders manifests from it"),
    ("toolkit.fluxcd.io/", "a controller renders manifests from it"))
_EMPTY: tuple[object, ...] = (None, "", [], {})
_NAMING_LABELS = ("app", "k8s-app", "app.kubernetes.io/name", "app.kubernetes.io/part-of")


def open_remarks(edits: Iterable[ObjectEdit], before: Sequence[Any], after: Sequence[Any]) -> Iterator[Remark]:
    """Yield the remarks about changed objects. ``before``, ``after``: the objects of the cluster."""
    calico = CalicoChanges(before, after)
    for edit in edits:
        if edit.is_evaluated and edit.group.endswith("projectcalico.org"):
            yield from calico.remarks(edit)
        elif edit.is_evaluated and edit.key.kind in ("Service", "Node", "ConfigMap"):
            yield from _of_evaluated(edit)
        elif _can_affect_traffic(edit):
            yield from _of_whole(edit)
        elif _has_pods(edit) and edit.old and edit.new:
            yield from _of_pods(edit)


def _can_affect_traffic(edit: ObjectEdit) -> bool:
    kind = f"{edit.group}/{edit.key.kind}"
    if is_monitoring_kind(kind) or (edit.is_evaluated and edit.key.kind == "EndpointSlice"):
        return False
    if _component(edit):
        return True
    if kind == _DEFINITION:
        # Its deletion deletes all objects of its kind.
        return edit.new is None
    if kind == "/Namespace":
        # Policies select namespaces by their labels.
        return bool(edit.old and edit.new)
    return not (edit.is_evaluated or is_harmless_kind(kind) or _has_pods(edit))


def _has_pods(edit: ObjectEdit) -> bool:
    """Return whether the object is a Pod or a workload. One that cannot be followed has a remark already."""
    return Workload.of(edit.new or edit.old) is not None


def _component(edit: ObjectEdit) -> str:
    """Return the network component that an object belongs to; empty if there is none."""
    labels = labels_of(edit.new or edit.old)
    names = " ".join([edit.key.name, edit.key.namespace, *(str(labels.get(key, "")) for key in _NAMING_LABELS)])
    match = network_component(names) or (f"{edit.group}/{edit.key.kind}" == _DEFINITION and network_api(edit.key.name))
    return match[0] if match else ""


def _of_whole(edit: ObjectEdit) -> Iterator[Remark]:
    """Yield a remark unless only harmless fields change."""
    if edit.old is None or edit.new is None:
        text = "applied" if edit.new else "deleted"
    elif changes := [change for change in field_changes(edit.old, edit.new) if not is_harmless_field(change.path)]:
        text = describe_fields(changes, with_values=False)
    else:
        return
    component = _component(edit)
    reasons = [reason for part, reason in _CONSEQUENCES if part in f"{edit.group}/{edit.key.kind}"]
    reason = reasons[0] if reasons else component and f"it is a part of {component}"
    yield unknown_remark(edit.key, edit.file, text, reason)


def _of_pods(edit: ObjectEdit) -> Iterator[Remark]:
    """Yield a remark about the open fields of a Pod or a pod template."""
    if fields := [change for change in field_changes(edit.old, edit.new) if is_open_pod_field(change.path)]:
        yield unknown_remark(edit.key, edit.file, describe_fields(fields, with_values=False))


def _of_evaluated(edit: ObjectEdit) -> Iterator[Remark]:
    """Yield a remark about those fields of a Service, a Node or kube-proxy's ConfigMap that the rules do not show."""
    kind = edit.key.kind
    if edit.old is None:
        # Without the present configuration, nothing tells which fields change.
        yield from _of_whole(edit) if kind == "ConfigMap" else ()
        return
    reason = _service_reason(edit) if kind == "Service" else ""
    if edit.new is None:
        if kind != "Service" or _is_alias(edit.old):
            yield unknown_remark(edit.key, edit.file, "deleted", "its pods go with it" if kind == "Node" else reason)
        return
    old, new = (_parsed(item) if kind == "ConfigMap" else item for item in (edit.old, edit.new))
    if changes := [change for change in field_changes(old, new) if _is_open(edit, change)]:
        # Annotations can have credentials.
        has_values = kind != "ConfigMap" and all(change.path.startswith("spec.") for change in changes)
        yield unknown_remark(edit.key, edit.file, describe_fields(changes, has_values), reason)


def _is_open(edit: ObjectEdit, change: FieldChange) -> bool:
    if is_harmless_field(change.path) or (change.old in _EMPTY and change.new in _EMPTY):
        return False
    if edit.key.kind == "Service":
        if change.path.startswith("spec.") and _is_alias(edit.old):
            return True
        if change.path.startswith("metadata.") and not (_is_load_balancer(edit) or network_component(change.path)):
            return False
    return not EVALUATED_FIELDS[edit.key.kind](change.path)


def _service_reason(edit: ObjectEdit) -> str:
    if _is_alias(edit.old):
        return "clients find this Service through DNS alone"
    return "its load balancer can change or withdraw its address" if _is_load_balancer(edit) else ""


def _is_alias(service: ApiObject | None) -> bool:
    return spec_of(service).get("type") == "ExternalName"


def _is_load_balancer(edit: ObjectEdit) -> bool:
    return spec_of(edit.old).get("type") == "LoadBalancer" == spec_of(edit.new).get("type")


def _parsed(config_map: ApiObject) -> ApiObject:
    """Return kube-proxy's ConfigMap with its configuration as a mapping, if that is valid."""
    configuration = proxy_configuration(config_map)
    if configuration is None:
        return config_map
    return {**config_map, "data": {**mapping_in(config_map, "data"), PROXY_CONFIG_KEY: configuration}}
