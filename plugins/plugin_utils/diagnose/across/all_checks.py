# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks across nodes, and the function that runs them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from ansible.utils.display import Display

from ....module_utils.diagnosis.check import failure_of, tracebacks_to
from ....module_utils.diagnosis.summary import Summary
from ....module_utils.finding import Finding, merge_subjects
from . import agents, announcements, egress, floating_ips, mtu, old_export, tunnel_ends, used_addresses
from .check import AcrossCheck, Summaries
from .expectations import expectation_findings
from .mapping_pods import pod_findings

CHECKS: tuple[AcrossCheck, ...] = (
    tunnel_ends.CHECK,
    mtu.CHECK,
    egress.CHECK,
    agents.CHECK,
    floating_ips.CHECK,
    announcements.CHECK,
    used_addresses.CHECK,
    old_export.CHECK,
)


def findings_across(by_host: Mapping[str, Summary]) -> dict[str, list[Finding]]:
    """Return the findings of all checks, by the host that they belong to."""
    summaries = Summaries(by_host)
    findings: dict[str, list[Finding]] = {}
    runs = [(check.subject, partial(_by_host, check, summaries)) for check in CHECKS]
    for subject, run in (*runs, ("the expectations", partial(expectation_findings, by_host)),
                         ("the pods of floating IPs", partial(pod_findings, by_host))):
        try:
            for host, finding in run():
                findings.setdefault(host, []).append(finding)
        except Exception as error:
            # A defect of one check must not hide the outage that another one finds.
            with tracebacks_to(Display().vvv):
                failure = failure_of(f"{subject} could not be compared between the nodes", error).finding()
            for host in summaries.hosts.values():
                findings.setdefault(host, []).append(failure)
    return {host: list(merge_subjects(of_host).values()) for host, of_host in findings.items()}


def _by_host(check: AcrossCheck, summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    return ((summaries.hosts[node], finding) for node, finding in check.run(summaries) if node in summaries.hosts)
