# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""List and abort the TCP connections that the programs of the node have accepted. All functions raise ``OSError``."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from .conntrack import Endpoint
from .listeners import MAPPED_PREFIX, NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY
from .netlink import Netlink

# Constants of linux/sock_diag.h and net/tcp_states.h.
_SOCK_DESTROY, _TIME_WAIT, _CLOSE, _LISTEN = 21, 6, 7, 10
#: A request has the family, the protocol, the states, and the identity of a socket.
_REQUEST = struct.Struct("=BBxxI48s")
_ALL_STATES = 0xFFF
#: An answer begins with the family and the state. The identity begins with both ports and both addresses.
_ANSWER, _IDENTITY = struct.Struct("=BBxx48s"), struct.Struct("!HH16s16s")


class AcceptedSocket(NamedTuple):
    """A connection at a port on which a program listens. IPv4 clients of an IPv6 socket have their IPv4 address."""

    local: Endpoint
    remote: Endpoint
    #: The request that names this socket.
    key: bytes


def accepted_sockets() -> Iterator[AcceptedSocket]:
    """Yield those of both families."""
    with Netlink(NETLINK_SOCK_DIAG) as kernel:
        listening = {_IDENTITY.unpack_from(identity)[0] for _family, identity in _identities(kernel, 1 << _LISTEN)}
        connected = _ALL_STATES & ~(1 << _TIME_WAIT | 1 << _CLOSE | 1 << _LISTEN)
        for family, identity in _identities(kernel, connected):
            port, remote_port, address, remote = _IDENTITY.unpack_from(identity)
            if port in listening:
                yield AcceptedSocket((_text(family, address), port), (_text(family, remote), remote_port),
                                     _REQUEST.pack(family, socket.IPPROTO_TCP, _ALL_STATES, identity))


def abort_sockets(sockets: Iterable[AcceptedSocket]) -> None:
    """Reset connections. The kernel needs the option ``CONFIG_INET_DIAG_DESTROY`` for that."""
    with Netlink(NETLINK_SOCK_DIAG) as kernel:
        for accepted in sockets:
            with suppress(FileNotFoundError):
                kernel.request(_SOCK_DESTROY, accepted.key)


def _identities(kernel: Netlink, states: int) -> Iterator[tuple[int, bytes]]:
    for family in (socket.AF_INET, socket.AF_INET6):
        for message in kernel.stream(SOCK_DIAG_BY_FAMILY, _REQUEST.pack(family, socket.IPPROTO_TCP, states, b"")):
            yield family, _ANSWER.unpack_from(message)[2]


def _text(family: int, packed: bytes) -> str:
    if family == socket.AF_INET:
        return socket.inet_ntoa(packed[:4])
    return socket.inet_ntoa(packed[12:]) if packed.startswith(MAPPED_PREFIX) else socket.inet_ntop(family, packed)
