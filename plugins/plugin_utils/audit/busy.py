# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits one node while the cluster changes.

While nothing changes, the node compares its rules with the snapshot. Otherwise it returns its state, and the controller
compares that with the states that the cluster had around the time of the read.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import Comparison
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    BOTH,
    STATE,
    STATE_ON_DRIFT,
    AuditRequest,
    concerns_services,
    public_result,
)
from ansible_collections.metal.nodenet.plugins.module_utils.finding import WARNING, Code, Finding
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import PlanSummary
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RunResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit.change_log import ChangeLog, FinishedLog
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit.collected import Collected, services_digest
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.settings import KUBE_PROXY

#: Seconds by which a node can learn of a change earlier than the controller.
_AHEAD = 1.0

Ask = Callable[[AuditRequest], dict[str, Any]]
Results = dict[str, dict[str, Any]]
CHANGES_UNKNOWN = Code("changes-unknown", WARNING,
                       "the API server failed during the audit, so differences may be changes of the cluster",
                       "Check the connection to the API server, and run the audit again", whole_node=True)


class _Reading(NamedTuple):
    """One read of the node, compared on the controller."""

    node: NodeState
    window: Window
    results: dict[str, RunResult]

    @property
    def differs(self) -> bool:
        return any(one.changed for one in self.results.values())


def audit_with_changes(request: AuditRequest, ask: Ask, log: ChangeLog, tolerance: float,
                       collected: Collected | None = None) -> Results:
    """Return the results by module. ``ask`` runs the module on the node. ``collected`` receives all input.

    A node that differs is read again: if it may still have had a state from before the snapshot, and once if the
    cluster is changing, because a read can fall between the updates of two tables.
    """
    comparisons = lru_cache(maxsize=None)(request.comparisons)
    earlier: _Reading | None = None
    while True:
        log.refresh()
        start = time.monotonic() - tolerance
        response = ask(request._replace(wanted=STATE, clusters={}) if log.changes
                       else request._replace(wanted=BOTH if collected else STATE_ON_DRIFT))
        end = time.monotonic() + _AHEAD
        if collected:
            collected.states = [*(collected.states[-1:] if earlier else ()), response["state"]]
            collected.starts = [*(collected.starts[-1:] if earlier else ()), start]
            # The list grows until the audit ends.
            collected.changes = log.changes
        if "modules" in response and not response["suspect"]:
            return dict(response["modules"])
        node = CapturedState(response["state"])
        log.refresh()
        reading = _compare(comparisons(), node, log, start) if log.changes else None
        public = partial(_public, partial(_diagnose, comparisons(), node, log, start, end))
        if reading and not reading.differs:
            return public(reading.results)
        known, problem = len(log.changes), log.wait_for(end)
        if not log.changes and not problem:
            if start >= log.start:
                return dict(response["modules"])
        else:
            if reading is None or len(log.changes) > known:
                reading = _compare(comparisons(), node, log, start)
            if not reading.differs:
                return public(reading.results)
            if problem:
                if collected:
                    collected.problem = problem
                return public(reading.results, _unknown_changes(problem))
            if earlier:
                return public({name: _without_unknown(one, earlier, reading) for name, one in comparisons().items()})
            earlier = reading if start >= log.start else None
        time.sleep(tolerance if earlier and earlier.window.incomplete
                   else max(0, log.start + tolerance - time.monotonic()))


def audit_collected(request: AuditRequest, collected: Collected) -> Results:
    """Return the results that :func:`audit_with_changes` had for a collected node."""
    comparisons = request.comparisons()
    first = next(iter(comparisons.values()))
    is_same_cluster = collected.changes and services_digest(first.objects or ()) == collected.services
    log = FinishedLog((first.params.cluster_sha256 or "") if is_same_cluster else "", collected.changes)
    *earlier, reading = (_compare(comparisons, CapturedState(state), log, start)
                         for state, start in zip(collected.states, collected.starts))
    results, warnings = reading.results, []
    if reading.differs and collected.problem:
        warnings = [_unknown_changes(collected.problem)]
    elif reading.differs and earlier and is_same_cluster:
        results = {name: _without_unknown(one, earlier[0], reading) for name, one in comparisons.items()}
    return _public(partial(_diagnose, comparisons, reading.node, log, collected.starts[-1], 0),
                   {name: one._replace(collected=collected.created) for name, one in results.items()}, *warnings)


def _unknown_changes(problem: str) -> Finding:
    return CHANGES_UNKNOWN.finding(f"the differences may be changes of the cluster during the audit: {problem}")


def _compare(comparisons: Mapping[str, Comparison], node: NodeState, log: FinishedLog, start: float) -> _Reading:
    logged = {name: one.objects or () for name, one in comparisons.items()
              if one.params.cluster_sha256 == log.sha256}
    window = Window(next(iter(logged.values()), ()), log.changes, start)
    return _Reading(node, window, {name: window.compare(one, node) if name in logged else one.compare(node)
                                   for name, one in comparisons.items()})


def _diagnose(comparisons: Mapping[str, Comparison], node: NodeState, log: FinishedLog, start: float, end: float,
              result: RunResult) -> list[Finding]:
    """Diagnose the node. An alarm counts only after all changes up to the end of the read are known."""
    comparison, known = comparisons[KUBE_PROXY], len(log.changes)
    if comparison.params.cluster_sha256 != log.sha256:
        return comparison.diagnose(node, result)
    findings = Window(comparison.objects or (), log.changes, start).diagnose(comparison, node, result)
    if concerns_services(findings):
        log.wait_for(end)
    if len(log.changes) == known:
        return findings
    return Window(comparison.objects or (), log.changes, start).diagnose(comparison, node, result)


def _public(diagnose: Callable[[RunResult], list[Finding]], results: Mapping[str, RunResult],
            *warnings: Finding) -> Results:
    return {name: public_result(name, one._replace(warnings=[*one.warnings, *warnings]),
                                diagnose(one) if name == KUBE_PROXY else ()) for name, one in results.items()}


def _without_unknown(comparison: Comparison, first: _Reading, second: _Reading) -> RunResult:
    """Return the second result of a module without the differences that states between two lists can explain."""
    module = comparison.module.name
    before, result = first.results[module], second.results[module]
    incomplete = second.window.incomplete
    if not result.differences or not (incomplete if module == KUBE_PROXY else "" in incomplete):
        return result
    if result.differences.cause or len({
            (comparison.compare(one.node).summary or PlanSummary()).sha256 for one in (first, second)}) == 1:
        # Rules that stay the same for so long do not follow the cluster.
        return result
    lasting = before.differences.names & result.differences.names if before.differences else set()
    unknown = {name for name in lasting if module != KUBE_PROXY or name.partition(":")[0] in incomplete}
    certain = lasting - unknown
    if not certain:
        return RunResult(warnings=result.warnings, detected=result.detected, not_judged=sorted(unknown))
    # The effects on traffic include those of the other services.
    return result._replace(not_judged=sorted(unknown), differences=result.differences.only(certain), traffic=None)
