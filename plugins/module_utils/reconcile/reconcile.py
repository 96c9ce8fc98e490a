# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plan the changes of a run, write them, and return the module's result.

All families are planned before the first one is written. If a step fails, everything is undone.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ..finding import DRIFT, WARNING, Code, Finding
from ..netfilter.errors import FlowError, NetfilterError
from ..netfilter.kernel.conntrack import Flow, FlowSelector, find_flows
from ..netfilter.kernel.programs import OtherProgram, describe
from ..trace.compare.traffic import TrafficEffects, foreign_source_warnings, unfinished_of
from .context import RunContext
from .dataplane import RunPlan
from .differences import Differences
from .failure import ReconcileError, undone_on_failure
from .flow_cleanup import (
    finish_cleanup,
    frontend,
    merge_selectors,
    recorded_selectors,
    reported_selectors,
    start_cleanup,
)
from .last_translations import LastTranslations
from .owner import PROXY_CHOICE, ProgramSearch, owner_of
from .result import OTHER_PROGRAM, RunResult, describe_flows
from .traffic import traffic_on

STALE_FLOWS = Code("stale-flows", DRIFT, "flows use removed endpoints",
                   "Review and write again, which deletes the flows")


def reconcile(plan: RunPlan, other_programs: ProgramSearch, context: RunContext,
              before_write: Callable[[], None], after_write: Callable[[RunResult], None],
              source_flows: Callable[[], Sequence[FlowSelector]] = tuple) -> RunResult:
    """Carry out a plan, except in check mode.

    ``before_write`` is called before the first change. It raises an exception to prevent it. ``after_write`` is called
    when the node has the new rules. If it raises an exception, they are undone. ``source_flows`` selects further
    flows that the plan makes stale.

    Raises ``NetfilterError`` before anything is written, and ``ReconcileError`` afterwards. The message says whether
    the node has its old state again.
    """
    options, timer = context.options, context.timer
    with timer.phase("plan"):
        if plan and options.expect_plan is not None:
            _check_hash(plan.summary().sha256, options.expect_plan)
        last, planned, stale = _flow_selectors(plan, source_flows, context)
    with timer.phase("flows"):
        # This also ensures, before anything is written, that the flows of this node can be read.
        flows = _flows_before_write(plan, stale, context)
        flow_count = len(flows)
    changed = bool(plan) or flow_count > 0

    def summarize() -> RunResult:
        with timer.phase("difference"):
            summary = plan.summary()
            result = RunResult(summary, plan.diff(), reported_selectors(stale, flows), flow_count, timer.timings)
            if not (changed and options.check_mode):
                return result
            differences = plan.differences() if plan else Differences(
                cause=STALE_FLOWS.message(f"{flow_count} connection-tracking flows lead to removed endpoints"))
        result = result._replace(differences=differences)
        return with_traffic(result, own_traffic(plan, context), context) if context.with_traffic else result

    writes = changed and not options.check_mode
    owner = owner_of(other_programs, options.takeover)
    if owner.is_program:
        warning = about_others(owner.programs, _advice(context))
        if writes:
            raise NetfilterError(warning.evidence)
        # A task that only compares the rules of another program is judged only if it asks for that.
        if options.refuse or options.keep_reachable:
            context.check_harm(plan, context)
        context.warnings.append(warning)
        return summarize()._replace(obstacle=warning.evidence if changed else "")
    context.check_harm(plan, context)
    if not writes:
        if last and not options.check_mode:
            last.replace(planned)
        return summarize()
    before_write()
    start_cleanup(stale)
    with undone_on_failure(timer) as undos:
        result = plan.apply(summarize, undos)
        after_write(result)
    with timer.phase("flows"):
        deleted = _delete_stale_flows(stale, context.cleaned_flows)
        last.replace(planned)
    return result if context.counts_flows_first else result._replace(flow_count=deleted)


