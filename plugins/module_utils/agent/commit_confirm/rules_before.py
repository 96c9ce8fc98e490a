# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells from the snapshot of a run which modules had rules before it, whoever had written them."""

from __future__ import annotations

from collections.abc import Mapping

from ...kube_proxy.iptables.chain_names import FIREWALL, MARK_DROP, MARK_MASQ, POSTROUTING
from ...netfilter.errors import NetfilterError
from ...netfilter.model import Tables
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import PREFIXES
from ...reconcile.owner import SERVICE_MODULE
from ..last_applied import MODULE_ORDER
from .own_parts import parts_in
from .owned import OwnedState
from .parts import PART_OWNERS, parse_parts
from .snapshot import Snapshot

#: A kubelet or a CNI plugin can fill these chains on a node that has no rules for Services.
_OF_ANY_NODE = (FIREWALL, MARK_DROP, MARK_MASQ, POSTROUTING)


def modules_with_rules(snapshot: Snapshot) -> list[str] | None:
    """Return the modules with a rule in one of their chains; None if the snapshot lacks the tables of nftables."""
    if not (snapshot.tables and snapshot.parts and snapshot.own_tables):
        return None
    try:
        parts = parse_parts(snapshot.parts)
        with_own_part = [module for module in PREFIXES if any(parts_in(snapshot.own_tables, module).values())]
    except NetfilterError:
        return None
    return [module for module in MODULE_ORDER
            if module in with_own_part or _is_in_iptables(snapshot, module) or _is_in_nftables(snapshot, parts, module)]


def has_rules_of(module: str, family: str, tables: Tables) -> bool:
    """Return whether one of a module's chains has a rule in these tables of iptables."""
    return any(rules and name not in _OF_ANY_NODE for chains in OwnedState(family, [module]).chains(tables).values()
               for name, rules in chains.items())


def _is_in_iptables(snapshot: Snapshot, module: str) -> bool:
    return any(has_rules_of(module, family, tables)
               for family, saved in snapshot.families.items() for tables in saved.tables.values())


def _is_in_nftables(snapshot: Snapshot, parts: Mapping[str, NftTable], module: str) -> bool:
    if module == SERVICE_MODULE:
        return any(snapshot.tables.values())
    return module in PART_OWNERS and any(
        table.chains[name].rules for family, table in parts.items()
        for name in PART_OWNERS[module](family).owned_chains if name in table.chains)
