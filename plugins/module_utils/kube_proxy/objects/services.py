# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts Services to service ports: one per port and address family."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...netfilter.model import IPV4, IPV6
from ...netfilter.rules.addresses import Address, Network, family_of, parse_address
from ..versions import ProxyVersion
from .fields import Parsed, ProxyObject

_DEFAULT_AFFINITY_SECONDS = 10800

_FAMILIES = {"IPv4": IPV4, "IPv6": IPV6}
_DNS_PORT = 53


class ServicePortName(NamedTuple):
    """Identifies a service port. Service ports are sorted by this."""

    namespace: str
    service: str
    #: Empty if the port has no name.
    port: str
    #: ``tcp``, ``udp`` or ``sctp``.
    protocol: str


class ServicePort(NamedTuple):
    """One port of a Service in one address family. All addresses belong to the family and are in canonical form."""

    key: ServicePortName
    #: ``namespace/name:port``, or ``namespace/name`` if the port has no name. Used in comments and chain names.
    name: str
    cluster_ip: str
    port: int
    #: 0 if there is none.
    node_port: int
    external_ips: tuple[str, ...]
    load_balancer_vips: tuple[str, ...]
    load_balancer_source_ranges: tuple[Network, ...]
    #: How long session affinity lasts, in seconds; 0 if it is off.
    sticky_max_age_seconds: int
    #: The internal and the external traffic policy are ``Local``.
    internal_policy_local: bool
    external_policy_local: bool
    #: 0 if there is none.
    health_check_node_port: int
    #: Topology hints of endpoints apply.
    hints_enabled: bool
    #: Pods resolve names through this port.
    is_cluster_dns: bool = False
    #: The external IPs that get no rules because of a feature gate. They are not in ``external_ips``.
    refused_external_ips: tuple[str, ...] = ()
    #: The addresses of load balancers with ``ipMode: Proxy``. They get no rules.
    load_balancer_proxies: tuple[str, ...] = ()

    @property
    def is_essential(self) -> bool:
        """Whether each pod needs the port, so that no firewall is meant to block it."""
        return self.is_cluster_dns or self.key[:2] == ("default", "kubernetes")

    @property
    def externally_accessible(self) -> bool:
        """Whether the service port has a frontend besides its cluster IP. kube-proxy also counts refused ones."""
        return bool(self.node_port or self.load_balancer_vips or self.external_ips or self.refused_external_ips)

    @property
    def uses_cluster_endpoints(self) -> bool:
        """Whether any traffic goes to endpoints on all nodes."""
        return not self.internal_policy_local or self.externally_accessible

    @property
    def uses_local_endpoints(self) -> bool:
        """Whether any traffic goes only to endpoints on this node."""
        return self.internal_policy_local or (self.external_policy_local and self.externally_accessible)


class _Frontends(NamedTuple):
    """Addresses that all ports of a Service share, of both families."""

    external_ips: list[Address]
    load_balancer_vips: list[Address]
    source_ranges: list[Network]
    load_balancer_proxies: Sequence[Address] = ()


#: Most Services have none of these addresses.
_NO_FRONTENDS = _Frontends([], [], [])


