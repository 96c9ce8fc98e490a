# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the connections of a trial in the node's connection tracking, and deletes them at its end.

The kernel would keep them for up to two minutes. A review in that time would count them as the use of a loss.
"""

from __future__ import annotations

import errno
import socket
import sys
import threading
import time
from contextlib import suppress

from ...netfilter.errors import FlowError
from ...netfilter.kernel.conntrack import Flow, delete_flows, find_flow
from ...netfilter.kernel.netlink import NETLINK_NETFILTER, Netlink
from ...sender.attempts import TCP, Attempt, family_in

#: Seconds in which a server acknowledges the end of a TCP connection. Only its entry translates these packets.
_CLOSING = 0.05


class OwnFlows:
    """A context manager. Enter it in the node's namespace: the threads that connect are in that of a pod."""

    def __init__(self) -> None:
        self._link: Netlink | None = None
        self._lock = threading.Lock()
        self._flows: list[Flow] = []

    def __enter__(self) -> OwnFlows:
        # The controller sends trials, too.
        if sys.platform == "linux":
            with suppress(OSError):
                self._link = Netlink(NETLINK_NETFILTER)
        return self

    def __exit__(self, *exception: object) -> None:
        if self._link:
            self._link.__exit__(*exception)
        if any(flow.protocol == socket.IPPROTO_TCP for flow in self._flows):
            time.sleep(_CLOSING)
        with suppress(FlowError):
            delete_flows(self._flows)

    def find(self, client: socket.socket, ended: Attempt) -> Flow | None:
        """Return the flow of a socket that is still open; None if it is not tracked. Raises ``OSError``."""
        if not self._link:
            raise OSError(errno.EPROTONOSUPPORT, "netlink is not available")
        connection = ended.connection
        protocol = socket.IPPROTO_TCP if connection.protocol == TCP else socket.IPPROTO_UDP
        with self._lock:
            flow = find_flow(self._link, family_in(connection.address), protocol, client.getsockname()[:2],
                             (connection.address, connection.port))
            if flow:
                self._flows.append(flow)
        return flow

    def note(self, client: socket.socket, ended: Attempt) -> None:
        """Remember a connection. One that cannot be found only stays longer."""
        with suppress(OSError):
            self.find(client, ended)
