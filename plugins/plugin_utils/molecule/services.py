# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives from the export what Kubernetes promises for connections to each Service."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import yaml

from ...module_utils.cluster.conversions import as_list, as_number, as_text
from ...module_utils.cluster.reduce import proxy_config_text
from ...module_utils.kube_proxy.gates import EXTERNAL_IPS_GATE
from ...module_utils.trace.model.ranges import ANY, complement, contains, union
from ...module_utils.trace.model.values import address_number, network_ranges
from .checks import Checks
from .export import Endpoint, Export, Item, family, name_of, plain, value, varied
from .network import CLIENT, GATEWAY, Network, is_in
from .nodes import Node

#: Limit for the addresses of all stand-ins.
MAX_ENDPOINTS = 2000
#: Each endpoint must reply if a port has at most so many. Otherwise, this is the number of requests.
_FEW = 10
_CLUSTER_IP, _NODE_PORT, _EXTERNAL_IP, _LOAD_BALANCER = "cluster IP", "node port", "external IP", "load-balancer IP"


class _Frontend(NamedTuple):
    kind: str
    address: str
    port: int
    #: The entry of ``spec.ports``.
    spec: Item

    @property
    def to(self) -> str:
        return f"{_protocol(self.spec).lower()} {self.address} {self.port}"


def choose_services(export: Export, checks: Checks) -> list[Item]:
    """Return the Services to test: as many different kinds as the limits allow."""
    candidates = []
    for service in sorted(export.kinds["Service"], key=name_of):
        if checks.settings.skips(name_of(service)):
            checks.left_out["by the setting skip"].add(name_of(service))
        elif not _cluster_ips(service):
            checks.left_out["Services without a cluster IP, which have no rules"].add(name_of(service))
        elif "service.kubernetes.io/service-proxy-name" in (value(service, "metadata", "labels") or {}):
            checks.left_out["Services of another proxy"].add(name_of(service))
        else:
            candidates.append(service)
    chosen: list[Item] = []
    addresses: set[str] = set()
    for service in varied(candidates, lambda service: _shape(export, service)):
        own = {endpoint.address for endpoint in export.endpoints[name_of(service)]}
        if len(chosen) >= checks.settings.max_services:
            checks.left_out[f"Services beyond max_services ({checks.settings.max_services})"].add(name_of(service))
        elif len(addresses | own) > MAX_ENDPOINTS:
            checks.left_out[f"Services beyond the limit of {MAX_ENDPOINTS} endpoints"].add(name_of(service))
        else:
            chosen.append(service)
            addresses |= own
    return chosen


def _shape(export: Export, service: Item) -> object:
    spec = service["spec"]
    return (*(spec.get(key) for key in ("type", "internalTrafficPolicy", "externalTrafficPolicy", "sessionAffinity")),
            *(bool(spec.get(key)) for key in ("externalIPs", "loadBalancerSourceRanges")),
            tuple(map(family, _cluster_ips(service))), frozenset(map(_protocol, spec.get("ports") or ())),
            any(endpoint.ready for endpoint in export.endpoints[name_of(service)]))


def _protocol(port: Item) -> str:
    return str(port.get("protocol") or "TCP")


def _cluster_ips(service: Item) -> list[str]:
    given = value(service, "spec", "clusterIPs") or [value(service, "spec", "clusterIP")]
    return [plain(address) for address in given if address and address != "None"]


def _frontends(service: Item, node: Node) -> Iterator[_Frontend]:
    spec = service["spec"]
    # With ipMode Proxy, the load balancer sends its connections to the node port.
    balancers = [entry["ip"] for entry in value(service, "status", "loadBalancer", "ingress") or ()
                 if entry.get("ip") and entry.get("ipMode") != "Proxy"]
    external = as_list(spec.get("externalIPs") or ())
    for cluster_ip in _cluster_ips(service):
        for port in spec.get("ports") or ():
            number = as_number(port["port"])
            yield _Frontend(_CLUSTER_IP, cluster_ip, number, port)
            if port.get("nodePort") and (address := node.address(family(cluster_ip))):
                yield _Frontend(_NODE_PORT, address, as_number(port["nodePort"]), port)
            for kind, addresses in ((_EXTERNAL_IP, external), (_LOAD_BALANCER, balancers)):
                yield from (_Frontend(kind, plain(address), number, port) for address in addresses
                            if family(address) == family(cluster_ip))


def requests_for(servers: int) -> int:
    """Return with how many requests one of a few servers gets none by chance in less than one of 10**9 checks."""
    count = min(servers, _FEW)
    return math.ceil(math.log(1e-9 / count, 1 - 1 / count)) if count > 1 else 1


def _usable(endpoints: Sequence[Endpoint]) -> list[Endpoint]:
    return [endpoint for endpoint in endpoints if endpoint.ready] or [
        endpoint for endpoint in endpoints if endpoint.draining]


