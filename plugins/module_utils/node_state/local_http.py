# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks a program on this node over HTTP, with a limit for the whole request."""

from __future__ import annotations

import socket
import time
from contextlib import suppress
from typing import NamedTuple

#: How long a program may take to accept the connection, or to send the next bytes.
_SILENCE_SECONDS = 2


class LocalResponse(NamedTuple):
    """As much of a response as has arrived."""

    #: That of HTTP; 0 if there is none.
    status: int
    body: bytes
    #: What has ended the request early. ``socket.timeout`` stands for both time limits.
    error: OSError | None


def http_get(address: str, port: int, path: str, seconds: float, max_bytes: int) -> LocalResponse:
    """Send a GET request, and read until the server closes, ``seconds`` have passed or ``max_bytes`` have arrived."""
    deadline, data, failure = time.monotonic() + seconds, bytearray(), None
    try:
        with socket.create_connection((address, port), _next_wait(deadline)) as connection:
            # The body of an answer to HTTP/1.0 has no chunks.
            connection.sendall(f"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
            while len(data) < max_bytes:
                connection.settimeout(_next_wait(deadline))
                if not (part := connection.recv(min(max_bytes, 1 << 16))):
                    break
                data += part
    except OSError as error:
        failure = error
    head, _blank, body = bytes(data).partition(b"\r\n\r\n")
    with suppress(ValueError, IndexError):
        return LocalResponse(int(head.split()[1]), body, failure)
    return LocalResponse(0, b"", failure)


def _next_wait(deadline: float) -> float:
    seconds = deadline - time.monotonic()
    if seconds <= 0:
        raise socket.timeout("timed out")
    return min(seconds, _SILENCE_SECONDS)
