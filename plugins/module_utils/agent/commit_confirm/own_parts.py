# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The parts of the collection's own table, with their announcements, in a rollback.

No other program writes this table, so a part is restored also beside a running Felix.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from ...announcements.giving_way import GivingWay
from ...felix.floating_ips.chains import mappings_in, stale_flows_between
from ...ingress.filter_change import FilterChange
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.egress_rules import EgressRule, with_sources
from ...netfilter.nftables.listing import parse_table
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import (
    EGRESS_MODULE,
    FIP_DNAT,
    FLOATING_IP_MODULE,
    INGRESS_MODULE,
    TABLE,
    part_of,
    rules_of,
)
from ...netfilter.rules.addresses import family_of
from ...node_state.from_kernel import KernelState
from ...node_state.state import NodeState
from ...pods.lookup import directory_of
from ...pods.selection import SelectedPod, names_pods, selects
from ...reconcile.context import RunContext
from ...reconcile.own_table.dataplane import OwnTableDataplane, OwnTablePlan
from ...reconcile.states import RunOptions

#: By family; None if there is none.
Parts = Mapping[str, "NftTable | None"]


class OwnPartStep(NamedTuple):
    """The rollback of one module's part in all families. False if nothing differs."""

    dataplane: OwnTableDataplane
    planned: OwnTablePlan
    #: Flows that will be stale.
    stale_flows: list[FlowSelector]
    #: Whether it goes before the steps for Felix's chains.
    is_early: bool
    needs: Collection[str] = ()

    def __bool__(self) -> bool:
        return bool(self.planned)

    @property
    def label(self) -> str:
        """The module and the table."""
        return f"{self.dataplane.module} in table {TABLE}"

    def names(self) -> list[str]:
        """Return what the step changes."""
        tables = [f"{family} {TABLE}" for family, plan in self.planned.tables.items() if plan]
        return [*tables, "announcements"] if self.planned.announcements else tables

    def diff(self, limit: int) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return self.dataplane.plan(_context(KernelState(), limit)).diff() if self else []

    def carry_out(self, notes: list[str]) -> list[str]:
        """Plan again, because the other module shares the table, and write. Raises ``NetfilterError``."""
        context = RunContext(RunOptions(families=FAMILIES), (), applied_backends={})
        context.giving_way = GivingWay.AFTER_RULES
        self.dataplane.plan(context).apply(lambda: None, [])
        notes += map(str, context.warnings)
        return self.names()

    def describe_remaining(self) -> str:
        """Return what may still differ after a failure."""
        return ", ".join(self.names())


def read_own_tables(node: NodeState) -> dict[str, str | None]:
    """Return the text of the table by family, None if it does not exist. Empty if nft cannot read it."""
    try:
        return {family: node.table_text(family, TABLE) if node.own_table(family) else None for family in FAMILIES}
    except NetfilterError:
        return {}


def parts_in(texts: Mapping[str, str | None], module: str) -> Parts:
    """Return a module's parts in the result of :func:`read_own_tables`. Raises ``NetfilterError``."""
    return {family: None if text is None else part_of(parse_table(text), module) for family, text in texts.items()}


def has_part(node: NodeState, module: str) -> bool:
    """Return whether a module has rules in the table now."""
    return any(part_of(node.own_table(family), module) for family in FAMILIES)


def plan_floating_ips(node: NodeState, texts: Mapping[str, str | None],
                      of_felix: Mapping[str, Sequence[str]]) -> OwnPartStep:
    """Return the step for ``floating_ip``. ``of_felix``: the snapshot's rules in Felix's chain. Their flows stay.

    An address that changes between the two places is never without a rule: the place that gets it is written first.
    If addresses change in both directions, those with ports go first.
    """
    parts = parts_in(texts, FLOATING_IP_MODULE)

    def stale_flows(family: str, before: NftTable | None, after: NftTable | None) -> list[FlowSelector]:
        restored = [*rules_of(after, FIP_DNAT), *of_felix.get(family, ())]
        return stale_flows_between(rules_of(before, FIP_DNAT), restored, family)

    dataplane = OwnTableDataplane(FLOATING_IP_MODULE, parts.get, stale_flows=stale_flows)
    plan = dataplane.plan(_context(node))
    restricts = any(_restricted(change.after) - _restricted(change.before) for change in plan.tables.values())
    return OwnPartStep(dataplane, plan, plan.stale_flows() if plan else [], restricts)


def _restricted(table: NftTable | None) -> set[str]:
    return set(mappings_in(rules_of(table, FIP_DNAT)))


def plan_egress(node: NodeState, texts: Mapping[str, str | None], pods: Sequence[Sequence[Any]]) -> OwnPartStep:
    """Return the step for ``egress_nat``. An entry that names pods gets the addresses that they have now.

    ``pods``: see ``Snapshot.pods``.
    """
    def sources_of(family: str, rule: EgressRule) -> Sequence[str]:
        if not names_pods(rule.source_name):
            return rule.sources
        exported = [pod for pod in map(SelectedPod._make, pods) if selects(rule.source_name, pod.name)]
        with suppress(NetfilterError):
            return [address for address in directory_of(node).addresses_of(rule.source_name, exported)
                    if family_of(address) == family]
        return []

    parts = {family: with_sources(part, partial(sources_of, family))
             for family, part in parts_in(texts, EGRESS_MODULE).items()}
    dataplane = OwnTableDataplane(EGRESS_MODULE, parts.get)
    plan = dataplane.plan(_context(node))
    return OwnPartStep(dataplane, plan, plan.stale_flows() if plan else [], is_early=True)


def plan_ingress(node: NodeState, texts: Mapping[str, str | None]) -> OwnPartStep:
    """Return the step for ``ingress_filter``. If it opens a port, the Services and floating IPs of the run go first."""
    dataplane = OwnTableDataplane(INGRESS_MODULE, parts_in(texts, INGRESS_MODULE).get, corrects_sources=False)
    plan = dataplane.plan(_context(node))
    return OwnPartStep(dataplane, plan, [], is_early=not (plan and FilterChange(node, plan.tables, {}).lets_more_in))


def plan_open_filter() -> OwnPartStep:
    """Return the step that removes the part of ``ingress_filter`` in both families."""
    dataplane = OwnTableDataplane(INGRESS_MODULE, lambda _family: None, corrects_sources=False)
    return OwnPartStep(dataplane, dataplane.plan(_context(KernelState())), [], is_early=False)


def _context(node: NodeState, diff_limit: int = 1) -> RunContext:
    """Return the context of a plan that is not written. An address that cannot be announced is no error."""
    context = RunContext(RunOptions(check_mode=True, families=FAMILIES, diff_limit=diff_limit), (), node,
                         applied_backends={})
    context.giving_way = GivingWay.NEVER
    return context
