# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the object that each tool asks the API server to store."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.messages import first_names
from ..manifests.manifests import Manifest, evaluated_part
from ..manifests.objects import ApiObject, RejectedField, annotations_of, is_calico_kind, labels_of, spec_of
from ..manifests.schemas import SERVER_METADATA
from .merge import merge, merge_ports_by_identity, merge_ports_by_number, port_identity
from .previous import LAST_APPLIED, PreviousManifest, fields_of_others, last_applied, previous_manifests
from .tools import Tool


def requested_objects(manifest: Manifest, live: ApiObject | None) -> dict[Tool, ApiObject]:
    """Return the result of each tool's merge, before the API server's defaults and checks. Raises ``RejectedField``."""
    kind, body = manifest.key.kind, manifest.body
    if kind == "Service":
        for index, port in enumerate(mappings_among(spec_of(body).get("ports"))):
            if port.get("port") is None:
                raise RejectedField(f"spec.ports[{index}].port", "is missing")
        if _is_dry_run(body, live):
            body = _without_trial_values(body, live)
    # A new Node keeps its status. That of a new Pod is the only hint at its address.
    body = _as_sent(body, keeps_status=live is None and kind in ("Node", "Pod"))
    if live is None:
        return {tool: merge({}, body if tool is Tool.KUBECTL else _with_empty_values(body), {}) for tool in Tool}
    previous = previous_manifests(manifest, live)
    requested = {}
    for tool in Tool:
        fields, is_owned = previous.get(tool, PreviousManifest({}))
        fields = _without_server_fields(evaluated_part(kind, fields))
        if tool is Tool.SERVER_SIDE:
            merged = _server_side(kind, fields, _with_empty_values(body), live, fields_of_others(manifest, live))
        else:
            merged = _client_side(kind, PreviousManifest(fields, is_owned), body, live)
        requested[tool] = {**merged, "apiVersion": live.get("apiVersion") or body["apiVersion"]}
    return requested


def intended_object(manifest: Manifest, previous: ApiObject, live: ApiObject) -> ApiObject:
    """Return what a manifest is meant to request, without the mistakes of single tools."""
    body = manifest.body
    if manifest.key.kind == "Service" and _is_dry_run(body, live or None):
        body = _without_trial_values(body, live)
    body = _as_sent(body, keeps_status=not live and manifest.key.kind == "Pod")
    previous = _without_server_fields(evaluated_part(manifest.key.kind, previous))
    merged = merge(previous, body, live, by_field=True)
    if manifest.key.kind == "Service" and spec_of(body).get("ports") is not None:
        ports = merge_ports_by_identity(_valid_ports(previous), _valid_ports(body), spec_of(live).get("ports"))
        merged["spec"] = {**spec_of(merged), "ports": ports}
    return merged


def content_of(item: ApiObject) -> ApiObject:
    """Return an object without kubectl's annotation and without empty fields, for a comparison."""
    annotations = {key: text for key, text in annotations_of(item).items() if key != LAST_APPLIED}
    return {**{key: value for key, value in item.items() if value}, "metadata": (labels_of(item), annotations)}


def _client_side(kind: str, previous: PreviousManifest, body: ApiObject, live: ApiObject) -> ApiObject:
    merged = merge(previous.fields, body, live, by_field=previous.is_owned)
    ports, live_ports = spec_of(body).get("ports"), spec_of(live).get("ports")
    if kind != "Service" or ports is None or not live_ports:
        return merged
    old_ports = _valid_ports(previous.fields)
    if previous.is_owned:
        # The removal of a default that no manifest had would hit another port with the same number.
        old_ports = [{name: value for name, value in port.items()
                      if (name, value) not in (("protocol", "TCP"), ("targetPort", port["port"]))}
                     for port in old_ports]
    return {**merged, "spec": {**spec_of(merged), "ports": merge_ports_by_number(old_ports, ports, live_ports)}}


def _server_side(kind: str, previous: ApiObject, body: ApiObject, live: ApiObject,
                 others: Sequence[ApiObject] = ()) -> ApiObject:
    merged = merge(previous, body, live, by_field=True)
    if kind == "Service":
        spec = dict(spec_of(merged))
        if spec_of(body).get("ports") is not None:
            spec["ports"] = merge_ports_by_identity(_valid_ports(previous), body["spec"]["ports"],
                                                    spec_of(live).get("ports"))
        # A selector is one value, and not a set of keys.
        if "selector" in spec_of(body) or "selector" in spec_of(previous):
            spec["selector"] = spec_of(body).get("selector") or {}
        merged["spec"] = spec
    if others:
        for fields in (*others, body):
            merged = _server_side(kind, {}, fields, merged)
    return merged


