# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The dataplane of one module's part in the collection's own table, together with the addresses that it announces."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from ...announcements.noted_addresses import note_addresses, noted_addresses
from ...announcements.plan import AnnouncementPlan
from ...finding import Message
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.kernel.conntrack import FlowSelector, wrong_sources
from ...netfilter.kernel.nft import Nft
from ...netfilter.kernel.programs import OtherProgram
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.listing import table_text
from ...netfilter.nftables.model import EMPTY_TABLE, NFT_FAMILIES, NftTable
from ...netfilter.nftables.own_table import (
    EGRESS_MODULE,
    FLOATING_IP_MODULE,
    INGRESS_MODULE,
    TABLE,
    announced_in,
    part_of,
    with_filter_nodes,
    with_part,
)
from ...netfilter.nftables.plan import TablePlan
from ...netfilter.nftables.summary import hash_tables
from ...netfilter.source_flows import SourceChange, entry_chains
from ...netfilter.undo import Undo
from ...node_state.from_kernel import KernelState
from ...node_state.state import NodeState
from ...trace.compare.address_names import AddressName
from ...trace.compare.traffic import RulesChange
from ...trace.evaluate.rule_set import RuleSet
from ..context import RunContext
from ..dataplane import Dataplane, PlanSummary, Summarized
from ..differences import ANNOUNCEMENT, Differences, summarize_kinds
from ..nftables.apply import TableTool
from ..nftables.dataplane import NftablesDataplane
from ..nftables.left_tables import LeftTables
from ..nftables.plan import NftablesPlan, TableState
from ..node_rules import read_node_rules, with_own_table

_AddressNames = Callable[[RuleSet, RuleSet], Sequence[AddressName]]


class _PartTool(TableTool):
    """The table for one module. The service for pods can write the part of another module at the same time."""

    def __init__(self, nft: Nft, family: str, module: str, generation: int | None) -> None:
        super().__init__(nft, family, TABLE, _may_stay, generation)
        self._module = module

    def plan(self, current: NftTable | None, desired: NftTable | None) -> TablePlan:
        """Return what gives the module its part of a desired table. All other parts stay as they are."""
        return super().plan(current, with_part(current, self._module, part_of(desired, self._module)))


@dataclass(frozen=True)
class OwnTableDataplane:
    """Implements :class:`Dataplane`. A node needs nft only if it has the table, or gets it."""

    module: str
    #: Return the module's desired part in a family; None if it has no rules there.
    desired: Callable[[str], NftTable | None]
    warnings: Sequence[Message] = ()
    #: Select the flows of a family that become stale when the current table changes to the desired one.
    stale_flows: Callable[[str, NftTable | None, NftTable | None], list[FlowSelector]] = lambda *_arguments: []
    #: Nothing changes in other families.
    families: Collection[str] = FAMILIES
    #: Return what users call the addresses in the rules before and after a change.
    address_names: _AddressNames = lambda _before, _after: ()
    #: No other program writes this table.
    other_programs: Callable[[], Sequence[OtherProgram]] = tuple
    replaces: Dataplane | None = None
    #: Whether the UDP flows that get another source are deleted.
    corrects_sources: bool = True
    #: In a check of ``ingress_filter``: the addresses that count as missing in its set of nodes.
    unseen_nodes: Collection[str] = ()
    #: The module's input, for the review of its plans.
    made_of: Any = None

    def render(self, families: Sequence[str]) -> dict[str, Any]:
        """Return the desired state as text."""
        return {family: _texts(family, self.desired(family) if family in self.families else None)
                for family in families}

    def gather(self, context: RunContext) -> dict[str, Any]:
        """Return the module's current part as text."""
        return {family: _texts(family, part_of(context.node.own_table(family), self.module))
                for family in context.families()}

    def plan(self, context: RunContext) -> OwnTablePlan:
        """Return the plan for ``state: present`` or ``absent``."""
        return self.removal(context) if context.options.state == "absent" else self._plan(context, self.desired)

    def removal(self, context: RunContext) -> OwnTablePlan:
        """Return the plan that removes the module's part."""
        return self._plan(context, lambda _family: None)

    def coverage(self, context: RunContext, family: str) -> tuple[int, int]:
        """Return how many desired chains and elements the node lacks, and how many it has."""
        return self._whole_table().coverage(context, family)

    def with_family(self, family: str, other: OwnTableDataplane) -> Dataplane:
        """Return a copy that takes the desired state of one family from ``other``."""
        return replace(self, desired=lambda name: (other if name == family else self).desired(name))

    def _plan(self, context: RunContext, desired: Callable[[str], NftTable | None]) -> OwnTablePlan:
        node = context.node
        nft = node.new_nft()
        with context.timer.phase("render"):
            parts = {family: desired(family) for family in context.families() if family in self.families}
        states = []
        with context.timer.phase("read"):
            for family, part in parts.items():
                # To list a table shows before any write that nft is missing.
                current = node.table(family, TABLE) if part else node.own_table(family)
                if current and self.unseen_nodes:
                    current = with_filter_nodes(current, (), self.unseen_nodes)
                states.append(TableState(_PartTool(nft, family, self.module, node.generation()), current,
                                         with_part(current, self.module, part)))
        return OwnTablePlan(self.module, states, self._whole_table(), context, self.address_names, self.made_of)

    def _whole_table(self) -> NftablesDataplane:
        return NftablesDataplane(TABLE, lambda family, _current: self.desired(family) or EMPTY_TABLE, _may_stay,
                                 lambda _text: "", self.other_programs, self.warnings, self._all_stale_flows)

    def _all_stale_flows(self, family: str, before: NftTable | None, after: NftTable | None) -> list[FlowSelector]:
        selectors = self.stale_flows(family, before, after)
        written = tuple(rule for chain in entry_chains(part_of(after, self.module)) for rule in chain)
        change = SourceChange(entry_chains(before), entry_chains(after), written)
        if self.corrects_sources and (written or change.before != change.after):
            return [*selectors, wrong_sources(family, f"pods of {self.module}", change)]
        return selectors


