# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Copies an Endpoints object into EndpointSlices, as the mirroring controller does."""

from __future__ import annotations

from ipaddress import ip_address
from itertools import product

from ....module_utils.cluster.kept_fields import SERVICE_LABEL
from ....module_utils.cluster.lenient import mappings_among
from ...common.cluster.object_key import ObjectKey
from ..apply.allocation import family_name
from ..manifests.field_types import check_fields
from ..manifests.objects import ApiObject, RejectedField, annotations_of, labels_of, spec_of
from ..manifests.schemas import ENDPOINTS
from .endpoints import MANAGED_BY, MIRRORING_CONTROLLER

_SKIP_LABEL = "endpointslice.kubernetes.io/skip-mirror"
_LEADER_ANNOTATION = "control-plane.alpha.kubernetes.io/leader"


def is_endpoints(body: ApiObject | None) -> bool:
    """Return whether a manifest is an Endpoints object."""
    return body is not None and (body.get("apiVersion"), body.get("kind")) == ("v1", "Endpoints")


def check_endpoints(body: ApiObject) -> None:
    """Raise ``RejectedField`` for an Endpoints object that the API server would reject."""
    check_fields(body, ENDPOINTS)
    for index, subset in enumerate(mappings_among(body.get("subsets"))):
        for field, required in (("addresses", "ip"), ("notReadyAddresses", "ip"), ("ports", "port")):
            for position, entry in enumerate(mappings_among(subset.get(field))):
                if not entry.get(required):
                    raise RejectedField(f"subsets[{index}].{field}[{position}].{required}", "is missing")


def mirrored_slices(key: ObjectKey, service: ApiObject | None, body: ApiObject | None) -> list[ApiObject]:
    """Return the slices for a Service and its Endpoints object. One with a selector gets none."""
    if service is None or body is None or spec_of(service).get("selector"):
        return []
    if labels_of(body).get(_SKIP_LABEL) == "true" or _LEADER_ANNOTATION in annotations_of(body):
        return []
    slices = []
    for (number, subset), family in product(enumerate(mappings_among(body.get("subsets"))), ("IPv4", "IPv6")):
        endpoints = [_endpoint(address, field == "addresses") for field in ("addresses", "notReadyAddresses")
                     for address in mappings_among(subset.get(field)) if family_name(address["ip"]) == family]
        if endpoints:
            slices.append({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
                "metadata": {"name": f"{key.name}-mirror-{family.lower()}-{number}", "namespace": key.namespace,
                             "labels": {**labels_of(body), SERVICE_LABEL: key.name, MANAGED_BY: MIRRORING_CONTROLLER}},
                "addressType": family, "endpoints": endpoints, "ports": list(map(_port, subset.get("ports") or ()))})
    return slices


def _endpoint(address: ApiObject, is_ready: bool) -> ApiObject:
    return {"addresses": [str(ip_address(address["ip"]))], "conditions": {"ready": is_ready},
            **{field: address[field] for field in ("nodeName", "targetRef") if address.get(field)}}


def _port(port: ApiObject) -> ApiObject:
    return {"name": port.get("name") or "", "protocol": port.get("protocol") or "TCP", "port": int(port["port"])}
