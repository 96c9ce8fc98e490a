# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where the objects of a cluster place nodes, pods and the frontends of Services.

It reads no option of a module: an expectation must not come from the variables that it checks.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from ipaddress import ip_network
from typing import Any, NamedTuple

from ..cluster.lenient import mapping_in, mappings_among, value_at
from ..netfilter.model import FAMILIES
from ..netfilter.rules.addresses import family_of
from ..trace.model.ranges import Ranges, subtract, union
from ..trace.model.values import network_ranges
from .expectation import CLUSTER_IP, EXTERNAL_IP, LOAD_BALANCER, NODE_PORT, as_address

#: The kind of the ports of a headless Service, which have no address.
_HEADLESS = "only endpoints"
#: Without pools, the pod network is taken to be at least this wide around the networks of the nodes, by version.
_POD_PREFIX = {4: 16, 6: 56}


class Backend(NamedTuple):
    """An endpoint of a service port."""

    address: str
    port: int
    node: str
    is_serving: bool


class ServiceFrontend(NamedTuple):
    """An address and a port of a Service."""

    service: str
    kind: str
    family: str
    #: Empty for a node port.
    address: str
    port: int
    protocol: str
    #: Name and number of the port in the Service.
    port_name: str
    service_port: int
    #: Whether its traffic policy is Local: the internal one for a cluster IP, else the external one.
    is_local: bool

    @property
    def is_external(self) -> bool:
        """Whether it is meant for clients outside."""
        return self.kind not in (CLUSTER_IP, _HEADLESS)


class RunObjects(NamedTuple):
    """The objects of the cluster."""

    after: Sequence[Any]
    #: Those of the node's last run; None if they are the same, or unknown.
    before: Sequence[Any] | None = None
    has_earlier_run: bool = False
    #: Whether the run writes the rules of Services, and their old objects are unknown.
    lacks_old_objects: bool = False
    is_followed: bool = False
    #: False if the run has no objects, and ``after`` has those of the node's last run.
    are_current: bool = True


def is_within(network: str, networks: Iterable[str]) -> bool:
    """Return whether some networks have all addresses of a network, or one address."""
    same_family = [other for other in networks if (":" in other) == (":" in network)]
    return not subtract(network_ranges(network), union(map(network_ranges, same_family)))


def valid_networks(texts: object) -> list[str]:
    """Return the networks in a list, in canonical form. The modules report other values."""
    networks = []
    for text in _list(texts):
        with suppress(ValueError):
            networks.append(str(ip_network(str(text).strip(), strict=False)))
    return networks


def of_family(texts: Iterable[str], family: str) -> list[str]:
    """Return the addresses or networks of one family."""
    return [text for text in texts if family_of(text.partition("/")[0]) == family]


