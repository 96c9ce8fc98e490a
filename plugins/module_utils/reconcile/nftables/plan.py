# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The plan of a run that changes one nftables table in each address family."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from ...netfilter.diff_entry import DiffEntry
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.fingerprint import current_generation, nft_identity
from ...netfilter.nftables.model import EMPTY_TABLE, NFT_FAMILIES, NftChain, NftTable
from ...netfilter.nftables.summary import count_table_changes, hash_tables, owned_changes, table_diff
from ...netfilter.undo import Undo
from ...node_state.from_kernel import KernelState
from ...trace.compare.nftables_changes import changed_part
from ...trace.compare.traffic import RulesChange
from ..context import RunContext
from ..dataplane import PlanSummary, Summarized
from ..differences import Differences, summarize_kinds
from ..node_rules import read_node_rules
from ..set_repair import SetRepair
from .apply import TableTool
from .left_tables import LeftTables

if TYPE_CHECKING:
    from .dataplane import NftablesDataplane


class TableState(NamedTuple):
    """Current and desired state of the table in one address family. None: it does not exist."""

    tool: TableTool
    current: NftTable | None
    desired: NftTable | None


class NftablesPlan:
    """Implements :class:`DataplanePlan`."""

    name = "nftables"
    shares_table = False

    def __init__(self, states: Sequence[TableState], dataplane: NftablesDataplane, context: RunContext) -> None:
        self._dataplane = dataplane
        self._node, self._options, self._timer = context.node, context.options, context.timer
        self._states, self.table_name = states, dataplane.table
        with self._timer.phase("plan"):
            self._plans = [(one.tool, one.tool.plan(one.current, one.desired)) for one in states]
        #: The plan for each family.
        self.tables = {tool.family: plan for tool, plan in self._plans}
        self._repair = SetRepair(dataplane.table, self.tables, None, dataplane.set_origin, context)
        self._warn = context.warn_instead_of_refusing()

    def __bool__(self) -> bool:
        return any(plan for _tool, plan in self._plans) or bool(self._repair)

    def summary(self) -> PlanSummary:
        """Return what the plan changes."""
        return PlanSummary(bool(self), (), count_table_changes(plan for _tool, plan in self._plans),
                           hash_tables((tool.family, plan) for tool, plan in self._plans))

    def stale_flows(self) -> list[FlowSelector]:
        """Return the flows that are stale when the node has its desired state."""
        return [selector for one in self._states
                for selector in self._dataplane.stale_flows(one.tool.family, one.current, one.desired)]

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [entry for tool, plan in self._plans for entry in table_diff(
            plan, tool.label, self._dataplane.owner_of, self._options.diff_limit)] + self._repair.diff()

    def differences(self) -> Differences:
        """Return the changes by name, as in the module's result."""
        changes = [(change.owner, change.removed, change.added) for _tool, plan in self._plans
                   for change in owned_changes(plan, self._dataplane.owner_of)]
        kinds = summarize_kinds([*changes, *self._repair.changes()])
        return self._dataplane.explain(kinds, self.tables) if changes or not self._repair else kinds

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""
        return self._dataplane.owner_of(rule)

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family that changes, before and after the run. Those of iptables apply, too."""
        for tool, plan in self._plans:
            if plan:
                rules = read_node_rules(self._node, tool.family, self._dataplane.node_addresses)
                yield self._with_tables(RulesChange(rules, rules), *changed_part(plan, rules.local))

    def rules_in(self, chain: str) -> Iterator[tuple[Sequence[str], Sequence[str]]]:
        """Yield the rules of a chain before and after the run, for each table."""
        for state in self._states:
            before, after = state.current or EMPTY_TABLE, state.desired or EMPTY_TABLE
            yield before.chains.get(chain, NftChain()).rules, after.chains.get(chain, NftChain()).rules

    def rules_around(self, change: RulesChange) -> RulesChange:
        """Return the rules before and after a run that also carries out this plan."""
        for one in self._states:
            if one.tool.family == change.before.family:
                change = self._with_tables(change, one.current or EMPTY_TABLE, one.desired or EMPTY_TABLE)
        return change

    def _with_tables(self, change: RulesChange, before: NftTable, after: NftTable) -> RulesChange:
        old, new = (rules.with_tables({**rules.tables, self._states[0].tool.name: table.without_clients()})
                    for rules, table in ((change.before, before), (change.after, after)))
        addresses = self._dataplane.addresses(change.before.family, (before, after))
        return RulesChange(old, new, (), addresses._replace(claims=self._dataplane.claims or change.addresses.claims))

    def markers(self) -> dict[str, Any]:
        """Return family, table and name of the base chains."""
        return {"nftables": [[NFT_FAMILIES[one.tool.family], one.tool.name, name] for one in self._states if one.desired
                             for name, chain in one.desired.chains.items()
                             if any("hook" in line for line in chain.declaration)
                             and name not in one.desired.optional_chains]}

    def changed_services(self) -> list[str]:
        """Return the service ports whose chains change."""
        names = dict.fromkeys(self._dataplane.owner_of(one.name) for _tool, plan in self._plans for one in plan.chains)
        return [name for name in names if name]

    def identity(self) -> dict[str, Any] | None:
        """Return the identity of the state of nftables, so that its tables need not be read."""
        identity = nft_identity(self._generation())
        return {"nftables": identity} if identity else None

    def hand_over(self, node: KernelState) -> None:
        """Tell the state of the next run which tables this one has left."""
        generation = self._generation()
        if generation is not None:
            for one in self._states:
                node.assume_table(one.tool.family, one.tool.name, one.desired, generation)

    def watch_tables(self, left: LeftTables) -> None:
        """Start to watch the tables that this run has left."""
        generation = self._generation()
        if generation is not None:
            left.watch([(one.tool.family, one.tool.name, one.desired) for one in self._states], generation)

    def _generation(self) -> int | None:
        """Return the generation of nftables; None if the next run must read the tables again."""
        if self._repair.has_failed:
            return None
        generation = current_generation()
        return generation if all(one.tool.is_untouched(generation) for one in self._states) else None

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write each table in one transaction and verify it. Return the result of ``summarize``."""
        plans = [(tool, plan) for tool, plan in self._plans if plan]
        with self._timer.phase("apply"):
            for tool, plan in plans:
                undos.append(Undo(tool.label, partial(tool.restore, plan.before)))
                tool.write(plan, self._options.plan_check, self._warn)
        if self._options.verify:
            with self._timer.phase("verify"):
                for tool, plan in plans:
                    tool.verify(plan.after)
        result = summarize()
        for tool, plan in plans:
            tool.delete_unused_chains(plan)
        if self._repair:
            with self._timer.phase("apply"):
                self._repair.apply(self._states[0].tool.nft)
        return result
