# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Wait for a condition, with a time limit."""

from __future__ import annotations

import errno
import socket
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


def wait_until(condition: Callable[[], T], what: str, seconds: float = 120, longest_pause: float = 0.25) -> T:
    """Return the first result of ``condition`` that is true. ``what`` describes it in the failure message."""
    start = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - start
        assert waited < seconds, f"waited {seconds} seconds in vain until {what}"
        # Many conditions start a program, so a long wait asks less often.
        time.sleep(min(0.02 + waited * longest_pause / 5, longest_pause))
    return result


def bind_when_usable(opened: socket.socket, address: str, port: int) -> None:
    """Bind a socket. A new IPv6 address is tentative until a worker of the kernel has run, also on lo."""
    def bind() -> bool:
        try:
            opened.bind((address, port))
        except OSError as error:
            if error.errno != errno.EADDRNOTAVAIL:
                raise
            return False
        return True

    wait_until(bind, f"the namespace has the address {address}", 30)
