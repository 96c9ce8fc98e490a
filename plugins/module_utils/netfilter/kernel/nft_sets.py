# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the kernel about a set of nftables, without running ``nft``, which reads the whole table for that."""

from __future__ import annotations

from . import nf_tables as nf
from .netlink import NETLINK_NETFILTER, Netlink, name_attribute, table_request
from .nft_messages import fields_of


def has_elements(family: str, table: str, name: str) -> bool | None:
    """Return whether a set has elements; None if it does not exist. ``family``: as nft calls it."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages, _consistent = link.dump_once(nf.GET_ELEMENTS,
                                                   table_request(family, table) + name_attribute(nf.SET_NAME, name))
    except OSError:
        return None
    return any(fields_of(message).get(nf.SET_ELEMENTS) for message in messages)
