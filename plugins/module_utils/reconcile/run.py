# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Carry out one run of a module: read the input and the node, then do what ``state`` asks for."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ..netfilter.kernel.repetition import renew_limit
from ..netfilter.model import FAMILIES
from .context import RunContext
from .dataplane import Dataplane, DataplanePlan, PlanSummary, RunPlan
from .definition import PlanCheck
from .reconcile import about_others, reconcile
from .replacement import Replacement
from .result import RunResult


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
            return RunResult(rendered=dataplane.render(options.families or FAMILIES))
        if options.state == "gathered":
            return RunResult(gathered=dataplane.gather(context), timings=context.timer.timings)
        if context.newer and options.state == "present":
            # This loads both dataplanes.
            from .additions.plan import plan_with_additions

            plan = plan_with_additions(dataplane, context, context.newer)
        else:
            plan = dataplane.plan(context)
        removal = None if dataplane.replaces is None else dataplane.replaces.removal(context)
        plans = [plan] if removal is None else [plan, removal]
        if leaves_rules(plans):
            context.warnings.append(about_others(dataplane.other_programs(), "This run leaves the rules to it"))
            return RunResult(PlanSummary(), timings=context.timer.timings, plans=plans)
        check_plans(plans)
        result = reconcile(run_plan(plans, context), dataplane.other_programs, context,
                           before_write, lambda written: after_write(written._replace(plans=plans)),
                           context.dead_flows(plans))
        return result._replace(plans=plans)
    finally:
        context.warnings[:] = dict.fromkeys((*dataplane.warnings, *context.warnings))


def run_plan(plans: Sequence[DataplanePlan], context: RunContext) -> RunPlan:
    """Return the plan of a run together with the removal of its rules from the other dataplane, if there is one."""
    return Replacement(plans[0], plans[1], context) if any(plans[1:]) else plans[0]
