# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The API server's checks of a Service that involve several fields."""

from __future__ import annotations

from ..manifests.field_types import REACHABLE_ADDRESS, check_fields, integer
from ..manifests.objects import ApiObject, RejectedField
from .merge import port_identity


def is_external(spec: ApiObject) -> bool:
    """Return whether a Service has a frontend for clients outside of the cluster."""
    service_type = spec.get("type") or "ClusterIP"
    return has_node_ports(spec) or (service_type == "ClusterIP" and bool(spec.get("externalIPs")))


def has_node_ports(spec: ApiObject) -> bool:
    """Return whether the type of a Service allows node ports."""
    return spec.get("type") in ("NodePort", "LoadBalancer")


def has_health_check(spec: ApiObject) -> bool:
    """Return whether a Service needs a healthCheckNodePort."""
    return spec.get("type") == "LoadBalancer" and spec.get("externalTrafficPolicy") == "Local"


def check_service(spec: ApiObject, old: ApiObject, is_reduced: bool) -> None:
    """Raise ``RejectedField`` if the API server would reject a spec that has its defaults.

    ``old``: the stored one. ``is_reduced``: it can have lost fields, as in an archive.
    """
    _check_type(spec)
    _check_ports(spec)
    check_fields(spec.get("externalIPs", []), [REACHABLE_ADDRESS], "spec.externalIPs")
    if "sessionAffinityConfig" in spec:
        check_fields(spec["sessionAffinityConfig"], {"clientIP": {"timeoutSeconds": integer(1, 86400)}},
                     "spec.sessionAffinityConfig")
    for field, applies in (("healthCheckNodePort", has_health_check(spec) and has_health_check(old)),
                           ("loadBalancerClass", spec["type"] == old.get("type") == "LoadBalancer")):
        if applies and (field in old or not is_reduced) and spec.get(field) != old.get(field):
            raise RejectedField(f"spec.{field}", f"cannot change from {old.get(field, 'no value')}")


def _check_type(spec: ApiObject) -> None:
    service_type = spec["type"]
    for fields, is_allowed, condition in (
            (("loadBalancerSourceRanges", "allocateLoadBalancerNodePorts", "loadBalancerClass"),
             service_type == "LoadBalancer", "the type LoadBalancer"),
            (("externalTrafficPolicy",), is_external(spec), "the type NodePort or LoadBalancer, or externalIPs"),
            (("healthCheckNodePort",), has_health_check(spec), "the type LoadBalancer and externalTrafficPolicy Local"),
            (("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"), service_type != "ExternalName",
             "a type other than ExternalName")):
        for field in fields:
            if field in spec and not is_allowed:
                raise RejectedField(f"spec.{field}", f"is not allowed here. It needs {condition}")
    if service_type == "ExternalName" and not spec.get("externalName"):
        raise RejectedField("spec.externalName", "is missing, but the type ExternalName needs it")
    if spec.get("clusterIP") == "None" and has_node_ports(spec):
        raise RejectedField("spec.clusterIP", f"cannot be None with the type {service_type}")


def _check_ports(spec: ApiObject) -> None:
    ports = spec.get("ports", [])
    if not ports and spec["type"] != "ExternalName" and spec.get("clusterIP") != "None":
        raise RejectedField("spec.ports", "is missing. Only a headless Service and the type ExternalName need no port")
    seen: set[tuple[str, object]] = set()
    for index, port in enumerate(ports):
        if len(ports) > 1 and not port.get("name"):
            raise RejectedField(f"spec.ports[{index}].name", f"is missing for port {port['port']}. With several "
                                                             "ports, each needs a name")
        if port.get("nodePort") and spec["type"] == "ClusterIP":
            raise RejectedField(f"spec.ports[{index}].nodePort", "is not allowed with the type ClusterIP")
        for field, identity in (("name", port.get("name")), ("port", port_identity(port)),
                                ("nodePort", (port.get("nodePort"), port["protocol"]))):
            if field in port and (field, identity) in seen:
                raise RejectedField(f"spec.ports[{index}].{field}", f"{port[field]} is also in another port")
            seen.add((field, identity))
