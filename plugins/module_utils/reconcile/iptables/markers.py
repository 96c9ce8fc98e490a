# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the chains and rules whose absence shows that somebody flushed a table.

Calico's chains are small, so their markers also have a digest of all their rules, in both of its dataplanes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable

from ...netfilter.model import DesiredTable

#: kube-proxy's markers. All chains of Felix are markers. Each chain costs one process, and on the legacy backend a copy
#: of its table.
_KUBE_PROXY_CHAINS = ("KUBE-SERVICES", "KUBE-POSTROUTING", "KUBE-PROXY-CANARY")

#: Kinds of markers: a chain exists, a chain has any rule, a chain has one particular rule.
EXISTS, HAS_RULES, HAS_RULE = "exists", "has rules", "has rule"
#: The key of the markers that a node has only while Calico's chains are as the last run has left them. Each has family,
#: backend or ``NFTABLES``, table, chain, kind and value. The value of ``HAS_CONTENT`` is a digest of all rules.
CONTENTS, NFTABLES, HAS_CONTENT = "contents", "nftables", "has content"
#: A fact of a node state in the node agent: the foreign rules above each jump to Calico's chains, by ``place_key``.
CONFIRMED_PLACES = "confirmed places"


def place_key(family: str, table: str, chain: str) -> str:
    """Return the name of a built-in chain in either backend."""
    return f"{family} {table} {chain}"


def digest_of(rules: Iterable[str]) -> str:
    """Return the value of a marker of the kind ``HAS_CONTENT``."""
    return hashlib.sha256("\n".join(rules).encode(errors="surrogateescape")).hexdigest()[:16]


def calico_chains(table: DesiredTable) -> list[str]:
    """Return the chains of Calico in which the module writes all rules."""
    return [name for name, chain in table.chains.items() if not (name.startswith("KUBE-") or chain.exists_only)]


def markers_of(table: DesiredTable) -> list[list[str]]:
    """Return chain, kind, and a rule or ``""`` for each marker."""
    markers = [[chain.name, HAS_RULES if chain.rules and not chain.exists_only else EXISTS, ""]
               for chain in table.chains.values()
               if chain.name in _KUBE_PROXY_CHAINS or not chain.name.startswith("KUBE-")]
    markers += [[jump.parent, HAS_RULE, jump.rule] for jump in table.jumps]
    for shared in table.shared_chains:
        markers += [[shared.name, HAS_RULE, one.rule] for one in shared.rules]
        if shared.rules:
            markers += [[jump.parent, HAS_RULE, jump.rule] for jump in shared.jumps]
    return markers
