# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes a connection recognisable after NAT and in tunnels.

A tag has 32 bits: a random prefix of 24 for the run, 7 for the connection, and a 0. TCP has it as the first sequence
number, so the reply acknowledges the tag plus 1. A UDP datagram ends with ``MAGIC`` and the tag. The data of an
echo request begins with the tag.
"""

from __future__ import annotations

import socket
import struct

PREFIX_MASK, MOST_TAGS, MAGIC = 0xFFFFFF00, 128, b"nnet"
_REPAIR, _REPAIR_QUEUE, _QUEUE_SEQUENCE, _SEND_QUEUE = 19, 20, 21, 2


def tcp_options(tag: int) -> list[tuple[int, int]]:
    """Return the TCP options that set the first sequence number of a new socket. They need ``CAP_NET_ADMIN``."""
    [signed] = struct.unpack("i", struct.pack("I", tag))
    return [(_REPAIR, 1), (_REPAIR_QUEUE, _SEND_QUEUE), (_QUEUE_SEQUENCE, signed), (_REPAIR, 0)]


def set_tag(client: socket.socket, tag: int) -> None:
    """Tag a TCP socket that is not connected yet. Raises ``OSError``."""
    for option, value in tcp_options(tag):
        client.setsockopt(socket.IPPROTO_TCP, option, value)


def trailer(tag: int) -> bytes:
    """Return the end of a tagged datagram."""
    return MAGIC + struct.pack("!I", tag)
