# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico's policies, as Felix writes them to iptables or nftables."""

from __future__ import annotations

from ..policies.calico_comments import read_denial, read_untracking
from ..policies.calico_drops import calico_drop
from .engine import PolicyEngine

#: In nftables, the name of a chain begins with that of the iptables table.
_PREFIXES = ("cali-", "filter-cali-", "mangle-cali-", "raw-cali-", "nat-cali-")

ENGINE = PolicyEngine(
    "Calico", chains=_PREFIXES, policy_chains=tuple(prefix + kind for prefix in _PREFIXES for kind in ("pi-", "po-")),
    read_denial=read_denial, special_drop=calico_drop, read_untracking=read_untracking)
