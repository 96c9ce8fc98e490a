# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a rollback: compare a snapshot with the current state, and undo the changes."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, NamedTuple, Union

from ...felix import names as felix_names
from ...felix.floating_ips.chains import stale_flows_between
from ...felix.masquerade import flows as masquerade
from ...kube_proxy.iptables.stale_flows import stale_flows
from ...messages import join_first
from ...netfilter.backend_names import AUTO
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import BackendError, FlowError, NetfilterError
from ...netfilter.kernel.backend import CurrentRules, IptablesTools
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.ipset import Ipset
from ...netfilter.kernel.repetition import renew_limit
from ...netfilter.model import IPV4, DesiredState, DesiredTable, Tables
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import (
    EGRESS_MODULE,
    FIP_DNAT,
    FLOATING_IP_MODULE,
    INGRESS_MODULE,
    OWN_LISTS,
    rules_of,
)
from ...netfilter.plan.diff import rule_diffs, set_diffs
from ...netfilter.plan.sets import SetChange, undo_sets
from ...netfilter.plan.tables import FamilyPlan
from ...netfilter.plan.undo import undo
from ...node_state.state import NodeState
from ...reconcile.flow_cleanup import finish_cleanup, merge_selectors, recorded_selectors, start_cleanup
from ...reconcile.iptables.apply import changed_chains, undo_change, undo_filter_again
from ...reconcile.iptables.change import FamilyState, PlannedChange
from ...reconcile.iptables.write_back import WRITTEN_BACK, may_be_written_back, outlast_syncs
from .own_parts import OwnPartStep, has_part, parts_in, plan_egress, plan_floating_ips, plan_ingress
from .owned import TABLES, OwnedState
from .parts import PART_OWNERS, PartStep, floating_ip_rules, parse_parts, plan_parts
from .snapshot import FamilySnapshot, Snapshot, find_all_tools, read_rules
from .tables import TableStep, plan_tables

if TYPE_CHECKING:
    from .followed_steps import FollowedStep


class RollbackStep(NamedTuple):
    """The rollback of one family on one backend. False if nothing differs from the snapshot."""

    #: The change to undo, from the snapshot to the current state.
    change: PlannedChange
    #: What must be written to undo it.
    plan: FamilyPlan
    sets: list[SetChange]
    #: Flows that will be stale.
    stale_flows: list[FlowSelector]
    #: The labels of the steps that restore what replaces the rules which this one removes.
    needs: Collection[str] = ()

    def __bool__(self) -> bool:
        return bool(self.plan) or bool(self.sets)

    def has_chains_of(self, modules: Collection[str]) -> bool:
        """Return True if one of these modules has a chain in this family and backend now."""
        return _has_chains(self.plan.family, modules, [self.change.state.current.dump.tables])

    @property
    def label(self) -> str:
        """Return the family, and the backend if both have rules."""
        return self.change.state.current.label

    def names(self) -> list[str]:
        """Return what the step changes: tables, and ``sets``."""
        return [f"{self.label} {name}" for name in (
            *(table.table for table in self.plan.tables if table), *(["sets"] if self.sets else []))]

    def diff(self, limit: int) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return [*set_diffs(self.sets, self.label, limit), *rule_diffs(self.plan, {}, self.label, limit)]

    def carry_out(self, notes: list[str]) -> list[str]:
        """Undo the change; see ``undo_change``."""
        return undo_change(self.change, notes)

    def describe_remaining(self) -> str:
        """Return what still differs after a failure."""
        return _describe_remaining(self.change)


#: One step of a rollback.
Step = Union[RollbackStep, TableStep, PartStep, OwnPartStep, "FollowedStep"]


