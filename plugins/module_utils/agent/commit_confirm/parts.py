# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The parts of the tables ``calico`` that the modules own, as part of a snapshot and of a rollback."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from ...felix import names
from ...felix.floating_ips.chains import stale_flows_between
from ...felix.masquerade.flows import in_nftables, pool_flows
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.model import FAMILIES, SharedChain
from ...netfilter.nftables.listing import parse_table, table_text
from ...netfilter.nftables.model import EMPTY_TABLE, NFT_FAMILIES, NftChain, NftTable
from ...netfilter.nftables.owned_part import owned_part, part_to_restore
from ...netfilter.nftables.part import DesiredPart
from ...netfilter.nftables.part_plan import PartPlan, plan_part
from ...netfilter.nftables.summary import table_diff
from ...node_state.state import NodeState
from ...reconcile.shared_table.apply import SharedTableTool
from ..modules import MODULES

#: The modules that own a part.
PART_OWNERS = {name: module.absent_part for name, module in MODULES.items() if module.absent_part}

_FIP_DNAT = names.nft_chain("nat", names.FIP_DNAT)
_SET_ENDPOINT_MARK = names.nft_chain("filter", names.SET_ENDPOINT_MARK)
_references = re.compile(r"(?:\b(?:jump|goto) |@)([^\s,]+)").findall


class PartStep(NamedTuple):
    """The rollback of some modules' parts in all families, in one transaction. False if nothing differs."""

    tool: SharedTableTool
    modules: Collection[str]
    #: What must be written, by family.
    plans: Mapping[str, PartPlan]
    #: Flows that will be stale.
    stale_flows: list[FlowSelector]
    #: The labels of the steps that restore what replaces the rules which this one removes.
    needs: Collection[str] = ()

    def __bool__(self) -> bool:
        return any(self.plans.values())

    @property
    def label(self) -> str:
        """Return the table."""
        return f"table {names.TABLE}"

    def names(self) -> list[str]:
        """Return what the step changes."""
        return [self.tool.label(family) for family, plan in self.plans.items() if plan]

    def diff(self, limit: int) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [entry for family, plan in self.plans.items()
                for entry in table_diff(plan.changes, self.tool.label(family), lambda _text: "", limit)]

    def carry_out(self, notes: list[str]) -> list[str]:
        """Read the tables again, and restore the parts. Return what differed. Raises ``NetfilterError``."""
        return self.tool.restore({family: plan.part for family, plan in self.plans.items()}, notes)

    def describe_remaining(self) -> str:
        """Return what still differs after a failure."""
        return ", ".join(self.names())


def read_parts(node: NodeState) -> dict[str, str | None]:
    """Return the text of the parts of all modules by family, None if the table does not exist.

    Empty if nft is missing or cannot read a table that Felix has written. Then no module may change the tables.
    """
    try:
        tables = {family: _read_table(node, family) for family in FAMILIES}
    except NetfilterError:
        return {}
    return {family: None if table is None else table_text(
        NFT_FAMILIES[family], names.TABLE, owned_part(table, _ownership(family, PART_OWNERS)))
        for family, table in tables.items()}


def parse_parts(texts: Mapping[str, str | None]) -> dict[str, NftTable]:
    """Return the parts in the result of :func:`read_parts`. Raises ``NetfilterError`` if a text is incomplete."""
    return {family: EMPTY_TABLE if text is None else parse_table(text) for family, text in texts.items()}


def floating_ip_rules(table: NftTable | None) -> Sequence[str]:
    """Return the rules that lead floating IPs to their pods."""
    return (table or EMPTY_TABLE).chains.get(_FIP_DNAT, NftChain()).rules


def plan_parts(node: NodeState, saved: Mapping[str, NftTable], modules: Collection[str],
               iptables_floating_ips: Mapping[str, Sequence[str]]) -> PartStep:
    """Return the step that restores the parts of these modules.

    ``iptables_floating_ips``: the snapshot's rules for floating IPs in iptables, by family. Their flows stay.
    """
    tool = SharedTableTool(names.TABLE)
    plans, stale = {}, []
    for family, before in saved.items() if modules else ():
        now = _read_table(node, family)
        part = _without_felix_content(part_to_restore(before, _ownership(family, modules)), now or EMPTY_TABLE, family)
        plan = plans[family] = plan_part(now, part, tool.label(family))
        restored = [*floating_ip_rules(plan.after), *iptables_floating_ips.get(family, ())]
        stale += stale_flows_between(floating_ip_rules(now), restored, family)
        if "calico_masq" in modules:
            stale += pool_flows(node, family, in_nftables(plan.before), in_nftables(plan.after))
    return PartStep(tool, modules, plans, stale)


def _read_table(node: NodeState, family: str) -> NftTable | None:
    """Return the table. A node without it needs no nft."""
    return node.table(family, names.TABLE) if f"{NFT_FAMILIES[family]} {names.TABLE}" in node.all_tables() else None


def _ownership(family: str, modules: Collection[str]) -> DesiredPart:
    """Return the absent state of several modules together."""
    parts = [PART_OWNERS[name](family) for name in modules]
    shared_chains: dict[str, SharedChain] = {}
    for shared in (shared for part in parts for shared in part.shared_chains):
        ranks = shared_chains.get(shared.name, shared).own_ranks
        shared_chains[shared.name] = shared._replace(own_ranks=shared.own_ranks | ranks)
    return DesiredPart(owned_chains=frozenset(name for part in parts for name in part.owned_chains),
                       owned_sets=frozenset(name for part in parts for name in part.owned_sets),
                       shared_chains=tuple(shared_chains.values()),
                       base_chains={name: text for part in parts for name, text in part.base_chains.items()})


def _without_felix_content(part: DesiredPart, now: NftTable, family: str) -> DesiredPart:
    """Leave the chain and the set as they are whose content Felix changes with each pod or node."""
    chains, sets = dict(part.chains), dict(part.sets)
    if _SET_ENDPOINT_MARK in chains:
        # The chains of single pods may be gone. Felix restores them, and the rules that lead there.
        rules = [rule for rule in chains.pop(_SET_ENDPOINT_MARK).rules
                 if all(name in now.chains or name in now.sets for name in _references(rule))]
        part = part._replace(chains=chains, used_chains={_SET_ENDPOINT_MARK: NftChain((), rules)})
    # Felix also creates the set of all hosts for tunnels. It is ours if an owned chain refers to it.
    all_hosts = names.set_name(family, names.ALL_HOSTS)
    owned = [*chains.values(), *(chain for name, chain in now.chains.items() if part.owns_chain(name))]
    if any(all_hosts in _references(rule) for chain in owned for rule in chain.rules):
        return part
    used_sets = {all_hosts: sets.pop(all_hosts)} if all_hosts in sets else {}
    return part._replace(sets=sets, used_sets=used_sets, owned_sets=part.owned_sets - {all_hosts})