def read_service(item: ProxyObject, version: ProxyVersion) -> dict[str, list[ServicePort]]:
    """Return the service ports of a Service by family.

    The result is empty for Services that kube-proxy ignores: ExternalName and headless Services, and those of another
    proxy. Raises :class:`ObjectError`.
    """
    if not version.excluded_service_labels.isdisjoint(item.labels):
        return {}
    spec = item.mapping(item.raw, "spec", "spec")
    kind = item.choice(spec, "type", "spec.type", ("ClusterIP", "NodePort", "LoadBalancer", "ExternalName"))
    if kind == "ExternalName":
        return {}
    cluster_ips = _cluster_ips(item, spec)
    if not cluster_ips:
        return {}
    frontends = _frontends(item, spec, version)
    affinity = _affinity_seconds(item, spec)
    internal_local = _is_local(item, spec, "internalTrafficPolicy") and version.internal_traffic_policy
    external_local = _is_local(item, spec, "externalTrafficPolicy") and (
        kind != "ClusterIP" or (version.external_ips_follow_external_policy and bool(spec.get("externalIPs"))))
    health_check = item.port(spec, "healthCheckNodePort", "spec.healthCheckNodePort")
    if not external_local or kind != "LoadBalancer":
        health_check = 0
    hints = _hints_enabled(item.annotations, version)
    ports = _ports(item, spec)
    service_ports: dict[str, list[ServicePort]] = {}
    for family, cluster_ip in cluster_ips.items():
        external_ips, vips, source_ranges = _of_family(item, frontends, family, version)
        served, refused = (external_ips, ()) if version.serves_external_ips else ((), external_ips)
        proxies = _texts_in(frontends.load_balancer_proxies, family)
        service_ports[family] = [
            ServicePort(key, name, cluster_ip, port, node_port, served, vips, source_ranges, affinity,
                        internal_local, external_local, health_check, hints, port == _DNS_PORT and _is_dns(item),
                        refused, proxies)
            for key, name, port, node_port in ports
        ]
    return service_ports


def _texts_in(addresses: Sequence[Address], family: str) -> tuple[str, ...]:
    return tuple(address.text for address in addresses if address.family == family)


def _is_dns(item: ProxyObject) -> bool:
    return is_named_as_dns(f"{item.namespace}/{item.name}", item.labels)


def is_named_as_dns(service: str, labels: Mapping[str, object]) -> bool:
    """Return whether a Service, given as NAMESPACE/NAME, has the name or the label of a cluster's DNS."""
    return labels.get("k8s-app") == "kube-dns" or (
        service.startswith("kube-system/") and service.endswith(("/kube-dns", "coredns")))


def _cluster_ips(item: ProxyObject, spec: Mapping[str, Any]) -> dict[str, str]:
    """Return the cluster IPs by family; none for a headless Service."""
    first = item.text(spec, "clusterIP", "spec.clusterIP")
    if first == "None":
        return {}
    if not first:
        item.warn("spec.clusterIP", first, "is empty, so the Service gets no rules")
        return {}
    texts = item.texts(spec, "clusterIPs", "spec.clusterIPs") or [first]
    families = item.texts(spec, "ipFamilies", "spec.ipFamilies")
    if not families:
        # The API server takes the families from the addresses.
        addresses = [item.address("spec.clusterIP", first),
                     *(item.address("spec.clusterIPs[1]", text) for text in texts[1:2])]
        return {address.family: address.text for address in reversed(addresses) if address}
    ips: dict[str, str] = {}
    for index, (name, text) in enumerate(zip(families, texts)):
        family = _FAMILIES.get(name)
        if family is None:
            raise item.error(f"spec.ipFamilies[{index}]", name, "is not one of IPv4, IPv6")
        address = item.address(f"spec.clusterIPs[{index}]", text)
        if address and address.family != family:
            item.warn(f"spec.clusterIPs[{index}]", text, f"is ignored, because spec.ipFamilies[{index}] is {name}")
        elif address:
            ips.setdefault(family, address.text)
    return ips


def _ports(item: ProxyObject, spec: Mapping[str, Any]) -> list[tuple[ServicePortName, str, int, int]]:
    """Return key, name, port and node port of each port."""
    service = f"{item.namespace}/{item.name}"
    ports = []
    seen = set()
    for index, raw in enumerate(item.mappings(spec, "ports", "spec.ports")):
        field = f"spec.ports[{index}]"
        name = item.port_name(raw, f"{field}.name")
        key = ServicePortName(item.namespace, item.name, name, item.protocol(raw, f"{field}.protocol"))
        if key in seen:
            raise item.error(f"{field}.name", name, f"is the name of two {key.protocol} ports")
        seen.add(key)
        port = item.port(raw, "port", f"{field}.port")
        if not port:
            raise item.error(f"{field}.port", raw.get("port"), "is not an integer from 1 to 65535")
        node_port = item.port(raw, "nodePort", f"{field}.nodePort")
        ports.append((key, f"{service}:{name}" if name else service, port, node_port))
    return ports


def _is_local(item: ProxyObject, spec: Mapping[str, Any], policy: str) -> bool:
    return item.choice(spec, policy, f"spec.{policy}", ("Cluster", "Local")) == "Local"


