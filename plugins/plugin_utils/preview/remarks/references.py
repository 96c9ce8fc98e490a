# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the references to Services and pods that worked before a change, and that it breaks.

A reference breaks whichever side changes: an unchanged Ingress loses its backend if the Service renames its port.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any, NamedTuple

from ....module_utils.cluster.label_selector import matches_labels
from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.messages import first_names, one_line
from ...change.judge.remarks import Remark, RemarkLevel, unknown_remark
from ...common.cluster.object_key import ObjectKey
from ..apply.traffic import ServiceFrontends
from ..manifests.manifests import Manifests, ObjectEdit, edits_of_cluster
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.templates import declared_ports
from .policies import is_policy
from .route_requests import Surroundings, backend_fault, request_remarks
from .route_rules import ROUTING_KINDS, Backend

_HTTPS = 443
#: The kinds that name Services which the API server calls, with the path to that field in the spec.
_CALLERS = {("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"): (),
            ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"): (),
            ("apiregistration.k8s.io", "APIService"): ("service",),
            ("apiextensions.k8s.io", "CustomResourceDefinition"): ("conversion", "webhook", "clientConfig", "service")}
#: The kind that a monitor selects, and its field with the ports.
_MONITORS = {("monitoring.coreos.com", "ServiceMonitor"): ("Service", "endpoints"),
             ("monitoring.coreos.com", "PodMonitor"): ("Pod", "podMetricsEndpoints")}
_KINDS = {*ROUTING_KINDS, *_CALLERS, *_MONITORS}


class _Call(NamedTuple):
    """A Service that the API server calls."""

    edit: ObjectEdit
    #: The kind, and the name of the webhook or the API.
    purpose: tuple[str, str]
    backend: Backend
    #: Whether the API server goes on if the call fails.
    is_optional: bool


def referring_objects(items: list[Any], manifests: Manifests) -> list[ObjectEdit]:
    """Return the objects with references, and the policies. An unchanged one has the same ``old`` and ``new``."""
    unchanged = [ObjectEdit(key, body["apiVersion"], file, body, body)
                 for key, file, body, *_rest in manifests.unchanged]
    deletions_first = sorted(manifests.others, key=lambda edit: edit.new is not None)
    objects: dict[tuple[str, ObjectKey], ObjectEdit] = {}
    for edit in (*edits_of_cluster(items), *unchanged, *deletions_first):
        if (edit.group, edit.key.kind) in _KINDS or is_policy(edit):
            known = objects.get((edit.group, edit.key), edit).old
            # Without a base, the cluster's object is the old one. Without that, too, the manifest is.
            old = (edit.old or known) if manifests.has_base else (known or edit.new)
            objects[edit.group, edit.key] = edit._replace(old=old)
    return list(objects.values())


def reference_remarks(objects: Sequence[ObjectEdit], manifests: Manifests, before: ServiceFrontends,
                      after: ServiceFrontends, open_keys: Collection[ObjectKey]) -> Iterator[Remark]:
    """Yield the remarks about ``referring_objects``. ``open_keys``: the other objects whose change is not evaluated."""
    routing, callers, monitors = ([edit for edit in objects if (edit.group, edit.key.kind) in kinds]
                                  for kinds in (ROUTING_KINDS, _CALLERS, _MONITORS))
    described = [*(manifest.key for manifest in (*manifests.base, *manifests.applied)),
                 *(edit.key for edit in routing if edit.key.kind == "ReferenceGrant")]
    surroundings = Surroundings({key.namespace for key in open_keys},
                                [str(edit.new) for edit in manifests.others if edit.key in open_keys],
                                {key.namespace for key in described})
    yield from request_remarks(routing, before, after, surroundings)
    yield from _of_calls(callers, before, after, surroundings.open_namespaces)
    yield from _of_monitors(monitors, before, after)


def _calls(edit: ObjectEdit, body: ApiObject | None) -> Iterator[_Call]:
    if path := _CALLERS[edit.group, edit.key.kind]:
        services = [(edit.key.name, value_at(spec_of(body), *path), False)]
    else:
        services = [(str(webhook.get("name")), value_at(webhook, "clientConfig", "service"),
                     webhook.get("failurePolicy") == "Ignore")
                    for webhook in mappings_among(value_at(body, "webhooks"))]
    for name, service, is_optional in services:
        if isinstance(service, dict):
            backend = Backend.of(service, "default", service.get("port") or _HTTPS)
            yield _Call(edit, (edit.key.kind, name), backend, is_optional)


def _of_calls(callers: Sequence[ObjectEdit], before: ServiceFrontends, after: ServiceFrontends,
              open_namespaces: Collection[str]) -> Iterator[Remark]:
    old = [call for edit in callers for call in _calls(edit, edit.old)]
    worked = {call.backend for call in old if not backend_fault(call.backend, before)}
    answered = {call.purpose for call in old if call.backend in worked}
    optional = {call.purpose for call in old if call.is_optional}
    for call in (call for edit in callers for call in _calls(edit, edit.new)):
        if call.backend in worked:
            yield from _of_call(call, after, ())
        elif call.purpose in (answered if call.is_optional else answered | optional):
            yield from _of_call(call, after, open_namespaces)


