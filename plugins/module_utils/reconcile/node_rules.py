# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads all rules of a node that a trace can evaluate, except those in tables of nftables."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import BackendError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import (
    merge_backends,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Tables
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses


def read_node_rules(node: NodeState, family: str, addresses: Iterable[str] = (),
                    native_tables: Collection[str] = ()) -> RuleSet:
    """Return the iptables rules of all programs; none on a node without iptables. Raises ``NetfilterError``.

    ``native_tables``: see ``merge_backends``.
    """
    try:
        tables: Tables = merge_backends(node.dumps(family), native_tables)
    except BackendError as error:
        if not error.missing:
            raise
        tables = {}
    return RuleSet(family, tables, Addresses.of_node(node, family, addresses), lambda name: node.all_sets().get(name))
