# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the headers of the packets that ``socket_filter.py`` lets pass."""

from __future__ import annotations

import socket
import struct
from collections.abc import Collection
from contextlib import suppress
from ipaddress import ip_address
from typing import NamedTuple

from ..sender.tags import MAGIC, PREFIX_MASK
from .model import ICMP_ERROR, REPLY, REQUEST, RESET, Sighting, WatchOrder
from .socket_filter import (
    ACK,
    ADVERTISEMENT,
    ECHOES,
    ETHER_ARP,
    GENEVE_PORT,
    ICMP_ERRORS,
    IP_IN_IP,
    RST,
    SOLICITATION,
    TUNNEL_HEADERS,
)

#: By protocol, type and code.
_ERRORS = {(1, 3, 0): "network unreachable", (1, 3, 1): "host unreachable", (1, 3, 2): "protocol unreachable",
           (1, 3, 3): "port unreachable", (1, 3, 10): "prohibited", (1, 3, 13): "prohibited",
           (1, 11, 0): "time exceeded", (58, 1, 0): "no route", (58, 1, 1): "prohibited",
           (58, 1, 3): "address unreachable", (58, 1, 4): "port unreachable", (58, 3, 0): "time exceeded"}


class NeighbourMessage(NamedTuple):
    """A message of ARP or neighbour discovery."""

    #: The address that is being resolved, and that of the host which asks.
    address: str
    asking: str
    is_answer: bool


class HeaderReader:
    """Recognises the packets of one run. It learns the replies to UDP from the requests."""

    def __init__(self, order: WatchOrder, tunnel_ports: Collection[int]) -> None:
        self._order, self._tunnel_ports = order, tunnel_ports
        #: The tags for ``Selection.replies``.
        self.replies: dict[tuple[str, int, int], int] = {}

    def read(self, ether_type: int, data: bytes) -> Sighting | NeighbourMessage | None:
        """Return what a packet is; None if it only resembles one of ours, or is cut short."""
        with suppress(struct.error, IndexError, ValueError):
            if ether_type != ETHER_ARP:
                return self._ip(data)
            sender, target = _text(data[14:18]), _text(data[24:28])
            return NeighbourMessage(sender, target, True) if data[7] == 2 else NeighbourMessage(target, sender, False)
        return None

    def _ip(self, data: bytes) -> Sighting | NeighbourMessage | None:
        if data[0] >> 4 == 6:
            protocol, ttl, source, destination, rest = data[6], data[7], data[8:24], data[24:40], data[40:]
        else:
            protocol, ttl, source, destination = data[9], data[8], data[12:16], data[16:20]
            rest = data[4 * (data[0] & 0xF):]
        source_port, destination_port = struct.unpack_from("!HH", rest)
        seen = Sighting(0, REQUEST, _text(source), source_port, _text(destination), destination_port, ttl)
        if protocol in ICMP_ERRORS:
            return self._icmp(seen, protocol, rest)
        if protocol == socket.IPPROTO_TCP:
            return self._tcp(seen, rest)
        if protocol in IP_IN_IP:
            return self._in_tunnel(seen._replace(destination_port=0), rest)
        if destination_port in self._tunnel_ports:
            return self._in_tunnel(seen, rest[TUNNEL_HEADERS:])
        if destination_port == GENEVE_PORT:
            return self._in_tunnel(seen, rest[TUNNEL_HEADERS + 4 * (rest[8] & 0x3F):])
        return self._udp(seen, rest)

    def _in_tunnel(self, outer: Sighting, data: bytes) -> Sighting | None:
        inner = self._ip(data)
        if not isinstance(inner, Sighting):
            return None
        return inner._replace(outer_source=outer.source, outer_destination=outer.destination,
                              outer_port=outer.destination_port)

    def _icmp(self, seen: Sighting, protocol: int, data: bytes) -> Sighting | NeighbourMessage | None:
        kind, code = data[:2]
        if kind == SOLICITATION:
            return NeighbourMessage(_text(data[8:24]), seen.source, False)
        if kind == ADVERTISEMENT:
            return NeighbourMessage(_text(data[8:24]), seen.destination, True)
        if kind in ECHOES[protocol]:
            return seen._replace(tag=struct.unpack_from("!I", data, 8)[0], source_port=0, destination_port=0,
                                 kind=REQUEST if kind == ECHOES[protocol][0] else REPLY)
        quoted = self._ip(data[8:])
        if not isinstance(quoted, Sighting):
            return None
        return seen._replace(tag=quoted.tag, kind=ICMP_ERROR, source_port=0, destination_port=0,
                             detail=_ERRORS.get((protocol, kind, code), f"type {kind}, code {code}"))

    def _tcp(self, seen: Sighting, data: bytes) -> Sighting | None:
        sequence, acknowledged, flags = struct.unpack_from("!IIxB", data, 4)
        if flags & ACK:
            seen, sequence = seen._replace(kind=RESET if flags & RST else REPLY), acknowledged - 1
        if sequence & PREFIX_MASK == self._order.prefix:
            return seen._replace(tag=sequence)
        client = seen.source if seen.kind == REQUEST else seen.destination
        return seen if client == self._order.client else None

    def _udp(self, seen: Sighting, data: bytes) -> Sighting | None:
        if tag := self.replies.get((seen.destination, seen.source_port, seen.destination_port)):
            return seen._replace(tag=tag, kind=REPLY)
        [length] = struct.unpack_from("!H", data, 4)
        if data[length - 8:length - 4] == MAGIC:
            tag = int.from_bytes(data[length - 4:length], "big")
            self.replies[seen.source, seen.destination_port, seen.source_port] = tag
            return seen._replace(tag=tag)
        if seen.destination == self._order.client:
            return seen._replace(kind=REPLY)
        return seen if seen.source == self._order.client else None


def _text(address: bytes) -> str:
    return str(ip_address(address))
