# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds the findings about the cluster itself to an audit. The table shows each once, with the nodes that it affects."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.diagnosis.cause import NOT_DIAGNOSED
from ....module_utils.diagnosis.intent import NO_ENDPOINTS
from ..across.check import Summaries
from ..workloads.store import stored_report
from .audit import Audit, with_findings


def with_cluster_findings(audit: Audit, snapshot: Mapping[str, Any]) -> Audit:
    """Return the audit with these findings. ``snapshot``: the result of ``cluster_snapshot``. Raises ``OSError``."""
    if not snapshot.get("workloads"):
        return audit
    report, hosts = stored_report(snapshot["workloads"]), Summaries(audit.summaries).hosts
    findings = report.by_host(hosts)
    for host in hosts.values() if report.lacks_pods else ():
        unchecked = []
        if any(finding.code == NO_ENDPOINTS.name for finding in audit.hosts[host].findings):
            unchecked.append("why services have no endpoints")
        if snapshot.get("calico"):
            unchecked.append("whether Calico has programmed each pod")
        if unchecked:
            findings.setdefault(host, []).append(NOT_DIAGNOSED.finding(
                f"not checked, because the input has no Pods: {', '.join(unchecked)}"))
    return with_findings(audit, findings)
