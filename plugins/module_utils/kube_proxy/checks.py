# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks across objects and options. Each object is valid on its own, but together they are probably a mistake."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from difflib import get_close_matches
from ipaddress import ip_address, ip_network

from ..cluster.fields import format_name
from ..finding import ERROR, NOTE, Code, Message
from ..messages import first_names, join_first, short_repr
from ..netfilter.rules.addresses import family_of, parse_address, parse_network
from .objects.cluster import Node
from .objects.services import ServicePort
from .options import ProxyOptions

#: The number of node names in a warning.
_SHOWN = 3
#: Kubernetes allows no longer names. Comparing long texts takes long.
_NAME_LENGTH = 253
UNKNOWN_NODE = Code("unknown-node", ERROR, "the cluster has no Node of this name",
                    "Set node_name to the name of this node in the cluster. Leave other hosts out with nodenet_hosts")
NODE_AS_EXTERNAL_IP = Code(
    "node-as-external-ip", NOTE, "a Service has the address of a node in `externalIPs`, and gets its port there",
    "Remove the address from the Service, unless that is intended")
EXTERNAL_IPS_OFF = Code(
    "external-ips-off", NOTE,
    "a Service has `externalIPs`, but kube-proxy's feature gate `AllowServiceExternalIPs` is off",
    "Give the Service a load balancer or a node port instead, or switch the gate on")


def check_ports(ports: Sequence[ServicePort], nodes: Mapping[str, Node], endpoint_nodes: Collection[str],
                options: ProxyOptions) -> list[Message]:
    """Return the warnings of all checks for the service ports of a family."""
    return [*(node_name_warnings(nodes, endpoint_nodes, options.node_name) if options.node_name else ()),
            *_shared_frontends(ports), *_misused_external_ips(nodes, ports, options), *_shared_node_ports(ports),
            *_refused_external_ips(ports)]


def unreachable_frontends(ports: Mapping[str, Sequence[ServicePort]], options: ProxyOptions) -> Iterator[str]:
    """Yield a warning for each option that keeps clients from frontends. ``ports``: the service ports by family."""
    for family, of_family in ports.items():
        try:
            yield from _closed_node_ports(family, options)
            yield from _ignored_pod_networks(family, options)
            knows_pods = options.interface or any(parse_network(cidr).family == family for cidr in options.cidrs)
        except ValueError:
            # The computation of the rules fails for an invalid network, and names its option.
            return
        local = sorted({_service(port) for port in of_family if port.external_policy_local and port.load_balancer_vips})
        if local and not knows_pods:
            yield (f"detect_local: no {family} network of pods is set, so pods reach the load balancer of "
                   f"{first_names(local)} only on nodes with an endpoint. Set its cidrs to the networks of the pods")


def _ignored_pod_networks(family: str, options: ProxyOptions) -> Iterator[str]:
    first = options.pod_cidr(family)
    if first is None:
        return
    networks = [network.text for network in map(parse_network, filter(None, options.cidrs)) if network.family == family]
    used = ip_network(first)
    if ignored := [text for text in networks if ip_network(text)[0] not in used or ip_network(text)[-1] not in used]:
        yield (f"detect_local: only the first {family} network counts, as in kube-proxy. That is {first}, so Services "
               f"treat the pods of {first_names(ignored)} as external clients. Set one network that covers all pools")


def _closed_node_ports(family: str, options: ProxyOptions) -> Iterator[str]:
    networks = [network.text for network in options.nodeport_networks(family)
                if not ip_network(network.text).is_loopback]
    has_address = any(family_of(text) == family and _is_reachable(text) for text in options.local_addresses)
    if networks and has_address and not any(map(_is_reachable, options.nodeport_ips(family))):
        yield (f"nodeport_addresses: this node has no address in {first_names(networks)}, so other hosts cannot reach "
               f"its {family} node ports. Add its network")


def _is_reachable(address: str) -> bool:
    return not (ip_address(address).is_loopback or ip_address(address).is_link_local)


def node_name_warnings(nodes: Mapping[str, Node], endpoint_nodes: Collection[str],
                       node_name: str) -> Iterator[Message]:
    """Yield warnings if ``node_name`` is probably wrong. No endpoint would be local then.

    A node without endpoints is fine if the cluster has a Node of that name. But if endpoints are on the same name with
    or without a domain, one of the names is wrong.
    """
    if nodes and node_name not in nodes:
        yield UNKNOWN_NODE.message(f"node_name: there is no Node {nearest_names(node_name, nodes)}. Zone and "
                                   "addresses of this node are unknown")
    if endpoint_nodes and node_name not in endpoint_nodes and not (
            node_name in nodes and not any(_same_host(other, node_name) for other in endpoint_nodes)):
        yield (f"node_name: no endpoint is on node {nearest_names(node_name, endpoint_nodes)}. No endpoint counts as "
               "local")


