# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Translates a table of nftables into iptables tables, which a trace evaluates.

Each element of a set or map becomes a rule. A rule that cannot be translated keeps its text. A trace treats it like a
rule of iptables that it cannot read.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.observers import effective_rules
from ansible_collections.metal.nodenet.plugins.module_utils.trace.nftables_rule import TranslatedRule, translate_rule

#: Follows the names of translated tables. Packets meet them after the iptables tables with the same names.
NFT_SUFFIX = " (nftables)"
#: The same for a second base chain at the same place. Packets that the first one accepts still meet it.
SECOND_NFT_SUFFIX = f" 2{NFT_SUFFIX}"
#: A place between the tables nat and filter, where iptables has no table.
EARLY_FILTER = "filter-early"
#: Only the names of chains for several statements of a rule contain it.
ADDITIONAL = "#"

_HOOK = re.compile(r"type (\w+ hook (\w+) priority -?\d+); policy (\w+);")
#: The iptables table that has the same place among all rules as a base chain.
_TABLES = {
    "filter hook prerouting priority -110": "mangle", "filter hook output priority -110": "mangle",
    "nat hook prerouting priority -100": "nat", "nat hook output priority -100": "nat",
    "filter hook input priority 0": "filter", "filter hook forward priority 0": "filter",
    "filter hook output priority 0": "filter", "nat hook postrouting priority 100": "nat",
    "filter hook input priority -110": "mangle", "filter hook forward priority -110": "mangle",
    "filter hook output priority -90": EARLY_FILTER,
}


def as_iptables(table: NftTable) -> dict[str, Table]:
    """Return iptables tables that treat packets like a table of nftables.

    Their names end with ``NFT_SUFFIX``, so they can be evaluated together with those of iptables. Raises
    ``NetfilterError`` if packets meet a base chain where iptables has no rules.
    """
    if table.is_dormant:
        return {}
    chains: dict[str, dict[str, list[str]]] = {}
    policies: dict[str, dict[str, str]] = {}
    for name, chain in table.chains.items():
        hook = _HOOK.search(" ".join(chain.declaration))
        if hook is None:
            continue
        where, built_in, policy = hook.groups()
        if where not in _TABLES:
            if policy == "accept" and not any(effective_rules(chain.rules)):
                continue
            raise NetfilterError(f"the chain {name} of nftables cannot be evaluated: {hook[0]}")
        place = _TABLES[where] + NFT_SUFFIX
        if built_in.upper() in policies.get(place, ()):
            place = _TABLES[where] + SECOND_NFT_SUFFIX
        chains.setdefault(place, {}).setdefault(built_in.upper(), []).append(f"-j {name}")
        policies.setdefault(place, {})[built_in.upper()] = policy.upper()
        _add_chains(table, name, chains[place])
    return {place: Table(found, policies[place]) for place, found in chains.items()}


def _add_chains(table: NftTable, first: str, chains: dict[str, list[str]]) -> None:
    """Add a chain, and all chains that it leads to."""
    waiting = [first]
    while waiting:
        name = waiting.pop()
        if name in chains or name not in table.chains:
            continue
        chains[name] = []
        for position, found in enumerate(translated_rules(table, name), 1):
            chains[name] += found.rules
            if found.statements:
                chains[_additional_chain(name, position)] = found.statements
            # The target of a rule that leads to a chain is its last word.
            waiting += [text.rpartition(" ")[2] for text in (*found.rules, *found.statements)]


def translated_rules(table: NftTable, chain: str) -> Iterator[TranslatedRule]:
    """Yield the translation of each rule of a chain."""
    for position, rule in enumerate(table.chains[chain].rules, 1):
        try:
            yield translate_rule(rule, table.sets, _additional_chain(chain, position))
        except (ValueError, LookupError):
            yield TranslatedRule([rule], [])


def _additional_chain(chain: str, position: int) -> str:
    """Return the name of the chain for the statements of a rule."""
    return f"{chain}{ADDITIONAL}{position}"
