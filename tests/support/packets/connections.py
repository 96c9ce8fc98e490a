# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Real connections between network namespaces. One thread is both client and server, so that each is cheap."""

from __future__ import annotations

import secrets
import select
import socket
import struct
import time
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from typing import NamedTuple

from support.harness.node import Node
from support.harness.waiting import bind_when_usable

#: Seconds to wait for a connection that should work, and for one that should not. Load cannot fail either.
LONG, SHORT = 20.0, 0.005
KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}


class Arrival(NamedTuple):
    """A connection as the server sees it."""

    destination: str
    port: int
    source: str


class Servers:
    """Echo servers for TCP and UDP."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._sockets: list[socket.socket] = []

    def listen(self, host: Node, address: str, ports: Iterable[int]) -> None:
        """Answer on these ports of an address."""
        for port in ports:
            for protocol in KINDS:
                self._sockets.append(self._stack.enter_context(_bound(host, protocol, address, port)))
                if protocol == "tcp":
                    self._sockets[-1].listen(1024)

    def connect(self, host: Node, protocol: str, source: tuple[str, int], destination: tuple[str, int],
                seconds: float) -> Arrival | None:
        """Send two requests, one after the other. Return what the server saw if the client got both replies."""
        with ExitStack() as stack:
            client = stack.enter_context(
                _bound(host, protocol, source[0] or ("::" if ":" in destination[0] else "0.0.0.0"), source[1]))
            client.settimeout(seconds)
            sockets = [client, *self._sockets]
            try:
                client.connect(destination)
                return _exchange(sockets, stack, seconds) and _exchange(sockets, stack, seconds)
            except OSError:
                return None


def _bound(host: Node, protocol: str, address: str, port: int) -> socket.socket:
    one = host.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, KINDS[protocol])
    # A closed connection must not send packets later.
    one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    one.setblocking(False)
    bind_when_usable(one, address, port)
    return one


def _exchange(sockets: list[socket.socket], stack: ExitStack, seconds: float) -> Arrival | None:
    """Send a request from the first socket, and serve the others until the reply arrives."""
    client, request, arrival = sockets[0], secrets.token_bytes(8), None
    client.send(request)
    end = time.monotonic() + seconds
    while ready := select.select(sockets, [], [], max(0, end - time.monotonic()))[0]:
        one = ready[0]
        if one is client:
            return arrival if client.recv(8) == request else None
        if one.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
            sockets.append(stack.enter_context(one.accept()[0]))
            continue
        data, sender = b"", None
        with suppress(OSError):
            data, sender = one.recvfrom(8)
        if data == request:
            sender = sender or one.getpeername()
            arrival = Arrival(*one.getsockname()[:2], sender[0])
            one.sendto(data, sender)
        elif one.type == socket.SOCK_STREAM:
            sockets.remove(one)
    return None
