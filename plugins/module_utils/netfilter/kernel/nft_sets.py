# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the kernel about a set of nftables, without running ``nft``, which reads the whole table for that."""

from __future__ import annotations

import socket
import struct

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_NETFILTER,
    Netlink,
    attribute,
    attributes,
)

# Constants of linux/netfilter/nf_tables.h.
_GET_ELEMENTS = 0xA0D
_TABLE, _SET, _ELEMENTS = 1, 2, 3
_FAMILY_NUMBERS = {"ip": socket.AF_INET, "ip6": socket.AF_INET6}


def has_elements(family: str, table: str, name: str) -> bool | None:
    """Return whether a set has elements; None if it does not exist. ``family``: as nft calls it."""
    header = struct.pack("=BBH", _FAMILY_NUMBERS[family], 0, 0)
    request = header + attribute(_TABLE, table.encode() + b"\0") + attribute(_SET, name.encode() + b"\0")
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages = link.dump(_GET_ELEMENTS, request)
    except OSError:
        return None
    return any(kind == _ELEMENTS and value for message in messages for kind, value in attributes(message, len(header)))