def _of_call(call: _Call, after: ServiceFrontends, open_namespaces: Collection[str]) -> Iterator[Remark]:
    edit, service = call.edit, call.backend.service
    if fault := backend_fault(call.backend, after):
        level, warning = RemarkLevel.LOSS, f"requests through {edit.key.title} fail"
        if call.is_optional:
            level, warning = RemarkLevel.WARNING, f"the API server skips the webhook {one_line(call.purpose[1])}"
        elif service.namespace in open_namespaces:
            level = RemarkLevel.UNKNOWN
        yield Remark(level, f"its backend {one_line(service.full_name)} {fault}", warning, edit.key, edit.file,
                     (service.full_name,))


def _of_monitors(monitors: Sequence[ObjectEdit], before: ServiceFrontends, after: ServiceFrontends) -> Iterator[Remark]:
    """Yield the remarks. A deleted monitor counts only if a new one can be its replacement."""
    watched = {key for edit in monitors if edit.new for key in _selected(edit, edit.new, after)}
    has_new_monitor = any(edit.old is None for edit in monitors)
    for edit in monitors:
        if edit.old is None or not (edit.new or has_new_monitor):
            continue
        if unlabelled := sorted(key.full_name for key in _unlabelled(edit, before, after, watched)):
            yield unknown_remark(edit.key, edit.file, f"it no longer selects {first_names(unlabelled)}",
                                 "a Service without the label of its monitor is no longer scraped")
        elif edit.new:
            yield from _of_monitor(edit, before, after)


def _unlabelled(monitor: ObjectEdit, before: ServiceFrontends, after: ServiceFrontends,
                watched: set[ObjectKey]) -> Iterator[ObjectKey]:
    """Yield the Services that lose the labels of a monitor. A new one with the same selector replaces a deleted one."""
    if monitor.key.kind != "ServiceMonitor":
        return
    labelled = watched.union(_selected(monitor, monitor.old, after))
    for key, service in _selected(monitor, monitor.old, before).items():
        successors = [key] if after.store.get(key) else [
            other for other, item in after.store.in_namespace("Service", key.namespace).items()
            if not before.store.get(other) and spec_of(item).get("selector") == spec_of(service).get("selector")]
        if labelled.isdisjoint(successors):
            yield from successors


def _of_monitor(edit: ObjectEdit, before: ServiceFrontends, after: ServiceFrontends) -> Iterator[Remark]:
    """Yield a remark if a port of a monitor has no target left, or loses one that still exists."""
    old, new = _targets(edit, edit.old, before), _targets(edit, edit.new, after)
    scraped = {key for keys in old.values() for key in keys}
    for port, keys in new.items():
        lost = old.get(port, set() if keys else scraped) - keys
        if lost := {key for key in lost if not keys or after.store.get(key)}:
            names = first_names(sorted(key.full_name for key in lost))
            yield Remark(RemarkLevel.WARNING, f"it no longer finds port {one_line(port)} of {names}",
                         "their metrics are no longer collected", edit.key, edit.file)


def _selected(monitor: ObjectEdit, body: ApiObject | None, traffic: ServiceFrontends) -> dict[ObjectKey, ApiObject]:
    """Return the objects that the old or the new state of a monitor selects."""
    kind, _field = _MONITORS[monitor.group, monitor.key.kind]
    namespaces = mapping_in(spec_of(body), "namespaceSelector")
    names = namespaces["matchNames"] if isinstance(namespaces.get("matchNames"), list) else []
    return {key: item for space in ([None] if namespaces.get("any") else names or [monitor.key.namespace])
            for key, item in traffic.store.in_namespace(kind, space).items()
            if matches_labels(mapping_in(spec_of(body), "selector"), labels_of(item))}


def _targets(monitor: ObjectEdit, body: ApiObject | None, traffic: ServiceFrontends) -> dict[str, set[ObjectKey]]:
    """Return the objects that a monitor selects and that have a port, for each of its ports."""
    _kind, field = _MONITORS[monitor.group, monitor.key.kind]
    selected = _selected(monitor, body, traffic)
    return {str(endpoint.get("port") or endpoint.get("portNumber") or endpoint.get("targetPort")): {
        key for key, item in selected.items() if _has_port(item, endpoint)}
        for endpoint in mappings_among(spec_of(body).get(field))}


def _has_port(item: ApiObject, endpoint: ApiObject) -> bool:
    is_pod = item["kind"] == "Pod"
    ports = list(declared_ports(item)) if is_pod else mappings_among(spec_of(item).get("ports"))
    if endpoint.get("port"):
        return any(port.get("name") == endpoint["port"] for port in ports)
    wanted = endpoint.get("portNumber") or endpoint.get("targetPort")
    return not (is_pod and wanted) or any(wanted in (port.get("name"), port.get("containerPort")) for port in ports)
