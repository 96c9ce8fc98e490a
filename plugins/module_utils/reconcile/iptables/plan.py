# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The plan of a run that changes iptables rules and ipsets."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from ...finding import Message
from ...netfilter.backend_names import LEGACY
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import SaveFormatError
from ...netfilter.kernel.backend import LEGACY_SUFFIX, CurrentRules
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.native_rules import has_placeholder
from ...netfilter.model import CurrentSet
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...netfilter.plan.client_blocks import bypass_warnings
from ...netfilter.plan.diff import rule_diffs, set_diffs
from ...netfilter.plan.sets import keep_referenced_sets, plan_sets, without_repairs
from ...netfilter.plan.summary import count_changes, count_members, own_hash, plan_hash
from ...netfilter.plan.tables import EMPTY_TABLE, plan_family
from ...netfilter.saved.native_tables import with_comments
from ...netfilter.undo import Undo
from ...node_state.from_kernel import KernelState
from ...node_state.state import NodeState
from ...trace.compare.traffic import RulesChange
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.host import Addresses
from ..context import RunContext
from ..dataplane import PlanSummary, Summarized
from ..differences import Differences
from ..node_rules import native_parts, nftables_tables, read_node_rules
from ..traffic import known_pods
from .apply import apply_all, write_filter_again
from .change import FamilyState, PlannedChange
from .markers import CONTENTS, HAS_CONTENT, calico_chains, digest_of, markers_of
from .write_back import FILTER, WRITTEN_BACK, may_be_written_back, outlast_syncs

if TYPE_CHECKING:
    from .dataplane import IptablesDataplane


