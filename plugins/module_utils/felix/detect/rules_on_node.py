# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out which dataplanes have rules of Calico, and whether Felix or a module has written them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...netfilter.errors import BackendError, NetfilterError
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.model import NFT_FAMILIES, NftTable
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from .. import names
from ..desired import ManagerRules

#: Felix always has these chains in the table filter, and no module creates them.
_ONLY_FELIX = (names.INPUT, names.OUTPUT)
#: The name of a pod's interface follows this.
_TO_WORKLOAD = "cali-tw-"


class Presence(NamedTuple):
    """What one dataplane has of Calico."""

    of_felix: bool = False
    #: Chains or sets of the module that runs, whoever wrote them.
    of_module: bool = False
    of_calico: bool = False
    #: The interfaces of the pods for which Felix has chains.
    interfaces: frozenset[str] = frozenset()


def table_error(node: NodeState) -> str:
    """Return why the tables ``calico`` cannot be read; empty if they can. Felix brings its own ``nft``."""
    try:
        for family in _families_with_table(node)[:1 if node.is_live else None]:
            node.check_table(family, names.TABLE)
    except NetfilterError as error:
        return str(error)
    return ""


def nftables_tables(node: NodeState, families: Iterable[str] = FAMILIES) -> list[NftTable]:
    """Return the tables ``calico``. A node without them needs no ``nft``."""
    tables = (node.table(family, names.TABLE) for family in _families_with_table(node, families))
    return [table for table in tables if table is not None]


def _families_with_table(node: NodeState, families: Iterable[str] = FAMILIES) -> list[str]:
    return [family for family in families if f"{NFT_FAMILIES[family]} {names.TABLE}" in node.all_tables()]


def iptables_chains(context: RunContext, table: str) -> list[Mapping[str, Sequence[str]]]:
    """Return the chains of a table in each family and backend. The node needs no iptables."""
    chains = []
    for family in context.families():
        with suppress(BackendError):
            dumps = context.node.dumps(family).values()
            chains += [dump.tables[table].chains for dump in dumps if table in dump.tables]
    return chains


def in_nftables(node: NodeState, absent: Sequence[ManagerRules] = ()) -> Presence:
    """Return what nftables has. ``absent``: the absent state of the module in each family."""
    if table_error(node):
        return Presence(of_felix=True, of_calico=True)
    existing = {name for family in _families_with_table(node) for name in node.names_in_table(family, names.TABLE)}
    owned = {name for rules in absent
             for name in (*rules.owned_sets, *(names.nft_chain(rules.table, chain) for chain in rules.owned_chains))}
    return Presence(any(names.nft_chain("filter", chain) in existing for chain in _ONLY_FELIX),
                    not existing.isdisjoint(owned), bool(existing),
                    _after(names.nft_chain("filter", _TO_WORKLOAD), existing))


def in_iptables(context: RunContext, absent: Sequence[ManagerRules]) -> Presence:
    """Return what iptables and ipset have."""
    filter_chains, nat_chains = ({name for chains in iptables_chains(context, table) for name in chains
                                  if name.startswith("cali-")} for table in ("filter", "nat"))
    existing = filter_chains | nat_chains
    of_module = any(not existing.isdisjoint(rules.owned_chains) for rules in absent)
    with suppress(BackendError):
        owned_sets = sorted(name for rules in absent for name in rules.owned_sets)
        of_module = of_module or bool(owned_sets and context.node.sets(owned_sets, needed=False))
    return Presence(not filter_chains.isdisjoint(_ONLY_FELIX), of_module, of_module or bool(existing),
                    _after(_TO_WORKLOAD, filter_chains))


def _after(prefix: str, chains: Iterable[str]) -> frozenset[str]:
    return frozenset(chain[len(prefix):] for chain in chains if chain.startswith(prefix))
