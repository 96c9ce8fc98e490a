# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the saved rules of two nodes, or of a node at two times, by their effect on traffic."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..felix.address_names import address_names
from ..kube_proxy.iptables.chain_names import port_name_in
from ..kube_proxy.nftables.current import known_addresses
from ..kube_proxy.nftables.names import TABLE, service_in
from ..netfilter.errors import BackendError
from ..netfilter.model import FAMILIES, IPV4
from ..netfilter.nftables.model import NftTable
from ..node_state.from_files import SavedState
from ..reconcile.all_rules import read_all_rules
from ..trace.compare.row_fields import traffic_of
from ..trace.compare.traffic import RulesChange
from ..trace.evaluate.rule_set import RuleSet
from ..trace.parse.from_iptables import ipsets_in


def compare_saves(before: str, after: str, node_addresses: Sequence[str] = ()) -> dict[str, Any]:
    """Return what is different for new connections, as the field ``traffic`` of the modules, with ``warnings``.

    Arguments:
        before: path of the saved files without suffix, see ``node_state/from_files.py``
        after: the same for the other rules
        node_addresses: the addresses of the node; node ports are only found with them

    Raises ``NetfilterError`` if a file is missing or invalid. The files with IPv6 rules and ipsets may be missing.
    """
    changes = []
    nodes = SavedState(before), SavedState(after)
    for family in FAMILIES:
        try:
            old, new = (read_all_rules(node, family, node_addresses)[0] for node in nodes)
            tables = [table for table in (old.tables.get(TABLE), new.tables.get(TABLE)) if isinstance(table, NftTable)]
            addresses = known_addresses((), family, tables)._replace(names=address_names(old, new))
            changes.append(RulesChange(old, new, _changed_sets(old, new), addresses))
        except BackendError as error:
            if family == IPV4 or not error.missing:
                raise
    return {**traffic_of(changes, lambda rule: port_name_in(rule) or service_in(rule)),
            "warnings": [text for node in nodes for text in node.warnings]}


def _changed_sets(before: RuleSet, after: RuleSet) -> list[str]:
    """Return the names of the ipsets that rules use and that differ."""
    names = {name for rules in (before, after) for table in rules.iptables.values() for chain in table.chains.values()
             for rule in chain for name in ipsets_in(rule)}
    return [name for name in sorted(names) if before.find_set(name) != after.find_set(name)]
