# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders the chains and sets of a manager as its part of the table ``calico``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ...cluster.calico_fields import as_member, overlap
from ...netfilter.nftables.model import SET, NftChain, NftSet
from ...netfilter.nftables.part import DesiredPart
from ...netfilter.rules.addresses import BITS, Network, parse_network
from .. import names
from ..desired import AddressSet, ManagerRules
from ..options import CalicoOptions
from .rules import NftablesSyntax, listed_address

#: The priority of the base chain that leads to each shared chain.
_PRIORITIES = {names.PREROUTING: -100, names.OUTPUT: 110, names.POSTROUTING: 110, names.FORWARD: 0}


def render_part(rules: ManagerRules, options: CalicoOptions | None = None) -> DesiredPart:
    """Return the desired part."""
    syntax = NftablesSyntax(rules.table, rules.family, options or CalicoOptions())
    chains: dict[str, NftChain] = {}
    used_chains: dict[str, NftChain] = {}
    for chain in rules.chains:
        group = used_chains if chain.exists_only else chains
        group[syntax.chain_name(chain.name)] = NftChain((), syntax.rules(chain.name, chain.rules))
    return DesiredPart(
        chains=chains, used_chains=used_chains, owned_chains=frozenset(map(syntax.chain_name, rules.owned_chains)),
        sets={addresses.name: _set(addresses, rules.family) for addresses in rules.sets}, owned_sets=rules.owned_sets,
        shared_chains=tuple(syntax.shared_chain(name, ranked) for name, ranked in rules.shared.items()),
        base_chains={syntax.chain_name(names.parent_of(name)): _base_chain(rules.table, name) for name in rules.shared})


def _base_chain(table: str, shared: str) -> str:
    return f"type {table} hook {names.parent_of(shared).lower()} priority {_PRIORITIES[shared]}; policy accept;"


def _set(addresses: AddressSet, family: str) -> NftSet:
    networks = (parse_network(member if "/" in member else f"{member}/{BITS[family]}") for member in addresses.members)
    declaration = (f"type {family}_addr", "flags interval") if addresses.has_networks else (f"type {family}_addr",)
    return NftSet(SET, declaration, {listed_address(as_member(network)): "" for network in _outermost(networks)})


def _outermost(networks: Iterable[Network]) -> Iterator[Network]:
    """Yield the networks that are not inside another one. They have the same addresses, and nft refuses the others."""
    last = None
    for network in sorted(networks, key=lambda network: (network.first, network.length)):
        if last is None or not overlap(last, network):
            last = network
            yield network
