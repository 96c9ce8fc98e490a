# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The dataplane of a module that owns a part of an nftables table in each address family."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ...finding import Message
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.nft_chains import read_chains
from ...netfilter.kernel.programs import OtherProgram
from ...netfilter.nftables.listing import table_text
from ...netfilter.nftables.model import NFT_FAMILIES, NftTable
from ...netfilter.nftables.owned_part import owned_part
from ...netfilter.nftables.part import DesiredPart
from ...netfilter.nftables.part_plan import PartPlan, plan_part
from ...netfilter.nftables.shared_chains import is_jump, is_own
from ...node_state.from_kernel import KernelState
from ...trace.compare.address_names import AddressName
from ...trace.evaluate.rule_set import RuleSet
from ..context import RunContext
from ..dataplane import Dataplane
from ..set_repair import SetOrigin
from .apply import SharedTableTool
from .plan import SharedTablePlan


class SharedTableDataplane(NamedTuple):
    """One module's part of a table: what it should be, and how it relates to other software and connections."""

    table: str
    #: Return the desired state of a family.
    desired: Callable[[str], DesiredPart]
    #: Return the absent state of a family.
    absent: Callable[[str], DesiredPart]
    #: Find other software on this node that manages the same rules. The run refuses to write beside it.
    other_programs: Callable[[], Sequence[OtherProgram]]
    #: Warnings for the user. Calls of ``desired`` may add some.
    warnings: Sequence[Message]
    #: Select the flows of a family that become stale, given the table before and after the run.
    stale_flows: Callable[[str, NftTable, NftTable], list[FlowSelector]] = lambda _family, _before, _after: []
    #: Return what users call the addresses in the rules before and after a change.
    address_names: Callable[[RuleSet, RuleSet], Sequence[AddressName]] = lambda _before, _after: ()
    #: iptables rules for the same purpose. They are removed when the desired state is complete.
    replaces: Dataplane | None = None
    #: Return who has created the current sets of a family. None if they are not repaired.
    set_origin: Callable[[str], SetOrigin] | None = None

    def render(self, families: Sequence[str]) -> dict[str, Any]:
        """Return the desired state as text: the table of a node that has nothing else."""
        return {family: self._texts(family, plan_part(None, self.desired(family), family).after) for family in families}

    def gather(self, context: RunContext) -> dict[str, Any]:
        """Return the owned part of the current tables as text."""
        return {family: self._texts(family, _without_foreign_rules(self._read(context, family), self.absent(family)))
                for family in context.families()}

    def plan(self, context: RunContext) -> SharedTablePlan:
        """Return the plan for ``state: present`` or ``absent``."""
        part_of = self.absent if context.options.state == "absent" else self.desired
        with context.timer.phase("render"):
            parts = {family: part_of(family) for family in context.families()}
        return self._plan(context, parts)

    def removal(self, context: RunContext) -> SharedTablePlan:
        """Return the plan that removes this module's part."""
        return self._plan(context, {family: self.absent(family) for family in context.families(absent=True)})

    def coverage(self, context: RunContext, family: str) -> tuple[int, int]:
        """Return how many desired chains and sets the node lacks, and how many it has."""
        part = self.desired(family)
        changed = plan_part(self._read(context, family), part, family).names
        lacking = sum(name in changed for name in (*part.chains, *part.sets))
        return lacking, len(part.chains) + len(part.sets) - lacking

    def with_family(self, family: str, other: SharedTableDataplane) -> Dataplane:
        """Return a copy that takes the desired state of one family from ``other``."""
        return self._replace(desired=lambda name: (other if name == family else self).desired(name))

    def _plan(self, context: RunContext, parts: Mapping[str, DesiredPart]) -> SharedTablePlan:
        tool = SharedTableTool(self.table, context.node.generation())
        plans = {family: plan for family, part in parts.items()
                 if (plan := self._plan_without_changes(context, family, part)) is not None}
        if not plans and self.table in context.node.table_names():
            context.read_ahead(self.table)
        for family, part in parts.items():
            if family not in plans:
                with context.timer.phase("read"):
                    table = self._read(context, family, needed=bool(part.chains or part.sets))
                with context.timer.phase("plan"):
                    plans[family] = plan_part(table, part, tool.label(family))
        return SharedTablePlan({family: plans[family] for family in parts}, tool, self, context)

    def _plan_without_changes(self, context: RunContext, family: str, part: DesiredPart) -> PartPlan | None:
        """Return the plan if the chains of a module without sets show that nothing changes. It has no others."""
        node = context.node
        if not isinstance(node, KernelState) or node.has_listed(family, self.table) or (
                part.sets or part.owned_sets or part.used_sets):
            return None
        if f"{NFT_FAMILIES[family]} {self.table}" not in node.all_tables():
            return None
        with context.timer.phase("read"):
            table = read_chains(NFT_FAMILIES[family], self.table,
                                {*part.chains, *part.owned_chains, *part.used_chains, *part.common_chains},
                                node.run_nft_list)
        with context.timer.phase("plan"):
            plan = plan_part(table, part, f"{family} {self.table}")
        return None if plan else plan

    def _read(self, context: RunContext, family: str, needed: bool = False) -> NftTable | None:
        """Return the table. Unless it is ``needed``, a node without that table needs no nft."""
        if not needed and self.table not in context.node.table_names():
            return None
        return context.node.table(family, self.table)

    def _texts(self, family: str, table: NftTable) -> dict[str, str]:
        return {self.table: table_text(NFT_FAMILIES[family], self.table, table)} if table.chains or table.sets else {}


def _without_foreign_rules(table: NftTable | None, absent: DesiredPart) -> NftTable:
    """Return the owned part. Of shared chains, it has only the rules of this module and the jumps that they need."""
    part = owned_part(table, absent)
    chains = {name: chain for name, chain in part.chains.items() if absent.owns_chain(name)}
    for shared in absent.shared_chains:
        chain = part.chains.get(shared.name)
        if chain and (rules := [rule for rule in chain.rules if is_own(rule, shared)]):
            chains[shared.name] = chain._replace(rules=rules)
            for jump in shared.jumps:
                if base := part.chains.get(jump.parent):
                    chains[jump.parent] = base._replace(rules=[rule for rule in base.rules if is_jump(rule, jump)])
    return part._replace(chains=chains)
