# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the gate on the node, under the lock, before a module writes its plan.

A user's task has no other verdict. With the option ``refuse``, it runs the detectors of a role. Without it, the task's
list is a request to replace the earlier one. The task then looks only for the harms that nobody asks for in this way.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import cast

from ..detectors.answered_addresses import answered_addresses
from ..detectors.blocked_pods import blocked_pods
from ..detectors.entry_losses import entry_losses
from ..detectors.frontends import frontend_harms
from ..detectors.ingress import change_of, has_other_entries, ingress_lockouts
from ..detectors.lockout import find_lockouts, lockout_text
from ..detectors.node_pools import pooled_by_task
from ..harms.cause import Cause
from ..harms.connections import read_traffic
from ..harms.gate import BY_CAUSE, Gate, refused_on_node
from ..harms.harm import Harm, HarmKind
from ..harms.of_connections import gap_harm, lost_connections, other_effects
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..reconcile.context import RunContext
from ..reconcile.dataplane import RunPlan
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..reconcile.traffic import ALL_DESTINATIONS, traffic_on
from ..trace.compare.effects import LOSSES
from .refusal_text import refusal_text


def check_plan(module: str, plan: RunPlan, context: RunContext) -> list[Harm]:
    """Raise ``NetfilterError`` if the gate refuses a plan. Return the harms that are left to the verdict of a role."""
    options = context.options
    is_default = options.refuse is None and options.default_refusal is not None
    gate = Gate([BY_CAUSE] if is_default else options.refuse or ())
    with context.timer.phase("traffic"):
        harms = [Harm(HarmKind.TAKEN_FROM_ROLE, name, "a role has written it", Cause.EDIT)
                 for name in context.taken_from_role]
        lockouts = []
        if module == INGRESS_MODULE:
            harms += _of_filter(plan, context, gate)
        elif plan:
            harms += _of_rules(module, plan, context, gate)
            lockouts = _lockouts_of_step(plan, context)
    # Only the controller knows the accepted names.
    if refused := refused_on_node(harms if options.check_mode else [*lockouts, *harms], gate):
        raise NetfilterError(refusal_text(refused, gate, context.options))
    context.warnings += map(lockout_text, lockouts)
    return lockouts


def _lockouts_of_step(plan: RunPlan, context: RunContext) -> list[Harm]:
    options = context.options
    if not (options.keep_reachable and context.node.is_live and (options.check_mode or context.may_write)):
        return []
    return find_lockouts(plan.rules_changes, plan.service_of, context.node, options.keep_reachable, has_verdict=True)


def _of_filter(plan: RunPlan, context: RunContext, gate: Gate) -> Iterator[Harm]:
    options = context.options
    yield from ingress_lockouts(change_of(plan, context), context.node,
                                options.keep_reachable or (options.default_refusal or {}).get("connection"))
    if gate.refused and not context.has_verdict and (plan or has_other_entries(plan, context)):
        # A run without changes does not compute the ways in.
        from ..detectors.way_review import WayReview

        yield from WayReview(context, cast(OwnTablePlan, plan)).harms
    if plan and gate.has_own_effects:
        yield from _of_connections(plan, context, gate)


def _of_rules(module: str, plan: RunPlan, context: RunContext, gate: Gate) -> Iterator[Harm]:
    options, node, rules_changes = context.options, context.node, cache(lambda: list(plan.rules_changes()))
    if node.is_live and (connection := (options.default_refusal or {}).get("connection")):
        yield from find_lockouts(rules_changes, plan.service_of, node, connection)
    if node.is_live and gate.is_default:
        yield from blocked_pods(rules_changes, context)
    if gate.has_own_effects:
        yield from _of_connections(plan, context, gate)
    if context.has_verdict:
        return
    if node.is_live and gate.refused:
        yield from pooled_by_task(rules_changes, context)
    if LOSSES in gate.refused:
        yield from frontend_harms(module, context.plans, context, ())
        yield from entry_losses(context.plans, node)
    if options.refuse is None or options.refuse:
        yield from answered_addresses(context.plans, context)


def _of_connections(plan: RunPlan, context: RunContext, gate: Gate) -> Iterator[Harm]:
    traffic = read_traffic(traffic_on(context.node, plan.rules_changes(), plan.service_of, ALL_DESTINATIONS))
    yield from lost_connections(traffic, lambda _change: None)
    yield from other_effects(traffic, gate)
    yield from (gap_harm(gap, None, gate) for gap in traffic.gaps)
