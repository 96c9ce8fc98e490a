# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Closes the sockets of netfilter in a thread of its own.

The kernel answers questions about nftables at any time. But to close the socket waits for the transaction of any other
program, and an update has many sockets. Beside a run with many Services, it would wait again and again.
"""

from __future__ import annotations

import socket
import threading
from contextlib import suppress
from queue import Queue

from ...netfilter.kernel.netlink import Netlink

#: With more sockets that are still open, the program waits. It may have only 1,024 files.
_MOST_WAITING = 200


def close_sockets_in_background() -> None:
    """Start the thread, for all sockets of this process."""
    waiting: Queue[socket.socket] = Queue(_MOST_WAITING)

    def close_all() -> None:
        while True:
            with suppress(OSError):
                waiting.get().close()

    threading.Thread(target=close_all, daemon=True, name="closing").start()
    Netlink.close_socket = waiting.put
