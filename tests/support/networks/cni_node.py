# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A dual-stack node with a CNI, kube-proxy's rules and its neighbours, and datagrams that show what its rules do.

    client ── router ── node ── pods

The first three share one network. The router also has the addresses of a server outside, of another node and of unused
addresses in ranges that can be blocked, so it gets each packet that the node sends on.
"""

from __future__ import annotations

import itertools
import select
import socket
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from support.harness.node import Node, node
from support.harness.waiting import bind_when_usable
from support.networks.cnis import BRIDGE, CNIS, PodRanges
from support.networks.wired_node import run_ip
from support.samples.builders import endpoint_slice, service

PORT, NODE_PORT, HOST_PORT = 8080, 30080, 8443
#: The pod with a host port. It is also the endpoint of a Service.
FIRST_POD, FIRST_NUMBER = "first", 10
_TABLES = ("raw", "mangle", "nat", "filter")


@dataclass(frozen=True)
class FamilyAddresses:
    """The addresses of one family."""

    prefix_length: int
    router: str
    node: str
    other_node: str
    #: A second address of the node.
    nat: str
    client: str
    outside: str
    pool: str
    local_pods: str
    cluster_ip: str
    floating_ip: str
    #: An unused address by its range. The second range has the floating IP.
    unused: Mapping[str, str]

    @property
    def ranges(self) -> PodRanges:
        return PodRanges(self.pool, self.local_pods, (self.node, self.other_node))


ADDRESSES = {
    "ipv4": FamilyAddresses(
        24, "192.0.2.1", "192.0.2.11", "192.0.2.12", "192.0.2.21", "192.0.2.50", "198.51.100.10", "10.244.0.0/16",
        "10.244.1.0/24", "10.96.0.10", "203.0.113.10", {"10.96.0.0/12": "10.96.9.9", "203.0.113.0/24": "203.0.113.99"}),
    "ipv6": FamilyAddresses(
        64, "2001:db8::1", "2001:db8::11", "2001:db8::12", "", "2001:db8::50", "2001:db8:5::10", "fd00:244::/56",
        "fd00:244:0:1::/64", "fd00:96::10", "2001:db8:f::10",
        {"fd00:96::/112": "fd00:96::999", "2001:db8:f::/64": "2001:db8:f::99"})}


class SecondLink(NamedTuple):
    """The addresses on the link ``eth1`` between node and router, which has only IPv4."""

    node: str = "198.18.0.11"
    server: str = "198.18.0.1"


SECOND_LINK = SecondLink()


class Request(NamedTuple):
    """A datagram from ``client``, ``router``, ``node`` or a pod."""

    sender: str
    address: str
    port: int = PORT
    #: Empty to let the sender choose.
    source: str = ""
    #: Equal requests with a number here use one socket, and so belong to one flow.
    flow: int = 0


class Delivery(NamedTuple):
    """Who has received a request, from which source, and whether the reply has reached the sender."""

    receiver: str
    source: str
    source_port: int
    is_answered: bool = False


class CniNode:
    """The namespaces and their links. No program has written rules yet, and the node has no pod."""

    def __init__(self, stack: ExitStack, folder: Path, cni: str, backend: str) -> None:
        self._stack = stack
        self.node, self._router, client = (stack.enter_context(node(backend)) for _host in range(3))
        self.cni = CNIS[cni](self.node, folder, {family: own.ranges for family, own in ADDRESSES.items()})
        self._senders = {"client": client, "router": self._router, "node": self.node}
        self._flows: dict[Request, socket.socket] = {}
        self._servers: dict[socket.socket, str] = {}
        # Each request gets a new port, so that no tracked connection decides what happens to it.
        self._ports, self._payloads = itertools.count(10000), itertools.count()
        self._connect(client)

    def _connect(self, client: Node) -> None:
        hosts = {"node": self.node, "client": client}
        commands: dict[Node, list[str]] = {host: ["link set eth0 up"] for host in hosts.values()}
        commands[self._router] = ["link add eth0 up type bridge mcast_snooping 0"]
        for name, host in hosts.items():
            commands[self._router].append(f"link add {name} up master eth0 type veth peer name eth0 netns {host.name}")
        commands[self.node].append(f"link add {BRIDGE} up type bridge mcast_snooping 0")
        for own in ADDRESSES.values():
            for host, addresses in ((self._router, (own.router, own.other_node)), (self.node, (own.node, own.nat)),
                                    (client, (own.client,))):
                commands[host] += [f"addr add {address}/{own.prefix_length} dev eth0"
                                   for address in addresses if address]
            commands[self._router] += [f"addr add {address} dev lo" for address in (own.outside, *own.unused.values())]
            commands[self._router].append(f"route add {own.local_pods} via {own.node}")
            commands[self.node].append(f"route add default via {own.router}")
            commands[client].append(f"route add default via {own.node}")
        self.node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
                       "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
        # The client must keep sending through the node.
        client.exec("sysctl", "-qw", *(f"net.{family}.conf.{link}.accept_redirects=0"
                                       for family in ADDRESSES for link in ("all", "default")))
        for host in (self._router, self.node, client):
            run_ip(host, commands[host])
        for own in ADDRESSES.values():
            for address in (own.outside, own.other_node, *own.unused.values()):
                self._listen("router", self._router, address)

    def add_second_link(self) -> None:
        """Connect the node to a second network. Replies to its other addresses come back on the first link."""
        for host in (self._router, self.node):
            host.exec("sysctl", "-qw", *(f"net.ipv4.conf.{link}.rp_filter=0" for link in ("all", "default", "eth0")))
        run_ip(self._router, [f"link add eth1 up type veth peer name eth1 netns {self.node.name}",
                              f"addr add {SECOND_LINK.server}/24 dev eth1"])
        run_ip(self.node, ["link set eth1 up", f"addr add {SECOND_LINK.node}/24 dev eth1"])
        self._listen("router", self._router, SECOND_LINK.server)

    def add_pod(self, name: str, number: int) -> None:
        """Create a pod that answers requests."""
        network = self._senders[name] = self._stack.enter_context(node())
        pod = self.cni.add_pod(name, network, number, {HOST_PORT: PORT} if name == FIRST_POD else None)
        for address in pod.addresses.values():
            self._listen(name, network, address)

    def write_services(self) -> None:
        """Write kube-proxy's rules: a cluster IP for the first pod, and a node port for a program on the other node."""
        services, slices = [], []
        for family, own in ADDRESSES.items():
            ports = [{"name": "http", "port": PORT, "protocol": "UDP"}]
            services += [service(f"pod-{family}", ports=ports, clusterIP=own.cluster_ip),
                         service(f"host-{family}", ports=[{**ports[0], "nodePort": NODE_PORT}], type="NodePort",
                                 clusterIP=f"{own.cluster_ip}1")]
            slices += [endpoint_slice(address, name=name, service_name=name, port=PORT, protocol="UDP",
                                      address_type=family.replace("ip", "IP"))
                       for name, address in ((f"pod-{family}", own.ranges.address(FIRST_NUMBER)),
                                             (f"host-{family}", own.other_node))]
        result = self.node.module(services=services, endpoint_slices=slices, node_name="node1", **self.node.options)
        assert not result.get("failed"), result["msg"]

    def flush(self, table: str) -> None:
        """Empty the chains of one table, or with ``all`` remove all chains and tables."""
        if table == "all":
            self.node.exec("nft", "flush ruleset")
        for family in ADDRESSES:
            if table != "all":
                self.node.iptables("-t", table, "-F", family=family)
            elif self.node.backend == "legacy":
                self.node.load(family, "".join(f"*{name}\nCOMMIT\n" for name in _TABLES), flush=True)

    def send(self, requests: Sequence[Request], quiet_seconds: float = 0.1) -> list[Delivery | None]:
        """Send all requests, and answer them until all replies have arrived or nothing happens for this time."""
        deliveries: list[Delivery | None] = [None] * len(requests)
        with ExitStack() as stack:
            waiting, by_payload = {}, {}
            for index, request in enumerate(requests):
                payload = b"%d" % next(self._payloads)
                # The sender's own rules can drop it.
                with suppress(PermissionError):
                    client = self._client(request, stack)
                    client.send(payload)
                    waiting[client] = by_payload[payload] = index
            while waiting and (ready := select.select([*self._servers, *waiting], [], [], quiet_seconds)[0]):
                for receiver in ready:
                    if receiver in self._servers:
                        payload, peer = receiver.recvfrom(16)
                        if payload in by_payload:
                            deliveries[by_payload[payload]] = Delivery(self._servers[receiver], *peer[:2])
                            with suppress(OSError):
                                receiver.sendto(payload, peer)
                        continue
                    index = waiting.pop(receiver)
                    # A rejected request is an error.
                    with suppress(OSError):
                        if receiver.recv(16) not in by_payload:
                            # It answers an earlier request of the flow.
                            waiting[receiver] = index
                        elif delivery := deliveries[index]:
                            deliveries[index] = delivery._replace(is_answered=True)
        return deliveries

    def _client(self, request: Request, stack: ExitStack) -> socket.socket:
        if client := self._flows.get(request):
            # This clears the error of an earlier request.
            client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            return client
        client = _socket(self._senders[request.sender], request.address)
        (self._stack if request.flow else stack).enter_context(client)
        client.bind((request.source, next(self._ports)))
        # A connected socket takes a reply only from the address that it has asked.
        client.connect((request.address, request.port))
        if request.flow:
            self._flows[request] = client
        return client

    def _listen(self, name: str, host: Node, address: str, port: int = PORT) -> None:
        server = self._stack.enter_context(_socket(host, address))
        bind_when_usable(server, address, port)
        self._servers[server] = name


def _socket(host: Node, address: str) -> socket.socket:
    return host.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
