# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects of a cluster export, as the checks need them.

This package shares no logic with the code that computes rules, so that a fault there cannot hide itself.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from ipaddress import ip_address
from itertools import chain, zip_longest
from typing import Any, TypeVar

from ...module_utils.cluster.conversions import as_flag, as_list, as_number, as_text
from ...module_utils.expectations.layout import ClusterLayout
from ...module_utils.pods.cluster_pods import ClusterPods
from ..common.cluster.pod_names import pod_names
from ..common.node.exported_pods import ExportedPods

Item = dict[str, Any]
_T = TypeVar("_T")


def value(item: Any, *keys: str) -> Any:
    """Return a nested field of an object, or None."""
    for key in keys:
        item = item.get(key) if isinstance(item, dict) else None
    return item


def name_of(item: Item) -> str:
    """Return NAMESPACE/NAME."""
    return f"{value(item, 'metadata', 'namespace') or 'default'}/{value(item, 'metadata', 'name')}"


def plain(address: str) -> str:
    """Return an address in the form that the kernel prints, without a prefix length."""
    return str(ip_address(address.strip().partition("/")[0]))


def family(address: str) -> int:
    """Return 4 or 6 for an address or a network."""
    return 6 if ":" in address else 4


def varied(items: Iterable[_T], kind: Callable[[_T], object]) -> list[_T]:
    """Return the items in an order that has one of each kind before it has a second one of any."""
    by_kind = defaultdict(list)
    for item in items:
        by_kind[kind(item)].append(item)
    return [item for item in chain.from_iterable(zip_longest(*by_kind.values())) if item is not None]


@dataclass(frozen=True)
class Endpoint:
    """One address and port behind a Service."""

    address: str
    port_name: str
    protocol: str
    port: int
    node: str
    ready: bool
    #: It is terminating, but still serves. It gets connections only if no endpoint is ready.
    draining: bool
    has_hints: bool


class Export:
    """All objects by kind, and the endpoints by Service."""

    def __init__(self, items: Iterable[Item], has_services_of_task: bool = False) -> None:
        """``has_services_of_task``: its Services are those that a task lists, so the user's file has others."""
        self.has_services_of_task = has_services_of_task
        self.kinds: dict[str, list[Item]] = defaultdict(list)
        for item in items:
            self.kinds[value(item, "kind")].append(item)
        all_items = list(chain.from_iterable(self.kinds.values()))
        self.pods = ClusterPods.of(all_items)
        self.layout = ClusterLayout(all_items, self.pods.nodes)
        self.placed_pods = ExportedPods.of(self.layout, self.pods, pod_names(all_items))
        self.endpoints: dict[str, list[Endpoint]] = defaultdict(list)
        for item in self.kinds["EndpointSlice"]:
            service = value(item, "metadata", "labels", "kubernetes.io/service-name")
            if service and item.get("addressType") in ("IPv4", "IPv6"):
                self.endpoints[f"{name_of(item).partition('/')[0]}/{service}"] += _endpoints(item)

    @cached_property
    def names_by_pod(self) -> dict[str, list[str]]:
        """By the address of each pod: its NAMESPACE/NAME, which is empty if it is unknown, and then its Services."""
        names = {address: [name] for address, name in self.pods.names_by_address().items()}
        for service, endpoints in self.endpoints.items():
            for address in {endpoint.address for endpoint in endpoints}:
                names.setdefault(address, [""]).append(service)
        return names

    @cached_property
    def with_floating_ips(self) -> list[Item]:
        """The Pods and WorkloadEndpoints that may have floating IPs."""
        return [item for item in (*self.kinds["Pod"], *self.kinds["WorkloadEndpoint"]) if value(item, "spec", "ipNATs")
                or value(item, "metadata", "annotations", "cni.projectcalico.org/floatingIPs")]

    @cached_property
    def health_checked(self) -> dict[str, Item]:
        """The Services whose load balancer uses only nodes with an endpoint, while pods use all endpoints."""
        return {name_of(item): item for item in self.kinds["Service"] if value(item, "spec", "healthCheckNodePort")
                and value(item, "spec", "internalTrafficPolicy") != "Local" and not value(item, "spec", "externalIPs")}

    def pods_on(self, node: str) -> dict[str, list[str]]:
        """Return the addresses of the pods of a Node whose names are known."""
        return self._pods_by_node.get(node, {})

    @cached_property
    def _pods_by_node(self) -> dict[str, dict[str, list[str]]]:
        pods: dict[str, dict[str, list[str]]] = defaultdict(dict)
        for name, addresses in sorted(self.placed_pods.by_name.items()):
            for address in sorted(addresses):
                pods[self.layout.node_by_pod.get(address, "")].setdefault(name, []).append(address)
        return pods

    def named(self, kind: str, name: str) -> Item:
        """Return an object without a namespace, or an empty dictionary."""
        return next((item for item in self.kinds[kind] if value(item, "metadata", "name") == name), {})


def _endpoints(endpoint_slice: Item) -> Iterator[Endpoint]:
    for entry in endpoint_slice.get("endpoints") or ():
        conditions = {name: as_flag(flag) for name, flag in (entry.get("conditions") or {}).items()}
        for port in endpoint_slice.get("ports") or ():
            if entry.get("addresses") and port.get("port"):
                yield Endpoint(
                    plain(as_list(entry["addresses"])[0]), as_text(port.get("name")) or "",
                    port.get("protocol") or "TCP", as_number(port["port"]), entry.get("nodeName") or "",
                    ready=conditions.get("ready") is not False,
                    draining=conditions.get("serving") is not False and bool(conditions.get("terminating")),
                    has_hints=bool(entry.get("hints")))
