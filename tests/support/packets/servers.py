# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Servers in several namespaces that count their clients, and a client that tries many connections at once."""

from __future__ import annotations

import selectors
import socket
import threading
import time
from collections import Counter
from contextlib import ExitStack, suppress

from support.harness.waiting import bind_when_usable


class CountingServers:
    """One thread accepts and answers for all. ``clients`` counts by address and port of the server."""

    def __init__(self, stack):
        self.clients, self._stack = Counter(), stack.enter_context(ExitStack())
        self._selector, self._ended = stack.enter_context(selectors.DefaultSelector()), threading.Event()
        thread = threading.Thread(target=self._serve)
        thread.start()
        stack.callback(thread.join)
        stack.callback(self._ended.set)

    def start(self, host, address, port, kind=socket.SOCK_STREAM, answers=True):
        server = self._stack.enter_context(host.new_socket(_family(address), kind))
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        bind_when_usable(server, address, port)
        if kind == socket.SOCK_STREAM:
            server.listen(1000)
        self._selector.register(server, selectors.EVENT_READ, answers)
        return server

    def stop(self, server):
        self._selector.unregister(server)
        server.close()

    def _serve(self):
        while not self._ended.is_set():
            for key, _events in self._selector.select(0.05):
                with suppress(OSError):
                    self._answer(key.fileobj, key.data)

    def _answer(self, server, answers):
        self.clients[server.getsockname()[:2]] += 1
        if server.type == socket.SOCK_STREAM:
            server.accept()[0].close()
            return
        data, peer = server.recvfrom(512)
        if answers:
            server.sendto(answers(data) if callable(answers) else data, peer)


def working(hosts, connections, tries=20):
    """Return those of the (client, address, port) whose handshakes all succeed. The kernel makes them without delay."""
    with ExitStack() as stack:
        sockets = [(connection, stack.enter_context(hosts[connection[0]].new_socket(_family(connection[1]),
                                                                                    socket.SOCK_STREAM)))
                   for connection in connections for _try in range(tries)]
        for connection, client in sockets:
            client.setblocking(False)
            client.connect_ex(connection[1:])
        deadline = time.monotonic() + 1.5
        while (sockets := [pair for pair in sockets if not _is_connected(pair[1])]) and time.monotonic() < deadline:
            time.sleep(0.05)
        return set(connections) - {connection for connection, _client in sockets}


def _is_connected(client):
    with suppress(OSError):
        return bool(client.getpeername())
    return False


def _family(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET
