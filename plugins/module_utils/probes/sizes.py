# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out with ICMP echo requests whether full-sized packets arrive. No application sees them."""

from __future__ import annotations

import ipaddress
import os
import socket
import struct
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from ..sender.attempts import Attempt, AttemptOutcome, Connection
from ..sender.packets import open_socket
from .model import SizeOutcome, Sizes


class _Icmp(NamedTuple):
    """The numbers of one address family, from linux/in.h and in6.h."""

    protocol: int
    request: int
    reply: int
    ip_header: int
    level: int
    mtu_option: int
    #: The option and the value that forbid fragments.
    unfragmented: tuple[int, int]


_IPV4 = _Icmp(socket.IPPROTO_ICMP, 8, 0, 20, socket.IPPROTO_IP, 14, (10, 2))
_IPV6 = _Icmp(socket.IPPROTO_ICMPV6, 128, 129, 40, socket.IPPROTO_IPV6, 24, (62, 1))
_HEADER = struct.Struct("!BBH2sH")
_SMALL, _LARGEST = 84, 65535
#: A tunnel loses the first large packet while it learns its own MTU, and so does each side for its replies.
_TRIES = 4
#: Bytes that common tunnels add: IP in IP, VXLAN, WireGuard, and these over IPv6.
_OVERHEADS = (20, 50, 60, 70, 80, 100)
_COMMON_SIZES = (1500, 1450, 1400, 1280)


def try_sizes(connection: Connection, seconds: float, tcp_bytes: int = 0) -> Sizes:
    """Send at most 19 echo requests, and wait at most 7 times. Raises ``OSError`` if there is no socket for them.

    ``tcp_bytes``: a size that is among those tried if the full size does not arrive.
    """
    icmp = _IPV6 if ":" in connection.address else _IPV4
    with open_socket(connection, socket.SOCK_RAW, icmp.protocol) as client:
        client.setsockopt(icmp.level, *icmp.unfragmented)
        client.connect((connection.address, 0))
        if not any(_answered(client, icmp, [_SMALL], seconds) for _try in range(2)):
            return Sizes(SizeOutcome.NO_ECHO)
        size = _path_mtu(connection, icmp)
        mtu = max(size, _route_mtu(connection, icmp))
        answered: set[int] = set()
        for _try in range(_TRIES):
            answered = _answered(client, icmp, [size], seconds)
            if answered:
                break
            size = _path_mtu(connection, icmp)
        else:
            smaller = {tcp_bytes, *_COMMON_SIZES, *(size - overhead for overhead in _OVERHEADS)}
            # The full size goes first, so a rate limit does not look like a limit of the size.
            answered = _answered(client, icmp, [size, *sorted(
                (other for other in smaller if _SMALL < other < size), reverse=True), _SMALL], seconds)
    if size in answered:
        return Sizes(SizeOutcome.FITS if size == mtu else SizeOutcome.REDUCED, mtu, size)
    return Sizes(SizeOutcome.VANISHED, size, max(answered)) if answered else Sizes(SizeOutcome.NO_ECHO)


def try_echo(connection: Connection, seconds: float, tag: int) -> Attempt:
    """Send one tagged echo request of the connection's size. Raises ``OSError`` if there is no socket for it."""
    icmp = _IPV6 if ":" in connection.address else _IPV4
    with open_socket(connection, socket.SOCK_RAW, icmp.protocol) as client:
        client.setsockopt(icmp.level, *icmp.unfragmented)
        client.connect((connection.address, 0))
        if _answered(client, icmp, [connection.size], seconds, tag):
            return Attempt(connection, AttemptOutcome.ANSWERED, "got a reply")
    return Attempt(connection, AttemptOutcome.NO_REPLY, f"no reply in {seconds:g} s")


def _path_mtu(connection: Connection, icmp: _Icmp) -> int:
    """Return the MTU that the kernel knows for the destination. It sends nothing."""
    with open_socket(connection, socket.SOCK_DGRAM) as client:
        client.connect((connection.address, 9))
        return min(client.getsockopt(icmp.level, icmp.mtu_option), _LARGEST)


def _route_mtu(connection: Connection, icmp: _Icmp) -> int:
    """Return the MTU without what the kernel has learnt about the destination: that for the address next to it."""
    address = ipaddress.ip_address(connection.address)
    with suppress(OSError):
        # The largest is that of the loopback interface.
        return _path_mtu(connection._replace(address=str(type(address)(int(address) ^ 1))), icmp) % _LARGEST
    return 0


def _answered(client: socket.socket, icmp: _Icmp, sizes: Sequence[int], seconds: float, tag: int = 0) -> set[int]:
    """Send one request of each size, and return the sizes whose replies arrive."""
    identifier, answered = os.urandom(2), set[int]()
    client.settimeout(seconds)
    for size in sizes:
        with suppress(OSError):
            client.send(_request(icmp, identifier, size, tag))
    deadline = time.monotonic() + seconds
    while sizes[0] not in answered and (left := deadline - time.monotonic()) > 0:
        client.settimeout(left)
        try:
            packet = client.recv(128)
        except OSError:
            # The time is over, or an ICMP error has arrived, such as "packet too big".
            break
        message = packet[4 * (packet[0] & 0xF):] if icmp is _IPV4 else packet
        if len(message) >= _HEADER.size:
            kind, _code, _checksum, echoed, size = _HEADER.unpack_from(message)
            if (kind, echoed) == (icmp.reply, identifier) and size in sizes:
                answered.add(size)
    return answered


def _request(icmp: _Icmp, identifier: bytes, size: int, tag: int) -> bytes:
    """Return an echo request with its size as the sequence number, the tag, and zeros. The kernel sums up IPv6."""
    total = (icmp.request << 8) + int.from_bytes(identifier, "big") + size + tag
    checksum = 0xFFFF - (total % 0xFFFF or 0xFFFF) if icmp is _IPV4 else 0
    start = _HEADER.pack(icmp.request, 0, checksum, identifier, size) + tag.to_bytes(4, "big")
    return start.ljust(size - icmp.ip_header, b"\0")
