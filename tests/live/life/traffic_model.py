# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Predicts which connections work, from the settings that each node has. It uses no code of the collection."""

from __future__ import annotations

import copy
import re
from functools import cache
from ipaddress import ip_address, ip_network
from typing import NamedTuple

from live.life import ingress
from support.generators import random_windows
from support.generators.ingress_lists import FilterEntry
from support.generators.random_windows import FLOATING_IPS, STRAY, balancer_ips, cluster_ip, node_of, node_port
from support.networks.window_network import (
    ALL_NODES,
    ALL_PODS,
    DISTANT,
    ON_ETH1,
    STORAGE,
    VERSIONS,
    Attempt,
    version_of,
)

#: The Service whose pod is replaced again and again, and the one in kube-system.
ROLLING, DNS = {4: "10.96.0.50", 6: "fd00:96::50"}, {4: "10.96.0.10", 6: "fd00:96::10"}
#: The addresses of their pods, by number. Each node has a pod that answers for all of them.
NUMBERED_PODS = {4: ip_network("10.244.192.0/18"), 6: ip_network("fd00:244:ff::/112")}
ATTEMPTS = [*(attempt for attempt in random_windows.attempts(ALL_NODES) if attempt.destination != STRAY),
            *(Attempt(host, ALL_NODES[host][version], addresses[version], 80, name) for host in ALL_NODES
              for version in VERSIONS for name, addresses in (("rolling", ROLLING), ("dns", DNS)))]
#: The node that has an address or its pod, or to which the router sends it.
_NODE_OF = {**{address: host for network in (ALL_NODES, ON_ETH1) for host in network
               for address in network[host].values()},
            **{address: host for host, addresses in ALL_PODS.values() for address in addresses.values()},
            **{address: host for name in random_windows.SERVICES
               for address, host in balancer_ips(name, (0, 1), ALL_NODES).items()}}


class Objects(NamedTuple):
    """A state of the cluster."""

    services: dict
    #: The number of the pod of the Service ``ROLLING``.
    pod: int
    has_dns: bool = True


class Rules(NamedTuple):
    """What the rules of a node were made from. The defaults are those of a node without rules."""

    objects: Objects | None = None
    mode: str = ""
    node_ports: list | None = None
    allowed: list | None = None
    pools: dict = {}
    interface: str = ""
    #: The pod of each floating IP.
    floating: dict = {}
    ranges: set = set()
    action: str = ""
    #: Whether it has the floating IPs of ``entries.py``, and the egress entries.
    named: bool = False
    egress: bool = False
    ingress: tuple = ()

    @classmethod
    def of(cls, settings, host, objects):
        floating = {address: pod for address, (owner, pod) in settings.floating.items() if owner == host}
        return cls(objects, *copy.deepcopy((settings.mode, settings.node_ports, settings.allowed, settings.pools,
                                            settings.interface or "eth+", floating, settings.ranges, settings.action)),
                   named=bool(settings.addresses), egress=bool(settings.addresses),
                   ingress=tuple(map(FilterEntry.of, settings.ingress or ())))

    def taking(self, other, fields):
        return self._replace(**{name: getattr(other, name) for name in fields})


#: The fields of ``Rules`` that each module writes.
MODULES = {"kube_nat_chains": ("objects", "mode", "node_ports", "allowed"), "calico_masq": ("pools", "interface"),
           "floating_ip": ("floating", "named"), "service_loop_block": ("ranges", "action"), "egress_nat": ("egress",),
           "ingress_filter": ("ingress",)}


def is_in(address, networks):
    return any(_has(network, address) for network in networks)


@cache
def _has(network, address):
    return ip_address(address) in ip_network(network)


def floating_routes(fleet):
    """Return the node of each floating IP. The operator lets the router send it to one that has its rules."""
    return {address: next((host for host, rules in fleet.items() if address in rules.floating), None)
            for address in FLOATING_IPS}


def first_node(attempt):
    """Return the node whose rules see a connection first. None for one from outside to a floating IP."""
    if attempt.host == "neighbour":
        return "node1"
    return node_of(attempt.host) if node_of(attempt.host) in ALL_NODES else _NODE_OF.get(attempt.destination)


def kept_out(fleet):
    """Return the node and the ingress entry that drop each connection."""
    routes = floating_routes(fleet)
    hosts = {attempt: first_node(attempt) or routes[attempt.destination] for attempt in ATTEMPTS}
    return {attempt: (host, entry) for attempt, host in hosts.items()
            if host in fleet and (entry := ingress.keeping_out(host, fleet[host].ingress, attempt))}


