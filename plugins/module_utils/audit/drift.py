# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the result of a module in check mode to findings."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timezone
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.codes import CODES, finding
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.messages import code_of
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.differences import (
    CHANGED,
    LEFT_OVER,
    MISSING,
    STALE,
    shortened,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.traffic import subject_of, unfinished_of

_KINDS = {MISSING: "missing", CHANGED: "changed", LEFT_OVER: "left over"}
#: A repair would have these effects, so they are missing now.
_EFFECTS = ("delivered", "masqueraded")
_UNITS = (("day", 86400), ("hour", 3600), ("minute", 60), ("second", 1))


def with_findings(module: str, result: Mapping[str, Any], warnings: Iterable[str]) -> dict[str, Any]:
    """Return a result of check mode as modules do: with ``findings``, and with a limited number of names."""
    now = datetime.fromtimestamp(result.get("collected") or time.time(), timezone.utc)
    findings = findings_of(module, result, warnings, now)
    public = {**result, "findings": [one.to_json() for one in findings]}
    if "differences" in result:
        public["differences"] = shortened(result["differences"])
    if "not_compared" in result:
        public["not_compared"] = str(result["not_compared"])
    return public


def findings_of(module: str, result: Mapping[str, Any], warnings: Iterable[str], now: datetime) -> Iterator[Finding]:
    """Yield the findings in a result, causes first."""
    if result.get("failed"):
        yield finding("error", module, result["msg"])
    elif result.get("changed"):
        differences = result.get("differences") or {}
        yield from list(_drift(module, differences, now)) or [
            finding("changed", module, "the node does not have the desired state")]
        traffic = result.get("traffic")
        yield from _traffic(module, traffic) if traffic else ()
        # A cause such as another mark or stale flows can have effects that new connections do not show.
        if traffic and traffic.get("complete") and not traffic["count"] and "cause" not in differences:
            yield finding("no-traffic-effect", module, "no effect on traffic")
    if result.get("not_compared"):
        yield finding(code_of(result["not_compared"], "not-compared"), module, result["not_compared"])
    if result.get("not_judged"):
        yield finding("not-judged", module, "not judged (changed between two lists of the cluster)",
                      result["not_judged"])
    for text in dict.fromkeys(warnings):
        code = code_of(text)
        # An audit expects the program whose rules it checks.
        if code != "other-program":
            yield finding(code, module, f"{text}. {CODES[code][1]}" if code == "unknown-node" else text)


def _drift(module: str, found: Mapping[str, Any], now: datetime) -> Iterator[Finding]:
    if "cause" in found:
        yield finding(code_of(found["cause"], "changed"), module, found["cause"])
    if STALE in found:
        reason = found.get("proxy", "")
        if "last_sync" in found:
            synced = datetime.strptime(found["last_sync"], "%Y-%m-%dT%H:%M:%S%z")
            reason = f"kube-proxy last updated its rules {format_age(synced, now)} ago"
        yield finding("stale", module, f"stale ({reason})" if reason else "stale", found[STALE]["names"],
                      found[STALE]["count"])
    for kind, label in _KINDS.items():
        if kind in found:
            yield finding(label.replace(" ", "-"), module, label, found[kind]["names"], found[kind]["count"])


def _traffic(module: str, traffic: Mapping[str, Any]) -> Iterator[Finding]:
    for effect in _EFFECTS:
        count = traffic["effects"].get(effect, 0)
        names = [subject_of(one) for one in traffic["changes"] if effect in one["effects"]]
        if count:
            yield finding(f"not-{effect}", module, f"traffic not {effect}{', among others' * (count > len(names))}",
                          list(dict.fromkeys(names)))
    if unfinished_of(traffic):
        yield finding("traffic-unknown", module, unfinished_of(traffic))


def format_age(since: datetime, now: datetime) -> str:
    """Return the time between two times in its largest unit, such as ``3 hours``."""
    seconds = max(1, int((now - since.astimezone(timezone.utc)).total_seconds()))
    unit, length = next(one for one in _UNITS if seconds >= one[1])
    count = seconds // length
    return f"{count} {unit}{'s' if count > 1 else ''}"
