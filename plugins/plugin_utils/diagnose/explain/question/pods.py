# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pods among the objects of the cluster: in Pods, or else in the EndpointSlices that name them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any

from .....module_utils.cluster.workloads import Pod
from .....module_utils.diagnosis.networks.all_cnis import pools_in, read_cnis
from .....module_utils.kube_proxy.objects.cluster import Node
from .....module_utils.kube_proxy.objects.fields import ProxyObject
from ...workloads.pods import parse_pod
from .names import canonical, family_at


def objects_of(kind: str, items: Iterable[Any]) -> Iterator[ProxyObject]:
    """Yield the objects of a kind that has namespaces."""
    return (ProxyObject(kind, raw, []) for raw in items if isinstance(raw, dict) and raw.get("kind") == kind)


def pod_named(namespace: str, name: str, items: Sequence[Any], role: str) -> Pod | None:
    """Return a pod. ``role``: such as ``source``. Raises ``ValueError`` if it does not run."""
    for item in objects_of("Pod", items):
        if (item.namespace, item.name) == (namespace, name):
            pod = parse_pod(item.raw, 0)
            if not pod or not pod.node or not pod.addresses:
                raise item.error("status.phase", item.mapping(item.raw, "status", "status").get("phase", ""),
                                 f"(the {role} must be a running pod with an address)")
            return pod
    pods = [pod for pod in endpoint_pods(items) if (pod.namespace, pod.name) == (namespace, name) and pod.node]
    addresses = tuple(dict.fromkeys(address for pod in pods for address in pod.addresses))
    return pods[0]._replace(addresses=addresses) if pods else None


def pod_at(address: str, items: Sequence[Any]) -> Pod | None:
    """Return the pod that has an address. That of a node belongs to any pod with ``hostNetwork``."""
    return next((pod for pods in (running_pods(items), endpoint_pods(items)) for pod in pods
                 if address in pod.addresses and pod.node), None)


def running_pods(items: Iterable[Any]) -> Iterator[Pod]:
    """Yield the Pods that have not ended."""
    return filter(None, (parse_pod(item.raw, 0) for item in objects_of("Pod", items)))


def endpoint_pods(items: Iterable[Any]) -> Iterator[Pod]:
    """Yield the pods that EndpointSlices name, with an empty phase. Most cluster files have no Pod objects."""
    for item in objects_of("EndpointSlice", items):
        for entry in item.mappings(item.raw, "endpoints", "endpoints"):
            target = item.mapping(entry, "targetRef", "endpoints[].targetRef")
            addresses = tuple(filter(None, map(canonical, item.texts(entry, "addresses", "endpoints[].addresses"))))
            if target.get("kind") == "Pod" and addresses:
                yield Pod(item.text(target, "namespace", "endpoints[].targetRef.namespace") or item.namespace,
                          item.text(target, "name", "endpoints[].targetRef.name"),
                          item.text(entry, "nodeName", "endpoints[].nodeName"), addresses, phase="", is_settled=False)


def pods_behind(slices: Iterable[Any], items: Iterable[Any]) -> dict[str, Pod]:
    """Return the pods of some EndpointSlices by address, with what their Pod objects tell."""
    named = list(endpoint_pods(slices))
    names = {(pod.namespace, pod.name) for pod in named}
    objects = {(pod.namespace, pod.name): pod for pod in running_pods(
        item.raw for item in objects_of("Pod", items) if (item.namespace, item.name) in names)}
    return {address: objects.get((pod.namespace, pod.name), pod) for pod in named for address in pod.addresses}


def node_with_block(address: str, items: Iterable[Any]) -> tuple[str, str]:
    """Return the node to which the CNI has given the block of an address, and that block; else empty texts."""
    return next(((node, block) for cni in read_cnis(items, family_at(address))
                 for node, networks in (cni.blocks or {}).items() for block in networks
                 if is_within(address, [block])), ("", ""))


def guess_node(address: str, nodes: Mapping[str, Node], items: Iterable[Any], notes: list[str]) -> str:
    """Return the node of a pod that no object names, and note the reason; empty if the address is not for pods."""
    for what, (node, network) in (("block", node_with_block(address, items)),
                                  ("pod CIDR", node_with_pod_cidr(address, nodes))):
        if node:
            notes.append(f"{address} is taken for a pod on {node}, whose {what} is {network}")
            return node
    return ""


def is_in_disabled_pool(address: str, items: Iterable[Any]) -> bool:
    """Return whether an address is in a pool that gives no addresses to pods. Such pools exempt hosts from NAT."""
    return is_within(address, (pool.network for pool in pools_in(items) if pool.is_disabled))


def node_with_pod_cidr(address: str, nodes: Mapping[str, Node]) -> tuple[str, str]:
    """Return the node whose pod CIDR contains an address, and that CIDR; empty texts if there is none."""
    return next(((node.name, cidr) for node in nodes.values() for cidr in node.pod_cidrs
                 if is_within(address, [cidr])), ("", ""))


def is_within(address: str, networks: Iterable[str]) -> bool:
    """Return whether one of the valid networks contains an address."""
    for network in networks:
        with suppress(ValueError):
            if ip_address(address) in ip_network(network, strict=False):
                return True
    return False