class ClusterLayout:
    """The objects of a cluster. Invalid values are skipped."""

    def __init__(self, items: Iterable[Any], pods: Mapping[str, str]) -> None:
        """``pods``: the node of each address that is known to belong to a pod, besides those of the endpoints."""
        self._pods = pods
        self._kinds: dict[str, list[Any]] = defaultdict(list)
        for item in mappings_among(list(items)):
            self._kinds[str(item.get("kind"))].append(item)
        self.nodes = {str(value_at(item, "metadata", "name")): item for item in self._kinds["Node"]}
        self.services = {_path(item, value_at(item, "metadata", "name")): item for item in self._kinds["Service"]}
        self._backends: dict[object, Sequence[Backend]] = {}
        self._slices = defaultdict(list)
        for item in self._kinds["EndpointSlice"]:
            self._slices[_path(item, value_at(item, "metadata", "labels", "kubernetes.io/service-name"))].append(item)

    def items_without(self, services: Collection[str]) -> Iterator[Any]:
        """Yield the objects, except some Services and their EndpointSlices."""
        for kind, items in self._kinds.items():
            if kind not in ("Service", "EndpointSlice"):
                yield from items
        for name, service in self.services.items():
            if name not in services:
                yield from (service, *self._slices.get(name, ()))

    def node_addresses(self, node: str) -> list[str]:
        """Return the addresses of a Node, the internal ones first."""
        entries = list(mappings_among(value_at(self.nodes.get(node), "status", "addresses")))
        return _addresses([entry.get("address") for kind in ("InternalIP", "ExternalIP") for entry in entries
                           if entry.get("type") == kind])

    @cached_property
    def node_by_address(self) -> dict[str, str]:
        """The Node that has each address itself."""
        return {address: node for node in self.nodes for address in self.node_addresses(node)}

    def endpoint_addresses(self) -> Iterator[tuple[str, str, str]]:
        """Yield namespace, address and node of each endpoint."""
        for service, slices in self._slices.items():
            for endpoint in (endpoint for item in slices for endpoint in mappings_among(item.get("endpoints"))):
                for address in _addresses(endpoint.get("addresses")):
                    yield service.partition("/")[0], address, str(endpoint.get("nodeName") or "")

    @cached_property
    def node_by_pod(self) -> dict[str, str]:
        """The node of each address of a pod."""
        pairs = [*((address, node) for _namespace, address, node in self.endpoint_addresses()), *self._pods.items()]
        return {address: node for address, node in pairs if node and address not in self.node_by_address}

    def node_of(self, address: str) -> str:
        """Return the node that has an address, or has it for its pods; empty if none has."""
        return self.node_by_address.get(address) or self.node_by_pod.get(address) or next(
            (node for node, networks in self._assigned.items() if is_within(address, networks)), "")

    def pods_on(self, node: str) -> list[str]:
        """Return the addresses of a node's pods. For a family without any, return the networks of its next pods."""
        real, assigned = self._pods_by_node.get(node, ()), self._enabled(self._assigned.get(node, ()))
        return [text for family in FAMILIES for text in of_family(real, family) or of_family(assigned, family)]

    def possible_pods_on(self, node: str) -> list[str]:
        """Like :meth:`pods_on`, with the pools for a family of which nothing else is known."""
        pods, pools = self.pods_on(node), self._enabled(self.pools)
        return [text for family in FAMILIES for text in of_family(pods, family) or of_family(pools, family)]

    def _enabled(self, networks: Iterable[str]) -> list[str]:
        """Return the networks from which a new pod can get its address."""
        return [network for network in networks if not is_within(network, self._disabled_pools)]

    @cached_property
    def _pods_by_node(self) -> dict[str, list[str]]:
        by_node = defaultdict(list)
        for address, node in sorted(self.node_by_pod.items()):
            by_node[node].append(address)
        return by_node

    @cached_property
    def _assigned(self) -> dict[str, list[str]]:
        """The networks of each node. Calico's own address management has blocks, and ignores ``podCIDRs``."""
        blocks: dict[str, list[str]] = defaultdict(list)
        for item in self._kinds["BlockAffinity"]:
            blocks[str(value_at(item, "spec", "node"))] += valid_networks([value_at(item, "spec", "cidr")])
        cidrs = {node: valid_networks(value_at(item, "spec", "podCIDRs") or [value_at(item, "spec", "podCIDR")])
                 for node, item in self.nodes.items()}
        fits = [any(is_within(pod, cidrs[node]) for pod in pods)
                for node, pods in self._pods_by_node.items() if cidrs.get(node)]
        return blocks if blocks or fits.count(False) > fits.count(True) else cidrs

    @cached_property
    def pools(self) -> list[str]:
        """The networks of Calico's pools for pods. A disabled pool counts only if a real pod is in it."""
        specs = [mapping_in(item, "spec") for item in self._kinds["IPPool"]]
        return [cidr for spec in specs if "Workload" in (_list(spec.get("allowedUses")) or ["Workload"])
                for cidr in valid_networks([spec.get("cidr")])
                if not spec.get("disabled") or any(is_within(pod, [cidr]) for pod in self.node_by_pod)]

    @cached_property
    def _disabled_pools(self) -> list[str]:
        return valid_networks([value_at(item, "spec", "cidr") for item in self._kinds["IPPool"]
                               if value_at(item, "spec", "disabled")])

    def outside_part(self, network: str) -> Ranges:
        """Return the addresses of a network that belong neither to nodes, nor to pods, nor to Services."""
        return subtract(network_ranges(network), self._inside[str(family_of(network.partition("/")[0]))])

    @cached_property
    def wide_pod_networks(self) -> list[str]:
        """Networks around those that the nodes have for their pods."""
        assigned = [ip_network(text) for networks in self._assigned.values() for text in networks]
        return sorted({str(network.supernet(new_prefix=min(network.prefixlen, _POD_PREFIX[network.version])))
                       for network in assigned})

    @cached_property
    def _inside(self) -> dict[str, Ranges]:
        pods = self.pools or self.wide_pod_networks
        texts = [*pods, *self.node_by_pod, *self.node_by_address, *self.service_cidrs,
                 *(frontend.address for frontend in self.all_frontends if frontend.address)]
        return {family: union(map(network_ranges, of_family(texts, family))) for family in FAMILIES}

    @cached_property
    def service_cidrs(self) -> list[str]:
        """The ranges of the cluster IPs, if the objects have them."""
        return [cidr for item in self._kinds["ServiceCIDR"] for cidr in valid_networks(value_at(item, "spec", "cidrs"))]

    @cached_property
    def all_frontends(self) -> list[ServiceFrontend]:
        """The frontends of all Services."""
        return [frontend for service in self.services for frontend in self.frontends(service)]

    def frontends_at(self, port: int) -> Sequence[ServiceFrontend]:
        """Return the frontends of all Services with one port."""
        return self._by_port.get(port, ())

    @cached_property
    def _by_port(self) -> dict[int, list[ServiceFrontend]]:
        by_port = defaultdict(list)
        for frontend in self.all_frontends:
            by_port[frontend.port].append(frontend)
        return by_port

    def is_headless(self, service: str) -> bool:
        """Return whether clients connect directly to the endpoints of a Service."""
        return _is_headless(mapping_in(self.services[service], "spec"))

    def is_external_name(self, service: str) -> bool:
        """Return whether a Service is only a name in DNS."""
        return bool(value_at(self.services[service], "spec", "type") == "ExternalName")

    def has_proxy_balancer(self, service: str) -> bool:
        """Return whether a load balancer of a Service has ``ipMode: Proxy``, so that it connects to the node ports."""
        ingress = value_at(self.services[service], "status", "loadBalancer", "ingress")
        return any(entry.get("ipMode") == "Proxy" for entry in mappings_among(ingress))

    def has_slices(self, service: str) -> bool:
        """Return whether a Service has an EndpointSlice, even an empty one."""
        return bool(self._slices.get(service))

    def has_no_ready_pods(self, frontend: ServiceFrontend) -> bool:
        """Return whether the Service has EndpointSlices in the frontend's family, and none has a serving endpoint."""
        slices = [item for item in self._slices.get(frontend.service, ())
                  if str(item.get("addressType") or frontend.family).lower() == frontend.family]
        return bool(slices) and not any(backend.is_serving for item in slices
                                        for backend in _backends(item, frontend.family, 0))

    def remaining_endpoints(self, service: str) -> list[str]:
        """Return the addresses of a Service's endpoints that are not terminating, whether or not they are ready."""
        return [address for item in self._slices.get(service, ()) if service in self.services
                for endpoint in mappings_among(item.get("endpoints"))
                if not value_at(endpoint, "conditions", "terminating")
                for address in _addresses(endpoint.get("addresses"))]

    @cached_property
    def cluster_ips(self) -> set[str]:
        """Those of all Services."""
        return {frontend.address for frontend in self.all_frontends if frontend.kind == CLUSTER_IP}

    def frontends(self, service: str) -> Iterator[ServiceFrontend]:
        """Yield the frontends of a Service."""
        spec = mapping_in(self.services[service], "spec")
        for kind, family, address in _frontend_addresses(self.services[service]):
            is_local = spec.get("internalTrafficPolicy" if kind == CLUSTER_IP else "externalTrafficPolicy") == "Local"
            for port in mappings_among(spec.get("ports")):
                number = port.get("nodePort" if kind == NODE_PORT else "port")
                if number and isinstance(number, int):
                    yield ServiceFrontend(service, kind, family, address, number, _protocol(port),
                                          port.get("name") or "", port.get("port", 0), is_local)

    def backends(self, frontend: ServiceFrontend) -> Sequence[Backend]:
        """Return the endpoints of a frontend."""
        key = frontend.service, frontend.port_name, frontend.protocol, frontend.family
        if key not in self._backends:
            self._backends[key] = list(self._read_backends(frontend))
        return self._backends[key]

    def _read_backends(self, frontend: ServiceFrontend) -> Iterator[Backend]:
        for item in self._slices.get(frontend.service, ()):
            for port in mappings_among(item.get("ports")):
                if (port.get("name") or "", _protocol(port)) == (frontend.port_name, frontend.protocol):
                    yield from _backends(item, frontend.family, port.get("port") or 0)