def predict(fleet, off=()):
    """Return address and port at which each connection through these nodes arrives.

    ``fleet``: the rules by node. ``off``: nodes that pass no packets to their pods.
    """
    routes, arrivals = floating_routes(fleet), {}
    for attempt in ATTEMPTS:
        host = first_node(attempt) or routes[attempt.destination]
        if host not in fleet or ingress.keeping_out(host, fleet[host].ingress, attempt):
            continue
        if attempt.destination in FLOATING_IPS:
            owner = host if attempt.destination in fleet[host].floating else routes[attempt.destination]
            pod = owner and fleet[owner].floating[attempt.destination]
            arrival = pod and (ALL_PODS[pod][1][version_of(attempt.source)], 80)
        elif attempt.service:
            arrival = _to_service(attempt, host, fleet[host])
        else:
            arrival = _reaches_host(attempt, fleet[host]) and (attempt.destination, 80)
        if arrival and _NODE_OF.get(arrival[0]) not in off:
            arrivals[attempt] = arrival
    return arrivals


def _reaches_host(attempt, rules):
    if attempt.host in ALL_NODES or attempt.destination in _NODE_OF:
        return True
    if is_in(attempt.destination, rules.ranges):
        return False
    if attempt.host not in ALL_PODS:
        return True
    # Only nodes have routes to pods.
    if attempt.destination in STORAGE.values() and rules.interface == "eth0":
        return False
    return is_in(attempt.source, [pool for pool, masquerades in rules.pools.items() if masquerades])


def _to_service(attempt, host, rules):
    version = version_of(attempt.source)
    if rules.objects is None:
        return None
    if attempt.service == "rolling":
        return str(NUMBERED_PODS[version][rules.objects.pod]), 80
    if attempt.service == "dns":
        return rules.objects.has_dns and (str(NUMBERED_PODS[version][1]), 80)
    service = rules.objects.services[attempt.service]
    frontend = _frontend(attempt, service)
    if not frontend or not service["endpoint"] or is_forbidden(attempt, rules):
        return None
    if frontend == "cluster IP":
        needs_local_pod = service["internal_local"]
    else:
        needs_local_pod = service["local"] and service["type"] != "ClusterIP" and attempt.host in ("outside", "storage")
    pod_host, addresses = ALL_PODS[service["endpoint"]]
    return None if needs_local_pod and pod_host != host else (addresses[version], service["target"])


def _frontend(attempt, service):
    name, version = attempt.service, version_of(attempt.source)
    if service["other_proxy"] or version not in service["families"]:
        return None
    if attempt.port == node_port(name, service["node_port"]):
        return service["type"] != "ClusterIP" and "node port"
    if attempt.port != service["port"]:
        return None
    if attempt.destination in balancer_ips(name, [service["balancer"]], ALL_NODES):
        return service["type"] == "LoadBalancer" and service["ip_mode"] == "VIP" and "load balancer"
    if attempt.destination in balancer_ips(name, [1 - service["balancer"]], ALL_NODES):
        return service["external_ips"] and "external IP"
    return attempt.destination == cluster_ip(name, version, service["cluster_ip"]) and "cluster IP"


def is_forbidden(attempt, rules):
    """Return whether a limit, a source range or a blocked range is meant to stop a connection."""
    if not rules.objects or attempt.service not in rules.objects.services:
        return attempt.host not in ALL_NODES and is_in(attempt.destination, rules.ranges)
    service = rules.objects.services[attempt.service]
    frontend = _frontend(attempt, service)
    if frontend == "load balancer":
        return service["restricted"] and attempt.source not in DISTANT.values()
    limit = {"node port": node_port_networks(rules), "external IP": rules.allowed}.get(frontend)
    return limit is not None and not is_in(attempt.destination, limit)


def node_port_networks(rules):
    """Without the option, nftables mode has node ports only on the addresses in the Node."""
    return rules.node_ports or random_windows.NODE_PORT_NETWORKS[rules.mode == "nftables"]


def health_checks(host, rules):
    """Return the status of each health check that a proxy with these rules answers, by port."""
    return {1000 + node_port(name, service["health_check"]): 200 if node_of(service["endpoint"]) == host else 503
            for name, service in rules.objects.services.items()
            if service["type"] == "LoadBalancer" and service["local"] and not service["other_proxy"]}


def on_any_node(attempt):
    """Return what a connection has in common with its counterparts on the other nodes."""
    client = attempt.source if attempt.host == "outside" else attempt.host[:3] + attempt.host[4:].partition("-")[2]
    destination = attempt.destination
    if attempt.service and destination in _NODE_OF:
        destination = str(ip_address(destination) - list(ALL_NODES).index(_NODE_OF[destination]))
    return client, destination, attempt.port


def is_about(attempt, subjects):
    """Return whether one of the names is the Service of a connection, or has its client or its destination."""
    services = [name.partition("/")[2].removesuffix("-v2") for name in subjects if name.startswith(("default", "kube"))]
    networks = [name for name in subjects if re.fullmatch(r"[\da-f.:]+(/\d+)?", name)]
    if attempt.service:
        return attempt.service in services
    if attempt.host in ALL_PODS and any(name.startswith("pods of the pool") for name in subjects):
        # An option of masquerading concerns no single pool.
        networks += [*STORAGE.values()]
    return is_in(attempt.source, networks) or is_in(attempt.destination, networks)
