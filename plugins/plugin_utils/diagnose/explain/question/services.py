# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up a destination that is a Service: its port, the address that the source uses, and its endpoints."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from .....module_utils.cluster.kinds import describe_missing, kinds_read
from .....module_utils.diagnosis.cause import Cause
from .....module_utils.diagnosis.frontends import (
    CLUSTER_IP,
    EXTERNAL_IP,
    LOAD_BALANCER_IP,
    NODE_PORT,
    POD,
    frontends_of,
)
from .....module_utils.diagnosis.intent import NO_ENDPOINTS
from .....module_utils.diagnosis.pod_network.evidence import open_cause
from .....module_utils.kube_proxy.objects.cluster import Cluster
from .....module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from .....module_utils.kube_proxy.objects.fields import ProxyObject
from .....module_utils.kube_proxy.objects.services import ServicePort
from .....module_utils.messages import short_repr
from .....module_utils.netfilter.model import FAMILIES, IPV6
from .destination import AskedFrontend, Destination, Lookup, read_newest
from .names import SERVICE_LABEL, canonical, family_at, is_loopback
from .pods import objects_of, pods_behind

#: The values of the option ``frontend``, in the order in which a source outside the cluster prefers them.
_OPTIONS = {LOAD_BALANCER_IP: "load_balancer", EXTERNAL_IP: "external_ip", NODE_PORT: "node_port",
            CLUSTER_IP: "cluster_ip"}


def service_named(namespace: str, name: str, items: Sequence[Any]) -> ProxyObject | None:
    """Return a Service."""
    return next((item for item in objects_of("Service", items) if (item.namespace, item.name) == (namespace, name)),
                None)


def to_service(lookup: Lookup, service: ProxyObject, asked: ServicePort | None = None) -> Destination:
    """Return a Service as a destination. ``asked``: its port, if the user gave an address. Raises ``ValueError``."""
    spec = service.mapping(service.raw, "spec", "spec")
    if spec.get("type") == "ExternalName":
        raise lookup.target.error(
            f"{service.namespace}/{service.name} is a Service of the type ExternalName. It is only an alias in DNS for "
            f"{short_repr(spec.get('externalName'))}, and nodes have no rules for it. Give that name as "
            "DNS-NAME:PORT, or its ADDRESS:PORT")
    slices = [item.raw for item in objects_of("EndpointSlice", lookup.items)
              if (item.namespace, item.labels.get(SERVICE_LABEL)) == (service.namespace, service.name)]
    knows_endpoints = "EndpointSlice" in kinds_read(lookup.items)
    if not knows_endpoints:
        lookup.notes.append(describe_missing("The input", ["EndpointSlice"]))
    if spec.get("clusterIP") == "None":
        return _to_headless(lookup, service, slices if knows_endpoints else None)
    cluster = read_newest([service.raw, *slices])
    if not any(cluster.ports.values()):
        raise service.error("spec.clusterIP", spec.get("clusterIP"), "gets no rules from kube-proxy. The Service has "
                            "no address or no ports, or belongs to another proxy")
    name, _number, protocol = (asked.key.port, 0, asked.key.protocol) if asked else _select_port(lookup, service)
    ports = sorted((port for ports in cluster.ports.values() for port in ports if port.key[2:] == (name, protocol)),
                   key=lambda port: port.cluster_ip != spec["clusterIP"])
    if not (lookup.frontend or asked or any(lookup.source.can_use(family_at(port.cluster_ip)) for port in ports)):
        for family in filter(lookup.source.can_use, FAMILIES):
            if any(endpoint.ready for endpoint in cluster.endpoints[family].get(ports[0].key, ())):
                lookup.notes.append(f"{ports[0].name} has no {family} cluster IP, so the source can use only the "
                                    "addresses of its endpoints")
                return _to_headless(lookup, service, slices)._replace(
                    title=f"the {family} endpoints of {ports[0].name}")
    frontend = _select(lookup, ports[0].name, [
        frontend for port in ports for frontend in _frontends(lookup, cluster, port)])
    if lookup.via and lookup.source.node not in ("", lookup.via) and frontend.kind != NODE_PORT:
        raise ValueError(f"via: {lookup.source.title} does not use {lookup.via} for the {frontend.title}. Select the "
                         f"frontend {_OPTIONS[NODE_PORT]}")
    return Destination(f"{ports[0].name} at its {frontend.title}", ports[0].name, [frontend],
                       cluster.endpoints[frontend.family].get(ports[0].key, ()) if knows_endpoints else None,
                       pods_behind(slices, lookup.items))


def _ports(service: ProxyObject) -> list[tuple[str, int, str]]:
    """Return name, number and protocol of each port."""
    return [(service.port_name(entry, "spec.ports[].name"), service.port(entry, "port", "spec.ports[].port"),
             service.protocol(entry, "spec.ports[].protocol"))
            for entry in service.mappings(service.mapping(service.raw, "spec", "spec"), "ports", "spec.ports")]


def _select_port(lookup: Lookup, service: ProxyObject) -> tuple[str, int, str]:
    target, ports, name = lookup.target, _ports(service), f"{service.namespace}/{service.name}"
    titles = ", ".join(f"{port_name} {number}/{protocol}".lstrip() for port_name, number, protocol in ports)
    matching = [port for port in ports if target.selects(*port)]
    if not ports:
        raise target.error(f"{name} names no ports. Write {name}:NUMBER")
    if not matching:
        raise target.error(f"{name} has no port {short_repr(target.port)}. It has: {titles}")
    if len(matching) > 1:
        lookup.notes.append(f"The Service has the ports {titles}. Select another one with destination={name}:PORT")
    return matching[0]


