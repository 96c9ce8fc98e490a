# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects what the page of an audit contains."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ...common.report.groups import Group
from ...common.report.page.content import Page
from ...common.report.traffic import AUDIT
from .audit import Audit, format_summary
from .exposure import way_lines
from .manual import WHERE, manual_entries
from .matrix import matrix_of


def audit_page(audit: Audit, groups: Sequence[Group], about: Mapping[str, Any]) -> Page:
    """Return the page of an audit. ``groups``: the hosts that differ."""
    return Page("Audit", format_summary(audit), about, AUDIT, groups, {}, audit.warnings,
                traffic_title="Traffic that is not treated as desired", rules_title="Rules that differ",
                rest="The playbook metal.nodenet.plan writes all of them to plan.md.",
                template=Path(__file__).with_name("audit.html.j2"),
                sections={"verdicts": audit.groups, "causes": audit.causes, "codes": manual_entries(audit.findings),
                          "matrix": matrix_of(audit) if len(audit.hosts) > 1 else None, "manual_note": WHERE,
                          "ways": way_lines(audit)})
