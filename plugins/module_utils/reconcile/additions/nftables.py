# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds to a desired state in nftables what a newer kube-proxy or Felix may have added on the node."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ...netfilter.nftables.model import NftChain, NftSet, NftTable
from ...netfilter.nftables.part import DesiredPart
from ...netfilter.nftables.spelling import same_rule, without_counts
from .found import Additions, with_rules


def table_with_additions(desired: NftTable, current: NftTable, additions: Additions) -> NftTable:
    """Return a whole table with the unknown chains, sets and rules, and with the elements that lead to such chains."""
    is_unknown = additions.version.is_unknown_name
    chains = {name: chain for name, chain in current.chains.items() if name not in desired.chains and is_unknown(name)}
    sets = {name: content for name, content in current.sets.items() if name not in desired.sets and is_unknown(name)}
    additions.owned.update((f"chain {name}", None) for name in chains)
    additions.owned.update((f"{content.kind} {name}", None) for name, content in sets.items())
    for name, content in desired.sets.items():
        sets[name] = _set(content, current.sets[name], chains) if chains and name in current.sets else content
    return desired._replace(sets=sets, chains={**_chains(desired.chains, current, additions), **chains},
                            optional_chains=(*desired.optional_chains, *chains))


def part_with_additions(desired: DesiredPart, current: NftTable, additions: Additions) -> DesiredPart:
    """Return a module's part of a table with the unknown rules in its chains."""
    return desired._replace(chains=_chains(desired.chains, current, additions), shared_chains=tuple(
        additions.shared_chain(shared, without_counts(current.chains.get(shared.name, NftChain()).rules))
        for shared in desired.shared_chains))


def _set(desired: NftSet, current: NftSet, unknown_chains: Collection[str]) -> NftSet:
    added = {key: rest for key, rest in current.elements.items() if rest.rpartition(" ")[2] in unknown_chains}
    return desired._replace(elements={**added, **desired.elements})


def _chains(desired: Mapping[str, NftChain], current: NftTable, additions: Additions) -> dict[str, NftChain]:
    chains = dict(desired)
    for name, chain in desired.items():
        rules = without_counts(current.chains.get(name, NftChain()).rules)
        if indexes := additions.unknown_rules(name, rules, chain.rules, same_rule):
            chains[name] = chain._replace(rules=with_rules(chain.rules, rules, indexes))
    return chains
