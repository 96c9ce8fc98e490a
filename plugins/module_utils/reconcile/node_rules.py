# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads all rules of a node that a trace can evaluate."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from ..netfilter.backend_names import NFT
from ..netfilter.errors import BackendError, NetfilterError
from ..netfilter.kernel.backend import merge_backends
from ..netfilter.model import Tables
from ..netfilter.nftables.model import EMPTY_TABLE, NFT_FAMILIES, NftTable
from ..netfilter.nftables.own_table import INGRESS_MODULE, announced_drops, as_compared, part_of
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..netfilter.nftables.spelling import without_counts
from ..node_state.state import NodeState
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.host import Addresses

if TYPE_CHECKING:
    from ..trace.parse.from_mixed import NativePart


def read_node_rules(node: NodeState, family: str, addresses: Iterable[str] = ()) -> RuleSet:
    """Return the iptables rules of all programs, and the collection's own table. Raises ``NetfilterError``."""
    try:
        tables: Tables = merge_backends(node.dumps(family))
        native = native_parts(node, family)
    except BackendError as error:
        if not error.missing:
            raise
        tables, native = {}, {}
    own = nftables_tables(node, family, [OWN_TABLE])
    rules = RuleSet(family, {**tables, **own}, Addresses.of_node(node, family, addresses), node.find_set, native=native)
    if own:
        table = node.table(family, OWN_TABLE)
        rules.filter, rules.drops = part_of(table, INGRESS_MODULE), announced_drops(table)
    return rules


def nftables_tables(node: NodeState, family: str, names: Iterable[str]) -> dict[str, NftTable]:
    """Return those of these tables of nftables that the node has, and that its ``nft`` can read."""
    tables = {}
    for name in names:
        with suppress(NetfilterError):
            table = node.table(family, name) if name in node.table_names() else None
            if table:
                tables[name] = traced_table(name, table)
    return tables


def with_own_table(rules: RuleSet, table: NftTable | None) -> RuleSet:
    """Return rules with a planned state of the collection's own table. Their ``filter`` stays."""
    planned = rules.with_tables({**rules.tables, OWN_TABLE: traced_table(OWN_TABLE, table or EMPTY_TABLE)})
    planned.drops = announced_drops(table)
    return planned


def traced_table(name: str, table: NftTable) -> NftTable:
    """Return a table as rule sets have it. A table that is read and a planned one must get the same form.

    Otherwise a comparison would take each rule that only one form has for a change.
    """
    return for_trace(as_compared(table) if name == OWN_TABLE else table)


def for_trace(table: NftTable) -> NftTable:
    """Return a table without what packets have added: the numbers of counters, and elements of dynamic sets."""
    return table.without_clients()._replace(chains={name: chain._replace(rules=without_counts(chain.rules))
                                                    for name, chain in table.chains.items()})


def native_parts(node: NodeState, family: str, backend: str = NFT) -> dict[str, NativePart]:
    """Return the native rules and chains in the tables of a backend. Without ``nft``, their effects are unknown."""
    dump = node.dumps(family).get(NFT) if backend == NFT else None
    if dump is None or not dump.native_tables:
        return {}
    from ..trace.parse.from_mixed import NativePart

    parts = {}
    for name in dump.native_tables.intersection(dump.tables):
        try:
            listing = node.table(family, name)
        except NetfilterError:
            listing = None
        parts[name] = NativePart(dump.tables[name], listing or EMPTY_TABLE)
    return parts


def other_tables(node: NodeState, rules: RuleSet) -> dict[str, NftTable]:
    """Return the nftables tables for IP that belong neither to iptables, nor to kube-proxy, Calico or the collection.

    Raises ``NetfilterError`` if one cannot be read.
    """
    own = {"kube-proxy", "calico", OWN_TABLE, *rules.tables}
    return {f"{kind} {name}": for_trace(node.table(kind, name) or EMPTY_TABLE)
            for kind, name in node.native_tables(rules.family)
            if kind == "inet" or (kind == NFT_FAMILIES[rules.family] and name not in own)}
