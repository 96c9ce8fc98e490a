# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random edits of manifests, as they follow each other in a repository. The API server rejects some of them."""

from __future__ import annotations

import copy
import random
from typing import Any

from support.fakes.cluster_api import Object

ZONES = {"node-1": "a", "node-2": "b", "node-3": "a"}
APPS = ("shop", "next", "mixed")
_SERVICES = 5
_HTTP, _ADMIN = {"name": "http", "port": 80}, {"name": "admin", "port": 81, "targetPort": "admin"}
_DNS = {"name": "dns", "port": 53, "protocol": "UDP", "targetPort": 5353}
_DNS_TCP = {"name": "dns-tcp", "port": 53, "protocol": "TCP", "targetPort": 5353}
#: The values of each field of a spec. None removes the field from the manifest.
_CHOICES: dict[str, list[Any]] = {
    "type": [None, "ClusterIP", "NodePort", "NodePort", "LoadBalancer", "LoadBalancer", "ExternalName"],
    "selector": [*({"app": app} for app in (*APPS, *APPS, "nxet")), {"app": "mixed", "track": "b"}, None],
    "ports": [[{"port": 80, "targetPort": 8080}], [_HTTP], [{**_HTTP, "targetPort": "http"}], [_ADMIN, _HTTP],
              [{**_HTTP, "port": 8000, "targetPort": "http"}, _ADMIN], [_DNS], [_DNS, _DNS_TCP], [_DNS_TCP, _HTTP],
              [_HTTP, _DNS_TCP, _DNS], [{**_HTTP, "nodePort": 30001}], [{**_HTTP, "nodePort": 30002}, _ADMIN]],
    "externalTrafficPolicy": [None, "Local", "Local", "Cluster"],
    "internalTrafficPolicy": [None, "Local"],
    "sessionAffinity": [None, "ClientIP"],
    "sessionAffinityConfig": [None, {"clientIP": {"timeoutSeconds": 600}}],
    "externalIPs": [None, ["198.51.100.{}"], ["198.51.100.{}", "2001:db8:98::{}"]],
    "ipFamilyPolicy": [None, "SingleStack", "PreferDualStack", "RequireDualStack"],
    "ipFamilies": [None, None, ["IPv6"], ["IPv4", "IPv6"]],
    "clusterIP": [None, None, "None", "10.96.0.10"],
    "publishNotReadyAddresses": [None, True],
    "trafficDistribution": [None, "PreferClose", "PreferSameNode"],
    "allocateLoadBalancerNodePorts": [None, False],
    "loadBalancerSourceRanges": [None, ["192.0.2.0/24"]],
    "healthCheckNodePort": [None, None, 30003],
}
_FIELDS = [*_CHOICES, *["type", "selector", "ports"] * 4]
_LABELS = [None, None, {"team": "a"}, {"service.kubernetes.io/service-proxy-name": "other"}]


def pod_manifest(number: int, app: str) -> Object:
    """Return a Pod. Its number decides its node, and the numbers of its named ports."""
    ports = [{"name": "http", "containerPort": 8080 + number % 2}]
    if number % 3:
        ports.append({"name": "admin", "containerPort": 9090})
    return {"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": f"pod-{number}", "labels": {"app": app, "track": "ab"[number % 2]}},
            "spec": {"nodeName": list(ZONES)[number // len(APPS) % len(ZONES)],
                     "containers": [{"name": "main", "image": "none", "ports": ports}]}}


class Repository:
    """The manifests that have been applied."""

    def __init__(self, seed: str, pods: int) -> None:
        self._pick, self._pods = random.Random(seed), pods
        self._applied: dict[tuple[str, str], Object] = {}

    def next_change(self) -> tuple[Object, bool]:
        """Return a manifest, and whether it is to be deleted."""
        pick = self._pick
        chance, number = pick.random(), pick.randrange(_SERVICES)
        deletable = [manifest for manifest in self._applied.values() if manifest["kind"] != "Pod"]
        if chance < 0.12 and deletable:
            return pick.choice(deletable), True
        if chance < 0.19:
            return pod_manifest(pick.randrange(self._pods), pick.choice(APPS)), False
        return self._slice(number) if chance < 0.26 else self._service(number), False

    def record(self, manifest: Object, is_deleted: bool) -> None:
        """Take a change that the API server has accepted as the base of later ones."""
        key = manifest["kind"], manifest["metadata"]["name"]
        if is_deleted:
            del self._applied[key]
        else:
            self._applied[key] = manifest

    def _service(self, number: int) -> Object:
        pick = self._pick
        manifest: Object = copy.deepcopy(self._applied.get(("Service", f"s{number}")) or {
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": f"s{number}"},
            "spec": {"type": pick.choice(["ClusterIP", "NodePort", "LoadBalancer"]),
                     "selector": {"app": pick.choice(APPS)}, "ports": pick.choice(_CHOICES["ports"])}})
        spec = manifest["spec"]
        spec.update({field: pick.choice(_CHOICES[field]) for field in pick.sample(_FIELDS, pick.randint(1, 4))})
        spec["externalName"] = "example.org" if spec.get("type") == "ExternalName" else None
        spec["externalIPs"] = [text.format(number + 1) for text in spec.get("externalIPs") or ()] or None
        if pick.random() < 0.85:
            _fit_to_type(spec)
        manifest["spec"] = {field: value for field, value in spec.items() if value is not None}
        if pick.random() < 0.15:
            labels = pick.choice(_LABELS)
            manifest["metadata"] = {"name": f"s{number}", **({"labels": labels} if labels else {})}
        return manifest

    def _slice(self, number: int) -> Object:
        pick = self._pick
        return {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
                "metadata": {"name": f"own-{number}", "labels": {"kubernetes.io/service-name": f"s{number}"}},
                "ports": [pick.choice([{"port": 7000}, {"name": "http", "port": 7001}])],
                "endpoints": [{"addresses": [f"203.0.113.{host}"]} for host in pick.sample(range(1, 9), 2)]}


def _fit_to_type(spec: Object) -> None:
    """Remove the fields that the type of a Service does not allow."""
    if spec.get("type") != "LoadBalancer":
        spec.update(allocateLoadBalancerNodePorts=None, loadBalancerSourceRanges=None, healthCheckNodePort=None)
    if spec.get("type") not in ("NodePort", "LoadBalancer"):
        spec.update(externalTrafficPolicy=None,
                    ports=[{key: value for key, value in port.items() if key != "nodePort"} for port in spec["ports"]])
