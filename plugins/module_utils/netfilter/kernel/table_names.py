# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ask the kernel which tables iptables has, without running a tool."""

from __future__ import annotations

from collections.abc import Sequence

from . import nf_tables as nf
from .netlink import table_objects

_TABLE_NAMES_FILE = {"ipv4": "/proc/thread-self/net/ip_tables_names", "ipv6": "/proc/thread-self/net/ip6_tables_names"}


def legacy_tables(family: str) -> list[str]:
    """Return the tables that the legacy backend has. Reading any other would create it in the kernel."""
    try:
        with open(_TABLE_NAMES_FILE[family], encoding="ascii") as names:
            return names.read().split()
    except OSError:
        return []


def nft_tables_with_chains(family: str, tables: Sequence[str]) -> list[str]:
    """Return those of these tables that have a chain in the nft backend. Raises ``NetfilterError``."""
    return [table for table in tables if table_objects(family, table, nf.GET_TABLE, is_single=True)
            and table_objects(family, table, nf.GET_CHAIN)]
