# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders the chains and sets of a manager for iptables and ipset."""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.model import Chain, DesiredSet, DesiredState, DesiredTable
from ..desired import AddressSet, ManagerRules, RuleChain
from ..options import CalicoOptions
from ..rule import Rule
from .rules import IptablesSyntax


def render_state(rules: ManagerRules, options: CalicoOptions | None = None) -> DesiredState:
    """Return the desired state. Raises ``ValueError`` if a set has more members than fit.

    Felix jumps to these chains from shared chains only, so a jump from a built-in chain to one of them is removed.
    """
    syntax = IptablesSyntax(rules.table, rules.family, options or CalicoOptions())
    chains = {chain.name: _chain(chain, syntax) for chain in rules.chains}
    shared = tuple(syntax.shared_chain(name, ranked) for name, ranked in rules.shared.items())
    table = DesiredTable(chains, (), rules.owned_chains.__contains__, rules.owned_chains, (), shared)
    return DesiredState(rules.family, {rules.table: table}, tuple(map(_ipset, rules.sets)), rules.owned_sets)


def _chain(chain: RuleChain, syntax: IptablesSyntax) -> Chain:
    rules = _without_duplicates(chain.rules, syntax) if chain.has_duplicates else chain.rules
    return Chain(chain.name, syntax.rules(chain.name, rules), exists_only=chain.exists_only,
                 allow_duplicates=chain.has_duplicates)


def _without_duplicates(rules: Sequence[Rule], syntax: IptablesSyntax) -> list[Rule]:
    by_text: dict[str, Rule] = {}
    for rule in rules:
        by_text.setdefault(syntax.listed_text(rule), rule)
    return list(by_text.values())


def _ipset(addresses: AddressSet) -> DesiredSet:
    name, members, has_networks, max_size = addresses
    if len(members) > max_size:
        raise ValueError(f"max_ipset_size: {max_size} is less than the {len(members)} members of {name}")
    return DesiredSet(name, "hash:net" if has_networks else "hash:ip", max_size, members)