def plan_steps(snapshot: Snapshot, modules: Collection[str], node: NodeState,
               maybe_lost: Collection[str] = (), left: Collection[str] = ()) -> list[Step]:
    """Return the steps that restore what these modules own. Reads the node and writes nothing.

    What other modules own stays as it is, because kube-proxy or Felix may manage it. ``maybe_lost``: modules
    whose rules a reboot may have removed. They are restored, too, if nothing of them exists. ``left``: modules of
    which only the part in the collection's own table is restored. Raises ``NetfilterError``.
    """
    renew_limit()
    # A node with nothing but ingress or egress entries needs no iptables.
    shared = _plan_shared(snapshot, modules, node, maybe_lost) if {*modules, *maybe_lost} - {*OWN_LISTS} else []
    own = list(_plan_own_parts(snapshot, [*modules, *left], node, maybe_lost, shared)) if snapshot.own_tables else []
    return [*(step for step in own if step.is_early), *shared, *(step for step in own if not step.is_early)]


def _plan_own_parts(snapshot: Snapshot, modules: Collection[str], node: NodeState, maybe_lost: Collection[str],
                    shared: Sequence[Step]) -> Iterator[OwnPartStep]:
    def is_restored(module: str) -> bool:
        return module in modules or (_is_lost(module, maybe_lost, node, shared) and not has_part(node, module))

    if is_restored(INGRESS_MODULE):
        yield plan_ingress(node, snapshot.own_tables)
    if is_restored(EGRESS_MODULE):
        yield plan_egress(node, snapshot.own_tables, snapshot.pods)
    if is_restored(FLOATING_IP_MODULE):
        parts, in_iptables = parse_parts(snapshot.parts), _floating_ips_in_iptables(snapshot)
        of_felix = {family: [*floating_ip_rules(parts.get(family)), *in_iptables.get(family, ())]
                    for family in snapshot.own_tables}
        yield plan_floating_ips(node, snapshot.own_tables, of_felix)


def _is_lost(module: str, maybe_lost: Collection[str], node: NodeState, steps: Sequence[Step]) -> bool:
    """Return whether a reboot may have happened, and a module has none of Felix's chains."""
    if module not in maybe_lost or (module in PART_OWNERS and felix_names.TABLE in node.table_names()):
        return False
    return not any(step.has_chains_of([module]) for step in steps if isinstance(step, RollbackStep))


def _floating_ips_in_iptables(snapshot: Snapshot) -> dict[str, list[str]]:
    return {family: [rule for tables in saved.tables.values() if "nat" in tables
                     for rule in tables["nat"].chains.get(felix_names.FIP_DNAT, ())]
            for family, saved in snapshot.families.items()}


def _restricted_floating_ips(snapshot: Snapshot, family: str) -> Collection[str]:
    return rules_of(parts_in(snapshot.own_tables, FLOATING_IP_MODULE).get(family), FIP_DNAT)


def _plan_shared(snapshot: Snapshot, modules: Collection[str], node: NodeState,
                 maybe_lost: Collection[str]) -> list[Step]:
    """Return the steps for the chains and tables that kube-proxy and Felix have, too."""
    tools = find_all_tools(node)
    if IPV4 in snapshot.families and snapshot.families[IPV4].tables:
        # This fails if the node has lost its iptables since the snapshot.
        tools[IPV4] = node.tools(IPV4)
    families = dict.fromkeys((*snapshot.families, *node.families(include_disabled=True)))
    parts = parse_parts(snapshot.parts)
    steps = [step for family in families if family in tools for step in _plan_family(
        node, tools[family], snapshot.families.get(family, FamilySnapshot({}, {})), modules, maybe_lost,
        [*floating_ip_rules(parts.get(family)), *_restricted_floating_ips(snapshot, family)])]
    # If a mode or a dataplane has changed since, the old rules must be complete before the new ones are removed.
    first, last = _plan_parts(node, snapshot, parts, modules, maybe_lost, steps)
    if first:
        steps = [step._replace(needs=[first.label]) if step.has_chains_of(first.modules) else step for step in steps]
    last = last._replace(needs=[step.label for step in steps])
    tables = plan_tables(node, snapshot.tables, modules, maybe_lost)
    return [*tables, first, *steps, last] if any(snapshot.tables.values()) else [first, *steps, *tables, last]


