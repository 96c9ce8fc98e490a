# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects what the page of a plan and that of an audit contain."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.finding import Finding
from ..audit import Audit, Verdict, format_summary
from ..fleet import Fleet, Group
from ..formats import WINDOW_NOTE, first_warnings, format_options
from ..formats import format_summary as format_plan_summary
from ..manual import WHERE, ManualEntry, manual_entries
from ..matrix import Matrix, matrix_of
from ..traffic import AUDIT, PLAN, View


class Page(NamedTuple):
    """The content of a page."""

    title: str
    summary: str
    #: Facts about the report, by name.
    about: Mapping[str, Any]
    view: View
    groups: Sequence[Group]
    #: Hosts by error message, and by warning.
    failed: Mapping[str, Sequence[str]]
    warnings: Mapping[str, Sequence[str]]
    #: Hosts by verdict. Only an audit has them.
    verdicts: Mapping[Verdict, Sequence[str]]
    traffic_title: str
    rules_title: str
    #: Where to find what is left out because it is too much.
    rest: str
    #: Hosts by finding of the diagnosis. Only an audit has them.
    causes: Mapping[Finding, Sequence[str]] = {}
    #: Hosts by changed option. Only a plan has them.
    options: Mapping[str, Sequence[str]] = {}
    #: Only an audit of several hosts has it.
    matrix: Matrix | None = None
    #: Hosts by warning, for the top of the page. Only a plan has them.
    first_warnings: Mapping[str, Sequence[str]] = {}
    #: Lines about the change window by subject. Only a plan has them.
    window: Mapping[str, Sequence[str]] = {}
    window_note: str = WINDOW_NOTE
    #: By code. Only an audit has them.
    codes: Mapping[str, ManualEntry] = {}
    manual_note: str = WHERE


def plan_page(fleet: Fleet, about: Mapping[str, Any]) -> Page:
    """Return the page of a plan."""
    failed: dict[str, list[str]] = {}
    for host, error in fleet.failed.items():
        failed.setdefault(error, []).append(host)
    options: dict[str, list[str]] = {}
    for group in fleet.groups:
        for module in group.modules:
            for text in format_options(module.option_changes):
                options.setdefault(f"{module.name}: {text}", []).extend(group.hosts)
    return Page("Plan", format_plan_summary(fleet), about, PLAN, fleet.groups, failed, fleet.warnings, {},
                "What changes for traffic", "Changed rules", "The file plan.md has all of them.", options=options,
                first_warnings=first_warnings(fleet))


def audit_page(audit: Audit, groups: Sequence[Group], about: Mapping[str, Any]) -> Page:
    """Return the page of an audit. ``groups``: the hosts that differ."""
    return Page("Audit", format_summary(audit), about, AUDIT, groups, {}, audit.warnings, audit.groups,
                "Traffic that is not treated as desired", "Rules that differ",
                "The playbook metal.nodenet.plan writes all of them to plan.md.", audit.causes,
                matrix=matrix_of(audit) if len(audit.hosts) > 1 else None, codes=manual_entries(audit.findings))