class IptablesPlan:
    """Implements :class:`DataplanePlan`."""

    name = "iptables"
    shares_table = False

    def __init__(self, states: Sequence[FamilyState], dataplane: IptablesDataplane, context: RunContext) -> None:
        self._dataplane, self._warnings = dataplane, context.warnings
        self._node, self._options, self._timer = context.node, context.options, context.timer
        with self._timer.phase("plan"):
            #: The plan for each family.
            self.changes = [_plan(state, context.warnings) for state in states]
            self.changes = [self._with_placed_jumps(change, context) for change in self.changes]
            for change in () if self._options.is_audit or self._options.saves else self.changes:
                _check_readable(change, may_replace=context.applied_backends is not None)
            # This is for those who review a write. Audits and the node agent do not repeat it.
            if context.with_repairs and context.applied_backends is None:
                for state in states:
                    context.warnings += bypass_warnings(state.current.dump.tables, state.desired)
        #: The rules at the end of the run. None if they were not read completely.
        self.rules: Sequence[CurrentRules] | None = [one.state.current for one in self.changes]

    def _with_placed_jumps(self, change: PlannedChange, context: RunContext) -> PlannedChange:
        def rules_after() -> RuleSet:
            rules = read_node_rules(self._node, change.state.desired.family)
            whole = RulesChange(rules, rules)
            for plan in context.companion_plans:
                whole = plan.rules_around(whole)
            return self.rules_around(whole).after

        desired = self._dataplane.placed(change, rules_after)
        return change if desired is change.state.desired else _plan(change.state._replace(desired=desired), [])

    def __bool__(self) -> bool:
        return any(self.changes)

    def summary(self) -> PlanSummary:
        """Return what the plan changes."""
        plans = [change.plan for change in self.changes]
        parts = [(change.state.current.label, change.plan, without_repairs(change.sets)) for change in self.changes]
        return PlanSummary(
            bool(self), [note for plan in plans for note in plan.notes],
            {**count_changes(plans), "set_members": count_members([one for change in self.changes
                                                                   for one in change.sets])},
            plan_hash(parts), partial(own_hash, parts))

    def stale_flows(self) -> list[FlowSelector]:
        """Return the flows that are stale when the node has its desired state."""
        return [selector for change in self.changes
                for selector in self._dataplane.stale_flows(change.state.current.dump.tables, change.state.desired)]

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [entry for change in self.changes if change
                for entry in _diff(change, self._dataplane, self._options.diff_limit)]

    def differences(self) -> Differences:
        """Return the changes by name, as in the module's result."""
        return self._dataplane.differences(self.changes)

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""
        return self._dataplane.service_of(rule)

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family that changes, before and after the run."""
        for change in self.changes:
            if change:
                family = change.state.desired.family
                changed_sets = _sets_after(change)
                beside = nftables_tables(self._node, family, [*self._dataplane.nftables_tables, OWN_TABLE])
                before = RuleSet(family, {**change.state.current.dump.tables, **beside},
                                 Addresses.of_node(self._node, family, self._dataplane.node_addresses),
                                 _find_set(self._node, change, {}),
                                 native=native_parts(self._node, family, change.state.current.tool.backend))
                after = before.with_tables({**change.tables_after, **beside},
                                           _find_set(self._node, change, changed_sets) if changed_sets else None)
                yield RulesChange(before, after, changed_sets, known_pods(family, self._dataplane.pods)._replace(
                    names=self._dataplane.address_names(before, after), claims=self._dataplane.claims))

    def rules_in(self, chain: str) -> Iterator[tuple[Sequence[str], Sequence[str]]]:
        """Yield the rules of a chain before and after the run, for each table."""
        for change in self.changes:
            for name, after in change.tables_after.items():
                before = change.state.current.dump.tables.get(name)
                yield before.chains.get(chain, ()) if before else (), after.chains.get(chain, ())

    def rules_around(self, change: RulesChange) -> RulesChange:
        """Return the rules before and after a run that also carries out this plan."""
        after = dict(change.after.tables)
        sets: dict[str, CurrentSet | None] = {}
        for one in self.changes:
            if one.state.desired.family == change.after.family:
                suffix = LEGACY_SUFFIX if one.state.current.tool.backend == LEGACY else ""
                after.update({name + suffix if name + suffix in after else name: table
                              for name, table in one.tables_after.items()})
                sets.update(_sets_after(one))
        find_before = change.after.find_set
        rules = change.after.with_tables(
            after, (lambda name: sets[name] if name in sets else find_before(name)) if sets else None)
        names = self._dataplane.address_names(change.before, rules) or change.addresses.names
        pods = change.addresses.pods or known_pods(rules.family, self._dataplane.pods).pods
        claims = self._dataplane.claims or change.addresses.claims
        return RulesChange(change.before, rules, [*change.changed_sets, *sets],
                           change.addresses._replace(names=names, pods=pods, claims=claims))

    def markers(self) -> dict[str, Any]:
        """Return the marker rules, the contents of Calico's chains, and whether each set has members."""
        states = [one.state for one in self.changes]
        contents = [[change.state.desired.family, change.state.current.tool.backend, name, chain, HAS_CONTENT,
                     digest_of(change.tables_after[name].chains.get(chain, ()))]
                    for change in self.changes for name, table in change.state.desired.tables.items()
                    for chain in calico_chains(table)]
        return {**({CONTENTS: contents} if contents else {}),
                "rules": [[state.desired.family, state.current.tool.backend, name, *marker] for state in states
                          for name, table in state.desired.tables.items() for marker in markers_of(table)],
                "sets": {one.name: bool(one.members) for state in states for one in state.desired.sets}}

    def changed_services(self) -> list[str]:
        """Return the service ports whose chains change."""
        return list(dict.fromkeys(write.chain.title.partition(" ")[0] for change in self.changes
                                  for table in change.plan.tables for write in table.writes if write.chain.title))

    def identity(self) -> dict[str, Any] | None:
        """Return the digests of the rules. Sets have none."""
        if self.rules is None or any(one.state.set_names for one in self.changes):
            return None
        return {"rules": rules_digests(self.rules)}

    def hand_over(self, node: KernelState) -> None:
        """Tell the state of the next run which rules this one has left."""
        for one in self.changes:
            tool = one.state.current.tool
            node.assume_rules(self._node.tools(tool.family), tool.backend, one.tables_after)

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write the plan and verify it. Return the result of ``summarize``."""
        written = [change for change in self.changes if change]
        result, dumps = apply_all(written, self._options.verify, self._timer, summarize,
                                  plan_check=self._options.plan_check, warnings=self._warnings, undos=undos)
        if outlast_syncs([partial(write_filter_again, change) for change in written
                          if self._is_removal(change) and may_be_written_back(change.state, change.plan)]):
            self._warnings.append(WRITTEN_BACK)
        rules = [one.state.current for one in self.changes if not one]
        rules += [one.state.current._replace(dump=dump) for one, dump in zip(written, dumps) if dump is not None]
        self.rules = rules if len(rules) == len(self.changes) else None
        return result

    def _is_removal(self, change: PlannedChange) -> bool:
        """Return whether rules leave the table filter for good, as they also do when they move to nftables."""
        return self._options.state == "absent" or any(
            table.removals for table in change.plan.tables if table.table == FILTER)


def rules_digests(current: Sequence[CurrentRules]) -> dict[str, str]:
    """Return a text for the rules of each family that differs for other rules or tools."""
    return {one.label: " ".join([one.tool.backend, ".".join(map(str, one.tool.version)), one.dump.digest])
            for one in current}


def _plan(state: FamilyState, warnings: list[Message]) -> PlannedChange:
    if state.current.dump.converted_tables:
        state = state._replace(current=state.current._replace(dump=with_comments(state.current.dump, state.desired)))
    if unsaved := state.current.tool.unsaved_tables:
        tables = {name: table for name, table in state.desired.tables.items() if name not in unsaved}
        state = state._replace(desired=state.desired._replace(tables=tables))
    plan = plan_family(state.current.dump.tables, state.desired)
    warnings += plan.warnings
    warnings += [f"set {name} cannot be read and will be replaced: {found.unreadable}"
                 for name, found in state.sets.items() if found.unreadable]
    sets = plan_sets(state.sets, state.desired, state.too_new_sets)
    return PlannedChange(state, plan, keep_referenced_sets(sets, plan, warnings))


def _check_readable(change: PlannedChange, may_replace: bool) -> None:
    """Raise ``SaveFormatError`` if a plan needs the text of rules that only nft can show.

    ``may_replace``: owned chains with such rules may be replaced, although that cannot be undone.
    """
    current = change.state.current
    for plan in change.plan.tables:
        chains = current.dump.tables.get(plan.table, EMPTY_TABLE).chains
        needed = [shared.name for shared in change.state.desired.tables[plan.table].shared_chains]
        if current.dump.native_tables and not may_replace:
            needed += [*(write.chain.name for write in plan.writes), *plan.removals]
        for name in needed:
            if has_placeholder(chains.get(name, ())):
                raise SaveFormatError(f"{current.label}: iptables cannot show chain {name} of table {plan.table}, "
                                      "because nft has created a rule in it. Move that rule to a built-in chain, or to "
                                      "a chain of its own")


def _diff(change: PlannedChange, dataplane: IptablesDataplane, limit: int) -> list[DiffEntry]:
    label = change.state.current.label
    removals = {name: rules for table in change.plan.tables for name, rules in table.removals.items()}
    # A diff above the limit shows only counts.
    titles = {} if 0 < limit < len(removals) else dataplane.titles(removals)
    return [*set_diffs(change.sets, label, limit), *rule_diffs(change.plan, titles, label, limit)]


def _sets_after(change: PlannedChange) -> dict[str, CurrentSet | None]:
    """Return the ipsets that change; None for one that is removed."""
    return {one.name: one.after and CurrentSet(one.after.type, "", one.after.maxelem, one.after.members)
            for one in change.sets}


def _find_set(node: NodeState, change: PlannedChange,
              changed: Mapping[str, CurrentSet | None]) -> Callable[[str], CurrentSet | None]:
    """Return a function that returns an ipset, before or after the change."""
    def find(name: str) -> CurrentSet | None:
        if name in changed:
            return changed[name]
        return change.state.sets.get(name) or node.find_set(name)

    return find