def _plan_parts(node: NodeState, snapshot: Snapshot, parts: Mapping[str, NftTable], modules: Collection[str],
                maybe_lost: Collection[str], steps: Sequence[RollbackStep]) -> tuple[PartStep, PartStep]:
    """Return the steps for the tables ``calico``: of the modules that had no rules in iptables, and of the others."""
    owners = [name for name in PART_OWNERS if name in modules or _is_lost(name, maybe_lost, node, steps)]
    in_iptables = [name for name in owners if any(
        _has_chains(family, [name], saved.tables.values()) for family, saved in snapshot.families.items())]
    floating_ips = {family: [*rules, *_restricted_floating_ips(snapshot, family)]
                    for family, rules in _floating_ips_in_iptables(snapshot).items()}
    return (plan_parts(node, parts, [name for name in owners if name not in in_iptables], floating_ips),
            plan_parts(node, parts, in_iptables, floating_ips))


def _has_chains(family: str, modules: Collection[str], backends: Iterable[Tables]) -> bool:
    """Return True if one of these modules has a chain in iptables."""
    owned = OwnedState(family, modules)
    return any(chains for tables in backends for chains in owned.chains(tables).values())


def _plan_family(node: NodeState, tools: IptablesTools, snapshot: FamilySnapshot, modules: Collection[str],
                 maybe_lost: Collection[str], nftables_floating_ips: Sequence[str]) -> Iterator[RollbackStep]:
    """``nftables_floating_ips``: the rules for floating IPs that the snapshot has in nftables. Their flows stay."""
    family = tools.family
    current = {one.tool.backend: one for one in read_rules(node, family, AUTO)}
    lost = [name for name in maybe_lost
            if name not in modules and not _exists(OwnedState(family, (name,)), current.values(), node)]
    owned = OwnedState(family, [*modules, *lost])
    for backend, tables in snapshot.tables.items():
        if backend not in current and any(owned.chains(tables).values()):
            if backend not in tools.by_backend:
                raise BackendError(f"{family}: the old rules were in backend {backend}, which this node no longer has")
            current.update({one.tool.backend: one for one in read_rules(node, family, backend)})
    changes = owned.set_changes(snapshot.sets, [*snapshot.tables.values(), *(one.dump.tables
                                                                             for one in current.values())])
    # First remove rules from backends that had none in the snapshot. The backends of a family share its sets: restore
    # sets before all rules, and remove sets after all rules.
    ordered = sorted(current.values(), key=lambda one: one.tool.backend in snapshot.tables)
    for one in ordered:
        own_changes = [change for change in changes if one is (ordered[0] if change.before else ordered[-1])]
        saved = snapshot.tables.get(one.tool.backend, {})
        step = _plan_step(owned, one, saved, own_changes, node, nftables_floating_ips)
        yield step._replace(stale_flows=[*step.stale_flows, *_flows_of_pools(owned, one, saved, snapshot, node)])


def _flows_of_pools(owned: OwnedState, current: CurrentRules, saved: Tables, snapshot: FamilySnapshot,
                    node: NodeState) -> list[FlowSelector]:
    if felix_names.set_name(owned.family, felix_names.MASQ_POOLS) not in owned.sets:
        return []
    now = masquerade.in_iptables(current.dump.tables, node.sets(sorted(owned.sets), needed=False))
    return masquerade.pool_flows(node, owned.family, now, masquerade.in_iptables(saved, snapshot.sets))


def _exists(owned: OwnedState, current: Iterable[CurrentRules], node: NodeState) -> bool:
    """Return True if the node has any owned chain or set."""
    return (any(chains for one in current for chains in owned.chains(one.dump.tables).values())
            or bool(node.sets(sorted(owned.sets), needed=False)))


