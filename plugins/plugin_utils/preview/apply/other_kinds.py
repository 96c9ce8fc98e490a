# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The API server's defaults and checks for the kinds other than Service."""

from __future__ import annotations

import json

from ....module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION, PROXY_CONFIG_KEY
from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.messages import short_repr
from ...common.cluster.reduce import proxy_configuration
from ..manifests.field_types import ADDRESS, REACHABLE_ADDRESS, check_fields
from ..manifests.manifests import Manifest
from ..manifests.objects import ApiObject, RejectedField, annotations_of, spec_of
from .allocation import family_name
from .cluster_ips import RECREATE

#: The fields that cannot change once they are set.
_IMMUTABLE = {"EndpointSlice": ("addressType",), "Node": ("spec.podCIDR", "spec.podCIDRs"),
              "Pod": ("spec.nodeName", "spec.hostNetwork"), "IPPool": ("spec.cidr", "spec.blockSize")}
_REQUIRED = {"EndpointSlice": "addressType", "IPPool": "spec.cidr"}
_MAX_ENDPOINTS = 1000
TUNNEL_FIELDS = ("vxlanMode", "ipipMode")
#: The creation time of a new object. It is later than all others, and the same in each run.
_YOUNGEST = "9999-12-31T23:59:59Z"


def stored_object(manifest: Manifest, requested: ApiObject, live: ApiObject | None, notes: list[str]) -> ApiObject:
    """Return the object that the API server would store. Raises ``RejectedField``."""
    kind = manifest.key.kind
    if kind in _REQUIRED and not value_at(requested, *_REQUIRED[kind].split(".")):
        raise RejectedField(_REQUIRED[kind], "is missing")
    if live:
        _check_immutable(kind, requested, live)
    if kind == "IPPool" and all(spec_of(requested).get(name) not in (None, "", "Never") for name in TUNNEL_FIELDS):
        raise RejectedField("spec.ipipMode", "cannot be enabled together with spec.vxlanMode. Set one to Never")
    if kind == "FelixConfiguration":
        return _stored_felix_configuration(requested, live)
    if kind == "EndpointSlice":
        return _stored_slice(requested)
    if kind == "Pod":
        floating_ips(requested)
    if kind == "ConfigMap" and proxy_configuration(requested) is None:
        notes.append(f"{manifest.key.title} has no valid YAML in its key {PROXY_CONFIG_KEY}. A kube-proxy that reads "
                     "this key will not start")
    return requested


def floating_ips(pod: ApiObject) -> list[str]:
    """Return the floating IPs of a Pod. Raises ``RejectedField`` for an annotation that Calico cannot read."""
    field = f"metadata.annotations[{FLOATING_IPS_ANNOTATION}]"
    try:
        addresses: list[str] = json.loads(annotations_of(pod).get(FLOATING_IPS_ANNOTATION) or "[]")
    except (ValueError, RecursionError):
        raise RejectedField(field, 'is not a JSON list such as ["192.0.2.1"]') from None
    check_fields(addresses, [ADDRESS], field)
    return addresses


def _check_immutable(kind: str, requested: ApiObject, live: ApiObject) -> None:
    for field in _IMMUTABLE.get(kind, ()):
        old, new = (value_at(item, *field.split(".")) for item in (live, requested))
        if old and new is not None and new != old:
            raise RejectedField(field, f"cannot change from {short_repr(old)} to {short_repr(new)}. {RECREATE}")
    if live.get("immutable") and requested.get("data") != live.get("data"):
        raise RejectedField("data", f"cannot change, because the object is immutable. {RECREATE}")
    if kind == "Pod" and spec_of(requested).get("hostNetwork") and not spec_of(live).get("hostNetwork"):
        raise RejectedField("spec.hostNetwork", f"cannot change. {RECREATE}")


def _stored_felix_configuration(requested: ApiObject, live: ApiObject | None) -> ApiObject:
    """Return the object with its age, which decides among selectors, and with the default of Calico's CRD."""
    created = value_at(live, "metadata", "creationTimestamp") if live else _YOUNGEST
    metadata = {**requested["metadata"], **({"creationTimestamp": created} if created else {})}
    # An object without the field comes from an older CRD, which has no default.
    has_default = live is None or "nftablesMode" in spec_of(live)
    return {**requested, "metadata": metadata,
            "spec": {**({"nftablesMode": "Auto"} if has_default else {}), **spec_of(requested)}}


def _stored_slice(requested: ApiObject) -> ApiObject:
    endpoints = mappings_among(requested.get("endpoints"))
    if len(endpoints) > _MAX_ENDPOINTS:
        raise RejectedField("endpoints", f"has more than {_MAX_ENDPOINTS} items")
    for index, endpoint in enumerate(endpoints):
        _check_addresses(endpoint.get("addresses"), requested["addressType"], f"endpoints[{index}].addresses")
    ports = [{"name": "", **port, "protocol": port.get("protocol") or "TCP"}
             for port in mappings_among(requested.get("ports"))]
    names = [port["name"] for port in ports]
    for index, name in enumerate(names):
        if name in names[:index]:
            raise RejectedField(f"ports[{index}].name", f"{short_repr(name)} is also the name of another port")
    return {**requested, "ports": ports, "endpoints": [{"conditions": {}, **endpoint} for endpoint in endpoints]}


def _check_addresses(addresses: list[str] | None, address_type: str, field: str) -> None:
    if not addresses:
        raise RejectedField(field, "is missing")
    if address_type == "FQDN":
        return
    check_fields(addresses, [REACHABLE_ADDRESS], field)
    for index, address in enumerate(addresses):
        if family_name(address) != address_type:
            raise RejectedField(f"{field}[{index}]", f"{address} is not of the addressType {address_type}")
