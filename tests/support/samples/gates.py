# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each feature gate that changes kube-proxy's rules, with objects on which it has an effect."""

from __future__ import annotations

import json
from typing import NamedTuple

from support.samples.builders import Object, endpoint, endpoint_slice, kubernetes_node, service

ZONE = {"topology.kubernetes.io/zone": "a"}
NODE = kubernetes_node("node1", ZONE, [{"type": "InternalIP", "address": "192.0.2.11"}])
NEAR, FAR = "10.244.1.5", "10.244.2.5"
_BY_ZONE = endpoint_slice(endpoint(NEAR, zones=["a"]), endpoint(FAR, zones=["b"]))


class GateCase(NamedTuple):
    """A gate, and a text that the rules have only with one of its values."""

    #: The minor versions in which it can be set, each with its default.
    defaults: dict[int, bool]
    objects: list[Object]
    text: str
    appears_if_on: bool


GATE_CASES = {
    "AllowServiceExternalIPs": GateCase(
        {36: True, 37: True, 38: True}, [service(externalIPs=["203.0.113.9"]), endpoint_slice(NEAR)],
        "203.0.113.9", True),
    "ProxyTerminatingEndpoints": GateCase(
        {24: False, 25: False, 26: True, 27: True},
        [service(), endpoint_slice(endpoint(NEAR, ready=False, serving=True, terminating=True))], NEAR, True),
    "ServiceInternalTrafficPolicy": GateCase(
        {24: True, 25: True}, [service(internalTrafficPolicy="Local"),
                               endpoint_slice(endpoint(NEAR, node="node1"), endpoint(FAR, node="node2"))], FAR, False),
    "LoadBalancerIPMode": GateCase(
        {29: False, 30: True, 31: True}, [service(lb=[{"ip": "203.0.113.9", "ipMode": "Proxy"}]), endpoint_slice(NEAR)],
        "203.0.113.9", False),
    "TopologyAwareHints": GateCase(
        dict.fromkeys(range(24, 33), True),
        [service(annotations={"service.kubernetes.io/topology-aware-hints": "Auto"}), _BY_ZONE], FAR, False),
    "ServiceTrafficDistribution": GateCase({30: False, 31: True, 32: True}, [service(), _BY_ZONE], FAR, False),
    "PreferSameTrafficDistribution": GateCase(
        {33: False, 34: True},
        [service(), endpoint_slice(endpoint(NEAR, nodes=["node1"]), endpoint(FAR, nodes=["node2"]))], FAR, False),
    "MultiCIDRServiceAllocator": GateCase(
        {33: True}, [service(), endpoint_slice(NEAR), {
            "apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"},
            "spec": {"cidrs": ["10.96.0.0/12"]}}], "10.96.0.0/12", True),
}


def proxy_config(**configuration: object) -> Object:
    """Return the ConfigMap of kube-proxy, as a cluster snapshot has it."""
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
            "data": {"config.conf": json.dumps(configuration)}}
