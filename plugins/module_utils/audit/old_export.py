# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells an export that is older than kube-proxy's rules from rules that are older than the cluster.

The rules look the same in both cases: complete, but for other endpoints and Services. kube-proxy's metrics decide::

    export written ......... kube-proxy hears of a change ... it writes its rules     the export is old
    kube-proxy hears of its last change ......... export written                      the rules are stale

The time of its last write alone proves nothing, because it also repeats its rules without the API server. Neither
time says which object has changed, so the report also compares the nodes: see :class:`RulesAge`.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..diagnosis.summary import Fact, Summary
from ..finding import UNKNOWN, WARNING, Code
from ..kube_proxy.detect.running import SyncTimes, has_metrics_port, sync_times
from ..kube_proxy.objects.cluster import Cluster
from ..node_state.state import NodeState
from ..reconcile.dataplane import PlanSummary
from ..reconcile.differences import STALE, Differences
from ..reconcile.drift import format_age
from ..reconcile.owner import running_owners
from ..reconcile.result import RunResult
from .changes import services_in
from .comparison import Compared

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
#: A change reaches all nodes within so many seconds, and a healthy kube-proxy usually applies it within as many.
_CHANGE_SECONDS = 2
TOPIC = "age_of_rules"
_MOST_NAMES = 200


class RulesAge(NamedTuple):
    """One family of a node whose kube-proxy has applied changes since the export. Times are seconds after that."""

    #: When kube-proxy last heard of a change.
    last_change: float
    #: The rules should have all changes up to this time.
    complete_until: float
    #: The Services that differ from the export, as ``namespace/name``. None if there are too many.
    differing: Sequence[str] | None
    #: The service ports that the export has excused in this family, and that have the same endpoints on each node.
    excused: Sequence[str]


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


def judge_export(compared: Compared, node: NodeState, exported_at: float, is_kept: bool,
                 summary: Summary) -> ExportDoubt | None:
    """Return the comparison of kube-proxy's rules without the differences that only the export has caused.

    None if the export is not their cause. ``exported_at``: seconds since 1970. ``is_kept``: the variables leave
    the Services to kube-proxy. ``summary`` receives the node's :class:`RulesAge`.
    """
    result, differences = compared.result, compared.result.differences
    if compared.services and _matches(result):
        _summarize(compared, node, sync_times(node, asks_again=False), exported_at, summary)
    if not (result.changed and differences) or differences.cause or not running_owners(node, has_services=True):
        return None
    families = _times_unless_stuck(node)
    if families is None:
        return None
    if STALE not in differences.kinds:
        return ExportDoubt(result, fix=_RENEW_FIRST) if _may_be_edit(differences, families, exported_at) else None
    names, age = differences.kinds[STALE], time.time() - exported_at
    if families and _ahead(families, exported_at).keys() >= {*differences.families}:
        _summarize(compared, node, families, exported_at, summary)
        finding = EXPORT_OLD.finding("the export is old: kube-proxy has applied later changes. Not compared", *names)
    elif is_kept and age > _FRESH_SECONDS and _has_no_metrics(node, families):
        finding = EXPORT_MAY_BE_OLD.finding(f"the export is {format_age(age)} old, and kube-proxy does not tell "
                                            f"whether its rules are newer. {_RENEW}. Not compared", *names)
    else:
        return ExportDoubt(result, fix=_RENEW_FIRST)
    return ExportDoubt(RunResult(PlanSummary(), timings=result.timings, detected=result.detected,
                                 warnings=[*result.warnings, finding]), frozenset(services_in(names.names)))


def _matches(result: RunResult) -> bool:
    return not (result.changed or result.error or result.not_compared)


def _has_no_metrics(node: NodeState, families: Mapping[str, SyncTimes]) -> bool:
    """A kube-proxy that has a port for them, and does not answer, hangs."""
    return not families and not has_metrics_port(node)


def _may_be_edit(differences: Differences, families: Mapping[str, SyncTimes], exported_at: float) -> bool:
    """Return whether Services may have been edited since the export. That looks like an edit of their rules."""
    return all("/" in name for name in differences.names) and bool(not families or _ahead(families, exported_at))


def _times_unless_stuck(node: NodeState) -> dict[str, SyncTimes] | None:
    """Return kube-proxy's times; None if it is stuck. After a quiet minute, it also looks so while it writes."""
    families = sync_times(node, asks_again=True)
    if node.is_live and any(_is_stuck(times, time.time()) and time.time() - times.queued < _SYNC_LIMIT
                            for times in families.values()):
        time.sleep(_CHANGE_SECONDS)
        families = sync_times(node, asks_again=True)
    return None if any(_is_stuck(times, time.time()) for times in families.values()) else families


def _is_stuck(times: SyncTimes, now: float) -> bool:
    """Return whether kube-proxy has never written its rules, or has not applied a change in time."""
    return not times.synced or (times.queued - times.synced > _START_SECONDS and now - times.synced > _SYNC_LIMIT)


def _ahead(families: Mapping[str, SyncTimes], exported_at: float) -> dict[str, SyncTimes]:
    """Return the families in which kube-proxy has applied a change since the export."""
    return {family: times for family, times in families.items() if min(times) > exported_at}


def _summarize(compared: Compared, node: NodeState, families: Mapping[str, SyncTimes], exported_at: float,
               summary: Summary) -> None:
    if not (node.is_live and compared.services):
        return
    differences = compared.result.differences or Differences()
    ports = sorted(name for name in differences.names if "/" in name)
    differing = sorted(services_in(ports)) if len(ports) <= _MOST_NAMES else None
    local = _selected_by_node(compared.services.clusters) if ports else set()
    excused = [name for name in ports if name not in local][:_MOST_NAMES]
    for family, times in _ahead(families, exported_at).items():
        was_idle = times.queued <= times.synced <= node.created_at
        until = max(times.queued, node.created_at - _CHANGE_SECONDS) if was_idle else node.created_at - _SYNC_LIMIT
        Fact(TOPIC, RulesAge(times.queued - exported_at, until - exported_at, differing,
                             excused if family in differences.families else [])).add_to(summary, family)


def _selected_by_node(clusters: Mapping[str, Cluster]) -> set[str]:
    """Return the service ports whose rules a change can alter on one node, and leave as they are on another."""
    return {port.name for family, cluster in clusters.items() for port in cluster.ports[family]
            if port.internal_policy_local or port.external_policy_local or any(
                endpoint.zone_hints or endpoint.node_hints for endpoint in cluster.endpoints[family].get(port.key, ()))}
