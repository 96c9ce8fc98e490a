# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the kernel about a set of nftables, without running ``nft``, which reads the whole table for that."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_NETFILTER,
    Netlink,
    attributes,
    name_attribute,
    table_request,
)

# Constants of linux/netfilter/nf_tables.h.
_GET_ELEMENTS = 0xA0D
_SET, _ELEMENTS = 2, 3
_HEADER_BYTES = 4


def has_elements(family: str, table: str, name: str) -> bool | None:
    """Return whether a set has elements; None if it does not exist. ``family``: as nft calls it."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages, _consistent = link.dump_once(_GET_ELEMENTS,
                                                   table_request(family, table) + name_attribute(_SET, name))
    except OSError:
        return None
    return any(kind == _ELEMENTS and value for message in messages
               for kind, value in attributes(message, _HEADER_BYTES))