def _frontends(lookup: Lookup, cluster: Cluster, port: ServicePort) -> Iterator[AskedFrontend]:
    """Yield all frontends of a service port, with the node port of the default node before those of the others."""
    family = family_at(port.cluster_ip)
    ready = {endpoint.node_name for endpoint in cluster.endpoints[family].get(port.key, ()) if endpoint.ready}
    nodes = [lookup.via] if lookup.via else sorted(
        lookup.nodes, key=lambda name: (name != lookup.source.node, name not in ready, name))
    owners = {address: name for name in nodes for address in lookup.nodes[name].addresses
              if family_at(address) == family}
    asked = lookup.target.address
    if asked and is_loopback(asked) and family_at(asked) == family and lookup.via in ("", lookup.source.node):
        owners[asked] = lookup.source.node
    for frontend in frontends_of(port, owners):
        yield AskedFrontend(*frontend, port.key.protocol, owners.get(frontend.address) or next(iter(nodes), ""), port)


def _select(lookup: Lookup, name: str, offered: Sequence[AskedFrontend]) -> AskedFrontend:
    target, source, asked = lookup.target, lookup.source, lookup.frontend
    if target.address:
        matching = [frontend for frontend in offered
                    if (frontend.address, (frontend.port, frontend.protocol)) == (target.address, target.numbered_port)]
        if not matching:
            raise ValueError(f"via: {lookup.via} does not have the address {target.address} of the node port")
    else:
        matching = [frontend for frontend in offered
                    if asked in ("", _OPTIONS[frontend.kind]) or canonical(asked) == frontend.address]
    if not matching:
        choices = dict.fromkeys(_OPTIONS[frontend.kind] + ("" if frontend.kind == NODE_PORT else f" {frontend.address}")
                                for frontend in offered)
        raise ValueError(f"frontend: {name} has no frontend {short_repr(asked)}. It has: {', '.join(choices)}")
    usable = [frontend for frontend in matching if source.can_use(frontend.family)]
    if not usable:
        raise ValueError(f"source: {source.title} has no {matching[0].family} address, which the {matching[0].title} "
                         f"of {name} needs")
    return usable[0] if source.node else min(usable, key=lambda frontend: list(_OPTIONS).index(frontend.kind))


def _to_headless(lookup: Lookup, service: ProxyObject, slices: Sequence[Mapping[str, Any]] | None) -> Destination:
    """Return the ready endpoints, whose addresses DNS gives to clients."""
    port_name, number, protocol = port = _headless_port(lookup, service)
    name = f"{service.namespace}/{service.name}{f':{port_name}' if port_name else ''}"
    family, endpoints = _headless_endpoints(lookup, service, slices or (), port)
    ready = {endpoint.target: endpoint for endpoint in endpoints if endpoint.ready}
    own_addresses = lookup.source.addresses if lookup.source.pod else ()
    others = [endpoint for endpoint in ready.values() if endpoint.ip not in own_addresses]
    if ready and not others:
        raise lookup.target.error(f"the only endpoint of {name} is the source. That connection stays inside the pod")
    title, pods = f"the endpoints of the headless Service {name}", pods_behind(slices or (), lookup.items)
    if others:
        return Destination(title, name, endpoints=others, pods=pods, frontends=[
            AskedFrontend(POD, endpoint.ip, number, protocol, lookup.entry(endpoint.node_name)) for endpoint in others])
    problem = Cause(NO_ENDPOINTS, f"the Service has no ready {family} endpoint, so DNS has no address for it")
    if slices is None:
        problem = open_cause("the endpoints of the Service were not read", "Export the cluster with its EndpointSlices")
    nowhere = AskedFrontend(POD, "::" if family == IPV6 else "0.0.0.0", number, protocol, lookup.entry())
    return Destination(title, name, frontends=[nowhere], endpoints=endpoints, pods=pods, problem=problem)


def _headless_port(lookup: Lookup, service: ProxyObject) -> tuple[str, int, str]:
    """Return name, number and protocol. Clients can use any port of the pods, also one that the Service lacks."""
    if lookup.target.numbered_port and not any(lookup.target.selects(*port) for port in _ports(service)):
        return "", *lookup.target.numbered_port
    return _select_port(lookup, service)


def _headless_endpoints(lookup: Lookup, service: ProxyObject, slices: Sequence[Mapping[str, Any]],
                        port: tuple[str, int, str]) -> tuple[str, list[Endpoint]]:
    """Return a family that the source can use, and its endpoints. A family with a ready endpoint comes first."""
    port_name, number, protocol = port
    # Nothing translates the port, so the targetPort in the slices has no effect.
    ports = [{"name": port_name, "port": number, "protocol": protocol.upper()}]
    # kube-proxy ignores slices with the label of a headless Service.
    labels = {SERVICE_LABEL: service.name}
    cluster = read_newest([dict(raw, ports=ports, metadata={**raw["metadata"], "labels": labels}) for raw in slices])
    by_family = {family: [endpoint for key, endpoints in cluster.endpoints[family].items() for endpoint in endpoints
                          if key[2:] == (port_name, protocol)] for family in FAMILIES if lookup.source.can_use(family)}
    family = max(by_family, key=lambda family: any(endpoint.ready for endpoint in by_family[family]))
    return family, by_family[family]
