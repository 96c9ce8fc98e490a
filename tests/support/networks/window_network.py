# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Two or three dual-stack nodes with pods, another host in their network, a router, and hosts beyond it.

A second interface leads to one more host. The router and the other hosts have no route to pods.
"""

from __future__ import annotations

import itertools
import os
import select
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from typing import NamedTuple

from support.harness.node import enter_namespace, node
from support.harness.waiting import bind_when_usable
from support.packets.connections import LONG

VERSIONS = (4, 6)
_NUMBERS = (1, 2, 3)
ALL_NODES = {f"node{number}": {4: f"192.0.2.{10 + number}", 6: f"2001:db8:1::{10 + number}"} for number in _NUMBERS}
#: The nodes that a network has by default.
NODES = {name: ALL_NODES[name] for name in ("node1", "node2")}
#: A second address of each node.
SECOND = {f"node{number}": f"192.0.2.{20 + number}" for number in _NUMBERS}
#: The addresses of the nodes on their second interface, and a host that only this network has.
ON_ETH1 = {f"node{number}": {4: f"172.20.0.{10 + number}", 6: f"fd00:20::{10 + number}"} for number in _NUMBERS}
STORAGE = {4: "172.20.0.50", 6: "fd00:20::50"}
#: All servers listen on these.
TARGET_PORTS = (80, 8080)
NEIGHBOUR = {4: "192.0.2.50", 6: "2001:db8:1::50"}
#: Hosts beyond the router. The neighbour reaches the first through node1.
FAR, CLIENT, DISTANT = ({4: f"{ipv4}.10", 6: f"2001:db8:{ipv6}::10"}
                        for ipv4, ipv6 in (("203.0.113", 9), ("198.18.0", 8), ("198.19.0", 7)))
#: In the other half of the network of ``FAR``.
FAR_UPPER = "203.0.113.200"
#: The node and the addresses of each pod.
ALL_PODS = {f"pod{number}-{pool}": (f"node{number}", {4: f"10.{pool}.{number}.10", 6: f"fd00:{pool}:{number}::10"})
            for number in _NUMBERS for pool in (244, 245)}
PODS = {pod: place for pod, place in ALL_PODS.items() if place[0] in NODES}
_ROUTER = {4: "192.0.2.1", 6: "2001:db8:1::1"}
_WAN = {4: "100.64.0.{}", 6: "2001:db8:2::{}"}
_LENGTHS = {4: 24, 6: 64}


class Attempt(NamedTuple):
    """A TCP connection."""

    host: str
    source: str
    destination: str
    port: int
    service: str = ""


class Arrival(NamedTuple):
    """What the server sees of a connection. All is empty if only the client has completed the handshake."""

    source: str = ""
    address: str = ""
    port: int = 0


def version_of(address):
    return 6 if ":" in address else 4


def pods_on(nodes):
    return {pod: place for pod, place in ALL_PODS.items() if place[0] in nodes}


class WindowNetwork:
    def __init__(self, stack, nodes=NODES, listens=True):
        self._nodes = nodes
        self.hosts = {name: stack.enter_context(node())
                      for name in ("router", "outside", "neighbour", "storage", *nodes, *pods_on(nodes))}
        for name, host in self.hosts.items():
            forwards = int(name == "router" or name in nodes)
            host.exec("sysctl", "-qw", f"net.ipv4.ip_forward={forwards}",
                      f"net.ipv6.conf.all.forwarding={forwards}", "net.ipv6.conf.default.accept_redirects=0",
                      *(f"net.ipv4.conf.{link}.{key}=0" for link in ("all", "default")
                        for key in ("rp_filter", "accept_redirects")))
        self._wire_router()
        self._wire_storage()
        self._wire_pods()
        self._servers = [stack.enter_context(self._inside(name, lambda port=port: socket.create_server(
            ("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=4000)))
            for name in ("outside", "neighbour", "storage", *nodes, *pods_on(nodes))
            for port in TARGET_PORTS if listens]
        # A port that is used again would find the entry of its earlier connection, with the old translation.
        # Programs on the nodes listen below and above these.
        self._ports = {name: itertools.cycle(range(10300, 30000)) for name in self.hosts}

    def route(self, addresses):
        """Let the router send addresses to nodes."""
        self._ip("router", *(f"route replace {address} via {ALL_NODES[name][version_of(address)]}"
                             for address, name in addresses.items()))

    def working(self, attempts, seconds=0.0):
        """Return the arrival of each connection that works. Without ``seconds``, the neighbours must be known."""
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(self._working, attempts, seconds).result()

    def track_only(self, attempts):
        """Let the nodes track these connections and no others, however long a review takes."""
        for name in self._nodes:
            self.hosts[name].exec("conntrack", "-F")
            self.hosts[name].exec("sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_timeout_close=3600")
        return self.working(attempts)

    def _working(self, attempts, seconds):
        # All packets wait in the queue of one processor.
        os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
        with ExitStack() as stack:
            clients = {attempt: self._open(stack, attempt) for attempt in attempts}
            select.select([], [], [], seconds)
            self._wait_for_packets(stack)
            working = []
            for attempt, client in clients.items():
                with suppress(OSError):
                    client.getpeername()
                    client.send(str(len(working)).encode())
                    working.append(attempt)
            self._wait_for_packets(stack)
            arrivals = dict(self._arrivals())
        return {attempt: arrivals.get(number, Arrival()) for number, attempt in enumerate(working)}

    def _wait_for_packets(self, stack):
        # These handshakes end after those that began before them.
        for _round in range(3):
            last = self._open(stack, Attempt("outside", CLIENT[4], NEIGHBOUR[4], 80))
            waiting = select.poll()
            waiting.register(last, select.POLLOUT)
            assert waiting.poll(1000 * LONG), "the network passes no packets"

    def _arrivals(self):
        """Yield the number that each client has sent, with its arrival."""
        for server in self._servers:
            server.setblocking(False)
            with suppress(BlockingIOError):
                while True:
                    connection, client = server.accept()
                    with connection, suppress(OSError, ValueError):
                        number, own = int(connection.recv(16, socket.MSG_DONTWAIT)), connection.getsockname()
                        yield number, Arrival(*(end[0].removeprefix("::ffff:") for end in (client, own)), own[1])

    def _open(self, stack, attempt):
        enter_namespace(self.hosts[attempt.host].name)
        client = stack.enter_context(socket.socket(socket.AF_INET6 if ":" in attempt.source else socket.AF_INET))
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.setblocking(False)
        bind_when_usable(client, attempt.source, next(self._ports[attempt.host]))
        client.connect_ex((attempt.destination, attempt.port))
        return client

    def _wire_router(self):
        outside = [FAR_UPPER, *FAR.values(), *CLIENT.values(), *DISTANT.values()]
        self._ip("router", "link add lan up type bridge",
                 f"link add wan up type veth peer name eth0 netns {self.hosts['outside'].name}",
                 *(f"addr add {address}/{_LENGTHS[version]} dev {link}" for version in VERSIONS
                   for link, address in (("lan", _ROUTER[version]), ("wan", _WAN[version].format(1)))),
                 *(f"route add {address} via {_WAN[version_of(address)].format(2)}" for address in outside))
        self._connect("outside", *({version: _WAN[version].format(end) for version in VERSIONS} for end in (2, 1)))
        self._ip("outside", *(f"addr add {address} dev lo" for address in outside))
        for name, addresses in {"neighbour": NEIGHBOUR, **self._nodes}.items():
            self._ip("router", f"link add {name} up master lan type veth peer name eth0 netns {self.hosts[name].name}")
            self._connect(name, addresses, _ROUTER)
        for name in self._nodes:
            self._ip(name, f"addr add {SECOND[name]}/24 dev eth0")
        self._ip("neighbour", *(f"route add {address} via {ALL_NODES['node1'][version_of(address)]}"
                                for address in (FAR_UPPER, *FAR.values())))

    def _wire_storage(self):
        self._ip("router", "link add san up type bridge")
        for name, addresses in {"storage": STORAGE, **{name: ON_ETH1[name] for name in self._nodes}}.items():
            self._ip("router", f"link add s{name} up master san type veth peer name eth1 netns {self.hosts[name].name}")
            self._ip(name, "link set eth1 up",
                     *(f"addr add {addresses[version]}/{_LENGTHS[version]} dev eth1" for version in VERSIONS))
        self._ip("storage", *(f"route add {address} via {ON_ETH1[name][4]}" for name, address in SECOND.items()))

    def _wire_pods(self):
        for pod, (name, addresses) in pods_on(self._nodes).items():
            link = f"cali{pod}"
            self._ip(name, f"link add {link} up type veth peer name eth0 netns {self.hosts[pod].name}",
                     f"addr add 169.254.1.1/32 dev {link} scope link", f"addr add fe80::1/64 dev {link}",
                     *(f"route add {address} dev {link}" for address in addresses.values()))
            self._ip(pod, "link set eth0 up", *(f"addr add {address} dev eth0" for address in addresses.values()),
                     "route add default via 169.254.1.1 dev eth0 onlink", "route add default via fe80::1 dev eth0")
            for other in self._nodes.keys() - {name}:
                self._ip(other, *(f"route add {addresses[version]} via {ALL_NODES[name][version]}"
                                  for version in VERSIONS))

    def _connect(self, name, addresses, gateways):
        self._ip(name, "link set eth0 up",
                 *(f"addr add {addresses[version]}/{_LENGTHS[version]} dev eth0" for version in VERSIONS),
                 *(f"route add default via {gateways[version]}" for version in VERSIONS))

    def _ip(self, name, *commands):
        self.hosts[name].exec("ip", "-batch", "-", text="\n".join(commands))

    def _inside(self, name, create):
        return self.hosts[name]._in_namespace(create)
