# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the result of a module in check mode to findings."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from typing import Any

from ..finding import DRIFT, ERROR, INFO, REWRITE, UNKNOWN, Code, Finding, as_finding
from ..trace.compare.traffic import TrafficEffects, unfinished_of
from .differences import ANNOUNCEMENT, CHANGED, LEFT_OVER, MISSING, STALE, Differences
from .result import OTHER_PROGRAM, RunResult

RUN_FAILED = Code("error", ERROR, "an option or object is invalid, or the node cannot be read",
                  "Remove the cause that the message names, and run the audit again")
RULES_STALE = Code("stale", DRIFT, "the rules are complete, but for an older state of the cluster",
                   "Check that kube-proxy or the service nodenet-follow runs and reaches the API server")
RULES_MISSING = Code("missing", DRIFT, "rules of these services or chains were deleted", REWRITE)
RULES_CHANGED = Code("changed", DRIFT, "the rules of these services or chains are not the desired ones", REWRITE)
RULES_LEFT_OVER = Code("left-over", DRIFT, "these services or chains have rules that should not exist", REWRITE)
NOTHING_COMPARED = Code(
    "not-compared", UNKNOWN,
    "the cluster's objects or the saved files are incomplete, or the node has a set-up that is not supported, such as "
    "IPVS mode before kube-proxy 1.29, or Felix with eBPF and nftables",
    "Do what the message says, or leave the node out with nodenet_hosts")
NO_TRAFFIC_EFFECT = Code("no-traffic-effect", INFO,
                         "the differences change no connection, such as a rule that only counts",
                         "Repair the rules when it is convenient")
TRAFFIC_UNKNOWN = Code("traffic-unknown", INFO,
                       "the rules differ, and [not all connections were compared](limits.md#plans)",
                       "Repair the rules as if connections failed, or check single ones with explain")
NOT_JUDGED = Code("not-judged", INFO,
                  "the audit has no right to watch, and these services changed between two lists of the cluster",
                  "Allow the verb watch for the resources that the audit lists")
NOT_DELIVERED = Code("not-delivered", DRIFT,
                     "connections to these services fail, because the rules are not the desired ones", REWRITE)
NOT_MASQUERADED = Code("not-masqueraded", DRIFT,
                       "connections keep their source address, because the rules are not the desired ones", REWRITE)
TRAFFIC_DIFFERS = Code("traffic-differs", INFO, "Calico's rules differ for connections of these addresses, pools or "
                       "ranges", "Repair the rules")
#: Code and text of each kind of differences.
_KINDS = {MISSING: (RULES_MISSING, "missing"), CHANGED: (RULES_CHANGED, "changed"),
          LEFT_OVER: (RULES_LEFT_OVER, "left over")}
#: A repair would have these effects, so they are missing now.
_EFFECTS = {"delivered": NOT_DELIVERED, "masqueraded": NOT_MASQUERADED}
_UNITS = (("day", 86400), ("hour", 3600), ("minute", 60), ("second", 1))


def findings_of(module: str, result: RunResult, now: float | None = None) -> Iterator[Finding]:
    """Yield the findings in a result, causes first. Ages count up to ``now``, by default the time of the read."""
    if result.error:
        yield RUN_FAILED.finding(result.error, module=module)
    elif result.changed:
        differences, traffic = result.differences or Differences(), result.traffic
        yield from list(_drift(module, differences, now or result.collected or time.time())) or [
            RULES_CHANGED.finding("the node does not have the desired state", module=module)]
        if traffic:
            yield from _traffic(module, traffic)
            if traffic.get("complete") and not traffic["count"] and _is_traced(differences):
                yield NO_TRAFFIC_EFFECT.finding("no effect on traffic", module=module)
    if result.not_compared:
        yield as_finding(result.not_compared, module, NOTHING_COMPARED)
    if result.not_judged:
        yield NOT_JUDGED.finding("not judged (changed between two lists of the cluster)", result.not_judged,
                                 module=module)
    for finding in (as_finding(warning, module) for warning in dict.fromkeys(result.warnings)):
        if finding.severity == ERROR:
            # Reports show no separate fix for errors.
            yield finding._replace(evidence=f"{finding.evidence}. {finding.fix}")
        elif finding.code != OTHER_PROGRAM:
            yield finding


def _is_traced(differences: Differences) -> bool:
    """Return False if a comparison of rules cannot show the effect, as of another mark, flows or announcements."""
    return not differences.cause and not any(name.startswith(ANNOUNCEMENT) for name in differences.names)


def _drift(module: str, differences: Differences, now: float) -> Iterator[Finding]:
    if differences.cause:
        yield as_finding(differences.cause, module, RULES_CHANGED)
    if STALE in differences.kinds:
        reason = differences.proxy
        if differences.last_sync is not None:
            reason = f"kube-proxy last updated its rules {format_age(now - differences.last_sync)} ago"
        yield RULES_STALE.finding(f"stale ({reason})" if reason else "stale", *differences.kinds[STALE], module)
    for kind, (code, text) in _KINDS.items():
        if kind in differences.kinds:
            yield code.finding(text, *differences.kinds[kind], module)


def _traffic(module: str, traffic: TrafficEffects) -> Iterator[Finding]:
    for effect, code in _EFFECTS.items():
        count = traffic["effects"].get(effect, 0)
        changes = [change for change in traffic["changes"] if effect in change["effects"]]
        # Connections with a wrong source address are masqueraded now, too.
        names = [change["subject"] for change in changes if not (code is NOT_MASQUERADED and _has_new_source(change))]
        if names or count > len(changes):
            others = ", among others" if count > len(changes) else ""
            yield code.finding(f"traffic not {effect}{others}", list(dict.fromkeys(names)), module=module)
    # The differences of kube-proxy's rules have the names of their Services, and Calico's only those of chains.
    others_named = [change["subject"] for change in traffic["changes"] if not _EFFECTS.keys() & {*change["effects"]}]
    if others_named and module != "kube_nat_chains":
        yield TRAFFIC_DIFFERS.finding("affects", list(dict.fromkeys(others_named)), module=module)
    if unfinished_of(traffic):
        yield TRAFFIC_UNKNOWN.finding(unfinished_of(traffic), module=module)


def _has_new_source(change: Mapping[str, Any]) -> bool:
    return all(outcome["masqueraded"] for outcome in change.get("before") or [{"masqueraded": False}])


def format_age(seconds: float) -> str:
    """Return a duration in its largest unit, such as ``3 hours``."""
    seconds = max(1, seconds)
    unit, count = next((unit, int(seconds // length)) for unit, length in _UNITS if seconds >= length)
    return f"{count} {unit}{'s' if count > 1 else ''}"
