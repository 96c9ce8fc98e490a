# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out what the steps of one execution do together, after each has its own result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from ..agent.last_applied import MODULE_ORDER
from ..finding import text_of
from ..harms.harm import add_harms
from ..messages import printable
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..reconcile.owner import SERVICE_MODULE
from ..reconcile.result import edits_in, traffic_of_module
from ..runs.module_exit import outcome_of
from ..runs.module_run import validated_run
from ..runs.steps import FAILED, StepResult, StepsRun
from ..runs.stored_steps import Step
from ..system.localnet_options import AFTER_RULES, ALONE, BEFORE_RULES
from .changed_ways import add_changed_ways
from .service_writer import note_writer_change


def compare_traffic(run: StepsRun, request: Mapping[str, Any] | None) -> StepResult | None:
    """Give each checked module its effects. Return the outlook, if that saves comparisons or an execution.

    ``request``: its arguments; None if some modules are missing. If several modules change, their traffic is
    compared only together, and each gets the changes that it causes.
    """
    edits, outlook = edits_in(run.results), None
    has_failed = any(step["module"] in MODULE_ORDER and run.has_failed(step["name"]) for step in run.steps)
    modules = [step for step in run.steps if step["module"] in MODULE_ORDER]
    if not request or has_failed:
        _complete(run, None)
        return None
    # A real run gets here only if a verdict follows, which needs the entries and routes of each node.
    is_needed_without_edits = request["expectations"] or run.is_real_run or request["effects"]
    if len(edits) > 1 or (is_needed_without_edits and not edits):
        outlook = _outlook(run, modules, request)
    _complete(run, outlook)
    note_writer_change(run.steps, run.results, run.open_results)
    if len(edits) == 1:
        return _outlook_of_one(run, next(iter(edits)), modules, request)
    return outlook


def warnings_about_effects(run: StepsRun, sysctls: Sequence[str]) -> list[str]:
    """Return the warnings about entries without effect; none unless all modules have run for real."""
    modules = [step["name"] for step in run.steps if step["module"] in MODULE_ORDER]
    if run.checked or any(run.has_failed(name) for name in modules):
        return []
    from ..felix.effects.warnings import effect_warnings
    from .outlook import present_effects

    try:
        return [printable(text_of(warning)) for warning in effect_warnings(present_effects(sysctls).entries)]
    except Exception as error:
        # The result of a write must reach the controller.
        return [printable(f"whether the pools, floating IPs and blocked ranges are in effect is unknown: {error}")]


def built_in_trials(run: StepsRun, outlook_request: Mapping[str, Any] | None) -> tuple[str, str]:
    """Return the result of ``find_built_in`` for a node with changes. Without Services, they must end."""
    request = (outlook_request or {}).get("built_in")
    if not request:
        return "", ""
    runs = {step["module"]: run.options_of(step) for step in run.steps if step["module"] in MODULE_ORDER}
    if not _needs_trials(run, runs):
        return "", ""
    from .built_in_trials import find_built_in
    try:
        return find_built_in(runs, request)
    except NetfilterError as error:
        run.warn([printable(f"the connections of pods to the API server and to DNS are not tried: {error}")])
        return "", printable(f"the API server and DNS ({error})")


def _needs_trials(run: StepsRun, runs: Mapping[str, Mapping[str, Any]]) -> bool:
    edits = edits_in(run.results)
    prepares = any(run.results.get(stage, {}).get("changed") for stage in (BEFORE_RULES, AFTER_RULES))
    if not (edits or prepares) or any(run.has_failed(name) for name in runs):
        return False
    removing = {name for name in edits if runs[name].get("state") == "absent"}
    return SERVICE_MODULE not in removing and any(options.get("state") != "absent" for options in runs.values())


def find_cut_bridges(run: StepsRun) -> None:
    """Add what the sysctls of the run do to bridges to the result of the step that sets them."""
    for step in run.steps:
        if step["name"] not in (ALONE, BEFORE_RULES) or run.has_failed(step["name"]):
            continue
        from ..system.kernel_modules import switched_bridge_values
        if values := switched_bridge_values(step["options"]["br_netfilter"], step["options"]["bridge_nf_call"]):
            # On most nodes, the sysctls are on.
            from ..detectors.cut_bridges import cut_bridges
            from ..node_state.from_kernel import KernelState
            add_harms(run.results[step["name"]], cut_bridges(KernelState(read_only=True), values))


def _complete(run: StepsRun, outlook: StepResult | None) -> None:
    edits = edits_in(run.results)
    for module, result in run.open_results.items():
        if not result.result.differences:
            continue
        traffic = traffic_of_module(outlook, module) if outlook and module in edits else None
        completed, is_error = outcome_of(partial(result.complete, module, traffic,
                                                 run.open_results.get(INGRESS_MODULE)), {})
        run.results[module] = {**completed, **FAILED} if is_error else completed
    add_changed_ways(run)


def _outlook_of_one(run: StepsRun, name: str, modules: Sequence[Step], request: Mapping[str, Any]) -> StepResult | None:
    """Return the outlook for the only module that changes. Its own comparison is enough if it is complete."""
    traffic = run.results[name].get("traffic")
    if not traffic:
        return None
    compares_all = request["compares_all"] and not traffic["complete"]
    return _outlook(run, modules, {**request, "compares_all": compares_all})


def _outlook(run: StepsRun, modules: Sequence[Step], request: Mapping[str, Any]) -> StepResult | None:
    from .outlook import outlook

    edits = edits_in(run.results)
    runs = [validated_run(step["module"], run.options_of(step)) for step in modules if edits]
    checked = run.open_results.get(next(iter(edits))) if len(edits) == 1 else None
    result, has_failed = outcome_of(partial(outlook, runs, bool(runs) and request["compares_all"],
                                            request["expectations"], edits,
                                            request.get("effects"), checked.compared if checked else None), {})
    return None if has_failed else result
