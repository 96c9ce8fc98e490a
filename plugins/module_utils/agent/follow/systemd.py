# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Messages to systemd, for units of the type ``notify``."""

from __future__ import annotations

import os
import socket
from contextlib import suppress

#: Seconds to wait while systemd does not read its messages.
_TIMEOUT = 5.0


def notify(message: str) -> None:
    """Send a message such as ``READY=1``. Does nothing if systemd has not started the program."""
    path = os.environ.get("NOTIFY_SOCKET", "")
    if path:
        # A name that starts with @ is in Linux's abstract namespace.
        address = f"\0{path[1:]}" if path.startswith("@") else path
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as one:
            one.settimeout(_TIMEOUT)
            one.sendto(message.encode(), address)