def _affinity_seconds(item: ProxyObject, spec: Mapping[str, Any]) -> int:
    if item.choice(spec, "sessionAffinity", "spec.sessionAffinity", ("None", "ClientIP")) == "None":
        return 0
    config = item.mapping(spec, "sessionAffinityConfig", "spec.sessionAffinityConfig")
    client = item.mapping(config, "clientIP", "spec.sessionAffinityConfig.clientIP")
    field = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
    return item.number(client, "timeoutSeconds", field, 1, 86400) or _DEFAULT_AFFINITY_SECONDS


def _hints_enabled(annotations: Mapping[str, Any], version: ProxyVersion) -> bool:
    if version.hints_annotations is None:
        return True
    for annotation in version.hints_annotations:
        if annotation in annotations:
            value = annotations[annotation]
            if version.hints_annotation_values is not None:
                return isinstance(value, str) and value in version.hints_annotation_values
            return bool(value) and value not in ("disabled", "Disabled")
    return False


def _frontends(item: ProxyObject, spec: Mapping[str, Any], version: ProxyVersion) -> _Frontends:
    load_balancer = item.mapping(item.mapping(item.raw, "status", "status"), "loadBalancer", "status.loadBalancer")
    if not load_balancer and all(spec.get(key) in (None, []) for key in ("externalIPs", "loadBalancerSourceRanges")):
        return _NO_FRONTENDS
    external_ips = [
        item.address(f"spec.externalIPs[{index}]", text)
        for index, text in enumerate(item.texts(spec, "externalIPs", "spec.externalIPs"))
    ]
    source_ranges = [
        item.network(f"spec.loadBalancerSourceRanges[{index}]", text)
        for index, text in enumerate(item.texts(spec, "loadBalancerSourceRanges", "spec.loadBalancerSourceRanges"))
    ]
    vips, proxies = [], []
    for index, entry in enumerate(item.mappings(load_balancer, "ingress", "status.loadBalancer.ingress")):
        field = f"status.loadBalancer.ingress[{index}].ip"
        text = item.text(entry, "ip", field)
        if text and (not version.load_balancer_ip_mode or entry.get("ipMode") in (None, "VIP")):
            vips.append(item.address(field, text))
        elif text and entry.get("ipMode") == "Proxy" and family_of(text):
            proxies.append(parse_address(text))
    return _Frontends(_unique(item, "spec.externalIPs", external_ips),
                      _unique(item, "status.loadBalancer.ingress", vips),
                      _unique(item, "spec.loadBalancerSourceRanges", source_ranges), proxies)


def _unique(item: ProxyObject, field: str, values: Sequence[Parsed | None]) -> list[Parsed]:
    """Return the valid values in order, each once."""
    unique: dict[str, Parsed] = {}
    for value in values:
        if value is not None and unique.setdefault(value.text, value) is not value:
            item.warn(field, value.text, "is listed twice")
    return list(unique.values())


def _of_family(item: ProxyObject, frontends: _Frontends, family: str, version: ProxyVersion) -> tuple[
        tuple[str, ...], tuple[str, ...], tuple[Network, ...]]:
    """Return external IPs, load balancer IPs and source ranges of one family."""
    if frontends is _NO_FRONTENDS:
        return (), (), ()
    vips = _texts_in(frontends.load_balancer_vips, family)
    source_ranges = tuple(network for network in frontends.source_ranges if network.family == family)
    field = "spec.loadBalancerSourceRanges"
    if vips and frontends.source_ranges and not source_ranges:
        item.warn(field, [network.text for network in frontends.source_ranges],
                  f"has no {family} range, so {', '.join(vips)} accepts traffic from all sources")
    zero_cidrs = [network.text for network in source_ranges if network.length == 0]
    if zero_cidrs and vips:
        item.warn(field, zero_cidrs[0], f"lets {', '.join(vips)} accept traffic from all sources")
    if zero_cidrs and version.zero_cidr_clears_source_ranges:
        source_ranges = ()
    return tuple(address.text for address in frontends.external_ips if address.family == family), vips, source_ranges
