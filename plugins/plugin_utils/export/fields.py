# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kinds and fields of an export: those of the modules and the audits, and what only previews and checks add."""

from __future__ import annotations

from collections.abc import Mapping
from functools import reduce
from typing import Any

from ...module_utils.cluster.kept_fields import KEPT_FIELDS
from ...module_utils.cluster.listing import Resource
from ..common.cluster.workload_fields import ROUTING_RESOURCES, WORKLOAD_FIELDS, WORKLOAD_RESOURCES, kind_of
from ..preview.remarks.calico_changes import STARTS_BIRD

#: The key of ``EXPORT_FIELDS`` for the policies of engines that audits do not evaluate. Previews read their selectors.
OTHER_POLICY = "other NetworkPolicy"
_GATEWAY_API = "gateway.networking.k8s.io"


def _whole(*names: str) -> dict[str, Any]:
    return dict.fromkeys(names, True)


def _resource(kind: str, group: str, *versions: str, plural: str = "") -> Resource:
    return Resource(kind, tuple(f"/apis/{group}/{version}/{plural or kind.lower() + 's'}" for version in versions))


_SERVICE = _whole("name", "namespace", "port")
_INGRESS_BACKEND = {"service": _whole("name", "port"), "resource": _whole("kind")}
#: The value of a matched header or query parameter is often a shared secret.
_CONDITIONS = [_whole("name")]
_ROUTE = {"spec": {
    "hostnames": True, "parentRefs": [_whole("kind", "namespace", "name", "sectionName", "port")],
    "rules": [{"matches": [{"path": True, "method": True, "headers": _CONDITIONS, "queryParams": _CONDITIONS}],
               "filters": [{"type": True, "requestRedirect": {"hostname": True, "path": _whole("type")}}],
               "backendRefs": [{**_SERVICE, **_whole("group", "kind", "weight")}]}]}}
_WEBHOOKS = {"webhooks": [{"name": True, "failurePolicy": True, "clientConfig": {"service": _SERVICE}}]}
_SCRAPED_PORTS = [_whole("port", "portNumber", "targetPort")]
_MONITOR = {"spec": {"selector": True, "namespaceSelector": True, "endpoints": _SCRAPED_PORTS,
                     "podMetricsEndpoints": _SCRAPED_PORTS}}

#: The objects that refer to Services, see ``preview/remarks/references.py``.
_REFERRING: dict[Resource, Mapping[str, Any]] = {
    _resource("Ingress", "networking.k8s.io", "v1", plural="ingresses"): {"spec": {
        "defaultBackend": _INGRESS_BACKEND,
        "rules": [{"host": True, "http": {"paths": [{"path": True, "pathType": True, "backend": _INGRESS_BACKEND}]}}]}},
    **{_resource(kind, _GATEWAY_API, "v1", "v1beta1", "v1alpha2"): _ROUTE
       for kind in ("HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute")},
    _resource("Gateway", _GATEWAY_API, "v1", "v1beta1"): {"spec": {"listeners": [{
        **_whole("name", "hostname", "port", "protocol"), "allowedRoutes": {"namespaces": _whole("from")}}]}},
    _resource("ReferenceGrant", _GATEWAY_API, "v1", "v1beta1"): {"spec": _whole("from", "to")},
    _resource("ValidatingWebhookConfiguration", "admissionregistration.k8s.io", "v1"): _WEBHOOKS,
    _resource("MutatingWebhookConfiguration", "admissionregistration.k8s.io", "v1"): _WEBHOOKS,
    _resource("APIService", "apiregistration.k8s.io", "v1"): {"spec": {"service": _SERVICE}},
    _resource("CustomResourceDefinition", "apiextensions.k8s.io", "v1"): {"spec": {
        "conversion": {"webhook": {"clientConfig": {"service": _SERVICE}}}}},
    _resource("ServiceMonitor", "monitoring.coreos.com", "v1"): _MONITOR,
    _resource("PodMonitor", "monitoring.coreos.com", "v1"): _MONITOR,
}
_REFERRING_GROUPS = {resource.kind: resource.paths[0].split("/")[2] for resource in _REFERRING}
_OTHER_POLICIES = (
    _resource("CiliumNetworkPolicy", "cilium.io", "v2", plural="ciliumnetworkpolicies"),
    _resource("CiliumClusterwideNetworkPolicy", "cilium.io", "v2", plural="ciliumclusterwidenetworkpolicies"))
