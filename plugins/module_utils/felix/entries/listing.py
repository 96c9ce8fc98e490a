# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules and sets of one module as text, from a node or from a desired state, in either dataplane."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...netfilter.errors import BackendError, NetfilterError
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.spelling import without_counts
from ...netfilter.rules.text import target_of
from ...reconcile.context import RunContext
from .. import names
from ..desired import ManagerRules
from ..detect.rules_on_node import nftables_tables, table_error
from ..iptables.rules import IptablesSyntax, split_id
from ..nftables.rules import NftablesSyntax
from ..nftables.state import render_part
from ..options import IPTABLES, NFTABLES, CalicoOptions
from ..shared_chains import METADATA_SERVER

_METADATA_ADDRESS = METADATA_SERVER.partition("/")[0]
_POOL_SET_IDS = (names.MASQ_POOLS, names.NETWORK_POOLS, names.ALL_POOLS)
_SET_IDS = (*_POOL_SET_IDS, names.ALL_HOSTS)


class Listing(NamedTuple):
    """What one module has in one dataplane. A flushed family has no chains, but it may still have sets."""

    #: ``iptables`` or ``nftables``.
    dataplane: str
    #: The rules of each chain without their ids, and the members of each set, by family and by name or id of the set.
    parts: Mapping[tuple[str, str], Sequence[str]] = {}
    #: The size of the ipsets; 0 if there are none.
    set_size: int = 0
    #: Whether another rule is in front of a jump that ``insert_mode: insert`` would put first.
    is_appended: bool = False

    @property
    def families(self) -> set[str]:
        """The families in which the module has chains or sets."""
        return {family for family, _name in self.parts}

    @property
    def families_with_chains(self) -> set[str]:
        """The families in which the module has chains."""
        return {family for family, name in self.parts if name not in _SET_IDS}

    def has(self, name: str) -> bool:
        """Return whether a chain or set exists in any family."""
        return any((family, name) in self.parts for family in FAMILIES)

    def lines(self, name: str) -> list[str]:
        """Return the rules of a chain, or the members of a set, in all families."""
        return [line for family in FAMILIES for line in self.parts.get((family, name), ())]

    def with_flushed_parts(self, earlier: Listing) -> Listing:
        """Return the listing with what an earlier one has in each family without chains. Sets that are left stay."""
        families, unflushed = self.families, self.families_with_chains
        flushed = {(family, name): lines for (family, name), lines in earlier.parts.items()
                   if family not in families or (family not in unflushed and name not in _SET_IDS and lines)}
        return self._replace(parts={**flushed, **self.parts}, set_size=self.set_size if families else earlier.set_size)


def rendered_listing(states: Iterable[ManagerRules], options: CalicoOptions) -> Listing:
    """Return the listing of a node that has these desired states."""
    parts: dict[tuple[str, str], Sequence[str]] = {}
    set_size = 0
    for rules in states:
        syntax = (NftablesSyntax if options.nftables else IptablesSyntax)(rules.table, rules.family, options)
        chains = {chain.name: list(map(syntax.listed_text, chain.rules)) for chain in rules.chains}
        chains.update({name: [syntax.listed_text(rule) for rule in ranked.values() if rule]
                       for name, ranked in rules.shared.items()})
        if options.nftables:
            sets = {name: list(content.elements) for name, content in render_part(rules, options).sets.items()}
        else:
            # The modules write no rule twice in iptables.
            chains = {name: list(dict.fromkeys(texts)) for name, texts in chains.items()}
            sets = {addresses.name: list(addresses.members) for addresses in rules.sets}
            set_size = rules.sets[0].max_size if rules.sets else set_size
        parts.update(_owned_parts(rules, chains, sets))
    return Listing(NFTABLES if options.nftables else IPTABLES, parts, set_size)


