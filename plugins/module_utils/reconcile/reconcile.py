# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plan the changes of a run, write them, and return the module's result.

All families are planned before the first one is written. If a step fails, everything is undone.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.messages import Notice
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import FlowError, NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import FlowSelector, find_flows
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import OtherProgram, describe
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import PlanSummary, RunPlan
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.failure import ReconcileError, undone_on_failure
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.flow_cleanup import (
    finish_cleanup,
    frontend,
    merge_selectors,
    recorded_selectors,
    start_cleanup,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.timings import PhaseTimer
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.traffic import check_traffic
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import traffic_of, unfinished_of


def reconcile(plan: RunPlan, other_programs: Callable[[], Sequence[OtherProgram]], context: RunContext,
              before_write: Callable[[], None]) -> dict[str, Any]:
    """Carry out a plan, except in check mode. Return the module's result.

    ``before_write`` is called before the first change. It raises an exception to prevent it.

    Raises ``NetfilterError`` before anything is written, and ``ReconcileError`` afterwards. The message says whether
    the node has its old state again.
    """
    options, timer, warnings = context.options, context.timer, context.warnings
    with timer.phase("plan"):
        if plan and options.expect_plan is not None:
            _check_hash(plan.summary().sha256, options.expect_plan)
        stale = _stale_flows(plan) if context.node.is_live else []
    with timer.phase("flows"):
        # This also ensures, before anything is written, that the flows of this node can be read.
        flow_count = len(find_flows(stale))
    if options.refuse and plan:
        with timer.phase("traffic"):
            check_traffic(plan.rules_changes(), plan.service_of, options.refuse)
    changed = bool(plan) or flow_count > 0

    def summarize() -> dict[str, Any]:
        with timer.phase("difference"):
            result = module_result(plan.summary(), plan.diff(), stale, flow_count, timer)
            if changed and options.check_mode:
                result["differences"] = plan.differences() if plan else {
                    "cause": Notice("stale-flows", f"{flow_count} connection-tracking flows lead to removed endpoints")}
        if changed and options.check_mode:
            with timer.phase("traffic"):
                result["traffic"] = traffic_of(plan.rules_changes(), plan.service_of)
            if not result["traffic"]["complete"]:
                result["notes"].append(f"Some effects are unknown: {unfinished_of(result['traffic'])}")
        return result

    writes = changed and not options.check_mode
    others = () if options.takeover else other_programs()
    if others:
        message = f"{describe(others)}. Stop it first, or set takeover: true."
        if writes:
            raise NetfilterError(message)
        warnings.append(Notice("other-program", message))
    if not writes:
        return summarize()
    before_write()
    start_cleanup(stale)
    with undone_on_failure(timer) as undos:
        result = plan.apply(summarize, warnings, undos)
    with timer.phase("flows"):
        _delete_stale_flows(stale)
    return result


def module_result(summary: PlanSummary, diff: Sequence[dict[str, str]], stale: Sequence[FlowSelector],
                  flow_count: int, timer: PhaseTimer) -> dict[str, Any]:
    """Return the result of ``state: present`` and ``absent``, as the modules document it."""
    return {"changed": summary.changed or flow_count > 0, "diff": diff, "notes": list(summary.notes),
            "plan": {**summary.counts, "flows": {"added": 0, "changed": 0, "removed": flow_count}},
            "plan_sha256": summary.sha256, "stale_flows": [_describe_flows(selector) for selector in stale],
            "timings": timer.timings}


def _check_hash(found: str, expected: str) -> None:
    if found != expected:
        raise NetfilterError("expect_plan: the node or the input has changed since the plan "
                             f"{expected or '(nothing to change)'} was made. The plan is now {found}. Nothing was "
                             "written. Plan again and review the difference.")


def _stale_flows(plan: RunPlan) -> list[FlowSelector]:
    """Select the flows that the changes make stale, and those that earlier runs have not deleted yet."""
    recorded = recorded_selectors()
    if not plan and not recorded:
        return []
    selectors = plan.stale_flows()
    if not plan:
        frontends = set(map(frontend, recorded))
        selectors = [one for one in selectors if frontend(one) in frontends]
    return merge_selectors(recorded, selectors)


def _describe_flows(selector: FlowSelector) -> dict[str, Any]:
    return {"family": selector.family, "protocol": selector.protocol_name, "destinations": sorted(selector.addresses),
            "port": selector.port, "service": selector.service, "reason": selector.reason,
            "kept_endpoints": sorted(_endpoint(ip, port) for ip, port in selector.keep)}


def _endpoint(ip: str, port: int) -> str:
    if not port:
        return ip
    return f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"


def _delete_stale_flows(selectors: Sequence[FlowSelector]) -> None:
    try:
        # This reads the flows again: until the new rules were in place, packets could still create stale flows.
        finish_cleanup(selectors)
    except FlowError as error:
        details = {"changed": True, "rolled_back": False,
                   "stale_flows": [_describe_flows(selector) for selector in selectors]}
        raise ReconcileError(f"the rules were changed and stay, but {error}. The next run deletes the flows in "
                             "stale_flows.", details) from None
