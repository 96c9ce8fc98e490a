# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Carry out one run of a module: read the input and the node, then do what ``state`` asks for."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..netfilter.kernel.repetition import renew_limit
from ..netfilter.model import FAMILIES
from ..netfilter.nftables.own_table import FIP_DNAT
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..node_state.state import NodeState
from .context import RunContext
from .dataplane import Dataplane, DataplanePlan, PlanSummary, RunPlan
from .definition import ModuleDefinition, PlanCheck
from .plan_sequence import PlanSequence
from .reconcile import about_others, reconcile
from .replacement import Replacement
from .result import RunResult
from .states import ModuleOptions


def run(context: RunContext, build: Callable[[], Dataplane],
        before_write: Callable[[], None] = lambda: None,
        after_write: Callable[[RunResult], None] = lambda _result: None,
        check_plans: PlanCheck = lambda _plans: None,
        leaves_rules: Callable[[Sequence[DataplanePlan]], bool] = lambda _plans: False) -> RunResult:
    """Carry out any state in any dataplane. The warnings are in ``context``.

    ``build`` reads the module's input. See ``reconcile`` for ``before_write`` and ``after_write``.
    ``check_plans`` is called before them, also in check mode. With ``leaves_rules``, another program writes them.

    Raises ``NetfilterError``, and what ``build`` raises for invalid input.
    """
    options = context.options
    renew_limit()
    with context.timer.phase("input"):
        dataplane = build()
    try:
        if options.state == "rendered":
            return RunResult(rendered=_rendered(dataplane, context, options.families or FAMILIES))
        if options.state == "gathered":
            own = context.companion.gather(context) if context.companion else {}
            return RunResult(gathered=_joined(dataplane.gather(context), own), timings=context.timer.timings)
        # The place of a jump can depend on the rules that the companion leaves.
        context.companion_plans = [context.companion.plan(context)] if context.companion else []
        if context.newer and options.state == "present":
            # This loads both dataplanes.
            from .additions.plan import plan_with_additions

            plan = plan_with_additions(dataplane, context, context.newer)
        else:
            plan = dataplane.plan(context)
        removal = None if dataplane.replaces is None else dataplane.replaces.removal(context)
        plans = [plan, *([] if removal is None else [removal]), *context.companion_plans]
        if leaves_rules(plans):
            context.warnings.append(about_others(dataplane.other_programs(), "This run leaves the rules to it"))
            return RunResult(PlanSummary(), timings=context.timer.timings, plans=plans)
        check_plans(plans)
        context.plans = plans
        result = reconcile(run_plan(plans, context), dataplane.other_programs, context,
                           before_write, lambda written: after_write(written._replace(plans=plans)),
                           lambda: context.source_flows(plans))
        return context.finish(result._replace(plans=plans))
    finally:
        context.warnings[:] = dict.fromkeys((*dataplane.warnings, *context.warnings))


def run_plan(plans: Sequence[DataplanePlan], context: RunContext) -> RunPlan:
    """Return the plans of a run as one: its own, the removal from the other dataplane, and that of the companion."""
    if not (plans[1:] and is_in_own_table(plans[-1])):
        return Replacement(plans[0], plans[1], context) if any(plans[1:]) else plans[0]
    main, companion = run_plan(plans[:-1], context), plans[-1]
    # A floating IP that moves between the two gets its new rule before it loses the old one.
    gains = any({*after} - {*before} for before, after in companion.rules_in(FIP_DNAT))
    return PlanSequence((companion, main) if gains else (main, companion), (companion, *plans[:-1]), context)


def desired_texts(module: ModuleDefinition[ModuleOptions], params: ModuleOptions, objects: Sequence[Any] | None,
                  node: NodeState, families: Sequence[str]) -> dict[str, Any]:
    """Return the desired state of a module as text. The warnings of this computation reach no result."""
    context = RunContext(params, module.tables, node)
    return _rendered(module.build(params, objects, context), context, families)


def _rendered(dataplane: Dataplane, context: RunContext, families: Sequence[str]) -> dict[str, Any]:
    return _joined(dataplane.render(families), context.companion.render(families) if context.companion else {})


def is_in_own_table(plan: RunPlan) -> bool:
    """Return whether a plan is that of a part of the collection's own table."""
    return getattr(plan, "table_name", "") == OWN_TABLE


def _joined(texts: Mapping[str, Any], others: Mapping[str, Any]) -> dict[str, Any]:
    """Return the texts of two dataplanes, which both have them by family and table."""
    return {**texts, **{family: {**texts.get(family, {}), **tables} for family, tables in others.items() if tables}}