def nftables_listing(context: RunContext, absent: Sequence[ManagerRules]) -> Listing:
    """Return what the tables ``calico`` have. ``absent``: the absent state of the module in each family."""
    parts: dict[tuple[str, str], Sequence[str]] = {}
    if names.TABLE not in context.node.table_names() or table_error(context.node):
        return Listing(NFTABLES)
    for rules in absent:
        for table in nftables_tables(context.node, [rules.family]):
            prefix = names.nft_chain(rules.table, "")
            syntax = NftablesSyntax(rules.table, rules.family, CalicoOptions())
            chains = {name: [syntax.split_id(rule)[0] for rule in without_counts(table.chains[prefix + name].rules)]
                      for name in (*rules.owned_chains, *rules.shared) if prefix + name in table.chains}
            parts.update(_owned_parts(rules, chains, {name: list(content.elements)
                                                      for name, content in table.sets.items()}))
    return Listing(NFTABLES, parts)


def iptables_listing(context: RunContext, absent: Sequence[ManagerRules]) -> Listing:
    """Return what iptables and ipset have, also in a family that the task does not name."""
    parts: dict[tuple[str, str], Sequence[str]] = {}
    set_size, is_appended = 0, False
    for rules in absent:
        chains = _iptables_chains(context, rules)
        sets = context.node.sets(sorted(rules.owned_sets), needed=False) if rules.owned_sets else {}
        without_ids = {name: [split_id(rule)[0] for rule in chains[name]]
                       for name in (*rules.owned_chains, *rules.shared) if name in chains}
        members = {name: list(ipset.matching_members) for name, ipset in sets.items()}
        parts.update(_owned_parts(rules, without_ids, members))
        if pools := sets.get(names.set_name(rules.family, names.MASQ_POOLS)):
            set_size = pools.maxelem
        for shared in rules.shared.keys() - {names.POSTROUTING}:
            if shared in list(map(target_of, chains.get(names.parent_of(shared), ())))[1:]:
                is_appended = True
    return Listing(IPTABLES, parts, set_size, is_appended)


def _iptables_chains(context: RunContext, absent: ManagerRules) -> Mapping[str, Sequence[str]]:
    """Return the module's table in the backend that has its chains; nothing if there is none."""
    backend = context.options.backend
    with suppress(BackendError if absent.family in context.families() else NetfilterError):
        dumps = context.node.dumps(absent.family, backend)
        tables = [dumps[name].tables[absent.table].chains for name in sorted(dumps, key=backend.__ne__)
                  if absent.table in dumps[name].tables]
        # The other backend may have empty chains that are left over.
        return max((chains for chains in tables if _has_chains(absent, chains)), default={},
                   key=lambda chains: any(map(chains.get, absent.owned_chains)))
    return {}


def _has_chains(rules: ManagerRules, chains: Mapping[str, Sequence[str]]) -> bool:
    """Return whether one of the module's chains has a rule or a jump.

    When Felix deletes the last entry, the jump to the empty chain stays. A flush such as ``iptables -F`` removes both.
    """
    jumps = [rule for shared in rules.shared for rule in chains.get(shared, ())]
    return any(chains[name] or any(name in rule for rule in jumps) for name in rules.owned_chains if name in chains)


def _owned_parts(rules: ManagerRules, chains: Mapping[str, Sequence[str]],
                 sets: Mapping[str, Sequence[str]]) -> dict[tuple[str, str], Sequence[str]]:
    """Return the module's chains and sets, and its rule for the metadata server. After a flush, only its sets."""
    parts: dict[str, Sequence[str]] = {}
    for set_id in _SET_IDS:
        name = names.set_name(rules.family, set_id)
        if name in sets and name in rules.owned_sets:
            parts[set_id] = sorted(sets[name])
    if _has_chains(rules, chains):
        parts.update({name: chains[name] for name in rules.owned_chains if name in chains})
        metadata = [rule for rule in chains.get(names.PREROUTING, ()) if _METADATA_ADDRESS in rule]
        if metadata and names.PREROUTING in rules.shared:
            parts[names.PREROUTING] = metadata
    elif not any(map(parts.get, _POOL_SET_IDS)):
        return {}
    return {(rules.family, name): lines for name, lines in parts.items()}
