# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random ingress entries for a ``CniSite``, and real connections of each kind that they can tell apart."""

from __future__ import annotations

import itertools
import json
import random
import re
import socket
import struct
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from support.generators.ingress_lists import Connection, Filter, FilterEntry, has_address
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD
from support.networks.cni_site import HELD_NUMBER, PARTNERS, RANGES, CniSite
from support.networks.wired_node import run_ip
from support.samples.builders import kubernetes_node

#: What ``allow`` can have. The networks overlap, and have the clients of the wishes.
CLIENT_NETWORKS = ("198.51.100.0/24", "198.51.100.128/25", "192.0.2.50", "0.0.0.0/0",
                   "2001:db8:4::/46", "2001:db8:6::/64", "2001:db8::50", "::/0")
_PORT_LISTS = (("8080/udp",), ("8080", "8080/udp"), ("8000-8500/udp",), ("25", "8000-8500"), ("30080/udp",),
               ("8443/udp", "30000-32767/udp"), ("8000-8500", "8000-8500/udp", "30000-32767/udp"), ("8080",))
#: One port of each kind, and the first one beyond a range.
_PORTS = (*((port, "tcp") for port in (25, 8000, 8080, 30080)),
          *((port, "udp") for port in (8080, 8443, 8500, 8501, 30080, 32767)))
#: For each family: an address of the node that no entry names, a client in no network, and a pod of another node.
_UNNAMED = {"ipv4": "100.65.0.22", "ipv6": "2001:db8:d::22"}
_STRANGERS = {"ipv4": "198.19.0.7", "ipv6": "2001:db8:9::7"}
_REMOTE_PODS = {"ipv4": "10.244.2.7", "ipv6": "fd00:244:0:2::7"}
#: The addresses of a Node that the host ``client`` also has.
THIRD_NODE = {"ipv4": "192.0.2.13", "ipv6": "2001:db8::13"}
#: The node's network and a routed one. Floating IPs often have the first of these numbers.
_NETWORKS, _NUMBERS = {family: ranges[:2] for family, ranges in RANGES.items()}, (25, HELD_NUMBER, 77)
_ADDRESSES = [address for family, networks in _NETWORKS.items() for address in (
    ADDRESSES[family].node, *(text for network in networks for text in (network.cidr, network.address(_NUMBERS[0]))))]
#: The addresses of the node that a client uses.
OWN = frozenset(address for family, own in ADDRESSES.items() for address in (
    own.node, _UNNAMED[family], *(network.address(HELD_NUMBER) for network in _NETWORKS[family])))
_INSIDE = [network for family, own in ADDRESSES.items() for network in (own.pool, own.other_node, THIRD_NODE[family])]
#: The host of each client. Those outside the cluster have each combination of ``CLIENT_NETWORKS``.
_SENDERS = {family: {**dict.fromkeys((own.outside, PARTNERS[family], _STRANGERS[family]), "router"),
                     own.client: "client", own.other_node: "router", _REMOTE_PODS[family]: "router",
                     own.ranges.address(FIRST_NUMBER): FIRST_POD} for family, own in ADDRESSES.items()}
_SENDER_OF = {**_SENDERS["ipv4"], **_SENDERS["ipv6"]}
CONNECTIONS = [Connection(source, destination, *port) for family, own in ADDRESSES.items()
               for source in _SENDERS[family] for port in _PORTS for destination in (
                   own.node, _UNNAMED[family],
                   *(network.address(number) for network in _NETWORKS[family] for number in _NUMBERS))]
#: No other request has these source ports. The mark chooses the sender's route, and names the tracked connections.
_SOURCE_PORTS, _SERVER_PORT, _MARK = range(61000, 65536), 9009, 77
_TRACKED = re.compile(r"(?m)^(tcp|udp) .*?src=(\S+) dst=(\S+) sport=\d+ dport=(\d+) (.*)")
_KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}


