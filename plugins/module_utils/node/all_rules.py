# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads all rules that a trace can evaluate: those of iptables, and kube-proxy's table in nftables."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.node_rules import read_node_rules
from ansible_collections.metal.nodenet.plugins.module_utils.trace.nftables import as_iptables
from ansible_collections.metal.nodenet.plugins.module_utils.trace.rule_set import RuleSet


class AllRules(NamedTuple):
    """The rules of one address family."""

    #: Without kube-proxy's table.
    iptables: RuleSet
    #: Kube-proxy's table; None if it does not exist.
    table: NftTable | None

    @property
    def combined(self) -> RuleSet:
        """All rules in the form that a trace evaluates."""
        return self.iptables if self.table is None else self.iptables.with_tables(
            {**self.iptables.tables, **as_iptables(self.table)})


def read_all_rules(node: NodeState, family: str, node_addresses: Sequence[str] = ()) -> AllRules:
    """Return the rules of a node. ``node_addresses``: those of a node whose state has none.

    Raises ``BackendError`` if no rules were saved, and ``NetfilterError`` if they cannot be read.
    """
    table = node.table(family, TABLE) if TABLE in node.table_names() else None
    if table is None and not node.is_live:
        node.tools(family)
    return AllRules(read_node_rules(node, family, node_addresses), table)
