# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kinds and fields that only audits and ``explain`` read. None of the fields can hold a secret."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.listing import RESOURCES, Resource, calico_resource
from ....module_utils.cluster.reduce import keep_fields
from ....module_utils.cluster.workloads import (
    CALICO_POLICY,
    GLOBAL_POLICY,
    HOST_ENDPOINT,
    NAMESPACE,
    NETWORK_POLICY,
    POD,
)

CALICO_RESOURCES = {CALICO_POLICY: calico_resource(NETWORK_POLICY, "networkpolicies"),
                    GLOBAL_POLICY: calico_resource(GLOBAL_POLICY, "globalnetworkpolicies"),
                    HOST_ENDPOINT: calico_resource(HOST_ENDPOINT, "hostendpoints")}
#: Audits add these to their snapshot. A plan does not read them, because no rule depends on them.
ROUTING_RESOURCES = {"BlockAffinity": calico_resource("BlockAffinity", "blockaffinities"),
                     "BGPPeer": calico_resource("BGPPeer", "bgppeers")}
WORKLOAD_RESOURCES = {
    NAMESPACE: Resource(NAMESPACE, ("/api/v1/namespaces",)),
    NETWORK_POLICY: Resource(NETWORK_POLICY, ("/apis/networking.k8s.io/v1/networkpolicies",)),
    **CALICO_RESOURCES, POD: RESOURCES[POD]}

_METADATA = dict.fromkeys(("name", "namespace", "labels", "creationTimestamp"), True)
_NAMED = {"apiVersion": True, "kind": True, "metadata": _METADATA}
#: Of a probe, only its presence is kept.
_CONTAINER = {"name": True, "restartPolicy": True, "readinessProbe": {},
              "ports": [dict.fromkeys(("name", "containerPort", "protocol", "hostPort", "hostIP"), True)]}
_STATUS = {"name": True, "ready": True, "started": True, "state": {
    "waiting": {"reason": True}, "running": {"startedAt": True}, "terminated": {"reason": True, "exitCode": True}}}

#: Like ``KEPT_FIELDS``, whose fields it includes.
WORKLOAD_FIELDS: dict[str, Mapping[str, Any]] = {
    POD: {
        **_NAMED, "metadata": {**KEPT_FIELDS[POD]["metadata"], **_METADATA, "uid": True},
        "spec": {**KEPT_FIELDS[POD]["spec"], "containers": [_CONTAINER], "initContainers": [_CONTAINER],
                 "serviceAccountName": True, "runtimeClassName": True},
        "status": {**KEPT_FIELDS[POD]["status"], "startTime": True, "containerStatuses": [_STATUS],
                   "initContainerStatuses": [_STATUS],
                   "conditions": [dict.fromkeys(("type", "status", "reason", "lastTransitionTime"), True)]},
    },
    "Service": {
        **KEPT_FIELDS["Service"], "metadata": {**KEPT_FIELDS["Service"]["metadata"], **_METADATA},
        "spec": {**KEPT_FIELDS["Service"]["spec"], "selector": True, "publishNotReadyAddresses": True,
                 "ports": [{**KEPT_FIELDS["Service"]["spec"]["ports"][0], "targetPort": True}]},
    },
    NAMESPACE: _NAMED,
    **dict.fromkeys((NETWORK_POLICY, CALICO_POLICY, GLOBAL_POLICY, HOST_ENDPOINT), {**_NAMED, "spec": True}),
}


def kind_of(item: Any) -> str:
    """Return the key of ``WORKLOAD_FIELDS`` for an object; empty if there is none."""
    kind = item.get("kind") if isinstance(item, dict) else None
    if not isinstance(kind, str) or kind not in WORKLOAD_FIELDS:
        return ""
    group = str(item.get("apiVersion") or "").rpartition("/")[0]
    if group in ("projectcalico.org", "crd.projectcalico.org"):
        return CALICO_POLICY if kind == NETWORK_POLICY else kind
    # Other programs have kinds with the same names.
    return kind if group in ("", "networking.k8s.io") else ""


def reduce_workload(item: dict[str, Any]) -> dict[str, Any]:
    """Return the kept fields of an object."""
    kind = item["kind"]
    reduced: dict[str, Any] = keep_fields(item, WORKLOAD_FIELDS.get(kind) or KEPT_FIELDS[kind])
    return reduced
