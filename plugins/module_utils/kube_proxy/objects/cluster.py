# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts Kubernetes objects, as ``kubectl get -o json`` prints them, to the values that rules are computed from."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

from ...cluster.fields import ObjectError
from ...memo import NO_MEMO, Memo
from ...netfilter.model import FAMILIES
from ...netfilter.rules.addresses import Network
from ..versions import PROXY_VERSIONS, ProxyVersion
from .endpoint_slices import Endpoint, read_slice
from .fields import ProxyObject
from .services import ServicePort, ServicePortName, read_service

ZONE_LABEL = "topology.kubernetes.io/zone"


class Node(NamedTuple):
    """A Node object."""

    name: str
    #: Empty if the label is missing.
    zone: str
    #: As written in ``spec.podCIDRs``.
    pod_cidrs: tuple[str, ...]
    #: The IP that kube-proxy uses for the node, by family: its first InternalIP, otherwise its first ExternalIP.
    node_ips: dict[str, str]
    #: All internal and external IPs in canonical form.
    addresses: tuple[str, ...]


class Cluster(NamedTuple):
    """A cluster as one kube-proxy version reads it."""

    version: ProxyVersion
    nodes: dict[str, Node]
    #: Service ports by family, sorted by their keys.
    ports: dict[str, tuple[ServicePort, ...]]
    #: Endpoints by family and service port. An endpoint that several slices contain is listed several times.
    endpoints: dict[str, dict[ServicePortName, list[Endpoint]]]
    #: The names of the nodes that endpoints are on.
    endpoint_nodes: frozenset[str]
    #: Values that were ignored or corrected, and settings that are probably mistakes.
    warnings: tuple[str, ...]
    #: The same content by namespace, if it was read like that.
    namespaces: Mapping[str, Cluster] = {}
    #: The networks of all ServiceCIDR objects. Empty if the input has none, so that they are unknown.
    service_cidrs: tuple[Network, ...] = ()


class _ReadObject(NamedTuple):
    """What an object contains, by address family."""

    namespace: str
    name: str
    content: Mapping[str, Any]
    warnings: Sequence[str]


def read_cluster(objects: Iterable[object], version: ProxyVersion, memo: Memo = NO_MEMO) -> Cluster:
    """Read Nodes, Services, EndpointSlices and ServiceCIDRs; ignore objects of other kinds.

    Objects without a namespace belong to ``default``. Raises :class:`ObjectError` if an object is invalid, or exists
    twice with different content.
    """
    raws = _by_kind(objects)
    warnings: list[str] = []
    nodes: dict[str, Node] = {}
    for raw in raws["Node"]:
        node = _read_node(ProxyObject("Node", raw, warnings, namespaced=False))
        nodes[node.name] = node
    ports: dict[str, list[ServicePort]] = {family: [] for family in FAMILIES}
    for service in _read_objects("Service", _read_service, raws["Service"], version, memo, warnings):
        for family, service_ports in service.content.items():
            ports[family] += service_ports
    endpoints: dict[str, dict[ServicePortName, list[Endpoint]]] = {family: {} for family in FAMILIES}
    for one in _read_objects("EndpointSlice", _read_slice, raws["EndpointSlice"], version, memo, warnings):
        for family, by_port in one.content.items():
            into = endpoints[family]
            for key, found in by_port.items():
                into[key] = into[key] + found if key in into else found
    for service_ports in ports.values():
        service_ports.sort(key=_key)
    endpoint_nodes = frozenset(endpoint.node_name for by_port in endpoints.values() for group in by_port.values()
                               for endpoint in group if endpoint.node_name)
    cidrs = tuple(network for raw in raws["ServiceCIDR"]
                  for network in _read_service_cidr(ProxyObject("ServiceCIDR", raw, warnings, namespaced=False)))
    return Cluster(version, nodes, {family: tuple(ports[family]) for family in FAMILIES}, endpoints, endpoint_nodes,
                   tuple(dict.fromkeys(warnings)), service_cidrs=cidrs if version.reads_service_cidrs else ())


def read_namespaces(objects: Mapping[str, Sequence[object]], version: ProxyVersion, memo: Memo) -> Cluster:
    """Read the objects of each namespace like :func:`read_cluster`, if they have changed since the last round."""
    namespaces = {name: memo.nested(("cluster", name), read_cluster, objects[name], version)
                  for name in sorted(objects)}
    parts = namespaces.values()
    endpoints: dict[str, dict[ServicePortName, list[Endpoint]]] = {family: {} for family in FAMILIES}
    for family, into in endpoints.items():
        for part in parts:
            into.update(part.endpoints[family])
    return Cluster(
        version, {name: node for part in parts for name, node in part.nodes.items()},
        {family: tuple(chain.from_iterable([part.ports[family] for part in parts])) for family in FAMILIES}, endpoints,
        frozenset().union(*(part.endpoint_nodes for part in parts)),
        tuple(dict.fromkeys(chain.from_iterable([part.warnings for part in parts]))), namespaces,
        tuple(network for part in parts for network in part.service_cidrs))


