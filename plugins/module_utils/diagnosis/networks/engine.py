# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the diagnosis knows about a program that enforces network policies. ``all_engines.py`` lists them."""

from __future__ import annotations

from typing import NamedTuple


class PolicyEngine(NamedTuple):
    """A program whose rules in iptables or nftables enforce network policies."""

    title: str
    #: The beginnings of the names of its chains in iptables, and of its tables in nftables.
    chains: tuple[str, ...] = ()
    tables: tuple[str, ...] = ()
