# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the EndpointSlices of a Service from Pods, as the EndpointSlice controller does."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from ipaddress import ip_address
from typing import Any, NamedTuple

from ....module_utils.cluster.kept_fields import SERVICE_LABEL
from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ...common.cluster.object_key import ObjectKey
from ..apply.allocation import family_name
from ..apply.cluster_ips import families_of
from ..manifests.objects import ApiObject, labels_of, spec_of
from ..manifests.templates import declared_ports
from .hints import ZONE_LABEL, add_hints, hint_mode, is_ready

MANAGED_BY = "endpointslice.kubernetes.io/managed-by"
SLICE_CONTROLLER = "endpointslice-controller.k8s.io"
#: It copies the Endpoints object of a Service without a selector.
MIRRORING_CONTROLLER = "endpointslicemirroring-controller.k8s.io"
_HEADLESS = "service.kubernetes.io/headless"
#: Name, protocol, and the number or name of the port of the pod.
_Port = tuple[str, str, Any]


class EndpointSource(NamedTuple):
    """All fields of a Service on which its endpoints depend."""

    selector: dict[str, Any]
    ports: frozenset[_Port]
    families: frozenset[str]
    publishes_unready: bool
    hint_mode: str

    @classmethod
    def of(cls, service: ApiObject | None) -> EndpointSource | None:
        """Return the fields of a Service; None if the controller ignores it."""
        spec = spec_of(service)
        if not service or not mapping_in(spec, "selector") or spec.get("type") == "ExternalName":
            return None
        ports = frozenset((port.get("name") or "", port.get("protocol") or "TCP",
                           port.get("targetPort") or port.get("port")) for port in mappings_among(spec.get("ports")))
        return cls(spec["selector"], ports, frozenset(families_of(spec)), bool(spec.get("publishNotReadyAddresses")),
                   hint_mode(service))


def slice_labels(key: ObjectKey, service: ApiObject) -> dict[str, Any]:
    """Return the labels of the controller's slices. kube-proxy ignores slices with some labels of a Service."""
    labels = {name: value for name, value in labels_of(service).items() if name != _HEADLESS}
    if spec_of(service).get("clusterIP") == "None":
        labels[_HEADLESS] = ""
    return {**labels, SERVICE_LABEL: key.name, MANAGED_BY: SLICE_CONTROLLER}


def computed_slices(key: ObjectKey, service: ApiObject, source: EndpointSource, pods: Iterable[ApiObject],
                    nodes: Mapping[str, ApiObject]) -> list[ApiObject]:
    """Return one slice for each family and set of port numbers. ``pods``: those that the Service selects."""
    selected = [pod for pod in pods if _can_be_endpoint(pod, source, nodes)]
    slices = []
    for family in sorted(source.families):
        by_ports: dict[tuple[_Port, ...], list[ApiObject]] = {}
        for pod in selected:
            if addresses := [address for address in pod_addresses(pod) if family_name(address) == family]:
                by_ports.setdefault(resolved_ports(pod, source), []).append(_endpoint(pod, addresses, source, nodes))
        add_hints(source.hint_mode, [endpoint for group in by_ports.values() for endpoint in group], nodes.values())
        for number, (ports, endpoints) in enumerate(by_ports.items() or [((), [])]):
            slices.append({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
                "metadata": {"name": f"{key.name}-preview-{family.lower()}-{number}", "namespace": key.namespace,
                             "labels": slice_labels(key, service)},
                "addressType": family, "endpoints": endpoints,
                "ports": [{"name": name, "protocol": protocol, "port": port} for name, protocol, port in ports]})
    return slices


def pod_addresses(pod: ApiObject) -> Iterator[str]:
    """Yield the valid addresses in the status of a Pod."""
    status = mapping_in(pod, "status")
    for text in [entry.get("ip") for entry in mappings_among(status.get("podIPs"))] or [status.get("podIP")]:
        try:
            yield str(ip_address(str(text)))
        except ValueError:
            continue


def _can_be_endpoint(pod: ApiObject, source: EndpointSource, nodes: Mapping[str, ApiObject]) -> bool:
    if value_at(pod, "status", "phase") in ("Succeeded", "Failed"):
        return False
    # Without any Node, the input does not tell whether the pod's one exists.
    return source.publishes_unready or not nodes or spec_of(pod).get("nodeName") in nodes


def resolved_ports(pod: ApiObject, source: EndpointSource) -> tuple[_Port, ...]:
    """Return the ports with their numbers in this pod. A named port that the pod lacks is left out."""
    numbers: dict[tuple[Any, str], Any] = {}
    for port in declared_ports(pod):
        numbers.setdefault((port.get("name"), port["protocol"]), port.get("containerPort"))
    resolved = [(name, protocol, numbers.get((target, protocol)) if isinstance(target, str) else target)
                for name, protocol, target in source.ports]
    return tuple(sorted(port for port in resolved if port[2]))


def _endpoint(pod: ApiObject, addresses: list[str], source: EndpointSource,
              nodes: Mapping[str, ApiObject]) -> ApiObject:
    metadata = pod["metadata"]
    is_serving, is_terminating = is_ready(pod), bool(metadata.get("deletionTimestamp"))
    endpoint: ApiObject = {
        "addresses": addresses,
        "conditions": {"ready": source.publishes_unready or (is_serving and not is_terminating),
                       "serving": is_serving, "terminating": is_terminating},
        "targetRef": {"kind": "Pod", "namespace": metadata.get("namespace") or "default", "name": metadata["name"]}}
    if node_name := spec_of(pod).get("nodeName"):
        endpoint["nodeName"] = node_name
        if zone := labels_of(nodes.get(node_name)).get(ZONE_LABEL):
            endpoint["zone"] = zone
    return endpoint
