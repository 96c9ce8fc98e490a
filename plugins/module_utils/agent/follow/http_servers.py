# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""HTTP servers on any number of addresses. One thread serves all clients, and never waits for one of them."""

from __future__ import annotations

import selectors
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from .http_messages import MAX_REQUEST_BYTES, Respond, answer

#: A further connection replaces the oldest one. So idle clients use up neither health checks nor file descriptors.
MAX_CLIENTS = 256
#: Seconds after which a connection is closed.
_CLIENT_SECONDS = 10
#: Seconds between two attempts to open an address.
_RETRY_SECONDS = 1.0


@dataclass
class _Server:
    name: str
    respond: Respond
    is_proxy_port: bool
    listener: socket.socket | None = None
    has_failed: bool = False


@dataclass
class _Client:
    respond: Respond
    deadline: float
    received: bytes = b""
    #: None until the request is complete.
    unsent: bytes | None = None


class HttpServers:
    """Serves each address until it is closed."""

    def __init__(self, log: Callable[[str], None]) -> None:
        self._log = log
        self._lock = threading.Lock()
        self._servers: dict[tuple[str, int], _Server] = {}
        #: The oldest first.
        self._clients: dict[socket.socket, _Client] = {}
        self._has_proxy = False
        self._selector = selectors.DefaultSelector()
        threading.Thread(target=self._run, daemon=True, name="http").start()

    def open(self, host: str, port: int, respond: Respond, name: str, is_proxy_port: bool = True) -> None:
        """Serve an address as soon as it is free. An empty host stands for all addresses. ``name`` is for messages.

        ``is_proxy_port``: kube-proxy needs this port if it runs.
        """
        with self._lock:
            self._listen(host, port, self._servers.setdefault((host, port), _Server(name, respond, is_proxy_port)))

    def close(self, host: str, port: int) -> None:
        """Stop to serve an address, if it is open."""
        with self._lock:
            server = self._servers.pop((host, port), None)
            if server is not None and server.listener is not None:
                self._close(server.listener)

    def leave_to_proxy(self, has_proxy: bool) -> None:
        """Close the ports that kube-proxy needs and keep them closed, or open them again."""
        with self._lock:
            self._has_proxy = has_proxy
            for (host, port), server in self._servers.items():
                if has_proxy and server.is_proxy_port and server.listener is not None:
                    self._close(server.listener)
                    server.listener = None
                self._listen(host, port, server)

    def _listen(self, host: str, port: int, server: _Server) -> None:
        if server.listener is not None or (self._has_proxy and server.is_proxy_port):
            return
        both = not host and socket.has_dualstack_ipv6()
        try:
            listener = socket.create_server((host, port), backlog=socket.SOMAXCONN, dualstack_ipv6=both,
                                            family=socket.AF_INET6 if both or ":" in host else socket.AF_INET)
        except OSError as error:
            if not server.has_failed:
                self._log(f"warning: {server.name} cannot be served yet: {error}")
            server.has_failed = True
            return
        listener.setblocking(False)
        server.listener = listener
        self._selector.register(listener, selectors.EVENT_READ, partial(self._accept, listener, server.respond))
        if server.has_failed:
            self._log(f"{server.name} is served now")

    def _run(self) -> None:
        next_retry = 0.0
        while True:
            ready = self._selector.select(_RETRY_SECONDS)
            with self._lock:
                for key, _events in ready:
                    key.data()
                now = time.monotonic()
                if now >= next_retry:
                    next_retry = now + _RETRY_SECONDS
                    for connection in [one for one, client in self._clients.items() if client.deadline < now]:
                        self._close(connection)
                    for (host, port), server in self._servers.items():
                        self._listen(host, port, server)

    def _accept(self, listener: socket.socket, respond: Respond) -> None:
        if len(self._clients) >= MAX_CLIENTS:
            self._close(next(iter(self._clients)))
        try:
            connection, _address = listener.accept()
        except OSError:
            # Without a free file descriptor, the listener stays ready.
            time.sleep(0.01)
            return
        connection.setblocking(False)
        self._clients[connection] = _Client(respond, time.monotonic() + _CLIENT_SECONDS)
        self._selector.register(connection, selectors.EVENT_READ, partial(self._serve, connection))

    def _serve(self, connection: socket.socket) -> None:
        try:
            if connection in self._clients and not self._exchange(connection, self._clients[connection]):
                self._close(connection)
        except BlockingIOError:
            pass
        except OSError:
            self._close(connection)

    def _exchange(self, connection: socket.socket, client: _Client) -> bool:
        """Receive and send what is possible without waiting. Return False if the client has closed the connection."""
        if not client.unsent:
            data = connection.recv(MAX_REQUEST_BYTES)
            if not data:
                return False
            if client.unsent is None:
                client.received += data
                client.unsent = answer(client.received, client.respond)
        if client.unsent:
            client.unsent = client.unsent[connection.send(client.unsent):]
            self._selector.modify(connection, selectors.EVENT_WRITE if client.unsent else selectors.EVENT_READ,
                                  partial(self._serve, connection))
            if not client.unsent:
                # Closing with unread data would reset the connection, and the client could lose the response.
                connection.shutdown(socket.SHUT_WR)
        return True

    def _close(self, one: socket.socket) -> None:
        self._clients.pop(one, None)
        self._selector.unregister(one)
        one.close()