def own_traffic(plan: RunPlan, context: RunContext) -> TrafficEffects:
    """Return what the plan of one module changes for connections."""
    with context.timer.phase("traffic"):
        return traffic_on(context.node, plan.rules_changes(), plan.service_of)


def with_traffic(result: RunResult, traffic: TrafficEffects, context: RunContext) -> RunResult:
    """Return the result of a check with its effects on connections. Their warnings are added to the context."""
    context.warnings += foreign_source_warnings(traffic)
    summary = result.summary
    if summary and not traffic["complete"]:
        summary = summary._replace(notes=[*summary.notes, f"Some effects are unknown: {unfinished_of(traffic)}"])
    return result._replace(summary=summary, traffic=traffic)


def _advice(context: RunContext) -> str:
    if not context.advice_beside_owner:
        return ""
    advice = context.advice_beside_owner if context.options.state == "present" else "Leave out this module"
    return f"{advice}. Only if Felix writes no rules, set takeover: true"


def about_others(others: Sequence[OtherProgram], consequence: str = "") -> Finding:
    """Return the warning that other programs manage the rules."""
    running = tuple(dict.fromkeys(program.name for program in others if program.is_process))
    advice = "Stop it first, or set takeover: true" if running else (
        "Stop it first if it still runs. Then set takeover: true")
    if "kube-proxy" in running:
        advice = f"{PROXY_CHOICE}. Only if it writes no rules, set takeover: true"
    return Finding(OTHER_PROGRAM, WARNING, "", running, len(running),
                   f"{describe(others)}. {consequence or advice}.", "")


def _flows_before_write(plan: RunPlan, selectors: Sequence[FlowSelector], context: RunContext) -> list[Flow]:
    """Return the stale flows. Without changes of rules, they decide whether the run has anything to do."""
    return find_flows(selectors) if context.counts_flows_first or not plan else []


def _check_hash(found: str, expected: str) -> None:
    if found != expected:
        raise NetfilterError("expect_plan: the node or the input has changed since the plan "
                             f"{expected or '(nothing to change)'} was made. The plan is now {found}. Nothing was "
                             "written. Plan again and review the difference.")


def _flow_selectors(plan: RunPlan, source_flows: Callable[[], Sequence[FlowSelector]],
                    context: RunContext) -> tuple[LastTranslations, list[FlowSelector], list[FlowSelector]]:
    """Return the translations of the last write, and the result of :func:`_stale_flows`."""
    # An audit need not have the input of the last write.
    has_own_input = context.node.is_live and not context.only_compares
    last = LastTranslations(context.translating_module if has_own_input else "", context.options.families)
    planned, stale = _stale_flows(plan, source_flows, last) if context.node.is_live else ([], [])
    return last, planned, stale


def _stale_flows(plan: RunPlan, source_flows: Callable[[], Sequence[FlowSelector]],
                 last: LastTranslations) -> tuple[list[FlowSelector], list[FlowSelector]]:
    """Return all selectors of the plan, and those that the run needs.

    These select the flows that the changes make stale, and those that earlier runs have not deleted yet.
    """
    recorded = recorded_selectors()
    if not (plan or recorded or last):
        return [], []
    planned = [*plan.stale_flows(), *source_flows()]
    ended = last.stale_flows(planned)
    if plan:
        return planned, merge_selectors(recorded, ended, planned)
    frontends = set(map(frontend, recorded))
    return planned, merge_selectors(recorded, ended, (
        selector for selector in planned if frontend(selector) in frontends))


def _delete_stale_flows(selectors: Sequence[FlowSelector], cleaned: Sequence[FlowSelector]) -> int:
    try:
        # This reads the flows again: until the new rules were in place, packets could still create stale flows.
        return finish_cleanup(selectors, cleaned)
    except FlowError as error:
        details = {"changed": True, "rolled_back": False, "stale_flows": describe_flows(selectors)}
        raise ReconcileError(f"the rules were changed and stay, but {error}. The next run deletes the flows in "
                             "stale_flows.", details) from None
