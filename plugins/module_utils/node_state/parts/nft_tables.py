# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The names of the tables in nftables."""

from __future__ import annotations

from ...netfilter.kernel.nft import nft_tables
from ...netfilter.saved.nftables import read_nftables
from ..part import Part, SavedFile

#: Its content is the listing of each table.
RULESET_FILE = SavedFile("nft", "nft list ruleset", read_nftables)
#: Family and name of each table, such as ``inet firewalld``.
NFT_TABLES: Part[list[str]] = Part("nftables tables", "nftables tables", read=lambda _node: nft_tables(),
                                   from_json=list, unknown=[], files=[RULESET_FILE], from_files=list)