def check_object(raw: Mapping[str, Any]) -> None:
    """Raise :class:`ObjectError` for a Service or an EndpointSlice that the newest version cannot read."""
    if read := {"Service": _read_service, "EndpointSlice": _read_slice}.get(raw["kind"]):
        read(raw, next(reversed(PROXY_VERSIONS.values())))


def terminating_endpoints(cluster: Cluster, family: str) -> dict[str, frozenset[tuple[str, int]]]:
    """Return address and port of each UDP endpoint that terminates and still serves, by :attr:`ServicePort.name`."""
    found = {port.name: frozenset((endpoint.ip, int(endpoint.target.rpartition(":")[2]))
                                  for endpoint in cluster.endpoints[family].get(port.key, ())
                                  if endpoint.terminating and endpoint.serving)
             for port in cluster.ports[family] if port.key.protocol == "udp"}
    return {name: endpoints for name, endpoints in found.items() if endpoints}


def health_checks(cluster: Cluster, node_name: str) -> dict[tuple[str, str, str], tuple[int, int]]:
    """Return health check node port and number of ready endpoints on this node, by namespace, Service and family."""
    endpoints: dict[tuple[str, str, str], set[str]] = {}
    ports: dict[tuple[str, str, str], int] = {}
    for family in FAMILIES:
        for port in cluster.ports[family]:
            if port.health_check_node_port:
                service = port.key.namespace, port.key.service, family
                ports[service] = port.health_check_node_port
                endpoints.setdefault(service, set()).update(
                    one.ip for one in cluster.endpoints[family].get(port.key, ())
                    if one.ready and one.node_name == node_name != "")
    return {service: (port, len(endpoints[service])) for service, port in ports.items()}


def _key(port: ServicePort) -> ServicePortName:
    return port.key


def _by_kind(objects: Iterable[object]) -> dict[str, list[Mapping[str, Any]]]:
    by_kind: dict[str, list[Mapping[str, Any]]] = {"Node": [], "Service": [], "EndpointSlice": [], "ServiceCIDR": []}
    for index, raw in enumerate(objects):
        if not isinstance(raw, dict):
            raise ObjectError("List", "", "", f"items[{index}]", raw, "is not an object")
        kind = raw.get("kind")
        if not isinstance(kind, str):
            raise ObjectError("List", "", "", f"items[{index}].kind", kind, "is not the kind of an object")
        if kind in by_kind:
            by_kind[kind].append(raw)
    return by_kind


def _read_objects(kind: str, read: Callable[[Mapping[str, Any], ProxyVersion], _ReadObject],
                  raws: Sequence[Mapping[str, Any]], version: ProxyVersion, memo: Memo,
                  warnings: list[str]) -> Iterator[_ReadObject]:
    """Yield the objects by namespace and name, so that the result does not depend on their order in the input."""
    items: dict[tuple[str, str], tuple[Mapping[str, Any], _ReadObject]] = {}
    for raw in raws:
        item = memo.call(id(raw), read, raw, version)
        key = (item.namespace, item.name)
        if items.setdefault(key, (raw, item))[0] != raw:
            raise ObjectError(kind, *key, "metadata.name", item.name, "appears twice, with different content")
    for key in sorted(items):
        item = items[key][1]
        warnings += item.warnings
        yield item


def _read_service(raw: Mapping[str, Any], version: ProxyVersion) -> _ReadObject:
    warnings: list[str] = []
    item = ProxyObject("Service", raw, warnings)
    return _ReadObject(item.namespace, item.name, read_service(item, version), warnings)


def _read_slice(raw: Mapping[str, Any], version: ProxyVersion) -> _ReadObject:
    warnings: list[str] = []
    item = ProxyObject("EndpointSlice", raw, warnings)
    return _ReadObject(item.namespace, item.name, read_slice(item, version), warnings)


def _read_service_cidr(item: ProxyObject) -> Iterator[Network]:
    """Yield the networks of a ServiceCIDR. kube-proxy also uses one that is not ready, or is being deleted."""
    for index, text in enumerate(item.texts(item.mapping(item.raw, "spec", "spec"), "cidrs", "spec.cidrs")):
        network = item.network(f"spec.cidrs[{index}]", text)
        if network:
            yield network


def _read_node(item: ProxyObject) -> Node:
    spec = item.mapping(item.raw, "spec", "spec")
    cidrs = item.texts(spec, "podCIDRs", "spec.podCIDRs")
    if not cidrs and item.text(spec, "podCIDR", "spec.podCIDR"):
        cidrs = [item.text(spec, "podCIDR", "spec.podCIDR")]
    entries = item.mappings(item.mapping(item.raw, "status", "status"), "addresses", "status.addresses")
    addresses = []
    for address_type in ("InternalIP", "ExternalIP"):
        for index, entry in enumerate(entries):
            if entry.get("type") == address_type:
                field = f"status.addresses[{index}].address"
                address = item.address(field, item.text(entry, "address", field))
                if address:
                    addresses.append(address)
    node_ips: dict[str, str] = {}
    for address in addresses:
        node_ips.setdefault(address.family, address.text)
    zone = item.text(item.labels, ZONE_LABEL, f"metadata.labels[{ZONE_LABEL}]")
    return Node(item.name, zone, tuple(cidrs), node_ips, tuple(address.text for address in addresses))