def _is_headless(spec: Mapping[str, Any]) -> bool:
    return "None" in (spec.get("clusterIP"), *_list(spec.get("clusterIPs")))


def _frontend_addresses(service: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    spec, ingress = mapping_in(service, "spec"), value_at(service, "status", "loadBalancer", "ingress")
    # With ipMode Proxy, the load balancer connects to the node port.
    balancers = [entry.get("ip") for entry in mappings_among(ingress) if entry.get("ipMode") != "Proxy"]
    if _is_headless(spec):
        yield from ((_HEADLESS, family, "") for family in FAMILIES)
    for cluster_ip in _addresses(spec.get("clusterIPs") or [spec.get("clusterIP")]):
        family = str(family_of(cluster_ip))
        yield CLUSTER_IP, family, cluster_ip
        yield NODE_PORT, family, ""
        for kind, texts in ((LOAD_BALANCER, balancers), (EXTERNAL_IP, spec.get("externalIPs"))):
            yield from ((kind, family, address) for address in of_family(_addresses(texts), family))


def _backends(endpoint_slice: Mapping[str, Any], family: str, port: int) -> Iterator[Backend]:
    for endpoint in mappings_among(endpoint_slice.get("endpoints")):
        conditions = mapping_in(endpoint, "conditions")
        is_draining = bool(conditions.get("terminating")) and conditions.get("serving") is not False
        is_serving = conditions.get("ready") is not False or is_draining
        for address in of_family(_addresses(endpoint.get("addresses"))[:1], family):
            yield Backend(address, port, str(endpoint.get("nodeName") or ""), is_serving)


def _protocol(port: Mapping[str, Any]) -> str:
    return str(port.get("protocol") or "TCP").lower()


def _path(item: Mapping[str, Any], name: object) -> str:
    return f"{value_at(item, 'metadata', 'namespace') or 'default'}/{name}"


def _addresses(texts: object) -> list[str]:
    return list(filter(None, map(as_address, _list(texts))))


def _list(value: object) -> list[Any]:
    return value if isinstance(value, list) else []
