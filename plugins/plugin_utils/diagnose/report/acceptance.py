# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the user accepts: findings to ignore, and the verdicts that fail an audit."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from fnmatch import fnmatchcase
from typing import Any

from ....module_utils.audit.stored import NOTHING_STORED
from ....module_utils.finding import BROKEN, DIFFERS, ERROR, FAILED, NOT_COMPARED, VERDICTS, Finding, cause_key
from ....module_utils.kube_proxy.checks import nearest_names
from ....module_utils.messages import short_repr
from ....module_utils.reconcile.drift import NOTHING_COMPARED
from ...common.report.groups import ReportError
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import CHANGES, SUSPICIOUS_INPUT
from ..all_codes import audit_codes
from .audit import Audit

#: The value of ``fail_on`` for a node that uses rules which were not compared.
INCOMPLETE = "incomplete"


def without_ignored(audit: Audit, entries: Sequence[Any]) -> tuple[Audit, int]:
    """Return the audit without the findings and subjects that the entries name, and how many findings had such.

    Raises ``ReportError`` for an invalid entry.
    """
    patterns: dict[str, list[str]] = {}
    for index, entry in enumerate(entries):
        code, subject = _read(entry, f"ignore[{index}] (nodenet_ignore)")
        patterns.setdefault(code, []).append(subject)
    kept = {one: _remaining(one, patterns.get(one.code, ()))
            for found in audit.hosts.values() for one in found.findings}
    hosts = {host: found._replace(findings=tuple(filter(None, map(kept.get, found.findings))))
             for host, found in audit.hosts.items()}
    return audit._replace(hosts=hosts), len({cause_key(one) for one in kept if kept[one] != one})


def _read(entry: Any, name: str) -> tuple[str, str]:
    fields = entry if isinstance(entry, dict) else {"code": entry}
    code, subject = fields.get("code"), fields.get("subject", "*")
    if fields.keys() - {"code", "subject"} or not isinstance(subject, str):
        raise ReportError(f"{name}: {short_repr(entry)} must be a code, or have the texts code and subject")
    if not isinstance(code, str) or code not in audit_codes():
        raise ReportError(f"{name}: there is no code {nearest_names(str(code), audit_codes())}")
    if audit_codes()[code].severity == ERROR:
        raise ReportError(f"{name}: with {short_repr(code)}, a node is not checked, so it cannot be ok. Remove failed "
                          "from nodenet_fail_on instead")
    return code, subject


def _remaining(found: Finding, patterns: Sequence[str]) -> Finding | None:
    names = tuple(name for name in found.subject if not any(
        fnmatchcase(text, pattern) for pattern in patterns for text in (name, name.partition(":")[0])))
    total = found.total - len(found.subject) + len(names)
    return None if "*" in patterns or (found.subject and not total) else found._replace(subject=names, total=total)


def audit_fails_on(fail_on: Collection[str], audit: Audit) -> set[str]:
    """Return the verdicts that fail an audit.

    A list that only concerns plans must not make every audit pass. If the audit has checked no node, because its
    input is suspicious or missing, that counts as failed.
    """
    verdicts = {BROKEN, DIFFERS, FAILED, INCOMPLETE} if set(fail_on) == {CHANGES} else set(fail_on) - {CHANGES}
    codes = [{finding.code for finding in verdict.findings} for verdict in audit.hosts.values()]
    has_bad_input = all(NOTHING_COMPARED.name in host for host in codes) and any(
        SUSPICIOUS_INPUT.name in host for host in codes)
    if FAILED in verdicts and (has_bad_input or all(NOTHING_STORED.name in host for host in codes)):
        verdicts.add(NOT_COMPARED)
    return verdicts


def failing_values(findings: Iterable[Finding], fail_on: Collection[str]) -> set[str]:
    """Return the values of ``fail_on`` that apply to the findings of a host."""
    values = set()
    for finding in findings:
        values.add(VERDICTS.get(finding.severity, ""))
        if finding.code == NOTHING_COMPARED.name:
            values.add(INCOMPLETE)
    return values.intersection(fail_on)


def failure_message(audit: Audit, fail_on: Collection[str]) -> str:
    """Return why the audit fails; empty if no host has a finding that gives one of these verdicts."""
    hosts = {verdict: compact_hosts(audit.hosts_with(severity)) for severity, verdict in VERDICTS.items()}
    failing = {host: failing_values(result.findings, fail_on) for host, result in audit.hosts.items()}
    if not any(failing.values()):
        return ""
    not_compared = compact_hosts(host for host, values in failing.items() if values & {NOT_COMPARED, INCOMPLETE})
    parts = {"Broken": hosts[BROKEN], "Not compared": not_compared,
             "Drift on": hosts[DIFFERS] or "no node", "Could not be checked": hosts[FAILED] or "no node"}
    return ". ".join(f"{label}: {names}" for label, names in parts.items() if names)
