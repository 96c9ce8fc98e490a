# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether the undo of a run that has ended would lock Ansible out, with the detectors of a write.

For example, a run has let a new bastion connect to port 22. Its undo, started on that bastion, closes the port for it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cache, partial
from typing import Any

from ..agent.commit_confirm.followed_steps import FollowedStep
from ..agent.commit_confirm.own_parts import OwnPartStep
from ..agent.commit_confirm.parts import PartStep
from ..agent.commit_confirm.rollback import RollbackPlan
from ..agent.commit_confirm.steps import RollbackStep
from ..agent.commit_confirm.tables import TableStep
from ..felix.names import TABLE as CALICO_TABLE
from ..harms.harm import ANSIBLE_PORT, Harm, HarmKind, Risk
from ..ingress.filter_change import FilterChange
from ..kube_proxy.iptables.chain_names import port_name_in
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..kube_proxy.nftables.names import service_in
from ..messages import one_line
from ..netfilter.nftables.own_table import FLOATING_IP_MODULE, INGRESS_MODULE
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from ..reconcile.dataplane import RunPlan
from ..reconcile.node_rules import for_trace, read_node_rules
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..reconcile.owner import SERVICE_MODULE
from ..trace.compare.nftables_changes import changed_part
from ..trace.compare.traffic import RulesChange
from .ingress import ingress_lockouts
from .lockout import find_lockouts

#: The rules of the other modules do not concern connections to the node itself.
_LOCKING_MODULES = frozenset({SERVICE_MODULE, FLOATING_IP_MODULE, INGRESS_MODULE})


def undo_lockouts(modules: Collection[str], plan: Callable[[], RollbackPlan],
                  connection: Mapping[str, Any]) -> list[Harm]:
    """Return the lockouts of the undo of some modules.

    ``plan`` is called only if these modules can cause one. ``connection``: the host and port of Ansible.
    """
    if _LOCKING_MODULES.isdisjoint(modules):
        return []
    harms: list[Harm] = []
    try:
        node = KernelState(read_only=True)
        for step in filter(None, plan().steps):
            if isinstance(step, (RollbackStep, TableStep, PartStep)):
                harms += find_lockouts(partial(_changes_by_snapshot, step, node), _service_of, node, connection)
            elif isinstance(step, OwnPartStep):
                harms += _of_plan(step.planned, node, connection)
            elif isinstance(step, FollowedStep) and step.label in _LOCKING_MODULES:
                harms += [harm for own in filter(None, step.planned.plans) for harm in _of_plan(own, node, connection)]
    except Exception as error:
        # No fault of a detector may stop a rollback.
        harms.append(Harm(HarmKind.LOCKOUT, ANSIBLE_PORT, "the undo may lock out Ansible", risk=Risk.UNKNOWN,
                          evidence=one_line(error)))
    return list(dict.fromkeys(harms))


def _of_plan(plan: RunPlan, node: NodeState, connection: Mapping[str, Any]) -> list[Harm]:
    if isinstance(plan, OwnTablePlan) and plan.module == INGRESS_MODULE:
        # Unlike a write, an undo cannot be corrected, so a name must be able to accept this.
        return [harm._replace(subject=ANSIBLE_PORT)
                for harm in ingress_lockouts(FilterChange(node, plan.tables, {}), node, connection)]
    return find_lockouts(cache(lambda: list(plan.rules_changes())), plan.service_of, node, connection)


def _service_of(rule: str) -> str:
    return port_name_in(rule) or service_in(rule)


def _changes_by_snapshot(step: RollbackStep | TableStep | PartStep, node: NodeState) -> Iterator[RulesChange]:
    """Yield the rules of each family before and after a step that restores old rules."""
    def replacing(family: str, before: Mapping[str, Any], after: Mapping[str, Any]) -> RulesChange:
        rules = read_node_rules(node, family)
        return RulesChange(rules.with_tables({**rules.tables, **before}), rules.with_tables({**rules.tables, **after}))

    if isinstance(step, RollbackStep):
        yield replacing(step.plan.family, step.change.state.current.dump.tables,
                        step.change._replace(plan=step.plan).tables_after)
    elif isinstance(step, TableStep):
        family = step.tool.family
        before, after = changed_part(step.plan, read_node_rules(node, family).local)
        yield replacing(family, {PROXY_TABLE: before.without_clients()}, {PROXY_TABLE: after.without_clients()})
    else:
        for family, part in step.plans.items():
            if part:
                yield replacing(family, {CALICO_TABLE: for_trace(part.before)}, {CALICO_TABLE: for_trace(part.after)})