#: What an export reads from the API besides the kinds of a snapshot, by the result of :func:`listed_kind`.
FURTHER_RESOURCES = {**ROUTING_RESOURCES, **WORKLOAD_RESOURCES,
                     **{resource.kind: resource for resource in (*_REFERRING, *_OTHER_POLICIES)}}

#: For the check for older objects, see ``cluster/versions.py``.
VERSION_FIELDS = ("resourceVersion", "generation")
_VERSIONED = {"metadata": _whole(*VERSION_FIELDS, "uid", "creationTimestamp")}
_NAMED: Mapping[str, Any] = {"apiVersion": True, "kind": True, "metadata": _whole("name", "namespace")}
#: A preview compares all settings of these kinds with those of a manifest. None can hold a secret.
_SETTINGS = {"metadata": _whole("labels"), "spec": True}
_OF_PREVIEWS: dict[str, Mapping[str, Any]] = {
    "Service": {"spec": {"ports": [_whole("appProtocol")], **_whole(
        "externalName", "ipFamilyPolicy", "allocateLoadBalancerNodePorts", "loadBalancerClass", "loadBalancerIP",
        "trafficDistribution")}},
    "EndpointSlice": {"metadata": {"ownerReferences": [_whole("uid")]},
                      "endpoints": [{"zone": True, "targetRef": _whole("kind", "namespace", "name")}]},
    "Node": {"status": {"allocatable": _whole("cpu")}},
    "Pod": {
        "metadata": {"ownerReferences": [_whole("kind", "name", "controller")], "annotations": _whole(
            "k8s.v1.cni.cncf.io/networks",
            *(f"cni.projectcalico.org/{name}" for name in ("ipv4pools", "ipv6pools", "ipAddrs", "ipAddrsNoIpam")))},
        "spec": {"restartPolicy": True, "nodeSelector": True, "containers": [_whole(STARTS_BIRD)]}},
    "ConfigMap": _whole("immutable"),
    "ClusterInformation": {"spec": _whole("datastoreReady")},
    **dict.fromkeys(("IPPool", "BGPConfiguration", "FelixConfiguration"), _SETTINGS),
    OTHER_POLICY: _whole("spec", "specs"),
    **{resource.kind: fields for resource, fields in _REFERRING.items()},
}
#: An audit compares these times only with that of its own request to the API.
_TIMES_OF_PODS = frozenset(("startTime", "startedAt", "lastTransitionTime"))


def _united(first: Any, second: Any) -> Any:
    """Return the fields that one of two tables has."""
    if first is True or second is True:
        return True
    if isinstance(first, list):
        return [_united(first[0], second[0])]
    return {**first, **second, **{name: _united(first[name], second[name]) for name in first.keys() & second.keys()}}


def without_names(value: Any, names: frozenset[str]) -> Any:
    """Return a value without the keys that have one of these names, at any depth."""
    if isinstance(value, list):
        return [without_names(entry, names) for entry in value]
    if isinstance(value, dict):
        return {name: without_names(part, names) for name, part in value.items() if name not in names}
    return value


_TABLES: list[Mapping[str, Any]] = [KEPT_FIELDS, without_names(WORKLOAD_FIELDS, _TIMES_OF_PODS), _OF_PREVIEWS,
                                    dict.fromkeys(KEPT_FIELDS, _VERSIONED)]
#: Like ``KEPT_FIELDS``, by the result of :func:`fields_key`.
EXPORT_FIELDS: dict[str, Mapping[str, Any]] = {
    kind: reduce(_united, [table[kind] for table in _TABLES if kind in table], _NAMED)
    for kinds in _TABLES for kind in kinds}


def listed_kind(item: Mapping[str, Any]) -> str:
    """Return the kind of an object. Calico's NetworkPolicy has a name of its own."""
    return kind_of(item) or str(item["kind"])


def fields_key(item: Mapping[str, Any]) -> str:
    """Return the key of ``EXPORT_FIELDS`` for an object; empty if nothing reads it."""
    kind, group = item["kind"], str(item.get("apiVersion")).rpartition("/")[0]
    if kind_of(item) or kind in KEPT_FIELDS or _REFERRING_GROUPS.get(kind) == group:
        return listed_kind(item)
    return OTHER_POLICY if kind.endswith("NetworkPolicy") else ""
