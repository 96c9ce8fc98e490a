# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Notice cheaply that somebody has changed the rules, without reading them."""

from __future__ import annotations

import ctypes
import os
import socket
import sys
from collections.abc import Sequence
from contextlib import suppress

from ..backend_names import LEGACY, NFT
from ..model import IPV4
from .iptables import Iptables
from .netlink import nft_generation
from .table_names import legacy_tables

# Constant of asm-generic/socket.h: a number that no other network namespace has until the next reboot.
_SO_NETNS_COOKIE = 71

# Constants of linux/netfilter_ipv4/ip_tables.h: size and number of the rules in a table.
_GET_INFO = 64
_INFO_BYTES = 84


def nft_identity(generation: int | None) -> str | None:
    """Return a text that no other state of nftables has, also in other network namespaces and after a reboot.

    ``generation``: that of the state. The result is None without it, and on Linux before 5.14.
    """
    try:
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
            boot = file.read().strip()
        with socket.socket(socket.AF_UNIX) as one:
            namespace = int.from_bytes(one.getsockopt(socket.SOL_SOCKET, _SO_NETNS_COOKIE, 8), sys.byteorder)
    except OSError:
        return None
    return None if generation is None else f"{boot} {namespace} {generation}"


def rules_fingerprint(family: str, backend: str, tables: Sequence[str]) -> object:
    """Return a value that differs after a change of the rules. Raises ``OSError``.

    On nft, changes by this process do not count. On legacy, they do, and the value stays the same if a rule is replaced
    by one of the same size.
    """
    if backend == NFT:
        return nft_generation() - Iptables.transactions
    domain, level = (socket.AF_INET, socket.IPPROTO_IP) if family == IPV4 else (socket.AF_INET6, socket.IPPROTO_IPV6)
    with socket.socket(domain, socket.SOCK_RAW, socket.IPPROTO_RAW) as one:
        return [_table_info(one, level, table) for table in tables]


def other_backend_fingerprint(family: str, backend: str) -> object:
    """Return a value that differs after a change in the backend that is not ``backend``. Raises ``OSError``."""
    if backend != NFT:
        return current_generation()
    tables = legacy_tables(family)
    return rules_fingerprint(family, LEGACY, tables) if tables else None


def _table_info(one: socket.socket, level: int, table: str) -> bytes:
    # Python's getsockopt cannot pass the name of the table.
    libc = ctypes.CDLL(None, use_errno=True)
    info, length = ctypes.create_string_buffer(table.encode(), _INFO_BYTES), ctypes.c_uint32(_INFO_BYTES)
    if libc.getsockopt(one.fileno(), level, _GET_INFO, info, ctypes.byref(length)) != 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))
    return info.raw


def current_generation() -> int | None:
    """Return the generation of nftables, which each transaction increases; None if it is unknown."""
    with suppress(OSError, LookupError):
        return nft_generation()
    return None
