# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ways into a drawn site, and who must get in. They follow from the drawing alone."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import product
from typing import NamedTuple

from support.generators.ingress_lists import Connection, Filter
from support.sites.addresses import CLIENTS, Addresses
from support.sites.layout import HOST_PORT, NUMBERS, OTHER_POD_PORT, POD_PORT, Layout, Service
from support.sites.plays import Entries

_PROTOCOLS = ("tcp", "udp")
LISTENER = "listener"
#: Only a client with its own route to the cluster's networks reaches these two kinds.
CLUSTER_IP, POD = "cluster IP", "pod"
#: The entries that each node has.
Written = Mapping[int, Entries]


class Way(NamedTuple):
    kind: str
    #: The node at which outside clients arrive.
    node: int
    plan: Addresses
    address: str
    port: int
    protocol: str
    #: The outside clients that the Service or the floating IP itself serves.
    serves: tuple[str, ...] = CLIENTS
    #: False if the Service or the floating IP itself drops some pods or nodes.
    serves_cluster: bool = True
    #: True for a floating IP without ``ports``. The test tries only those on which its pod listens.
    has_all_ports: bool = False

    def __str__(self) -> str:
        return f"{self.kind} {self.address} {self.port}/{self.protocol} of node{self.node}"


def ways_in(layout: Layout, written: Written) -> list[Way]:
    return [way for plan in layout.plans for way in (
        *_of_nodes(layout, plan), *_of_floating_ips(plan, written),
        *(way for service in layout.services for way in _of_service(layout, plan, service)),
        *(Way(POD, pod.node, plan, pod.address(plan), POD_PORT, "tcp") for pod in layout.pods))]


def _of_nodes(layout: Layout, plan: Addresses) -> Iterator[Way]:
    for number, protocol in product(NUMBERS, _PROTOCOLS):
        for address in layout.addresses(plan, number):
            yield from (Way(LISTENER, number, plan, address, port, protocol) for port in layout.listeners[number])
            if any(pod.node == number for pod in layout.host_port_pods):
                yield Way("host port", number, plan, address, HOST_PORT, protocol)


def _of_service(layout: Layout, plan: Addresses, service: Service) -> Iterator[Way]:
    serving = {pod.node for pod in service.endpoints} if service.is_local else NUMBERS
    # A node port passes a pod that keeps its address on to any endpoint without masquerading, so the reply can miss it.
    may_bypass = service.is_local and len(service.endpoints) > 1
    yield Way(CLUSTER_IP, service.gateway, plan, plan.at("services", service.number), 80, service.protocol)
    if service.kind != "NodePort":
        clients = tuple(service.only_for or CLIENTS) if service.gateway in serving else ()
        yield Way("load balancer" if service.kind == "LoadBalancer" else "external IP", service.gateway, plan,
                  plan.at("routed", service.number), 80, service.protocol, clients, not service.only_for)
    if service.kind != "ClusterIP":
        for number in NUMBERS:
            # By default, nftables mode has node ports only at the addresses of the Node.
            for address in layout.addresses(plan, number)[:1 if layout.proxy_mode == "nftables" else None]:
                yield Way("node port", number, plan, address, service.node_port, service.protocol,
                          CLIENTS if number in serving else (), number in serving and not may_bypass)


def _of_floating_ips(plan: Addresses, written: Written) -> Iterator[Way]:
    for number, entries in written.items():
        for floating_ip, port in product(entries.floating_ips, (POD_PORT, OTHER_POD_PORT)):
            if floating_ip.pod.node == number:
                is_open = not floating_ip.ports or port in floating_ip.ports
                yield Way("floating IP", number, plan, floating_ip.address(plan), port, "tcp",
                          CLIENTS if is_open else (), is_open, not floating_ip.ports)


def gets_in(layout: Layout, written: Written, way: Way, client: str) -> bool | None:
    """Return whether an outside client must get in; None if that depends on the firewall."""
    own = layout.addresses(way.plan, way.node)
    connection = Connection(way.plan.client(client), way.address, way.port, way.protocol)
    if client not in way.serves or Filter(written[way.node].ingress, own).keeping_out(connection):
        return False
    if way.kind == CLUSTER_IP or any(rule.client == client for rule in layout.firewall):
        return None
    return True