def _plan_step(owned: OwnedState, current: CurrentRules, before: Tables, changes: list[SetChange],
               node: NodeState, nftables_floating_ips: Sequence[str]) -> RollbackStep:
    now = current.dump.tables
    plan = owned.plan_between(before, now)
    sets = node.sets((change.name for change in changes), needed=any(change.before for change in changes))
    # A node without the ipset tool has no sets, and must not need the tool to remove them.
    changes = [change for change in changes if change.before is not None or change.name in sets]
    tables = {name: DesiredTable({}, (), lambda _chain: False) for name in TABLES}
    state = FamilyState(current, DesiredState(owned.family, tables), sets, Ipset())
    undo_plan = undo(plan, now)
    return RollbackStep(PlannedChange(state, plan, changes), undo_plan, undo_sets(changes, sets),
                        _stale_flows(owned, now, before, node, nftables_floating_ips) if undo_plan else [])


def _stale_flows(owned: OwnedState, now: Tables, before: Tables, node: NodeState,
                 nftables_floating_ips: Sequence[str]) -> list[FlowSelector]:
    old, new = owned.chains(now), owned.chains(before)
    floating_ips = [chains.get("nat", {}).get(felix_names.FIP_DNAT, ()) for chains in (old, new)]
    return [*stale_flows(old, new, owned.family, node.addresses(), {}),
            *stale_flows_between(floating_ips[0], [*floating_ips[1], *nftables_floating_ips], owned.family)]


def describe_steps(steps: Sequence[Step]) -> list[str]:
    """Return the tables that the steps change, such as ``ipv4 nat``, and ``ipv4 sets``."""
    return list(dict.fromkeys(name for step in steps for name in step.names()))


def diff_steps(steps: Sequence[Step], limit: int) -> list[dict[str, str]]:
    """Return the diff of the steps, in the form that modules return."""
    return [entry.to_json() for step in steps for entry in step.diff(limit)]


def carry_out(steps: Sequence[Step], log: Callable[[str], None]) -> list[str]:
    """Write the steps. Return what was restored, as ``describe_steps`` does.

    A step that fails stops only those that would remove the same rules from the other dataplane. Raises
    ``NetfilterError`` afterwards, with what still differs.
    """
    restored: list[str] = []
    failures: list[str] = []
    failed: set[str] = set()
    # One step may remove a frontend that another one restores with endpoints.
    selectors = sorted((one for step in steps for one in step.stale_flows), key=lambda one: bool(one.keep))
    stale = merge_selectors(recorded_selectors(), selectors)
    start_cleanup(stale)
    for step in [one for one in steps if one]:
        if not failed.isdisjoint(step.needs):
            failures.append(f"{step.label}: the new rules stay until the old ones are restored")
            continue
        notes: list[str] = []
        renew_limit()
        try:
            restored += step.carry_out(notes)
        except NetfilterError as error:
            failed.add(step.label)
            failures.append(f"{step.label}: {error}. Still different: {step.describe_remaining()}")
        for note in notes:
            log(f"{step.label}: {note}")
    if failures:
        raise NetfilterError("the old state was NOT fully restored: " + "; ".join(failures))
    try:
        deleted = finish_cleanup(stale)
        if deleted:
            log(f"deleted {deleted} stale flows")
    except FlowError as error:
        log(f"warning: {error}")
    _keep_restored(steps, log)
    return list(dict.fromkeys(restored))


def _keep_restored(steps: Sequence[Step], log: Callable[[str], None]) -> None:
    """Repeat the steps that kube-router takes back. Raises ``NetfilterError``."""
    notes: list[str] = []
    if outlast_syncs([partial(undo_filter_again, step.change, notes) for step in steps
                      if isinstance(step, RollbackStep) and may_be_written_back(step.change.state, step.plan)]):
        log(". ".join([WRITTEN_BACK, *notes]))


def _describe_remaining(change: PlannedChange) -> str:
    state = change.state
    try:
        plan = undo(change.plan, state.current.tool.save(TABLES).tables)
        sets = undo_sets(change.sets, state.ipset.read(one.name for one in change.sets))
    except NetfilterError as error:
        return f"unknown, because the node cannot be read: {error}"
    names = [f"{table} {chain}" for table, chain in changed_chains(plan.tables)] + [f"set {one.name}" for one in sets]
    return join_first(names, 10) or "nothing"
