# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The plan of a run that changes a module's part of a shared table in each address family."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.nftables.model import EMPTY_TABLE, NFT_FAMILIES, NftChain, NftTable
from ...netfilter.nftables.part import DesiredPart
from ...netfilter.nftables.part_plan import PartPlan
from ...netfilter.nftables.shared_chains import is_jump, is_own
from ...netfilter.nftables.spelling import plain_rules
from ...netfilter.nftables.summary import count_table_changes, hash_tables, owned_changes, table_diff
from ...netfilter.undo import Undo
from ...node_state.from_kernel import KernelState
from ...trace.compare.traffic import RulesChange
from ..context import RunContext
from ..dataplane import PlanSummary, Summarized
from ..differences import Differences, summarize_kinds
from ..iptables.markers import CONTENTS, HAS_CONTENT, HAS_RULE, NFTABLES, digest_of
from ..node_rules import for_trace, read_node_rules
from ..set_repair import SetRepair
from .apply import Plans, SharedTableTool

if TYPE_CHECKING:
    from .dataplane import SharedTableDataplane

#: It translates connections to services before the rules of a shared table see them.
_PROXY_TABLE = "kube-proxy"


class SharedTablePlan:
    """Implements :class:`DataplanePlan`."""

    name = "nftables"
    shares_table = True

    def __init__(self, parts: Mapping[str, PartPlan], tool: SharedTableTool, dataplane: SharedTableDataplane,
                 context: RunContext) -> None:
        #: The plan for each family. One without changes may know only the chains of this module.
        self.parts, self.table_name = parts, tool.name
        self._tool, self._dataplane, self._context = tool, dataplane, context
        context.warnings += [warning for plan in parts.values() for warning in plan.warnings]
        self._repair = SetRepair(tool.name, {family: plan.changes for family, plan in parts.items()},
                                 {family: plan.part.owns_set for family, plan in parts.items()}, dataplane.set_origin,
                                 context)

    def __bool__(self) -> bool:
        return any(self.parts.values()) or bool(self._repair)

    def summary(self) -> PlanSummary:
        """Return what the plan changes."""
        return PlanSummary(bool(self), (), count_table_changes(plan.changes for plan in self.parts.values()),
                           _hash(self.parts))

    def stale_flows(self) -> list[FlowSelector]:
        """Return the flows that are stale when the node has its desired state."""
        return [selector for family, plan in self.parts.items()
                for selector in self._dataplane.stale_flows(family, plan.before, plan.after)]

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        entries = [entry for family, plan in self.parts.items() for entry in table_diff(
            plan.changes, self._tool.label(family), self.service_of, self._context.options.diff_limit)]
        return [*entries, *self._repair.diff()]

    def differences(self) -> Differences:
        """Return the changes by name, as in the module's result."""
        changes = [(change.owner, change.removed, change.added) for plan in self.parts.values()
                   for change in owned_changes(plan.changes, self.service_of)]
        return summarize_kinds([*changes, *self._repair.changes()])

    def service_of(self, rule: str) -> str:
        """Return an empty text: no rule of a shared table belongs to a service."""
        return ""

    def changed_services(self) -> list[str]:
        """Return no service."""
        return []

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family that changes, before and after the run."""
        for family, plan in self.parts.items():
            if plan:
                rules = read_node_rules(self._context.node, family)
                yield self.rules_around(RulesChange(rules, rules))

    def rules_in(self, chain: str) -> Iterator[tuple[Sequence[str], Sequence[str]]]:
        """Yield the rules of a chain before and after the run, for each table."""
        for plan in self.parts.values():
            yield plan.before.chains.get(chain, NftChain()).rules, plan.after.chains.get(chain, NftChain()).rules

    def rules_around(self, change: RulesChange) -> RulesChange:
        """Return the rules before and after a run that also carries out this plan."""
        node, family = self._context.node, change.before.family
        if family not in self.parts:
            return change
        proxy = node.table(family, _PROXY_TABLE) if _PROXY_TABLE in node.table_names() else None
        others = {_PROXY_TABLE: proxy.without_clients()} if proxy else {}
        plan = self.parts[family]
        tables = (plan.before, plan.after) if plan else 2 * (node.table(family, self._tool.name) or EMPTY_TABLE,)
        before, after = (rules.with_tables({**rules.tables, **others, self._tool.name: for_trace(table)})
                         for rules, table in zip((change.before, change.after), tables))
        return change._replace(before=before, after=after, addresses=change.addresses._replace(
            names=self._dataplane.address_names(before, after)))

    def markers(self) -> dict[str, Any]:
        """Return the chains with rules of this module and their contents, and whether each set has elements."""
        chains, sets, contents = [], [], []
        for family, plan in self.parts.items():
            place = NFT_FAMILIES[family], self._tool.name
            with_rules = plan.part._replace(shared_chains=tuple(
                shared for shared in plan.part.shared_chains if shared.rules))
            chains += [[*place, name] for name, chain in plan.part.chains.items() if chain.rules]
            chains += [[*place, name] for name in with_rules.common_chains]
            sets += [[*place, name, bool(content.elements)] for name, content in plan.part.sets.items()]
            contents += [[place[0], NFTABLES, place[1], *marker] for marker in _contents(with_rules, plan.after)]
        return {"nftables": chains, "nftables_sets": sets, CONTENTS: contents}

    def identity(self) -> dict[str, Any] | None:
        """Return None: the results of modules with a shared table are not cached."""
        return None

    def hand_over(self, node: KernelState) -> None:
        """Tell nothing: other programs change a shared table all the time, so the next run reads it."""

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write all families in one transaction and verify them. Return the result of ``summarize``."""
        if any(self.parts.values()):
            self._write(undos)
        if self._repair:
            with self._context.timer.phase("apply"):
                self._repair.apply(self._tool.nft)
        return summarize()

    def _write(self, undos: list[Undo]) -> None:
        tool, options, timer = self._tool, self._context.options, self._context.timer

        def before_write(plans: Plans) -> None:
            is_new = plans is not self.parts and any(plans.values())
            if options.plan_check and is_new and _hash(plans) != _hash(self.parts):
                raise NetfilterError(f"{options.plan_check}: another program has changed table {tool.name} since the "
                                     "plan was made. Plan again and review the difference")
            undos.append(Undo(", ".join(tool.label(family) for family, plan in plans.items() if plan),
                              partial(tool.undo, plans)))

        with timer.phase("apply"):
            written = tool.write(self.parts, before_write, self._context.warn_instead_of_refusing())
        if options.verify:
            with timer.phase("verify"):
                self._context.warnings += tool.verify({family: plan or written[family]
                                                       for family, plan in self.parts.items()})


def _contents(part: DesiredPart, table: NftTable) -> Iterator[list[str]]:
    """Yield chain, kind and value of each marker. In a chain with foreign rules, only the module's own ones count."""
    def rules_of(chain: str) -> Sequence[str]:
        return table.chains.get(chain, NftChain()).rules

    for name in part.chains:
        yield [name, HAS_CONTENT, digest_of(plain_rules(rules_of(name)))]
    for shared in part.shared_chains:
        own = {shared.name: [rule for rule in rules_of(shared.name) if is_own(rule, shared)],
               **{jump.parent: [rule for rule in rules_of(jump.parent) if is_jump(rule, jump)]
                  for jump in shared.jumps}}
        yield from ([name, HAS_RULE, rule] for name, rules in own.items() for rule in plain_rules(rules))


def _hash(plans: Plans) -> str:
    return hash_tables((family, plan.changes) for family, plan in plans.items())