def draw_entry(chance: random.Random) -> FilterEntry:
    allow = chance.sample(CLIENT_NETWORKS, chance.randint(0, 3))
    return FilterEntry(chance.choice(_PORT_LISTS), tuple(allow), chance.choice(["", chance.choice(_ADDRESSES)]))


def draw_entries(chance: random.Random) -> tuple[FilterEntry, ...]:
    return tuple(draw_entry(chance) for _entry in range(chance.randint(0, 5)))


def keeping_out(entries: Sequence[FilterEntry], connection: Connection) -> str:
    """Return the entry that must drop a connection. Pods, Nodes and the node itself always get in."""
    return Filter(entries, OWN).keeping_out(connection) if is_outside(connection.source) else ""


def is_outside(address: str) -> bool:
    return address not in OWN and not any(has_address(network, address) for network in _INSIDE)


class FilteredSite(CniSite):
    """A site on which a load balancer can give each of ``CONNECTIONS`` a server, whatever other programs do."""

    def __init__(self, stack: ExitStack, folder: Path, cni: str, backend: str, second_link: str) -> None:
        super().__init__(stack, folder, cni, backend, second_link)
        self._source_ports = itertools.cycle(_SOURCE_PORTS)
        for host, addresses in ((self.node, _UNNAMED.values()),
                                (self._router, (*_STRANGERS.values(), *_REMOTE_PODS.values()))):
            run_ip(host, [f"addr add {address} dev lo {'preferred_lft 0' if ':' in address else ''}"
                          for address in addresses])
        run_ip(self._senders["client"], [f"addr add {THIRD_NODE['ipv4']}/24 dev eth0",
                                         f"addr add {THIRD_NODE['ipv6']}/64 dev eth0 preferred_lft 0"])
        cluster = json.loads(self.cluster.read_text())
        cluster["items"].append(kubernetes_node("node3", addresses=[
            {"type": "InternalIP", "address": address} for address in THIRD_NODE.values()]))
        self.cluster.write_text(json.dumps(cluster))
        # The wishes would notice if a neighbour asked for the destinations of these connections.
        for host, (family, own) in itertools.product((self._router, self._senders["client"]), ADDRESSES.items()):
            host.exec("ip", f"-{family[-1]}", "-batch", "-", text=(
                f"rule add fwmark {_MARK} lookup {_MARK}\nroute add default via {own.node} table {_MARK}\n"))

    def admitted(self, seconds: float) -> dict[Connection, bool]:
        """Return whether each connection whose client exists comes to its server. The node then forgets them."""
        connections = self._possible(CONNECTIONS)
        working: set[Connection] = set()
        with self._balancer(_MARK), self._server() as server:
            # A process may have only 1,024 sockets.
            for start in range(0, len(connections), 600):
                with ExitStack() as stack:
                    working |= _working(self._open(connections[start:start + 600], stack), server, seconds)
        self._untrack(_MARK)
        return {connection: connection in working for connection in connections}

    @contextmanager
    def holding(self, connections: Collection[Connection], seconds: float) -> Iterator[None]:
        """Keep connections open during the block. Those of TCP to the node must still pass packets after it."""
        with ExitStack() as stack:
            stack.callback(self._untrack, _MARK + 1)
            server = stack.enter_context(self._server(_SERVER_PORT + 1))
            with self._balancer(_MARK + 1, _SERVER_PORT + 1):
                clients = self._open(self._possible(connections), stack)
                lasting = [connection for connection in _working(clients, server, seconds)
                           if connection.protocol == "tcp" and connection.destination in OWN]
            yield
            if lasting:
                with self._balancer(_MARK + 1, _SERVER_PORT + 1):
                    self._check_open([clients[connection] for connection in lasting], server["tcp"], stack)

    @staticmethod
    def _check_open(clients: Sequence[socket.socket], listener: socket.socket, stack: ExitStack) -> None:
        accepted = {}
        with suppress(BlockingIOError):
            while True:
                served, peer = listener.accept()
                accepted[peer[1]] = stack.enter_context(served)
        for client in clients:
            served = accepted[client.getsockname()[1]]
            served.settimeout(10)
            client.send(b"open")
            with suppress(TimeoutError):
                if served.recv(16):
                    continue
            raise AssertionError(f"the open connection from {client.getsockname()} to {client.getpeername()} is cut")

    def tracked(self) -> set[Connection]:
        """Return the connections in the node's table. Those of TCP count after their handshake."""
        text = self.node.exec("sh", "-ec", "conntrack -L -f ipv4; conntrack -L -f ipv6")
        return {Connection(source, destination, int(port), protocol)
                for protocol, source, destination, port, rest in _TRACKED.findall(text)
                if protocol == "udp" or "[ASSURED]" in rest}

    def _possible(self, connections: Collection[Connection]) -> list[Connection]:
        return [connection for connection in dict.fromkeys(connections)
                if _SENDER_OF[connection.source] in self._senders]

    def _untrack(self, mark: int) -> None:
        self.node.status("sh", "-c", f"conntrack -D -f ipv4 -m {mark}; conntrack -D -f ipv6 -m {mark}")

    @contextmanager
    def _balancer(self, mark: int, port: int = _SERVER_PORT) -> Iterator[None]:
        """Translate the connections before the table nat does. No review sees these rules."""
        match = f"meta l4proto {{ tcp, udp }} th sport {_SOURCE_PORTS[0]}-{_SOURCE_PORTS[-1]} ct mark set {mark}"
        self.node.exec("nft", "-f", "-", text="\n".join([
            "table inet balancer {", "chain prerouting {", "type nat hook prerouting priority dstnat - 1",
            f"meta nfproto ipv4 {match} dnat ip to {ADDRESSES['ipv4'].node}:{port}",
            f"meta nfproto ipv6 {match} dnat ip6 to [{ADDRESSES['ipv6'].node}]:{port}", "}", "}", ""]))
        try:
            yield
        finally:
            self.node.exec("nft", "delete table inet balancer")

    @contextmanager
    def _server(self, port: int = _SERVER_PORT) -> Iterator[dict[str, socket.socket]]:
        with ExitStack() as stack:
            server = {protocol: stack.enter_context(self.node.new_socket(socket.AF_INET6, kind | socket.SOCK_NONBLOCK))
                      for protocol, kind in _KINDS.items()}
            server["tcp"].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            # Python has no name for SO_RCVBUFFORCE.
            server["udp"].setsockopt(socket.SOL_SOCKET, 33, 1 << 22)
            for listener in server.values():
                listener.bind(("::", port))
            server["tcp"].listen(4000)
            yield server

    def _open(self, connections: Collection[Connection], stack: ExitStack) -> dict[Connection, socket.socket]:
        def open_from(sender: str) -> None:
            for connection in (connection for connection in connections if _SENDER_OF[connection.source] == sender):
                family = socket.AF_INET6 if ":" in connection.source else socket.AF_INET
                client = stack.enter_context(socket.socket(family, _KINDS[connection.protocol] | socket.SOCK_NONBLOCK))
                client.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, _MARK)
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                client.bind((connection.source, next(self._source_ports)))
                client.connect_ex((connection.destination, connection.port))
                if connection.protocol == "udp":
                    client.send(b"%d" % client.getsockname()[1])
                clients[connection] = client

        clients: dict[Connection, socket.socket] = {}
        for sender in sorted({_SENDER_OF[connection.source] for connection in connections}):
            self._senders[sender]._in_namespace(partial(open_from, sender))
        return clients


def _working(clients: Mapping[Connection, socket.socket], server: Mapping[str, socket.socket],
             seconds: float) -> set[Connection]:
    """Return the connections that have completed their handshake, or whose datagram has arrived."""
    time.sleep(seconds)
    ports = set()
    with suppress(BlockingIOError):
        while True:
            ports.add(int(server["udp"].recv(16)))
    working = {connection for connection, client in clients.items() if client.getsockname()[1] in ports}
    for connection, client in clients.items():
        with suppress(OSError):
            if connection.protocol == "tcp" and client.getpeername():
                working.add(connection)
    return working
