# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Formats an audit as Markdown, for the summary of a CI job or a ticket."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils.finding import BROKEN, NOTE
from ...common.report.host_ranges import compact_hosts
from ...common.report.markdown import as_text, bullets, section, table, warnings_section
from .audit import Audit, finding_line, format_summary
from .exposure import way_lines
from .manual import WHERE, manual_entries


def format_audit_markdown(audit: Audit, about: Mapping[str, str], notes: Sequence[str]) -> str:
    """Return the content of ``verify.md``: the verdicts, then the reasons with their fixes, the worst first."""
    groups = list(reversed(audit.groups.items()))
    lines = ["# Audit", "", format_summary(audit) + ".", "",
             *bullets([*(f"{name}: {value}" for name, value in about.items()), *notes]), "",
             *table(("verdict", "kube-proxy", "nodes"),
                    ((group.verdict, group.version, compact_hosts(hosts)) for group, hosts in groups)),
             *section("What breaks services", _causes(audit, BROKEN))]
    for group, hosts in groups:
        lines += section(f"{group.verdict}: {compact_hosts(hosts)}",
                         bullets([*group.lines, *(f"Fix: {fix}" for fix in group.fixes)]))
    lines += [*warnings_section(audit.warnings), *section("Notes", _causes(audit, NOTE))]
    if ways := way_lines(audit):
        lines += section("Ways in", table(("address", "port", "leads to", "open to"), ways))
    codes = [f"- `{name}`: {entry.meaning}. See `{entry.place}`"
             for name, entry in manual_entries(audit.findings).items()]
    if codes:
        lines += section("Codes", [*codes, "", WHERE])
    return "\n".join(lines) + "\n"


def _causes(audit: Audit, severity: str) -> list[str]:
    lines = []
    for cause, hosts in audit.causes.items():
        if cause.severity == severity:
            lines += [*bullets([f"{compact_hosts(hosts)}: {finding_line(cause)}"]),
                      f"  - Fix: {as_text(cause.fix)} ({as_text(cause.code)})"]
    return lines
