# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Send single packets through a test node, and read from the kernel which rules they matched.

Each packet carries its number, in the identification of IPv4 or the flow label of IPv6, and a hop limit by which it is
told apart from replies.
"""

from __future__ import annotations

import contextlib
import socket
import struct
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple, TypeVar

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_NETFILTER,
    Netlink,
    attributes,
)

from support.harness.node import Node, enter_namespace

# Constants of linux/netfilter/nfnetlink.h and nf_tables.h.
_NFTABLES = 10 << 8
_GET_RULE = _NFTABLES | 7
_TRACE_GROUP = 9
_RULE_TABLE, _RULE_CHAIN, _RULE_HANDLE = 1, 2, 3
(_TABLE, _CHAIN, _HANDLE, _TYPE, _VERDICT, _ID, _NETWORK_HEADER, _TRANSPORT_HEADER, _MARK,
 _FAMILY, _POLICY_VERDICT) = 1, 2, 3, 4, 5, 6, 8, 9, 14, 15, 16
_POLICY, _RULE = 1, 3
_VERDICT_CODE = 1
_ALL_PROTOCOLS = 3

_ADD_MEMBERSHIP = 1
_SOL_NETLINK = 270
_SO_RCVBUFFORCE = 33
_HOP_LIMIT = 33
_PROTOCOLS = {"icmp": 1, "tcp": 6, "udp": 17, "ipv6-icmp": 58}
#: Types of ICMP messages that contain the packet that caused them: destination unreachable.
_ERRORS = (1, 3)
_BATCH = 200
#: Seconds without an event after which all packets have arrived.
_QUIET = 0.05
_MAC = b"\x02\x00\x00\x00\x00\x01"

Result = TypeVar("Result")


class Packet(NamedTuple):
    """A packet that arrives on an interface of the node, or that the node sends itself (no interface)."""

    source: str
    destination: str
    protocol: str = "udp"
    #: Type and code of an ICMP message.
    ports: tuple[int, int] = (40000, 53)
    interface: str = ""
    tcp_flags: int = 0x02
    #: The connection that an ICMP error is about: protocol, source and destination port.
    about: tuple[str, int, int] = ("udp", 0, 0)

    @property
    def ipv6(self) -> bool:
        """Return True for a packet of IPv6."""
        return ":" in self.source


class Way(NamedTuple):
    """What the kernel did with a packet."""

    #: Table, chain and position of each rule that matched, in order. Position 0 is the policy.
    steps: tuple[tuple[str, str, int], ...] = ()
    dropped: bool = False
    #: The mark when the last rule was met.
    mark: int = 0
    #: The destination in the last chain that the packet met, and its port or the code of the ICMP message.
    destination: tuple[str, int] = ("", 0)
    #: The source address of the packet that left the node.
    source: str = ""


class Tracer:
    """Connects a node to a namespace from which packets arrive."""

    def __init__(self, node: Node, interfaces: Sequence[str], route: str, network: Node) -> None:
        """Arguments:
            interfaces: those of the node, created with ``Node.add_interface``
            route: the interface that leads to all other hosts
        """
        self.node = node
        for name in interfaces:
            node.ip("link", "set", name, "address", _MAC.hex(":"), "arp", "off")
            node.ip("link", "set", name + "-far", "netns", network.name)
            network.exec("sysctl", "-qw", f"net.ipv6.conf.{name}-far.disable_ipv6=1")
            network.ip("link", "set", name + "-far", "up")
        node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
                  "net.ipv4.conf.all.route_localnet=1", *(f"net.ipv4.conf.{name}.rp_filter=0"
                                                          for name in ("all", *interfaces)))
        for family in ("-4", "-6"):
            node.ip(family, "route", "add", "default", "dev", route)
        self._wires = {name: inside(network, lambda name=name: _wire(name + "-far")) for name in interfaces}
        self._senders = {ipv6: inside(node, lambda ipv6=ipv6: _raw_socket(ipv6)) for ipv6 in (False, True)}
        self._events = inside(node, _event_socket)

    def load(self, family: str, rules: str) -> None:
        """Replace all rules of a family, and add those that trace packets."""
        self.node.load(family, rules, flush=True)
        self.node.load(family, "*raw\n-I PREROUTING -j TRACE\n-I OUTPUT -j TRACE\nCOMMIT\n")

    def close(self) -> None:
        """Close all sockets."""
        for one in (*self._wires.values(), *self._senders.values(), self._events):
            one.close()

    def send(self, packets: Sequence[Packet]) -> list[Way]:
        """Send all packets, and return what happened to each."""
        positions = inside(self.node, _positions)
        ways = [Way() for _packet in packets]
        #: The number of the packet for each id of the kernel.
        numbers: dict[bytes, int] = {}
        for first in range(0, len(packets), _BATCH):
            for number in range(first, min(first + _BATCH, len(packets))):
                self._send(packets[number], number + 1)
            for event in _receive(self._events):
                # Behind the headers of netlink and netfilter.
                _add_event(ways, numbers, dict(attributes(event, 20)), positions)
            for wire in self._wires.values():
                for frame in _receive(wire):
                    found = _decode(frame[14:])
                    if found is not None:
                        ways[found[0]] = ways[found[0]]._replace(source=found[1])
        return ways

    def _send(self, packet: Packet, number: int) -> None:
        data = encode(packet, number)
        if packet.interface:
            self._wires[packet.interface].send(_MAC + _MAC + (b"\x86\xdd" if packet.ipv6 else b"\x08\x00") + data)
            return
        # The kernel reports an error if a rule drops the packet.
        with contextlib.suppress(PermissionError):
            self._senders[packet.ipv6].sendto(data, (packet.destination, 0))


def encode(packet: Packet, number: int) -> bytes:
    """Return the bytes of an IP packet."""
    family = socket.AF_INET6 if packet.ipv6 else socket.AF_INET
    addresses = socket.inet_pton(family, packet.source) + socket.inet_pton(family, packet.destination)
    protocol = _PROTOCOLS[packet.protocol]
    body = _transport(packet, number)
    pseudo = addresses + struct.pack("!HH", protocol, len(body))
    position = {"udp": 6, "tcp": 16}.get(packet.protocol, 2)
    checksum = _checksum(body if packet.protocol == "icmp" else pseudo + body)
    body = body[:position] + struct.pack("!H", checksum) + body[position + 2:]
    if packet.ipv6:
        return struct.pack("!IHBB", 6 << 28 | number, len(body), protocol, _HOP_LIMIT) + addresses + body
    header = struct.pack("!BBHHHBBH", 0x45, 0, 20 + len(body), number, 0, _HOP_LIMIT, protocol, 0) + addresses
    return header[:10] + struct.pack("!H", _checksum(header)) + header[12:] + body


def _transport(packet: Packet, number: int) -> bytes:
    if packet.protocol == "udp":
        return struct.pack("!HHHH", *packet.ports, 12, 0) + b"data"
    if packet.protocol == "tcp":
        return struct.pack("!HHIIBBHHH", *packet.ports, 1, 0, 0x50, packet.tcp_flags, 1000, 0, 0)
    message = struct.pack("!BBHHH", *packet.ports, 0, number, 1)
    if packet.ports[0] not in _ERRORS:
        return message
    protocol, *ports = packet.about
    return message + encode(Packet(packet.destination, packet.source, protocol, (ports[0], ports[1])), number)


def _checksum(data: bytes) -> int:
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    total = (total & 0xFFFF) + (total >> 16)
    return ~(total + (total >> 16)) & 0xFFFF


def _decode(data: bytes) -> tuple[int, str, str] | None:
    """Return number, source and destination of an IP packet. None if it is not one of ours."""
    if data[0] >> 4 == 6:
        number, hops = int.from_bytes(data[:4], "big") & 0xFFFFF, data[7]
        addresses = [socket.inet_ntop(socket.AF_INET6, data[start:start + 16]) for start in (8, 24)]
    else:
        number, hops = int.from_bytes(data[4:6], "big"), data[8]
        addresses = [socket.inet_ntoa(data[start:start + 4]) for start in (12, 16)]
    # A router decreases the hop limit.
    return (number - 1, *addresses) if number and hops in (_HOP_LIMIT, _HOP_LIMIT - 1) else None


def _add_event(ways: list[Way], numbers: dict[bytes, int], event: dict[int, bytes],
               positions: dict[tuple[int, str, int], int]) -> None:
    """Add an event to the way of its packet."""
    if _NETWORK_HEADER in event:
        found = _decode(event[_NETWORK_HEADER])
        numbers.pop(event[_ID], None)
        if found is not None:
            numbers[event[_ID]] = number = found[0]
            port = int.from_bytes(event[_TRANSPORT_HEADER][2:4], "big")
            ways[number] = ways[number]._replace(destination=(found[2], port))
    if event[_ID] not in numbers or event[_TYPE][-1] == _RULE and _HANDLE not in event:
        return
    number = numbers[event[_ID]]
    table, chain = _name(event[_TABLE]), _name(event[_CHAIN])
    if event[_TYPE][-1] == _RULE:
        position = positions[event[_FAMILY][-1], table, int.from_bytes(event[_HANDLE], "big")]
        verdict = dict(attributes(event[_VERDICT]))[_VERDICT_CODE]
    elif event[_TYPE][-1] == _POLICY:
        position, verdict = 0, event[_POLICY_VERDICT]
    else:
        return
    way = ways[number]
    ways[number] = way._replace(steps=(*way.steps, (table, chain, position)), dropped=not any(verdict),
                                mark=int.from_bytes(event.get(_MARK, b""), "big"))


def _positions() -> dict[tuple[int, str, int], int]:
    """Return the position of each rule in its chain by family, table and handle."""
    positions: dict[tuple[int, str, int], int] = {}
    chains: Counter[tuple[int, str, str]] = Counter()
    with Netlink(NETLINK_NETFILTER) as link:
        for family in (socket.AF_INET, socket.AF_INET6):
            for message in link.dump(_GET_RULE, struct.pack("=BBH", family, 0, 0)):
                fields = dict(attributes(message, 4))
                table, chain = _name(fields[_RULE_TABLE]), _name(fields[_RULE_CHAIN])
                chains[family, table, chain] += 1
                positions[family, table, int.from_bytes(fields[_RULE_HANDLE], "big")] = chains[family, table, chain]
    return positions


def _name(value: bytes) -> str:
    return value.rstrip(b"\0").decode()


def _receive(one: socket.socket) -> Iterator[bytes]:
    """Yield all messages until none has arrived for a while."""
    with contextlib.suppress(TimeoutError):
        while True:
            yield one.recv(1 << 16)


def _event_socket() -> socket.socket:
    events = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
    events.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 1 << 28)
    events.bind((0, 0))
    events.setsockopt(_SOL_NETLINK, _ADD_MEMBERSHIP, _TRACE_GROUP)
    events.settimeout(_QUIET)
    return events


def _wire(interface: str) -> socket.socket:
    wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ALL_PROTOCOLS))
    wire.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 1 << 24)
    wire.bind((interface, _ALL_PROTOCOLS))
    wire.settimeout(0.001)
    return wire


def _raw_socket(ipv6: bool) -> socket.socket:
    sender = socket.socket(socket.AF_INET6 if ipv6 else socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    return sender


def inside(node: Node, action: Callable[[], Result]) -> Result:
    """Call a function in the namespace of a node."""

    def enter() -> Result:
        enter_namespace(node.name)
        return action()

    # Only the thread changes its namespace.
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(enter).result()