class OwnTablePlan(NftablesPlan):
    """Implements :class:`DataplanePlan`. The node answers for an address only while it has the rules for it."""

    def __init__(self, module: str, states: Sequence[TableState], dataplane: NftablesDataplane,
                 context: RunContext, address_names: _AddressNames, made_of: Any = None) -> None:
        super().__init__(states, dataplane, context)
        self.module, self._address_names, self.made_of = module, address_names, made_of
        self.announcements = AnnouncementPlan(
            context.node, self._announced(module, is_after=True), list(self.tables), context.warn_instead_of_refusing(),
            context.giving_way, self._may_end(context.node))

    def _announced(self, module: str, is_after: bool) -> list[str]:
        return [address for plan in self.tables.values()
                for address in announced_in(part_of(plan.after if is_after else plan.before, module))]

    def _may_end(self, node: NodeState) -> Callable[[str], bool]:
        """Return the test for the module's own announcements. Those of which nothing is known are floating IPs."""
        if self.module == INGRESS_MODULE:
            return lambda _address: False
        of_egress = {*self._announced(EGRESS_MODULE, is_after=False),
                     *(noted_addresses(EGRESS_MODULE) if node.is_live else ())}
        if self.module == EGRESS_MODULE:
            return of_egress.difference(self._announced(FLOATING_IP_MODULE, is_after=False)).__contains__
        return lambda address: address not in of_egress

    def __bool__(self) -> bool:
        return super().__bool__() or bool(self.announcements)

    def summary(self) -> PlanSummary:
        """Return what the plan changes. Its hash is the same before and after the other module has written."""
        rules = hash_tables((family, plan._replace(before=part_of(plan.before, self.module),
                                                   after=part_of(plan.after, self.module)))
                            for family, plan in self.tables.items())
        sha256 = hashlib.sha256(f"{rules} {self.announcements.identity}".encode()).hexdigest()
        return super().summary()._replace(sha256=sha256 if self else "")

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [*super().diff(), *self.announcements.diff()]

    def differences(self) -> Differences:
        """Return the changes by name, as in the module's result."""
        announcements = summarize_kinds((ANNOUNCEMENT + address, verb == "withdraw", verb != "withdraw")
                                        for verb, address in self.announcements.identity)
        return super().differences().joined(announcements) if super().__bool__() else announcements

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family that changes, before and after the run. See ``RuleSet.filter``."""
        for family, plan in self.tables.items():
            if plan and self.module != INGRESS_MODULE:
                rules = read_node_rules(self._node, family)
                yield self.rules_around(RulesChange(rules, rules))

    def rules_around(self, change: RulesChange) -> RulesChange:
        """Return the rules before and after a run that also carries out this plan."""
        plan = self.tables.get(change.before.family)
        if plan is None or not (plan.before or plan.after):
            return change
        before, after = with_own_table(change.before, plan.before), with_own_table(change.after, plan.after)
        if self.module == INGRESS_MODULE:
            after = after.with_filter(part_of(plan.after, INGRESS_MODULE))
        names = self._address_names(change.before, after) if plan else change.addresses.names
        return change._replace(before=before, after=after, addresses=change.addresses._replace(names=names))

    def markers(self) -> dict[str, Any]:
        """Return the module's chains and sets, and its announcements."""
        parts = {NFT_FAMILIES[family]: part for family, plan in self.tables.items()
                 if (part := part_of(plan.after, self.module))}
        return {"nftables": [[family, TABLE, name] for family, part in parts.items() for name in part.chains],
                "nftables_sets": [[family, TABLE, name, True] for family, part in parts.items() for name in part.sets],
                **self.announcements.markers()}

    def hand_over(self, node: KernelState) -> None:
        """Do nothing, because the other module can write the table before the next run."""

    def watch_tables(self, left: LeftTables) -> None:
        """Do nothing, for the same reason."""

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write the tables and the announcements. Return the result of ``summarize``."""
        self.announcements.withdraw(undos)
        result = super().apply(summarize, undos)
        undos.append(Undo(TABLE, partial(self._note_addresses, self._announced(self.module, is_after=False))))
        self._note_addresses(self.announcements.addresses)
        self.announcements.announce(undos)
        return result

    def _note_addresses(self, addresses: Sequence[str], _notes: Sequence[str] = ()) -> list[str]:
        note_addresses(self.module, addresses, self.tables.keys())
        return []


def _may_stay(_chain: str) -> bool:
    return False


def _texts(family: str, part: NftTable | None) -> dict[str, str]:
    return {} if part is None else {TABLE: table_text(NFT_FAMILIES[family], TABLE, part)}
