# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the addresses and the node of the source."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import KubernetesObject
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import Node
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import Names, canonical

_ENDED = ("Succeeded", "Failed")


class Source(NamedTuple):
    """Where connections start."""

    #: Such as ``pod shop/cart-7d9f``.
    title: str
    #: Empty for a source outside the cluster.
    node: str
    #: Empty for a process on the node, whose address follows from the route.
    addresses: Sequence[str] = ()


def find_source(names: Names, items: Sequence[Any], nodes: Mapping[str, Node], notes: list[str]) -> Source:
    """Return the source, and add to ``notes`` what was assumed. Raises ``ValueError``."""
    if names.node:
        if names.node not in nodes:
            raise ValueError(f"source: the cluster has no Node {short_repr(names.node)}. Write a pod as NAMESPACE/NAME")
        return Source(f"node {names.node}", names.node)
    return _by_name(names, items, notes) if names.pod else _by_address(names.address, items, nodes, notes)


def objects_of(kind: str, items: Iterable[Any]) -> Iterator[KubernetesObject]:
    """Yield the objects of a kind that has namespaces."""
    return (KubernetesObject(kind, raw, []) for raw in items if isinstance(raw, dict) and raw.get("kind") == kind)


def _by_name(names: Names, items: Sequence[Any], notes: Sequence[str]) -> Source:
    name = f"{names.pod_namespace}/{names.pod}"
    for item in objects_of("Pod", items):
        if (item.namespace, item.name) == (names.pod_namespace, names.pod):
            pod = _read_pod(item)
            if _phase(item) in _ENDED or not pod.node or not pod.addresses:
                raise item.error("status.phase", _phase(item), "(the source must be a running pod with an address)")
            spec = item.mapping(item.raw, "spec", "spec")
            return pod._replace(addresses=()) if item.flag(spec, "hostNetwork", "spec.hostNetwork", False) else pod
    found = [one for one in _endpoints(items) if one.title == f"pod {name}"]
    if not found:
        raise ValueError(". ".join([
            f"source: no Pod and no endpoint has the name {short_repr(name)}", *notes,
            "Check the name, or give the address of the pod. A cluster file must contain the Pod"]))
    return found[0]._replace(addresses=[address for one in found for address in one.addresses])


def _by_address(address: str, items: Sequence[Any], nodes: Mapping[str, Node], notes: list[str]) -> Source:
    parsed = ip_address(address)
    if parsed.is_loopback or parsed.is_multicast or parsed.is_unspecified:
        raise ValueError(f"source: {address} does not identify a host. For a process on a node, give the node's name")
    known = [*(Source(f"node {node.name}", node.name, node.addresses) for node in nodes.values()),
             *(_read_pod(item) for item in objects_of("Pod", items) if _phase(item) not in _ENDED), *_endpoints(items)]
    for one in known:
        if address in one.addresses:
            return one._replace(addresses=[address])
    for node in nodes.values():
        for cidr in node.pod_cidrs:
            with suppress(ValueError):
                if parsed in ip_network(cidr, strict=False):
                    notes.append(f"{address} is taken for a pod on {node.name}, whose pod CIDR is {cidr}")
                    return Source(address, node.name, [address])
    return Source(address, "", [address])


def _phase(pod: KubernetesObject) -> str:
    return pod.text(pod.mapping(pod.raw, "status", "status"), "phase", "status.phase")


def _read_pod(pod: KubernetesObject) -> Source:
    spec, status = (pod.mapping(pod.raw, key, key) for key in ("spec", "status"))
    texts = [pod.text(status, "podIP", "status.podIP"),
             *(pod.text(one, "ip", "status.podIPs[].ip") for one in pod.mappings(status, "podIPs", "status.podIPs"))]
    for text in texts:
        if text and not canonical(text):
            raise pod.error("status.podIPs", text, "is not an address")
    return Source(f"pod {pod.namespace}/{pod.name}", pod.text(spec, "nodeName", "spec.nodeName"),
                  [canonical(text) for text in texts if text])


def _endpoints(items: Iterable[Any]) -> Iterator[Source]:
    """Yield the pods that EndpointSlices name. Most cluster files have no Pod objects."""
    for item in objects_of("EndpointSlice", items):
        for one in item.mappings(item.raw, "endpoints", "endpoints"):
            target = item.mapping(one, "targetRef", "endpoints[].targetRef")
            node = item.text(one, "nodeName", "endpoints[].nodeName")
            addresses = list(filter(None, map(canonical, item.texts(one, "addresses", "endpoints[].addresses"))))
            if target.get("kind") == "Pod" and node and addresses:
                yield Source(f"pod {target.get('namespace') or item.namespace}/{target.get('name')}", node, addresses)
