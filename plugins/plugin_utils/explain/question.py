# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts names to the first packet of a connection, and to what the cluster says about its path."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import KubernetesObject
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import describe_missing, kinds_read
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.frontends import (
    CLUSTER_IP,
    EXTERNAL_IP,
    LOAD_BALANCER_IP,
    NODE_PORT,
    frontends_of,
)
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import pool_networks
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import (
    Cluster,
    Node,
    read_cluster,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.services import ServicePort
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.pod_names import pod_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import (
    SERVICE_LABEL,
    Names,
    canonical,
    with_port,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.source import Source, find_source, objects_of

#: The values of the option ``frontend``, in the order in which a source outside the cluster prefers them.
_OPTIONS = {LOAD_BALANCER_IP: "load_balancer", EXTERNAL_IP: "external_ip", NODE_PORT: "node_port",
            CLUSTER_IP: "cluster_ip"}


class AskedFrontend(NamedTuple):
    """A ``Frontend`` with its service port."""

    kind: str
    address: str
    port: int
    #: The node at which packets from outside arrive.
    node: str
    family: str
    service: ServicePort

    @property
    def title(self) -> str:
        """Such as ``cluster IP 10.96.0.80:80/tcp``."""
        return f"{self.kind} {with_port(self.address, self.port)}/{self.service.key.protocol}"


class Question(NamedTuple):
    """A connection to explain."""

    source: Source
    frontend: AskedFrontend
    #: By address and port.
    endpoints: Mapping[str, Endpoint]
    #: The names of the endpoints' pods by address.
    pods: Mapping[str, str]
    #: All Nodes, and only the service port that is asked about.
    cluster: Cluster
    #: The networks of Calico's pools, if the input has them.
    pools: Sequence[str]
    notes: Sequence[str]
    #: False if EndpointSlices were not read.
    knows_endpoints: bool = True

    @property
    def nodes(self) -> Mapping[str, Node]:
        """The Nodes by name."""
        return self.cluster.nodes

    @property
    def address(self) -> str:
        """The address of the source; empty if its node selects one."""
        return next((one for one in self.source.addresses if family_of(one) == self.frontend.family), "")

    def node_with(self, address: str) -> str:
        """Return the node that has this address itself; empty if none has."""
        return next((node.name for node in self.nodes.values() if address in node.addresses), "")

    def addresses_of(self, node: str) -> list[str]:
        """Return the addresses of a node in the family of the connection, the primary one first."""
        known = self.nodes[node].addresses if node in self.nodes else ()
        return [one for one in known if family_of(one) == self.frontend.family]


def look_up(names: Names, items: Sequence[Any], frontend: str = "", via: str = "",
            notes: Sequence[str] = ()) -> Question:
    """Return the question for the options of ``explain_step``. Raises ``ValueError``."""
    notes = list(notes)
    services = [one for one in objects_of("Service", items) if (one.namespace, one.name) == names[:2]]
    if not services:
        raise ValueError(f"service: the cluster has no Service {names.namespace}/{names.service}")
    slices = [one.raw for one in objects_of("EndpointSlice", items)
              if (one.namespace, one.labels.get(SERVICE_LABEL)) == names[:2]]
    nodes = [raw for raw in items if isinstance(raw, dict) and raw.get("kind") == "Node"]
    cluster = read_cluster([*nodes, *(one.raw for one in services), *slices], list(PROXY_VERSIONS.values())[-1])
    if via and via not in cluster.nodes:
        raise ValueError(f"via: the cluster has no Node {short_repr(via)}")
    source = find_source(names, items, cluster.nodes, notes)
    offered = [one for family, port in _ports(services[0], cluster, names.port, notes)
               for one in _frontends(cluster, family, port, via, source)]
    selected = _select(offered, frontend, source)
    if via and source.node not in ("", via) and selected.kind != NODE_PORT:
        raise ValueError(f"via: {source.title} does not use {via} for the {selected.title}. Select the frontend "
                         f"{_OPTIONS[NODE_PORT]}")
    if not source.node and not selected.node:
        raise ValueError(f"source: {source.title} belongs to no pod, and the cluster has no Node at which it arrives")
    if not source.node and not via:
        notes.append(f"{source.title} is taken for a host outside the cluster whose packets arrive at {selected.node}. "
                     "nodenet_via selects another node")
    endpoints = cluster.endpoints[selected.family].get(selected.service.key, ())
    knows_endpoints = "EndpointSlice" in kinds_read(items)
    if not knows_endpoints:
        notes.append(describe_missing("The input", ["EndpointSlice"], items))
    return Question(source, selected, {one.target: one for one in endpoints}, pod_names(slices),
                    cluster._replace(ports={selected.family: (selected.service,)}),
                    pool_networks(raw for raw in items if isinstance(raw, dict)), notes, knows_endpoints)


def _ports(service: KubernetesObject, cluster: Cluster, asked: str, notes: list[str]) -> list[tuple[str, ServicePort]]:
    """Return one port of the Service in each of its families, the primary family first."""
    spec = service.mapping(service.raw, "spec", "spec")
    ports = [(family, port) for family, found in cluster.ports.items() for port in found]
    if not ports:
        raise service.error("spec.clusterIP", spec.get("clusterIP"), "gets no rules from kube-proxy. The Service is "
                            "headless, an ExternalName, without ports, or belongs to another proxy")
    order = [one.get("name") or "" for one in spec["ports"]]
    ports.sort(key=lambda one: (one[1].cluster_ip != spec["clusterIP"], order.index(one[1].key.port)))
    titles = {port.key: f"{port.key.port} {port.port}/{port.key.protocol}".lstrip() for _family, port in ports}
    keys = [port.key for _family, port in ports
            if asked in ("", port.key.port, str(port.port), f"{port.port}/{port.key.protocol}")]
    if not keys:
        raise ValueError(f"service: {service.namespace}/{service.name} has no port {short_repr(asked)}. It has: "
                         f"{', '.join(titles.values())}")
    if len(set(keys)) > 1:
        notes.append(f"The Service has the ports {', '.join(titles.values())}. Select another one with "
                     f"service={service.namespace}/{service.name}:PORT")
    return [(family, port) for family, port in ports if port.key == keys[0]]


def _frontends(cluster: Cluster, family: str, port: ServicePort, via: str, source: Source) -> Iterator[AskedFrontend]:
    """Yield all frontends of a service port, with the node port of the default node before those of the others."""
    ready = {one.node_name for one in cluster.endpoints[family].get(port.key, ()) if one.ready}
    nodes = [via] if via else sorted(cluster.nodes, key=lambda name: (name != source.node, name not in ready, name))
    owners = {address: name for name in nodes for address in cluster.nodes[name].addresses
              if family_of(address) == family}
    for frontend in frontends_of(port, owners):
        yield AskedFrontend(*frontend, owners.get(frontend.address) or next(iter(nodes), ""), family, port)


def _select(offered: Sequence[AskedFrontend], asked: str, source: Source) -> AskedFrontend:
    name = offered[0].service.name
    matching = [one for one in offered if asked in ("", _OPTIONS[one.kind]) or canonical(asked) == one.address]
    if not matching:
        choices = dict.fromkeys(_OPTIONS[one.kind] + ("" if one.kind == NODE_PORT else f" {one.address}")
                                for one in offered)
        raise ValueError(f"frontend: {name} has no frontend {short_repr(asked)}. It has: {', '.join(choices)}")
    usable = [one for one in matching if not source.addresses or one.family in map(family_of, source.addresses)]
    if not usable:
        raise ValueError(f"source: {source.title} has no {matching[0].family} address, which the {matching[0].title} "
                         f"of {name} needs")
    return usable[0] if source.node else min(usable, key=lambda one: list(_OPTIONS).index(one.kind))
