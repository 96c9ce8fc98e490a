# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds workloads and Services, and the export of a cluster that runs them. It uses no code of the collection."""

from __future__ import annotations

import json
from itertools import count

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import ALL_PODS

from support.drivers.proposals import manifest

NODES = ("node1", "node2", "node3")
FAMILIES = ("IPv4", "IPv6")
_VERSIONS = {"Rollout": "argoproj.io/v1alpha1", "CloneSet": "apps.kruise.io/v1alpha1", "ReplicationController": "v1",
             "Job": "batch/v1"}
_HASH_LABELS = {"Deployment": "pod-template-hash", "Rollout": "rollouts-pod-template-hash"}
KINDS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Rollout", "CloneSet")
LABELS = {"app": "shop", "tier": "front"}


def workload(kind="Deployment", name="shop", labels=None, ports=None, image="app:1", pod=None, **spec):
    """Return a workload that selects its first label. ``ports``: by name. A field ``...`` is left out."""
    labels, ports = labels or LABELS, {"http": 8080} if ports is None else ports
    selector = dict(list(labels.items())[:1])
    container = {"name": "main", "image": image, "env": [{"name": "WORD", "value": "hunter2"}],
                 "ports": [{"name": key, "containerPort": number} for key, number in ports.items()]}
    pod = {"containers": [container], **({"restartPolicy": "Never"} if kind == "Job" else {}), **(pod or {})}
    spec = {"selector": selector if kind == "ReplicationController" else {"matchLabels": selector},
            "template": {"metadata": {"labels": labels}, "spec": pod}, "replicas": 2, **spec}
    if kind in ("DaemonSet", "Job"):
        del spec["replicas"]
    return manifest(kind, name, _VERSIONS.get(kind, "apps/v1"),
                    spec={field: value for field, value in spec.items() if value is not ...})


def service(name="shop", selector=None, target="http", **spec):
    """Return a Service with the port 80."""
    return manifest("Service", name, spec={"selector": LABELS if selector is None else selector,
                                           "ports": [{"name": "web", "port": 80, "targetPort": target}], **spec})


def export(*manifests):
    """Return the objects of a dual-stack cluster that runs the manifests."""
    numbers = count(10)
    pods = [pod for item in manifests if "template" in item.get("spec", {}) for pod in _pods(item, numbers)]
    items = [manifest("Node", name, metadata={"labels": {"kubernetes.io/hostname": name}}, status={"addresses": [
        {"type": "InternalIP", "address": address} for address in (f"192.0.2.{index}", f"2001:db8::{index}")]})
        for index, name in enumerate(NODES, 1)]
    items += [manifest("ServiceCIDR", "kubernetes", "networking.k8s.io/v1",
                       spec={"cidrs": ["10.96.0.0/16", "fd00:96::/112"]}), ALL_PODS]
    for item in manifests:
        if item["kind"] == "Service":
            items += [_stored(item, next(numbers)), *(_slice(item, family, pods) for family in FAMILIES)]
    return [*items, *pods]


def endpoints(items, name="shop"):
    """Return the family, node and port of each ready endpoint of a Service."""
    slices = [item for item in items if item["kind"] == "EndpointSlice"]
    return sorted((item["addressType"], endpoint.get("nodeName"), port["port"]) for item in slices
                  if item["metadata"]["labels"]["kubernetes.io/service-name"] == name
                  for endpoint in item["endpoints"] if endpoint["conditions"]["ready"] for port in item["ports"])


def _pods(item, numbers):
    kind, name, template = item["kind"], item["metadata"]["name"], item["spec"]["template"]
    for index in range(len(NODES) if kind == "DaemonSet" else item["spec"].get("replicas", 2)):
        owner, labels, node = (kind, name), {}, index % len(NODES)
        if kind in _HASH_LABELS:
            owner, labels = ("ReplicaSet", f"{name}-5d8f"), {_HASH_LABELS[kind]: "5d8f"}
        pod_name = f"{owner[1]}-{index}" if kind == "StatefulSet" else f"{owner[1]}-x{next(numbers, 0)}"
        labels |= {"StatefulSet": {"statefulset.kubernetes.io/pod-name": pod_name}, "Job": {"job-name": name},
                   "DaemonSet": {"pod-template-generation": "1"}}.get(kind, {})
        number = next(numbers, 0)
        yield manifest("Pod", pod_name, spec={**template["spec"], "nodeName": NODES[node]}, metadata={
            "namespace": "default", "labels": {**template["metadata"]["labels"], **labels},
            "ownerReferences": [{"kind": owner[0], "name": owner[1], "controller": True}]}, status={
            "phase": "Running", "podIPs": [{"ip": f"10.244.{node}.{number}"}, {"ip": f"fd00:244:{node}::{number}"}],
            "conditions": [{"type": "Ready", "status": "True"}]})


def _stored(item, number):
    addresses = ["None"] if item["spec"].get("clusterIP") == "None" else [f"10.96.0.{number}", f"fd00:96::{number}"]
    return manifest("Service", item["metadata"]["name"], metadata={
        "namespace": "default", "uid": str(number),
        "annotations": {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(item)}}, spec={
        **item["spec"], "type": "ClusterIP", "clusterIP": addresses[0], "clusterIPs": addresses,
        "ipFamilies": list(FAMILIES), "ipFamilyPolicy": "PreferDualStack"})


def _slice(item, family, pods):
    name, (port,) = item["metadata"]["name"], item["spec"]["ports"]
    selected = [pod for pod in pods if item["spec"]["selector"].items() <= pod["metadata"]["labels"].items()]
    named = {entry["name"]: entry["containerPort"] for pod in selected for field in ("containers", "initContainers")
             for container in pod["spec"].get(field, ()) for entry in container["ports"]}
    number = named.get(port["targetPort"], port["targetPort"])
    return manifest(
        "EndpointSlice", f"{name}-{family.lower()}", "discovery.k8s.io/v1", {"namespace": "default", "labels": {
            "kubernetes.io/service-name": name,
            "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io"}}, addressType=family,
        ports=[{"name": port["name"], "protocol": "TCP", "port": number}] if isinstance(number, int) else [],
        endpoints=[{"addresses": [pod["status"]["podIPs"][FAMILIES.index(family)]["ip"]], "conditions": {"ready": True},
                    "nodeName": pod["spec"]["nodeName"]} for pod in selected])
