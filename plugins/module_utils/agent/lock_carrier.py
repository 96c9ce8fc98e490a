# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A socket through which tools keep the lock of the state directory.

SELinux closes the lock file in the tools of a service, but lets them inherit its sockets. So the open lock file is sent
to a socket, and is never received. The kernel keeps it open, and thus locked, until the last process with that socket
has ended.

``/proc`` does not show what waits in a socket. So the two times of the socket say which lock it carries, and why.
"""

from __future__ import annotations

import os
import socket
import zlib
from contextlib import suppress


def create(lock: int, purpose: int) -> int | None:
    """Return the descriptor of a socket that keeps a lock; None if the kernel refuses one."""
    with suppress(OSError):
        sender, carrier = socket.socketpair()
        with sender, carrier:
            socket.send_fds(sender, [b"\0"], [lock])
            label(carrier.fileno(), lock, purpose)
            return carrier.detach()
    return None


def label(carrier: int, lock: int, purpose: int) -> None:
    """Note on a socket which lock it carries, and why."""
    os.utime(carrier, (purpose, _number_of(os.fstat(carrier), os.fstat(lock))))


def read_label(link: str, lock_path: str) -> int | None:
    """Return the purpose of the socket at a link in ``/proc``; None if it does not carry this lock."""
    with suppress(OSError):
        carrier = os.stat(link)
        # Most sockets have no times, or the same two.
        if carrier.st_atime != carrier.st_mtime:
            lock = os.stat(lock_path)
            if carrier.st_mtime == _number_of(carrier, lock) and carrier.st_uid in (0, lock.st_uid):
                return int(carrier.st_atime)
    return None


def _number_of(carrier: os.stat_result, lock: os.stat_result) -> int:
    """Return a number for this socket with this lock, which is also a valid time with 32 bits.

    It depends on the socket, because a new socket of any process can get the times of one that was closed.
    """
    return zlib.crc32(f"{carrier.st_ino} {lock.st_dev} {lock.st_ino}".encode()) >> 1
