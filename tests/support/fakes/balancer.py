# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A TCP balancer whose server can hang or go down."""

from __future__ import annotations

import math
import selectors
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress


class Balancer:
    """Forwards connections."""

    def __init__(self, connect: Callable[[], socket.socket]) -> None:
        #: While this is set, all connections are closed.
        self.down = False
        #: A connection is cut after so many seconds without data.
        self.idle_limit = math.inf
        self.connections = self.cuts = 0
        self._connect = connect
        self._last_hanging = self._last_cut = 0

    def cut(self) -> None:
        """Close the existing connections."""
        self._last_cut = self.connections

    def hang(self, further: int = 0) -> None:
        """Keep the existing connections and so many further ones open, but forward nothing on them. Later ones work."""
        self._last_hanging = self.connections + further

    def serve(self, listener: socket.socket) -> None:
        """Accept connections until the listener is shut down."""
        with suppress(OSError):
            while True:
                client, _address = listener.accept()
                self.connections += 1
                threading.Thread(target=self._forward, args=(client, self.connections), daemon=True).start()

    def _forward(self, client: socket.socket, number: int) -> None:
        with suppress(OSError), client, self._connect() as server, selectors.DefaultSelector() as selector:
            selector.register(client, selectors.EVENT_READ, server)
            selector.register(server, selectors.EVENT_READ, client)
            used_at = time.monotonic()
            while not self.down and number > self._last_cut:
                if time.monotonic() > used_at + self.idle_limit:
                    self.cuts += 1
                    return
                for source, _events in selector.select(0.5):
                    data, used_at = source.fileobj.recv(1 << 16), time.monotonic()
                    if not data:
                        return
                    if number > self._last_hanging:
                        source.data.sendall(data)


@contextmanager
def balancer(listener: socket.socket, connect: Callable[[], socket.socket]) -> Iterator[Balancer]:
    """Forward the connections of a listener to those that ``connect`` opens."""
    one = Balancer(connect)
    threading.Thread(target=one.serve, args=(listener,), daemon=True).start()
    with listener:
        try:
            yield one
        finally:
            one.down = True
            listener.shutdown(socket.SHUT_RDWR)
