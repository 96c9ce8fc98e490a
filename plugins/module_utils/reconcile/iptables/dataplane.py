# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The dataplane of iptables rules and ipsets."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from ...finding import Message
from ...netfilter.kernel.backend import CurrentRules
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.ipset import Ipset
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.kernel.programs import OtherProgram
from ...netfilter.model import DesiredState, Tables
from ...netfilter.plan.sets import ipset_family
from ...netfilter.plan.state_text import render_current, render_desired, render_set
from ...netfilter.rules.compare import same_chain
from ...netfilter.rules.save_format import native_table_in
from ...trace.compare.address_names import AddressName
from ...trace.compare.traffic import ClaimsAt
from ...trace.evaluate.rule_set import RuleSet
from ..context import RunContext
from ..dataplane import Dataplane
from ..differences import Differences
from .change import FamilyState, PlannedChange
from .differences import summarize_differences
from .plan import IptablesPlan


class IptablesDataplane(NamedTuple):
    """One module's rules: what they should be, and how they relate to other software and existing connections."""

    #: Return the desired state of a family. It depends on the iptables version; None for ``state: rendered``.
    desired: Callable[[str, Iptables | None], DesiredState]
    #: Return the absent state of a family, given its current tables.
    absent: Callable[[str, Tables], DesiredState]
    #: Find other software on this node that manages the same rules. The run refuses to write beside it.
    other_programs: Callable[[], Sequence[OtherProgram]]
    #: Warnings for the user. Calls of ``desired`` and ``absent`` may add some.
    warnings: Sequence[Message]
    #: Select the flows that become stale when the current tables change to the desired state.
    stale_flows: Callable[[Tables, DesiredState], list[FlowSelector]] = lambda _current, _desired: []
    #: Return readable titles for removed chains (name to rules) whose names are hashes.
    titles: Callable[[Mapping[str, Sequence[str]]], dict[str, str]] = lambda _removals: {}
    #: The tables of nftables that the effects on traffic take into account, if the node has them.
    nftables_tables: Sequence[str] = ()
    #: The networks of pods, if they are known.
    pods: Sequence[str] = ()
    #: Return what users call the addresses in the rules before and after a change.
    address_names: Callable[[RuleSet, RuleSet], Sequence[AddressName]] = lambda _before, _after: ()
    #: Return the service that the comment of a rule names; empty if it names none.
    service_of: Callable[[str], str] = lambda _rule: ""
    #: The addresses of the node, for rules that were saved on another machine.
    node_addresses: Sequence[str] = ()
    #: Summarise the differences by name.
    differences: Callable[[Sequence[PlannedChange]], Differences] = partial(
        summarize_differences, titles=lambda _removals: {})
    #: Tables with rules for the same purpose. They are removed when the desired state is complete.
    replaces: Dataplane | None = None
    #: Return the value for ``FamilyState.too_new_sets``.
    too_new_sets: Callable[[FamilyState], Mapping[str, int]] = lambda _state: {}
    #: What the Services claim, for the effects on traffic.
    claims: ClaimsAt | None = None
    #: Return the desired state with the final places of its jumps, given a plan and all rules that it would leave.
    placed: Callable[[PlannedChange, Callable[[], RuleSet]], DesiredState] = lambda change, _rules: change.state.desired

    def render(self, families: Sequence[str]) -> dict[str, Any]:
        """Return the desired state as text."""
        states = [self.desired(family, None) for family in families]
        rendered: dict[str, Any] = {state.family: render_desired(state) for state in states}
        sets = {one.name: render_set(one.name, one.type, ipset_family(state.family), one.maxelem, one.members)
                for state in states for one in state.sets}
        return {**rendered, "sets": sets} if sets else rendered

    def gather(self, context: RunContext) -> dict[str, Any]:
        """Return the owned part of the current state as text."""
        states = self._absent_states(context, _current(context))
        gathered: dict[str, Any] = {one.current.label: render_current(one.current.dump.tables, one.desired)
                                    for one in states}
        sets = {name: render_set(name, one.type, one.family, one.maxelem, one.flagged_members)
                for state in states for name, one in sorted(state.sets.items())}
        return {**gathered, "sets": sets} if sets else gathered

    def plan(self, context: RunContext) -> IptablesPlan:
        """Return the plan for ``state: present`` or ``absent``."""
        if context.options.state == "absent":
            return IptablesPlan(self._absent_states(context, _current(context)), self, context)
        # While the rules are read, render for the tools that the run will use unless the rules require others.
        preferred = [found.preferred(context.options.backend) for found in context.tools()]
        with context.timer.phase("render"):
            early = {_key(tool): self.desired(tool.family, tool) for tool in preferred}
        current = _current(context)
        with context.timer.phase("render"):
            desired = [early.get(_key(one.tool)) or self.desired(one.tool.family, one.tool) for one in current]
        states = [state._replace(too_new_sets=self.too_new_sets(state))
                  for state in _with_sets(context, current, desired)]
        return IptablesPlan(states, self, context)

    def removal(self, context: RunContext) -> IptablesPlan:
        """Return the plan that removes the rules from both backends."""
        return IptablesPlan(self._absent_states(context, context.rules_to_remove()), self, context)

    def coverage(self, context: RunContext, family: str) -> tuple[int, int]:
        """Return how many desired chains and rules the node lacks, and how many it has."""
        found: list[bool] = []
        for current in (one for one in context.rules() if one.tool.family == family):
            for name, table in self.desired(family, current.tool).tables.items():
                chains = current.dump.tables[name].chains if name in current.dump.tables else {}
                for chain in table.chains.values():
                    if chain.ordered:
                        found.append(chain.name in chains and same_chain(chains[chain.name], chain, family))
                    else:
                        found += [rule in chains.get(chain.name, ()) for rule in chain.rules]
        return found.count(False), found.count(True)

    def with_family(self, family: str, other: IptablesDataplane) -> Dataplane:
        """Return a copy that takes the desired state of one family from ``other``."""
        return self._replace(desired=lambda name, tool: (other if name == family else self).desired(name, tool))

    def _absent_states(self, context: RunContext, current: Sequence[CurrentRules]) -> list[FamilyState]:
        with context.timer.phase("render"):
            absent = [self.absent(one.tool.family, one.dump.tables) for one in current]
        return _with_sets(context, current, absent)


def _current(context: RunContext) -> list[CurrentRules]:
    current = context.rules()
    context.warnings += [notice for one in current for notice in one.dump.notices if not native_table_in(notice)]
    return current


def _key(tool: Iptables) -> tuple[str, tuple[int, ...]]:
    """Tools with equal keys have the same desired state."""
    return tool.family, tool.version


def _with_sets(context: RunContext, current: Sequence[CurrentRules],
               desired: Sequence[DesiredState]) -> list[FamilyState]:
    """Combine current and desired state, and read the sets."""
    states: list[FamilyState] = []
    for rules, state in zip(current, desired):
        if any(other.desired.family == state.family for other in states):
            # The backends of a family share its sets, so the first one handles them.
            state = state._replace(sets=(), owned_sets=frozenset())
        found = FamilyState(rules, state, {}, Ipset())
        with context.timer.phase("read"):
            states.append(found._replace(sets=context.node.sets(found.set_names, needed=bool(state.sets))))
    return states