def nearest_names(name: str, others: Collection[str]) -> str:
    """Return a name that does not exist for a message, with the number of ``others`` and the nearest of them."""
    names = sorted({other[:_NAME_LENGTH] for other in others})
    same = [other for other in names if _same_host(other, name)]
    nearest = dict.fromkeys([*same, *get_close_matches(name[:_NAME_LENGTH], names, _SHOWN, cutoff=0)])
    shown = ", ".join(map(format_name, list(nearest)[:_SHOWN])) or "none"
    return f"{short_repr(name)} (nearest of {len(others)}: {shown})"


def _same_host(one: str, other: str) -> bool:
    return one.lower().split(".", 1)[0] == other.lower().split(".", 1)[0]


def _service(port: ServicePort) -> str:
    return f"{port.key.namespace}/{port.key.service}"


def allowed_external_ips(ports: Sequence[ServicePort],
                         options: ProxyOptions) -> tuple[Sequence[ServicePort], list[str]]:
    """Return the service ports without external IPs that the options do not allow, and a warning for each of these."""
    if options.allowed_external_ips is None:
        return ports, []
    networks = [parse_network(text) for text in options.allowed_external_ips]
    warnings = []
    kept = []
    for port in ports:
        if port.external_ips:
            allowed = tuple(ip for ip in port.external_ips
                            if any(network.contains(parse_address(ip)) for network in networks))
            warnings += [f"Service {_service(port)}: spec.externalIPs: {ip!r} is ignored, because it is not in "
                         "allowed_external_ips" for ip in port.external_ips if ip not in allowed]
            port = port._replace(external_ips=allowed)
        kept.append(port)
    return kept, warnings


def _refused_external_ips(ports: Sequence[ServicePort]) -> Iterator[Message]:
    """Yield one note for all Services whose external IPs get no rules because of the feature gate."""
    names = list(dict.fromkeys(_service(port) for port in ports if port.refused_external_ips))
    if names:
        yield EXTERNAL_IPS_OFF.message("spec.externalIPs get no rules, because the feature gate "
                                       f"AllowServiceExternalIPs is off: {join_first(names, _SHOWN)}")


def _shared_frontends(ports: Sequence[ServicePort]) -> Iterator[str]:
    """Yield a warning for each external or load balancer IP and port that two service ports have."""
    owners: dict[tuple[str, int, str], str] = {}
    for port in ports:
        for ip in dict.fromkeys(port.external_ips + port.load_balancer_vips):
            owner = owners.setdefault((ip, port.port, port.key.protocol), port.name)
            if owner != port.name:
                yield (f"Service {_service(port)}: {ip} port {port.port} ({port.key.protocol}) also belongs to "
                       f"{owner}, which gets the traffic")


def _misused_external_ips(nodes: Mapping[str, Node], ports: Sequence[ServicePort],
                          options: ProxyOptions) -> Iterator[Message]:
    """Yield a warning for each external IP that belongs to a node or is a cluster IP."""
    if not any(port.external_ips for port in ports):
        return
    owners = {ip: f"an address of node {node.name}" for node in nodes.values() for ip in node.addresses}
    for ip in options.local_addresses:
        owners.setdefault(ip, "an address of this node")
    cluster_ips = {port.cluster_ip: f"the cluster IP of {_service(port)}" for port in ports}
    for port in ports:
        for ip in port.external_ips:
            start = f"Service {_service(port)}: spec.externalIPs: {ip!r} is also"
            if ip in owners:
                yield NODE_AS_EXTERNAL_IP.message(f"{start} {owners[ip]}")
            if ip in cluster_ips:
                yield f"{start} {cluster_ips[ip]}"


def _shared_node_ports(ports: Sequence[ServicePort]) -> Iterator[str]:
    """Yield a warning for each node port or health check node port that two Services have."""
    owners: dict[tuple[int, str], tuple[str, str]] = {}
    for port in ports:
        for number, protocol, field in ((port.node_port, port.key.protocol, "nodePort"),
                                        (port.health_check_node_port, "tcp", "healthCheckNodePort")):
            if not number:
                continue
            service = _service(port)
            owner, owner_field = owners.setdefault((number, protocol), (service, field))
            # All ports of a Service have the same health check node port.
            if (owner, owner_field) != (service, field):
                yield f"Service {service}: {field}: {number} is also the {owner_field} of {owner}"
