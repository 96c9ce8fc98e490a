# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""List and abort the TCP connections of the node's programs. A function raises ``OSError``, or the error it names."""

from __future__ import annotations

import socket
import struct
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import NamedTuple

from ..errors import FlowError
from ..rules.addresses import family_of
from .conntrack import Endpoint, FlowPath, find_flow, working_paths
from .listeners import MAPPED_PREFIX, NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY
from .netlink import NETLINK_NETFILTER, Netlink

# Constants of linux/sock_diag.h and net/tcp_states.h.
_SOCK_DESTROY, _ESTABLISHED, _TIME_WAIT, _CLOSE, _LISTEN = 21, 1, 6, 7, 10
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


class UntrackedSocket(NamedTuple):
    """An open connection of a program that the kernel does not track. Tracking begins only when a rule needs it."""

    local: Endpoint
    remote: Endpoint
    #: False if the node has opened it.
    is_accepted: bool


def accepted_sockets() -> Iterator[AcceptedSocket]:
    """Yield those of both families."""
    for local, remote, is_accepted, key in _sockets(_ALL_STATES & ~(1 << _TIME_WAIT | 1 << _CLOSE | 1 << _LISTEN)):
        if is_accepted:
            yield AcceptedSocket(local, remote, key)


def picked_ports() -> tuple[int, int]:
    """Return the first port that the kernel gives to clients, and the one after the last."""
    with open("/proc/sys/net/ipv4/ip_local_port_range", encoding="ascii") as file:
        first, last = map(int, file.read().split())
    return first, last + 1


def untracked_sockets(family: str, deadline: float) -> Iterator[UntrackedSocket]:
    """Yield those without a flow from their client. Raises ``FlowError``, also after a time of ``time.monotonic``."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            picked = range(*picked_ports())
            for local, remote, has_listener, _key in _sockets(1 << _ESTABLISHED):
                if time.monotonic() > deadline:
                    raise FlowError("the node's sockets could not be read in time")
                if family_of(local[0]) != family:
                    continue
                # A server can close its listener, and keep its clients.
                is_accepted = has_listener or local[1] not in picked
                flow = find_flow(link, family, socket.IPPROTO_TCP, local, remote)
                # If tracking has begun with a packet of the server, the flow has the wrong direction.
                if flow is None or (is_accepted and flow.source == local):
                    yield UntrackedSocket(local, remote, is_accepted)
    except OSError as error:
        raise FlowError(f"the node's sockets could not be read: {error}") from None


def client_paths(family: str, deadline: float) -> Iterator[FlowPath]:
    """Yield the results of ``working_paths``, and the clients that only a socket shows. Raises ``FlowError``."""
    yield from working_paths(family, deadline)
    for local, remote, is_accepted in untracked_sockets(family, deadline):
        if is_accepted:
            client, address = int(ip_address(remote[0])), int(ip_address(local[0]))
            yield FlowPath(client, address, socket.IPPROTO_TCP, local[1], address, client, local[1])


def _sockets(states: int) -> Iterator[tuple[Endpoint, Endpoint, bool, bytes]]:
    """Yield both ends of each socket, whether a program listens at its port, and the request that names it."""
    with Netlink(NETLINK_SOCK_DIAG) as kernel:
        listening = {_IDENTITY.unpack_from(identity)[0] for _family, identity in _identities(kernel, 1 << _LISTEN)}
        for family, identity in _identities(kernel, states):
            port, remote_port, address, remote = _IDENTITY.unpack_from(identity)
            yield ((_text(family, address), port), (_text(family, remote), remote_port), port in listening,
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
