# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells an export that is older than kube-proxy's rules from rules that are older than the cluster.

The rules look the same in both cases: complete, but for other endpoints and Services. kube-proxy's metrics decide::

    export written ......... kube-proxy hears of a change ... it writes its rules     the export is old
    kube-proxy hears of its last change ......... export written                      the rules are stale

The time of its last write alone proves nothing, because it also repeats its rules without the API server.
"""

from __future__ import annotations

import time
from typing import NamedTuple

from ..finding import UNKNOWN, WARNING, Code
from ..kube_proxy.detect.running import SyncTimes, current_sync_times, has_metrics_port
from ..node_state.state import NodeState
from ..reconcile.dataplane import PlanSummary
from ..reconcile.differences import STALE, Differences
from ..reconcile.drift import format_age
from ..reconcile.owner import running_owners
from ..reconcile.result import RunResult
from .changes import services_in

_RENEW = "Export the cluster again, or let the audit read it with nodenet_cluster_api"
EXPORT_OLD = Code("export-old", WARNING,
                  "kube-proxy has applied changes since the export was written, so these Services are not compared",
                  _RENEW, whole_node=True)
EXPORT_MAY_BE_OLD = Code(
    "export-may-be-old", UNKNOWN, "the rules are those of another state of the cluster than an old export, and "
    "kube-proxy has no metrics that tell which is newer", _RENEW, whole_node=True)
_RENEW_FIRST = f"{_RENEW}. If the rules still differ, check that kube-proxy reaches the API server, and restart it"
#: Seconds after which kube-proxy's own health check fails if it has not applied a change.
_SYNC_LIMIT = 60
#: At its start, kube-proxy notes a change at about the time of its first write.
_START_SECONDS = 2
#: Up to this age in seconds, an export counts as the state of the cluster unless kube-proxy shows a later one.
_FRESH_SECONDS = 600
#: A request reaches the node within so many seconds. A longer time is an offset of the clocks.
_TRANSFER_SECONDS = 60


class ExportDoubt(NamedTuple):
    """What the age of an export means for a comparison."""

    result: RunResult
    #: The Services that the export no longer describes, as ``namespace/name``.
    outdated: frozenset[str] = frozenset()
    #: Replaces the fix of the differences, if they count although the export may be their cause.
    fix: str = ""


def on_own_clock(exported_at: float, sent_at: float) -> float:
    """Convert a time of the controller, which has sent its request at ``sent_at``."""
    offset = time.time() - sent_at
    return exported_at if 0 <= offset <= _TRANSFER_SECONDS else exported_at + offset


def judge_export(result: RunResult, node: NodeState, exported_at: float, is_kept: bool) -> ExportDoubt | None:
    """Return the comparison of kube-proxy's rules without the differences that only the export has caused.

    None if the export is not their cause. ``exported_at``: seconds since 1970. ``is_kept``: the variables leave
    the Services to kube-proxy.
    """
    differences = result.differences
    if not (result.changed and differences) or differences.cause or not running_owners(node, has_services=True):
        return None
    families, now = current_sync_times(node), time.time()
    if any(_is_stuck(times, now) for times in families):
        return None
    if STALE not in differences.kinds:
        return ExportDoubt(result, fix=_RENEW_FIRST) if _may_be_edit(differences, families, exported_at) else None
    names, age = differences.kinds[STALE], format_age(now - exported_at)
    if _is_ahead(families, exported_at):
        finding = EXPORT_OLD.finding("the export is old: kube-proxy has applied later changes. Not compared", *names)
    elif is_kept and not families and now - exported_at > _FRESH_SECONDS and not has_metrics_port(node):
        finding = EXPORT_MAY_BE_OLD.finding(f"the export is {age} old, and kube-proxy does not tell whether its rules "
                                            f"are newer. {_RENEW}. Not compared", *names)
    else:
        return ExportDoubt(result, fix=_RENEW_FIRST)
    return ExportDoubt(RunResult(PlanSummary(), timings=result.timings, detected=result.detected,
                                 warnings=[*result.warnings, finding]), frozenset(services_in(names.names)))


def _may_be_edit(differences: Differences, families: list[SyncTimes], exported_at: float) -> bool:
    """Return whether Services may have been edited since the export. That looks like an edit of their rules."""
    return all("/" in name for name in differences.names) and (not families or _is_ahead(families, exported_at))


def _is_stuck(times: SyncTimes, now: float) -> bool:
    """Return whether kube-proxy has never written its rules, or has not applied a change in time."""
    return not times.synced or (times.queued - times.synced > _START_SECONDS and now - times.synced > _SYNC_LIMIT)


def _is_ahead(families: list[SyncTimes], exported_at: float) -> bool:
    return any(min(times) > exported_at for times in families)
