# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Answers whether a cluster's objects have all Pods, and which addresses pods have.

A snapshot has only some fields of a few Pods, and an export can have the Pods of one namespace.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from ipaddress import ip_address
from typing import Any, NamedTuple

from ....module_utils.cluster.kinds import kinds_read
from ....module_utils.cluster.lenient import (
    list_or_empty,
    mapping_in,
    mappings_among,
    namespace_of,
    namespaced_name,
    value_at,
)
from ..host_notes import HostNotes

_MANAGED_BY, _SLICE_CONTROLLER = "endpointslice.kubernetes.io/managed-by", "endpointslice-controller.k8s.io"
_NOTED = HostNotes("pod-addresses")


class PodAddresses(NamedTuple):
    """The addresses that are in use."""

    #: The node of each address. It is empty if only an endpoint has the address.
    nodes: dict[str, str]
    #: Whether no pod has another address.
    are_all: bool
    #: The addresses of each running Pod, by NAMESPACE/NAME.
    by_name: Mapping[str, Sequence[str]] = {}

    def lacks(self, address: str) -> bool:
        """Return whether the objects show that no pod has an address."""
        return self.are_all and address not in self.nodes


class KnownPods:
    """The Pods among unreduced objects."""

    def __init__(self, items: Sequence[Any]) -> None:
        self._items = items

    def has_all_in(self, namespace: str) -> bool:
        """Return whether the objects have the Pods of a namespace, even if there are none."""
        if pods := self._pods.get(namespace):
            return any(mapping_in(pod, "metadata").get("labels") or "containers" in mapping_in(pod, "spec")
                       for pod in pods)
        return self._is_kind_read and namespace not in self._namespaces_with_endpoints

    @cached_property
    def are_all(self) -> bool:
        """Whether the objects have the Pods of all namespaces."""
        # The Service of the API server needs no Pod.
        with_services = {namespace_of(service) for service in self._of_kind("Service")
                         if value_at(service, "metadata", "name") != "kubernetes"}
        if not self._pods or (len(self._pods) == 1 and with_services - self._pods.keys()):
            return False
        return all(map(self.has_all_in, {*self._pods, *self._namespaces_with_endpoints}))

    @cached_property
    def addresses(self) -> PodAddresses:
        """The addresses of running Pods, of WorkloadEndpoints and of endpoints."""
        nodes = {}
        for text, node in self._address_texts():
            with suppress(ValueError):
                nodes[str(ip_address(str(text).partition("/")[0]))] = str(node or "")
        by_name = {namespaced_name(pod): _running_addresses(pod) for pod in self._of_kind("Pod")}
        return PodAddresses(nodes, self.are_all, by_name)

    def client_names(self) -> Iterator[tuple[str, str]]:
        """Yield addresses with NAMESPACE/NAME of their pod, and last with the name of their Node."""
        for item in self._of_kind("EndpointSlice"):
            for endpoint in mappings_among(item.get("endpoints")):
                if value_at(endpoint, "targetRef", "kind") == "Pod":
                    name = f"{namespace_of(item)}/{value_at(endpoint, 'targetRef', 'name')}"
                    yield from ((str(address), name) for address in list_or_empty(endpoint.get("addresses")))
        for pod in self._of_kind("Pod"):
            name = namespaced_name(pod)
            yield from ((address, name) for address in _running_addresses(pod))
        for node in self._of_kind("Node"):
            for entry in mappings_among(value_at(node, "status", "addresses")):
                yield str(entry.get("address")), str(value_at(node, "metadata", "name"))

    def _address_texts(self) -> Iterator[tuple[object, object]]:
        for item in self._of_kind("EndpointSlice"):
            for endpoint in mappings_among(item.get("endpoints")):
                yield from ((address, "") for address in list_or_empty(endpoint.get("addresses")))
        for item in self._of_kind("WorkloadEndpoint"):
            spec = mapping_in(item, "spec")
            yield from ((network, spec.get("node")) for network in list_or_empty(spec.get("ipNetworks")))
        for pod in self._of_kind("Pod"):
            spec = mapping_in(pod, "spec")
            if not spec.get("hostNetwork"):
                yield from ((address, spec.get("nodeName")) for address in _running_addresses(pod))

    def _of_kind(self, kind: str) -> Iterator[dict[str, Any]]:
        return (item for item in self._items if isinstance(item, dict) and item.get("kind") == kind)

    @cached_property
    def _is_kind_read(self) -> bool:
        return "Pod" in kinds_read(self._items)

    @cached_property
    def _pods(self) -> dict[str, list[dict[str, Any]]]:
        by_namespace = defaultdict(list)
        for pod in self._of_kind("Pod"):
            by_namespace[namespace_of(pod)].append(pod)
        return dict(by_namespace)

    @cached_property
    def _namespaces_with_endpoints(self) -> set[str]:
        return {namespace_of(item) for item in self._of_kind("EndpointSlice")
                if item.get("endpoints") and value_at(item, "metadata", "labels", _MANAGED_BY) == _SLICE_CONTROLLER}


def _running_addresses(pod: dict[str, Any]) -> list[str]:
    status = mapping_in(pod, "status")
    if status.get("phase") in ("Succeeded", "Failed"):
        return []
    texts = [status.get("podIP"), *(entry.get("ip") for entry in mappings_among(status.get("podIPs")))]
    return list(dict.fromkeys(text for text in texts if text and isinstance(text, str)))


def note_pod_addresses(sha256: str, items: Sequence[Any]) -> None:
    """Keep the addresses for later tasks of this run, because the cluster file with this checksum omits most Pods."""
    if any(isinstance(item, dict) and item.get("kind") == "Pod" for item in items):
        _NOTED.add(sha256, json.dumps(KnownPods(items).addresses))
    # A reduced file has the checksum of its export, but fewer names.
    _NOTED.add(f"names {sha256}", json.dumps({**noted_client_names(sha256), **dict(KnownPods(items).client_names())}))


def noted_client_names(sha256: str) -> dict[str, str]:
    """Return the names of the pods and Nodes that belong to a cluster file, by address."""
    return dict(json.loads(_NOTED.get(f"names {sha256}") or "{}"))


def noted_pod_addresses(sha256: str) -> PodAddresses:
    """Return the addresses that belong to a cluster file; none if this run has not read its Pods."""
    text = _NOTED.get(sha256)
    return PodAddresses(*json.loads(text)) if text else PodAddresses({}, are_all=False)