class ServiceChecks:
    """Adds the checks of Services for one node."""

    def __init__(self, export: Export, node: Node, network: Network, checks: Checks, pools: Sequence[str]) -> None:
        self._export, self._node, self._network, self._checks, self._pools = export, node, network, checks, pools
        self._uses = Counter(to for service in export.kinds["Service"] if _cluster_ips(service)
                             for to in {frontend.to for frontend in _frontends(service, node)})
        self._masquerades_pods = self._may_masquerade_pods()

    def add(self, service: Item) -> None:
        """Add the checks of all frontends of a Service."""
        name, left_out = name_of(service), self._checks.left_out
        if any(port.get("nodePort") for port in service["spec"].get("ports") or ()):
            for version in map(family, _cluster_ips(service)):
                if not self._node.address(version):
                    left_out[f"IPv{version} node ports of Nodes without such an address"].add(self._node.name)
        for frontend in _frontends(service, self._node):
            if _protocol(frontend.spec) not in ("TCP", "UDP"):
                left_out["ports that are neither TCP nor UDP"].add(f"{name} {frontend.spec['port']}")
            elif frontend.kind == _EXTERNAL_IP and not self._serves_external_ips():
                left_out[f"external IPs, because the feature gate {EXTERNAL_IPS_GATE} is off"].add(name)
            elif self._uses[frontend.to] > 1:
                left_out["addresses and ports that several Services have"].add(frontend.to)
            elif frontend.kind == _CLUSTER_IP:
                self._from_inside(service, frontend)
            else:
                self._from_outside(service, frontend)

    def _from_inside(self, service: Item, frontend: _Frontend) -> None:
        node, name = self._node, name_of(service)
        expected = self._expected(service, frontend, service["spec"].get("internalTrafficPolicy") == "Local")
        source = self._network.pod_client(node, family(frontend.address))
        from_pod = {**expected, "source": source}
        if "replies_from" in expected:
            self._checks.add(node, "cluster IP from the node", name, (node.name, ""), frontend.to, expected)
            # Calico masquerades connections to endpoints outside of its pools.
            if not self._masquerades_pods and (not self._pools or all(
                    is_in(server.split()[0], self._pools) for server in expected["replies_from"])):
                from_pod["client_addresses"] = [source]
        self._checks.add(node, "cluster IP from a pod", name, (node.name, CLIENT), frontend.to, from_pod)

    def _from_outside(self, service: Item, frontend: _Frontend) -> None:
        node, name, version = self._node, name_of(service), family(frontend.address)
        local = service["spec"].get("externalTrafficPolicy") == "Local"
        expected = self._expected(service, frontend, local)
        stranger = self._network.outside_client(version)
        source: str | None = stranger
        ranges = [cidr.strip() for cidr in service["spec"].get("loadBalancerSourceRanges") or ()
                  if family(cidr) == version]
        clients = union(map(network_ranges, ranges)) if frontend.kind == _LOAD_BALANCER and ranges else ANY
        if not contains(clients, address_number(stranger)):
            source = self._network.outside_client_in(ranges)
            if "replies_from" in expected:
                self._checks.add(node, "load-balancer IP from outside of its source ranges", name, (GATEWAY, CLIENT),
                                 frontend.to, {"source": stranger, **self._failure("dropped", frontend)},
                                 complement(clients))
        if source is None:
            self._checks.left_out["source ranges that have only addresses of the cluster"].add(name)
            return
        if local and "replies_from" in expected:
            expected["client_addresses"] = [source]
        self._checks.add(node, frontend.kind, name, (GATEWAY, CLIENT), frontend.to, {**expected, "source": source},
                         clients)

    def _expected(self, service: Item, frontend: _Frontend, local: bool) -> dict[str, Any]:
        """Return which endpoints reply, or how connections fail."""
        endpoints = [endpoint for endpoint in self._export.endpoints[name_of(service)]
                     if (endpoint.port_name, endpoint.protocol, family(endpoint.address)) == (
                         as_text(frontend.spec.get("name")) or "", _protocol(frontend.spec), family(frontend.address))]
        if not _usable(endpoints):
            return self._failure("refused", frontend)
        selected = _usable([endpoint for endpoint in endpoints if not local or endpoint.node == self._node.name])
        if not selected:
            return self._failure("dropped", frontend)
        servers = sorted({f"{endpoint.address} {endpoint.port}" for endpoint in selected})
        if service["spec"].get("sessionAffinity") == "ClientIP":
            return {"replies_from": servers, "times": _FEW, "one_server": True}
        if not local and any(endpoint.has_hints for endpoint in selected):
            self._checks.left_out["whether topology hints are followed"].add(name_of(service))
        elif len(servers) <= _FEW:
            return {"replies_from": servers, "times": requests_for(len(servers))}
        return {"replies_from": servers, "times": _FEW, "some_servers": True}

    def _failure(self, how: str, frontend: _Frontend) -> dict[str, Any]:
        # In a blocked range, the rule of Calico can come before that of the Service.
        return {"blocked" if is_in(frontend.address, self._network.blocked) else how: True}

    def _proxy_configuration(self) -> Any:
        return next((yaml.safe_load(proxy_config_text(item) or "")
                     for item in self._export.kinds["ConfigMap"] if name_of(item) == "kube-system/kube-proxy"), None)

    def _serves_external_ips(self) -> bool:
        gates = value(self._node.variables, "kube_nat_feature_gates")
        if gates is None:
            gates = value(self._proxy_configuration(), "featureGates")
        return str(value(gates, EXTERNAL_IPS_GATE)).lower() != "false"

    def _may_masquerade_pods(self) -> bool:
        """Return whether the user's configuration lets endpoints see another address than that of the client pod."""
        configuration = self._proxy_configuration()
        detection = (value(self._node.variables, "kube_nat_detect_local", "mode")
                     or value(configuration, "detectLocalMode"))
        masquerade_all = any(value(configuration, mode, "masqueradeAll") for mode in ("iptables", "nftables"))
        # The interfaces of the stand-ins do not have the names of the real ones.
        return "interface" in str(detection).lower() or self._node.switch("kube_nat_masquerade_all", masquerade_all)
