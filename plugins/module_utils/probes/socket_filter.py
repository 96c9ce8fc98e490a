# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Builds the classic socket filter that lets only the watched packets reach Python.

The filter sees a packet from its IP header on. The register X has the offset of the header that is being read. A
filter cannot loop, so the code for one IP header is repeated for those inside of tunnels and ICMP errors.
"""

from __future__ import annotations

import ctypes
import socket
import struct
from collections.abc import Collection, Iterable
from ipaddress import ip_address
from typing import NamedTuple

from ..sender.tags import MAGIC, PREFIX_MASK
from .model import WatchOrder

ETHER_IPV4, ETHER_ARP, ETHER_IPV6 = 0x0800, 0x0806, 0x86DD
#: Without offload, the link below a VLAN sends these types. The filter still sees the packet from its IP header on.
_ETHER_VLANS = (0x8100, 0x88A8)
#: By protocol: the types of an echo request and of its reply.
ECHOES: dict[int, tuple[int, int]] = {socket.IPPROTO_ICMP: (8, 0), socket.IPPROTO_ICMPV6: (128, 129)}
SYN, RST, ACK = 0x02, 0x04, 0x10
SOLICITATION, ADVERTISEMENT = 135, 136
#: By protocol: the types of ICMP errors that mean that the packet was dropped.
ICMP_ERRORS: dict[int, tuple[int, ...]] = {socket.IPPROTO_ICMP: (3, 11), socket.IPPROTO_ICMPV6: (1, 2, 3)}
IP_IN_IP = (socket.IPPROTO_IPIP, socket.IPPROTO_IPV6)
#: The bytes of UDP, of VXLAN or Geneve without options, and of the inner Ethernet header.
TUNNEL_HEADERS, GENEVE_PORT = 30, 6081
#: How many IP headers are read, and how many bytes of one of our own packets reach Python.
DEPTH, MOST_BYTES = 3, 512

# The instructions. Loads are relative to X.
_WORD, _HALF, _BYTE, _ABSOLUTE, _NUMBER, _RECALL, _RECALL_X = 0x40, 0x48, 0x50, 0x20, 0x00, 0x60, 0x61
_STORE, _STORE_X, _TO_X, _ADD_X, _SUBTRACT, _AND, _TIMES = 0x02, 0x03, 0x07, 0x0C, 0x14, 0x54, 0x24
_JUMP, _IF_EQUAL, _RETURN, _RETURN_A = 0x05, 0x15, 0x06, 0x16
_ETHER_TYPE, _ATTACH_FILTER = 0xFFFFF000, 26
#: The cells of the filter's memory. Of an address, they have the last 32 bits.
_PROTOCOL, _SOURCE, _DESTINATION, _SPARE = range(4)
#: Before Linux 6.9, the old and the new filter of a socket may have 20 KiB together. So long lists have one
#: instruction for each entry, which takes a number of 31 bits. Those of replies are hashes with this factor.
MOST_REPLIES, MOST_NEIGHBOURS, _31_BITS, _FACTOR = 120, 128, 0x7FFFFFFF, 0x61C88647


class Selection(NamedTuple):
    """The packets that pass."""

    order: WatchOrder
    tunnel_ports: Collection[int]
    #: ARP and neighbour discovery pass if they name one of these addresses.
    neighbours: Collection[str]
    #: Destination, source port and destination port of the replies to tagged datagrams.
    replies: Collection[tuple[str, int, int]]


class _Program:
    """Instructions, whose jumps name labels."""

    def __init__(self) -> None:
        self._instructions: list[tuple[int, int, int, int | str]] = []
        self._labels: dict[str, int] = {}

    def do(self, code: int, value: int | str = 0) -> None:
        self._instructions.append((code, 0, 0, value))

    def label(self, name: str) -> None:
        self._labels[name] = len(self._instructions)

    def jump_if(self, values: Iterable[int], label: str) -> None:
        # A conditional jump reaches only 255 instructions, so they all lead to an unconditional one.
        waiting = list(values)
        while waiting:
            group, waiting = waiting[:255], waiting[255:]
            self._instructions += [(_IF_EQUAL, len(group) - number, int(number == len(group)), value)
                                   for number, value in enumerate(group, 1)]
            self.do(_JUMP, label)

    def jump_unless(self, value: int, label: str) -> None:
        self._instructions += [(_IF_EQUAL, 1, 0, value), (_JUMP, 0, 0, label)]

    def load(self, size: int, offset: int, mask: int = 0) -> None:
        self.do(size, offset)
        if mask:
            self.do(_AND, mask)

    def advance(self, count: int | None = None) -> None:
        """Add to X; by default the value that was loaded."""
        if count is not None:
            self.do(_NUMBER, count)
        self.do(_ADD_X)
        self.do(_TO_X)

    def assembled(self) -> bytes:
        return b"".join(struct.pack("HBBI", code, if_true, if_false,
                                    self._labels[value] - position - 1 if isinstance(value, str) else value)
                        for position, (code, if_true, if_false, value) in enumerate(self._instructions))


def attach_filter(sockets: Iterable[socket.socket], selection: Selection) -> None:
    """Give packet sockets a filter, or replace theirs. Raises ``OSError``."""
    program = _Program()
    for cell in (_PROTOCOL, _SOURCE, _DESTINATION, _SPARE):
        program.do(_STORE_X, cell)
    program.do(_ABSOLUTE, _ETHER_TYPE)
    program.jump_if([ETHER_ARP], "arp")
    program.jump_if([ETHER_IPV4, ETHER_IPV6, *_ETHER_VLANS], "ip 0")
    program.do(_RETURN, 0)
    for level in range(DEPTH):
        _ip(program, level)
        _udp(program, level, selection)
    program.label(f"ip {DEPTH}")
    program.do(_RETURN, 0)
    _tcp(program, selection.order)
    _echo(program, selection.order)
    _datagrams(program, selection)
    _client(program, selection.order)
    _neighbours(program, selection.neighbours)
    _ends(program)
    code = program.assembled()
    buffer = ctypes.create_string_buffer(code)
    for watching in sockets:
        watching.setsockopt(socket.SOL_SOCKET, _ATTACH_FILTER,
                            struct.pack("HP", len(code) // 8, ctypes.addressof(buffer)))


def _ip(program: _Program, level: int) -> None:
    def remember(protocol: int, source: int, destination: int) -> None:
        for size, offset, cell in ((_BYTE, protocol, _PROTOCOL), (_WORD, source, _SOURCE),
                                   (_WORD, destination, _DESTINATION)):
            program.load(size, offset)
            program.do(_STORE, cell)

    program.label(f"ip {level}")
    program.load(_BYTE, 0, 0xF0)
    program.jump_if([0x60], f"ipv6 {level}")
    program.jump_unless(0x40, "drop")
    # Only the first fragment has the next header.
    program.load(_HALF, 6, 0x1FFF)
    program.jump_unless(0, "drop")
    remember(9, 12, 16)
    program.load(_BYTE, 0, 0x0F)
    program.do(_TIMES, 4)
    program.advance()
    program.do(_JUMP, f"next header {level}")
    program.label(f"ipv6 {level}")
    remember(6, 20, 36)
    program.advance(40)
    program.label(f"next header {level}")
    program.do(_RECALL, _PROTOCOL)
    program.jump_if([socket.IPPROTO_TCP], "tcp")
    program.jump_if([socket.IPPROTO_UDP], f"udp {level}")
    program.jump_if(IP_IN_IP, f"ip {level + 1}")
    for protocol, types in ICMP_ERRORS.items():
        program.jump_unless(protocol, f"not {protocol} {level}")
        program.load(_BYTE, 0)
        program.jump_if(types, f"error {level}")
        program.jump_if(ECHOES[protocol], "echo")
        program.jump_if([SOLICITATION, ADVERTISEMENT], "discovery")
        program.do(_RETURN, 0)
        program.label(f"not {protocol} {level}")
    program.do(_RETURN, 0)
    program.label(f"error {level}")
    program.advance(8)
    program.do(_JUMP, f"ip {level + 1}")


def _udp(program: _Program, level: int, selection: Selection) -> None:
    program.label(f"udp {level}")
    program.load(_HALF, 2)
    program.jump_if(selection.tunnel_ports, f"tunnel {level}")
    program.jump_unless(GENEVE_PORT, "datagram")
    program.load(_BYTE, 8, 0x3F)
    program.do(_TIMES, 4)
    program.advance()
    program.label(f"tunnel {level}")
    program.advance(TUNNEL_HEADERS)
    program.do(_JUMP, f"ip {level + 1}")


def _tcp(program: _Program, order: WatchOrder) -> None:
    program.label("tcp")
    program.load(_BYTE, 13, SYN | RST | ACK)
    program.jump_if([SYN | ACK, RST | ACK], "tcp reply")
    program.jump_unless(SYN, "drop")
    program.load(_WORD, 4, PREFIX_MASK)
    program.do(_JUMP, "tcp tag")
    program.label("tcp reply")
    program.load(_WORD, 8, PREFIX_MASK)
    program.label("tcp tag")
    program.jump_if([order.prefix], "headers")
    program.do(_JUMP, "client")


def _echo(program: _Program, order: WatchOrder) -> None:
    program.label("echo")
    program.load(_WORD, 8, PREFIX_MASK)
    program.jump_unless(order.prefix, "drop")
    program.advance(12)
    program.do(_RETURN_A)


def _datagrams(program: _Program, selection: Selection) -> None:
    program.label("datagram")
    program.do(_STORE_X, _SPARE)
    program.load(_WORD, 0)
    program.do(_TO_X)
    program.do(_RECALL, _DESTINATION)
    program.do(_TIMES, _FACTOR)
    program.do(_ADD_X)
    program.do(_AND, _31_BITS)
    program.do(_RECALL_X, _SPARE)
    program.jump_if(((int(ip_address(destination)) * _FACTOR + (source_port << 16 | destination_port)) & _31_BITS
                     for destination, source_port, destination_port in selection.replies), "headers")
    program.load(_HALF, 4)
    program.do(_SUBTRACT, 8)
    program.advance()
    program.load(_WORD, 0)
    program.jump_unless(int.from_bytes(MAGIC, "big"), "untagged")
    program.load(_WORD, 4, PREFIX_MASK)
    program.jump_if([selection.order.prefix], "accept")
    program.label("untagged")
    program.do(_RECALL_X, _SPARE)


def _client(program: _Program, order: WatchOrder) -> None:
    program.label("client")
    for client in _last_words(filter(None, [order.client])):
        for cell, port_offset in ((_SOURCE, 2), (_DESTINATION, 0)):
            program.do(_RECALL, cell)
            program.jump_unless(client, f"not client {cell}")
            program.load(_HALF, port_offset)
            program.jump_if(order.ports, "headers")
            program.label(f"not client {cell}")
    program.do(_RETURN, 0)


def _neighbours(program: _Program, addresses: Collection[str]) -> None:
    fields = {"arp": [(_WORD, 14), (_WORD, 24)],
              "discovery": [(_WORD, 20), (_RECALL, _SOURCE), (_RECALL, _DESTINATION)]}
    for label, loads in fields.items():
        program.label(label)
        words = _last_words(address for address in addresses if (":" in address) == (label == "discovery"))
        for code, value in loads:
            program.do(code, value)
            program.do(_AND, _31_BITS)
            program.jump_if([word & _31_BITS for word in words], "accept")
        program.do(_RETURN, 0)


def _ends(program: _Program) -> None:
    """End with the number of bytes that pass. ``headers`` leaves out the payload."""
    program.label("headers")
    program.do(_RECALL, _PROTOCOL)
    program.jump_unless(socket.IPPROTO_TCP, "udp header")
    program.advance(12)
    program.label("udp header")
    program.advance(8)
    program.do(_RETURN_A)
    program.label("accept")
    program.do(_RETURN, MOST_BYTES)
    program.label("drop")
    program.do(_RETURN, 0)


def _last_words(addresses: Iterable[str]) -> list[int]:
    return sorted({int(ip_address(address)) & 0xFFFFFFFF for address in addresses})
