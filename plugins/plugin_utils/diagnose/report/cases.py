# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The JUnit cases of an audit and of ``nftables_readiness``."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ....module_utils.finding import FAILED, INFO, NOT_COMPARED, OK, VERDICTS
from ...common.report.junit import ERROR, FAILURE, SKIPPED, Case, error_cases
from .acceptance import failing_values
from .audit import Audit, finding_line
from .readiness import Readiness, entry_lines


def audit_cases(audit: Audit, fail_on: Collection[str], not_compared: Collection[str]) -> Iterator[Case]:
    """Yield the cases of an audit. ``not_compared``: those hosts, also if the user ignores that finding."""
    for host, result in audit.hosts.items():
        # The order of VERDICTS, so that the first line explains the verdict.
        findings = sorted(result.joined_findings,
                          key=lambda finding: [*VERDICTS, finding.severity].index(finding.severity))
        details = [*(f"{finding_line(finding)} [{finding.code}]" for finding in findings), *result.part_lines,
                   *dict.fromkeys(f"Fix: {finding.fix}" for finding in findings if finding.severity != INFO)]
        failing = failing_values(findings, fail_on)
        verdict = NOT_COMPARED if result.verdict == OK and (host in not_compared or result.parts) else result.verdict
        if failing:
            yield Case(host, ERROR if FAILED in failing else FAILURE, verdict, details)
        else:
            yield Case(host, "" if verdict == OK else SKIPPED, verdict, details)


def readiness_cases(readiness: Readiness) -> Iterator[Case]:
    """Yield the cases of ``nftables_readiness``. A node on which a check could not run has not passed."""
    for host in (*readiness.ready, *readiness.not_ready):
        entries = sorted((entry for entry, hosts in readiness.entries.items() if host in hosts),
                         key=lambda entry: not entry.action)
        details = [f"{entry.kind}: {'; '.join(entry_lines(entry))}" for entry in entries]
        if host in readiness.not_ready:
            yield Case(host, FAILURE, "not ready", details)
        elif all(entry.action for entry in entries):
            yield Case(host, "", OK, details)
        else:
            yield Case(host, SKIPPED, "partly checked", details)
    yield from error_cases(readiness.failed)
