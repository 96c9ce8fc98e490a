# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Does to a Service what the API server does before it stores one: defaults, kept and dropped fields, allocation."""

from __future__ import annotations

from typing import Any

from ....module_utils.cluster.lenient import mappings_among, value_at
from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, spec_of
from .allocation import Allocator
from .cluster_ips import assign_cluster_ips
from .service_checks import check_service, has_health_check, has_node_ports, is_external

_AFFINITY_SECONDS = 10800


def stored_service(key: ObjectKey, requested: ApiObject, live: ApiObject | None, allocator: Allocator,
                   notes: list[str]) -> ApiObject:
    """Return the Service that the API server would store. Raises ``RejectedField``."""
    spec = with_defaults(spec_of(requested))
    old = with_defaults(spec_of(live)) if live else {}
    if old:
        _keep_allocated(spec, old)
        _drop_for_type(spec, old)
    check_service(spec, old, is_reduced=not value_at(live, "metadata", "uid"))
    if spec["type"] != "ExternalName":
        assign_cluster_ips(key, spec, {} if old.get("type") == "ExternalName" else old, allocator, notes)
    if has_node_ports(spec):
        _assign_node_ports(key, spec, not old, allocator)
    service = {**requested, "spec": spec}
    if spec["type"] != "LoadBalancer" and value_at(service, "status", "loadBalancer"):
        service["status"] = {**service["status"], "loadBalancer": {}}
    if spec["type"] == "LoadBalancer" and old.get("type") != "LoadBalancer":
        notes.append(f"{key.title} gets the address of its load balancer from a controller. The rules for that "
                     "address are not shown")
    allocator.release(live, service)
    return service


def with_defaults(written: ApiObject) -> ApiObject:
    """Return a copy of a spec with the API server's defaults, and without empty fields."""
    spec = {"type": "ClusterIP", "sessionAffinity": "None", **_without_empty(written)}
    if written.get("allocateLoadBalancerNodePorts") is False:
        spec["allocateLoadBalancerNodePorts"] = False
    if "ports" in spec:
        spec["ports"] = [{"protocol": "TCP", "targetPort": port.get("port"), **_without_empty(port)}
                         for port in mappings_among(spec["ports"])]
    seconds = value_at(spec.pop("sessionAffinityConfig", None), "clientIP", "timeoutSeconds")
    if spec["sessionAffinity"] == "ClientIP":
        spec["sessionAffinityConfig"] = {"clientIP": {
            "timeoutSeconds": _AFFINITY_SECONDS if seconds is None else seconds}}
    if is_external(spec):
        spec.setdefault("externalTrafficPolicy", "Cluster")
    spec.setdefault("internalTrafficPolicy", "Cluster")
    if spec["type"] == "ExternalName":
        del spec["internalTrafficPolicy"]
    if spec["type"] == "LoadBalancer":
        spec.setdefault("allocateLoadBalancerNodePorts", True)
    return spec


def _without_empty(mapping: ApiObject) -> dict[str, Any]:
    return {field: value for field, value in mapping.items() if value}


def _allocates_node_ports(spec: ApiObject) -> bool:
    return has_node_ports(spec) and (spec["type"] == "NodePort" or spec["allocateLoadBalancerNodePorts"])


def _node_ports(spec: ApiObject) -> set[int]:
    return {port["nodePort"] for port in spec.get("ports", ()) if "nodePort" in port}


def _keep_allocated(spec: ApiObject, old: ApiObject) -> None:
    """Put back the allocated values that the request lacks. A node port follows the name of its port."""
    if "ExternalName" not in (spec["type"], old["type"]) and "clusterIP" in old:
        spec.setdefault("clusterIP", old["clusterIP"])
    if _allocates_node_ports(spec) and _allocates_node_ports(old):
        free = _node_ports(old) - _node_ports(spec)
        by_name = {port.get("name"): port["nodePort"] for port in old.get("ports", ()) if port.get("nodePort") in free}
        for port in spec.get("ports", ()):
            if port.get("name") in by_name:
                port.setdefault("nodePort", by_name[port.get("name")])
    if has_health_check(spec) and has_health_check(old) and "healthCheckNodePort" in old:
        spec.setdefault("healthCheckNodePort", old["healthCheckNodePort"])


def _drop_for_type(spec: ApiObject, old: ApiObject) -> None:
    """Remove the fields that only the old type needed, unless the request changes them."""
    for fields, was_needed, is_needed in (
            (("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"),
             old["type"] != "ExternalName", spec["type"] != "ExternalName"),
            (("allocateLoadBalancerNodePorts", "loadBalancerClass"),
             old["type"] == "LoadBalancer", spec["type"] == "LoadBalancer"),
            (("healthCheckNodePort",), has_health_check(old), has_health_check(spec)),
            (("externalTrafficPolicy",), is_external(old), is_external(spec))):
        for field in fields:
            if was_needed and not is_needed and spec.get(field) == old.get(field):
                spec.pop(field, None)
    if has_node_ports(old) and not has_node_ports(spec) and _node_ports(spec) <= _node_ports(old):
        for port in spec.get("ports", ()):
            port.pop("nodePort", None)


def _assign_node_ports(key: ObjectKey, spec: ApiObject, is_new: bool, allocator: Allocator) -> None:
    #: Only in a new Service, the protocols of one port number share their node port.
    shared = {port["port"]: port["nodePort"] for port in reversed(spec["ports"]) if "nodePort" in port}
    for index, port in enumerate(spec["ports"]):
        field = f"spec.ports[{index}].nodePort"
        if "nodePort" in port:
            allocator.claim(key, field, port["nodePort"])
        elif _allocates_node_ports(spec):
            if not is_new or port["port"] not in shared:
                shared[port["port"]] = allocator.new_node_port(
                    key, field, f"the node port of {key.full_name}:{port.get('name') or port['port']}")
            port["nodePort"] = shared[port["port"]]
    if "healthCheckNodePort" in spec:
        allocator.claim(key, "spec.healthCheckNodePort", spec["healthCheckNodePort"])
    elif has_health_check(spec):
        spec["healthCheckNodePort"] = allocator.new_node_port(key, "spec.healthCheckNodePort",
                                                              f"the health check node port of {key.full_name}")
