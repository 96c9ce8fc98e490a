# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Confirms an alarm that rests on labels and policies, because these can change during an audit.

A watch of all Pods would burden each audit. So they are read again only after such an alarm, for one node.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ....module_utils.audit.audit import CHANGES_UNKNOWN
from ....module_utils.cluster.workloads import Workloads
from ....module_utils.commands.node_audit import AuditRequest
from ....module_utils.diagnosis.checks.policy_sets import SET_LACKS_POD
from ..background.client import BackgroundError
from ..workloads.store import stored_versions
from ..workloads.versions import without_changed
from .busy import Outcome
from .change_log import PATIENCE, recorder_of

_MOST_REPETITIONS = 4


def audit_with_labels(request: AuditRequest, audit: Callable[[AuditRequest], Outcome], log: str,
                      folder: str) -> Outcome:
    """Audit a node. After an alarm about labels, repeat that without the objects that have changed.

    ``log``: the path of the recorder's log. ``folder``: the result of ``store_workloads``. Raises ``ValueError``.
    """
    outcome = audit(request)
    for repetitions in range(_MOST_REPETITIONS + 1):
        result = next(filter(_has_alarm, outcome.modules.values()), None)
        if result is None or request.workloads is None:
            break
        workloads = Workloads(*request.workloads)
        try:
            versions, problem = recorder_of(log).call(PATIENCE, "workload_versions", workloads.node, workloads.kinds)
        except BackgroundError as error:
            versions, problem = {}, str(error)
        if problem:
            _add_doubt(result, problem)
            break
        unchanged = without_changed(workloads, stored_versions(folder), versions)
        # One read is not enough: Felix may still have been busy with a change from just before the audit.
        if repetitions and unchanged == workloads:
            break
        if repetitions == _MOST_REPETITIONS:
            _add_doubt(result, "further objects have changed during each read of the node")
            break
        request = request._replace(workloads=unchanged)
        outcome = audit(request)
    return outcome


def _has_alarm(result: Mapping[str, Any]) -> bool:
    return any(finding["code"] == SET_LACKS_POD.name for finding in result["findings"])


def _add_doubt(result: dict[str, Any], reason: str) -> None:
    warning = CHANGES_UNKNOWN.finding(f"labels or policies may have changed during the audit: {reason}")
    result["findings"].append(warning.to_json())
