# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One lock for each module whose rules the service for pods writes, so that it need not wait for the node's lock.

Each of these locks is one byte of the lock file. The kernel ties it to the open file, like the node's lock, so tools
inherit both together. A file on a read-only disk can only get shared locks. So a program first sets its own shared
lock, and may then go on only if the byte has no lock of another open file.

All functions raise ``OSError``.
"""

from __future__ import annotations

import fcntl
import os
import struct
from collections.abc import Collection

from ..netfilter.nftables.own_table import PREFIXES

#: The position of a module is its byte.
LOCKED_MODULES = tuple(PREFIXES)
#: Constants of asm-generic/fcntl.h.
_F_OFD_GETLK, _F_OFD_SETLK = 36, 37
_FLOCK = struct.Struct("hhqqi4x")


def claim(handle: int, modules: Collection[str]) -> bool:
    """Lock these modules, and release the others. Return False while another open file has one of these, too."""
    is_alone = True
    for byte, module in enumerate(LOCKED_MODULES):
        _request(handle, _F_OFD_SETLK, fcntl.F_RDLCK if module in modules else fcntl.F_UNLCK, byte)
        if module in modules and _request(handle, _F_OFD_GETLK, fcntl.F_WRLCK, byte) != fcntl.F_UNLCK:
            is_alone = False
    return is_alone


def _request(handle: int, command: int, kind: int, byte: int) -> int:
    """Return the kind of lock in the kernel's answer."""
    return int(_FLOCK.unpack(fcntl.fcntl(handle, command, _FLOCK.pack(kind, os.SEEK_SET, byte, 1, 0)))[0])
