# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the object that ``kubectl apply`` asks the API server to store."""

from __future__ import annotations

import json
from typing import Any

from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.messages import first_names, one_line
from .manifests import Manifest, evaluated_part
from .merge import merge, merge_ports_by_identity, merge_ports_by_number, port_identity
from .objects import ApiObject, RejectedField, annotations_of, is_calico_kind, spec_of
from .previous import LAST_APPLIED, PreviousManifest, last_applied, previous_manifest
from .schemas import SERVER_METADATA


def requested_object(manifest: Manifest, live: ApiObject | None, notes: list[str]) -> ApiObject:
    """Return the result of the merge, before the API server's defaults and checks. Raises ``RejectedField``."""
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
        return merge({}, body, {})
    previous = previous_manifest(live, body)
    if previous is None:
        notes += _kept_fields_note(manifest, live)
        previous = PreviousManifest({})
    fields = _without_server_fields(evaluated_part(kind, previous.fields))
    merged = merge(fields, body, live, by_field=bool(previous.manager))
    if kind == "Service":
        _merge_ports(manifest, merged, previous, spec_of(body).get("ports"), live, notes)
    if previous.manager and _read_fields(kind, merged) != _read_fields(kind, merge({}, body, live)):
        notes.append(f"{manifest.key.title} is merged as its manager {one_line(previous.manager)} would do it. A "
                     "client-side kubectl apply would remove no field")
    return {**merged, "apiVersion": live.get("apiVersion") or body["apiVersion"]}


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


def _merge_ports(manifest: Manifest, merged: ApiObject, previous: PreviousManifest, ports: list[ApiObject] | None,
                 live: ApiObject, notes: list[str]) -> None:
    """Replace the ports in ``merged``, which are those of the manifest, with the result of merging each of them."""
    if ports is None or not spec_of(live).get("ports"):
        return
    merge_ports = merge_ports_by_identity if previous.manager else merge_ports_by_number
    merged_ports = merge_ports(spec_of(previous.fields).get("ports"), ports, spec_of(live)["ports"])
    merged["spec"] = {**spec_of(merged), "ports": merged_ports}
    by_identity = {port_identity(port): port for port in merged_ports}
    for port in ports:
        if not merge({}, port, {}).items() <= by_identity.get(port_identity(port), {}).items():
            notes.append(f"{manifest.key.title}: port {port['port']} will not be as in {manifest.file}, because "
                         "kubectl apply confuses ports with the same number. Use kubectl apply --server-side or "
                         "kubectl replace")


def _read_fields(kind: str, item: ApiObject) -> dict[str, Any]:
    return {field: spec_of(item).get(field) for field in (*KEPT_FIELDS[kind].get("spec", ()), "selector")
            if field != "ports"}


def _kept_fields_note(manifest: Manifest, live: ApiObject) -> list[str]:
    """Return a note about the fields that stay although the manifest lacks them, and that a user has probably set."""
    kind, spec = manifest.key.kind, spec_of(manifest.body)
    kept = []
    if is_calico_kind(kind):
        kept = [field for field, value in _read_fields(kind, live).items() if value and field not in spec]
    elif kind == "Service":
        kept = _kept_service_fields(spec, spec_of(live))
    if not kept:
        return []
    return [f"{manifest.key.title} has no record of an earlier apply, so it keeps what the manifest lacks: "
            f"{first_names([f'spec.{field}' for field in kept])}. If the cluster has such a record, preview with the "
            "API or an export of kubectl as the source. Otherwise, set a field to null to remove it"]


def _kept_service_fields(spec: ApiObject, live_spec: ApiObject) -> list[str]:
    kept = [field for field in ("type", "externalIPs", "sessionAffinity", "externalTrafficPolicy",
                                "internalTrafficPolicy", "loadBalancerSourceRanges", "trafficDistribution")
            if field not in spec and live_spec.get(field) not in (None, [], "ClusterIP", "Cluster", "None")]
    kept += [f"selector[{key}]" for key in mapping_in(live_spec, "selector") if key not in mapping_in(spec, "selector")]
    numbers = [port["port"] for port in mappings_among(spec.get("ports"))]
    return kept + [f"ports[port={port.get('port')}]" for port in mappings_among(live_spec.get("ports"))
                   if port.get("port") not in numbers]
