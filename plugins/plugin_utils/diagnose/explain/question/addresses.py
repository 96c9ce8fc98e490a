# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up a destination that is a pod or an address, and finds out what an address belongs to."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from .....module_utils.cluster.workloads import Pod
from .....module_utils.diagnosis.frontends import (
    FLOATING_IP,
    HOST_PORT,
    NODE_ADDRESS,
    OUTSIDE_HOST,
    POD,
    UNUSED_IP,
    frontends_of,
)
from .....module_utils.diagnosis.networks.all_cnis import pool_networks
from .....module_utils.diagnosis.pod_network.evidence import open_cause
from .....module_utils.kube_proxy.objects.cluster import Cluster
from .....module_utils.kube_proxy.objects.services import ServicePort
from .....module_utils.messages import short_repr
from .destination import AskedFrontend, Destination, Lookup, read_newest, single_endpoint
from .floating_ips import MappingOrigin, deciding_mapping, located_mappings, mappings_in_objects, pod_of
from .names import Target, canonical, family_at, is_loopback
from .pods import guess_node, is_in_disabled_pool, is_within, objects_of, pod_at, running_pods
from .services import service_named, to_service

#: The values of hostIP that stand for all addresses of the node.
_ANY = ("", "0.0.0.0", "::")
OUTSIDE_TITLE = "a host outside the cluster"
_NOT_SEARCHED = "the rules of the nodes were not searched for this address"


def read_addresses(items: Sequence[Any]) -> Cluster:
    """Return the Nodes, Services and ServiceCIDRs. Raises ``ValueError``."""
    return read_newest([raw for raw in items
                        if isinstance(raw, dict) and raw.get("kind") in ("Node", "Service", "ServiceCIDR")])


def node_at(address: str, cluster: Cluster) -> str:
    """Return the node that has an address; empty if none has."""
    return next((node.name for node in cluster.nodes.values() if address in node.addresses), "")


def service_port_at(target: Target, cluster: Cluster) -> ServicePort | None:
    """Return the service port that has address and port of a destination as a frontend."""
    own = [target.address] if node_at(target.address, cluster) or is_loopback(target.address) else []
    return next((port for port in cluster.ports[family_at(target.address)] for frontend in frontends_of(port, own)
                 if (frontend.address, (frontend.port, port.key.protocol)) == (target.address, target.numbered_port)),
                None)


def to_pod(lookup: Lookup, pod: Pod) -> Destination:
    """Return a pod that the user has named as a destination. Raises ``ValueError``."""
    target = lookup.target
    declared = [(port.port, port.protocol) for port in pod.ports
                if target.selects(port.name, port.port, port.protocol)]
    titles = ", ".join(f"{port.name} {port.port}/{port.protocol}".lstrip() for port in pod.ports)
    if target.numbered_port and (target.numbered_port in declared or not declared):
        declared = [target.numbered_port]
    if not declared or (len(declared) > 1 and not target.port):
        problem = f"has no port {short_repr(target.port)}" if target.port else "needs a port"
        raise target.error(f"pod {pod.title} {problem}. Write {pod.title}:PORT with a number"
                           + (f", or with one of: {titles}" if titles else ""))
    address = next((address for address in pod.addresses if lookup.source.can_use(family_at(address))),
                   pod.addresses[0])
    return _at_pod(lookup, POD, address, declared[0], pod, address)


def to_address(lookup: Lookup) -> Destination:
    """Return what an address and a port belong to. Raises ``ValueError``."""
    address, port, cluster = lookup.target.address, lookup.target.numbered_port, read_addresses(lookup.items)
    if not port:
        raise lookup.target.error("an address needs the number of a port")
    service_port = service_port_at(lookup.target, cluster)
    _check_loopback(lookup, cluster, service_port)
    if service_port and (service := service_named(*service_port.key[:2], lookup.items)):
        return to_service(lookup, service, service_port)
    node = node_at(address, cluster)
    if not node and (pod := pod_at(address, lookup.items)):
        return _at_pod(lookup, POD, address, port, pod, address)
    if translated := next(_host_ports(lookup, node, port), None) or _at_floating_ip(lookup, port):
        return translated
    return _at_host(lookup, NODE_ADDRESS, f"node {node}", port, node) if node else _unserved(lookup, cluster, port)


def _unserved(lookup: Lookup, cluster: Cluster, port: tuple[int, str]) -> Destination:
    """Return an address and port that no Service, node, known pod or floating IP has. Raises ``ValueError``."""
    address = lookup.target.address
    ports = cluster.ports[family_at(address)]
    owners = [other for other in ports if address in (frontend.address for frontend in frontends_of(other, ()))]
    if owners:
        lookup.notes.append(f"No Service has this port. The address {address} has: " + ", ".join(
            f"{other.name} {other.port}/{other.key.protocol}" for other in owners))
    for item in () if owners else objects_of("Service", lookup.items):
        spec = item.mapping(item.raw, "spec", "spec")
        if address in (spec.get("clusterIP"), *item.texts(spec, "clusterIPs", "spec.clusterIPs")):
            raise lookup.target.error(f"{address} is the cluster IP of {item.namespace}/{item.name}, which gets no "
                                      "rules from kube-proxy. The Service has no ports, or belongs to another proxy")
    ranges = [network.text for network in cluster.service_cidrs]
    if any(other.cluster_ip == address for other in owners) or is_within(address, ranges):
        return _at_host(lookup, UNUSED_IP, f"the {UNUSED_IP}", port)._replace(service_ranges=ranges)
    if any(address in other.load_balancer_vips for other in owners):
        return _at_host(lookup, OUTSIDE_HOST, "the load balancer", port)._replace(is_of_load_balancer=True)
    return _at_unknown_address(lookup, port)