def _valid_ports(previous: ApiObject) -> list[ApiObject]:
    """Return the ports of a previous manifest, which nothing has checked."""
    return [port for port in mappings_among(spec_of(previous).get("ports"))
            if isinstance(port.get("port"), (int, float)) and isinstance(port.get("protocol") or "", str)]


def _with_empty_values(body: ApiObject) -> ApiObject:
    """Return a manifest as the API server decodes it: null in a mapping of strings is the empty string."""
    decoded = dict(body)
    for parent, name in (("metadata", "labels"), ("metadata", "annotations"), ("spec", "selector")):
        if strings := mapping_in(mapping_in(body, parent), name):
            decoded[parent] = {**decoded[parent], name: {key: text or "" for key, text in strings.items()}}
    return decoded


def _without_server_fields(body: ApiObject) -> ApiObject:
    metadata = {key: value for key, value in mapping_in(body, "metadata").items() if key not in SERVER_METADATA}
    metadata["annotations"] = {key: text for key, text in annotations_of(body).items() if key != LAST_APPLIED}
    return {**{key: value for key, value in body.items() if key != "status"}, "metadata": metadata}


def _as_sent(body: ApiObject, keeps_status: bool) -> ApiObject:
    """Return a manifest with the annotation in which kubectl records it."""
    sent = _without_server_fields(body)
    sent["metadata"]["annotations"][LAST_APPLIED] = json.dumps(sent, sort_keys=True, separators=(",", ":"))
    if keeps_status and "status" in body:
        sent["status"] = body["status"]
    return sent


def _is_dry_run(body: ApiObject, live: ApiObject | None) -> bool:
    """Return whether a manifest is the API server's answer to a dry run. An export has the annotation of the object."""
    metadata = body["metadata"]
    if not metadata.get("uid") or not last_applied(body):
        return False
    if not metadata.get("resourceVersion"):
        return True
    return metadata["uid"] == value_at(live, "metadata", "uid") and last_applied(body) != last_applied(live)


def _without_trial_values(body: ApiObject, live: ApiObject | None) -> ApiObject:
    """Return a Service without the addresses and ports that a dry run has made up. The real apply gets others."""
    real_values = [value for source in (last_applied(body), live) for value in claimed_values(source)]
    spec = {field: value for field, value in spec_of(body).items()
            if field not in ("clusterIP", "healthCheckNodePort") or value in real_values}
    spec["clusterIPs"] = [address for address in spec.get("clusterIPs") or () if address in real_values]
    spec["ports"] = [{field: value for field, value in port.items() if field != "nodePort" or value in real_values}
                     for port in mappings_among(spec.get("ports"))]
    return {**body, "spec": spec}


def claimed_values(service: ApiObject | None) -> list[Any]:
    """Return the cluster IPs and node ports that a Service names."""
    spec = spec_of(service)
    addresses = spec["clusterIPs"] if isinstance(spec.get("clusterIPs"), list) else []
    values = [spec.get("clusterIP"), *addresses, spec.get("healthCheckNodePort"),
              *(port.get("nodePort") for port in mappings_among(spec.get("ports")))]
    return [value for value in values if value and isinstance(value, (str, int))]


def kept_fields(manifest: Manifest, live: ApiObject | None) -> str:
    """Return a text about fields that the manifest lacks and a user has probably set, if no previous one is known."""
    if live is None or previous_manifests(manifest, live):
        return ""
    kind, spec = manifest.key.kind, spec_of(manifest.body)
    kept = []
    if is_calico_kind(kind):
        kept = [field for field in KEPT_FIELDS[kind].get("spec", ()) if spec_of(live).get(field) and field not in spec]
    elif kind == "Service":
        kept = _kept_service_fields(spec, spec_of(live))
    if not kept:
        return ""
    return (f"{manifest.key.title} has no record of an earlier apply, so it keeps what the manifest lacks: "
            f"{first_names([f'spec.{field}' for field in kept])}. If the previous manifest had that, set "
            "nodenet_proposed_base")


def _kept_service_fields(spec: ApiObject, live_spec: ApiObject) -> list[str]:
    kept = [field for field in ("type", "externalIPs", "sessionAffinity", "externalTrafficPolicy",
                                "internalTrafficPolicy", "loadBalancerSourceRanges", "trafficDistribution")
            if field not in spec and live_spec.get(field) not in (None, [], "ClusterIP", "Cluster", "None")]
    kept += [f"selector[{key}]" for key in mapping_in(live_spec, "selector") if key not in mapping_in(spec, "selector")]
    written = set(map(port_identity, mappings_among(spec.get("ports"))))
    return kept + [f"ports[{number}/{protocol}]" for number, protocol
                   in map(port_identity, mappings_among(live_spec.get("ports"))) if (number, protocol) not in written]