def _at_unknown_address(lookup: Lookup, port: tuple[int, str]) -> Destination:
    """Return an address that no object has. A pool does not show that it is a pod, because it can cover hosts."""
    address = lookup.target.address
    if node := guess_node(address, lookup.nodes, lookup.items, lookup.notes):
        return _at_host(lookup, POD, "a pod", port, node)
    pools = pool_networks(raw for raw in lookup.items if isinstance(raw, dict))
    if is_within(address, pools) and not is_in_disabled_pool(address, lookup.items):
        return _at_host(lookup, POD, "an unknown host", port)
    outside = _at_host(lookup, OUTSIDE_HOST, OUTSIDE_TITLE, port)
    if lookup.source.node or lookup.via:
        return outside
    if lookup.mappings_of is None:
        raise lookup.target.error(f"neither {address} nor the source {lookup.source.title} belongs to the cluster. If "
                                  "a node routes between them, name it in nodenet_via")
    return outside._replace(problem=open_cause(_NOT_SEARCHED), awaits_search=True)


def _check_loopback(lookup: Lookup, cluster: Cluster, service_port: ServicePort | None) -> None:
    """Raise ``ValueError`` for a loopback address, unless it stands for a node port of the source's own node."""
    source, target = lookup.source, lookup.target
    if not is_loopback(target.address):
        return
    if not source.node or not all(node_at(address, cluster) for address in source.addresses):
        raise target.error(f"a connection to {target.address} stays inside {source.title}. For a node port on this "
                           "address, the source must be a node or a pod with hostNetwork")
    if not service_port:
        raise target.error(f"no Service has the {family_at(target.address)} node port {target.port}, and "
                           f"{target.address} is accepted only for node ports")


def _host_ports(lookup: Lookup, node: str, port: tuple[int, str]) -> Iterator[Destination]:
    address = lookup.target.address
    for pod in running_pods(lookup.items):
        internal = [own for own in pod.addresses if family_at(own) == family_at(address)]
        for declared in pod.ports if node and pod.node == node and internal else ():
            if pod.is_host_network and (declared.port, declared.protocol) == port:
                yield _at_pod(lookup, POD, address, port, pod, address)
            elif (declared.host_port, declared.protocol) == port and canonical(declared.host_ip) in (*_ANY, address):
                yield _at_pod(lookup, HOST_PORT, address, port, pod, internal[0], declared.port)


def _at_floating_ip(lookup: Lookup, port: tuple[int, str]) -> Destination | None:
    address, source = lookup.target.address, lookup.source
    known = [*(lookup.mappings_of(address) if lookup.mappings_of else ()), *mappings_in_objects(address, lookup.items)]
    mappings = located_mappings(address, known, lookup.items, lookup.nodes)
    mapping = deciding_mapping(mappings, source.node or lookup.via)
    if mapping is None:
        return None
    if not mapping.internal:
        frontend = AskedFrontend(FLOATING_IP, address, *port, lookup.entry(mapping.node))
        return Destination(f"pod {mapping.pod_name} at its {frontend.title}", mapping.pod_name, [frontend], (),
                           problem=open_cause(_NOT_SEARCHED), mapping=mapping, awaits_search=True)
    if mapping.origin is MappingOrigin.RULES:
        lookup.notes.append(f"Only the rules of {mapping.node} show that the {FLOATING_IP} {address} leads to "
                            f"{mapping.internal}")
    # The node at which the network is taken to deliver the address.
    receiver = deciding_mapping([other for other in mappings if other.internal == mapping.internal], "") or mapping
    frontend = AskedFrontend(FLOATING_IP, address, *port, lookup.entry(receiver.node))
    pod = pod_of(mapping, lookup.items)
    return Destination(f"{f'pod {pod.title}' if pod else mapping.internal} at its {frontend.title}",
                       pod.title if pod else frontend.socket, [frontend],
                       [single_endpoint(mapping.internal, port[0], mapping.pod_node)],
                       {mapping.internal: pod} if pod else {}, mapping=mapping)


def _at_pod(lookup: Lookup, kind: str, address: str, port: tuple[int, str], pod: Pod, internal: str,
            internal_port: int = 0) -> Destination:
    """Return a destination that leads to the address ``internal`` of a pod."""
    if kind == POD and not pod.is_host_network and lookup.source.pod and address in lookup.source.addresses:
        raise lookup.target.error(f"{address} is the address of the source. That connection stays inside the pod")
    frontend = AskedFrontend(NODE_ADDRESS if pod.is_host_network else kind, address, *port, lookup.entry(pod.node))
    return Destination(f"pod {pod.title} at {frontend.socket if kind == POD else f'its {frontend.title}'}",
                       pod.title, [frontend],
                       [single_endpoint(internal, internal_port or port[0], pod.node)], {internal: pod})


def _at_host(lookup: Lookup, kind: str, title: str, port: tuple[int, str], node: str = "") -> Destination:
    frontend = AskedFrontend(kind, lookup.target.address, *port, lookup.entry(node))
    return Destination(f"{title} {'' if kind == UNUSED_IP else 'at '}{frontend.socket}", frontend.socket, [frontend],
                       [single_endpoint(frontend.address, frontend.port, node)])
