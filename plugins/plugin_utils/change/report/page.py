# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects what the page of a plan contains."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ...common.report.changes import format_options
from ...common.report.earlier_files import PLAN_REPORT
from ...common.report.page.content import Page
from ...common.report.traffic import PLAN
from .fleet import Fleet
from .formats import WINDOW_NOTE, first_warnings, format_headline, format_hosts
from .ingress_entries import way_entries
from .manifests import ManifestReport
from .refusal import write_command


def plan_page(fleet: Fleet, about: Mapping[str, Any], window: Mapping[str, Sequence[str]] | None = None,
              preview: ManifestReport | None = None, name: str = "plan", pin: str = "") -> Page:
    """Return the page of a plan. ``window``: lines about the change window, by subject. ``name``: of its files."""
    failed: dict[str, list[str]] = {}
    for host, error in fleet.failed.items():
        failed.setdefault(error, []).append(host)
    options: dict[str, list[str]] = {}
    for group in fleet.groups:
        for module in group.modules:
            for text in format_options(module.option_changes):
                options.setdefault(f"{module.name}: {text}", []).extend(group.hosts)
    return Page("Preview" if preview else "Plan", format_hosts(fleet, preview), about, PLAN, fleet.groups,
                failed, fleet.shown_warnings, traffic_title="What changes for traffic", rules_title="Changed rules",
                rest=f"The file {name}.md has all of them, up to 1 MB." if name == PLAN_REPORT else
                "The tasks show all of them with --diff.",
                template=Path(__file__).with_name("plan.html.j2"),
                sections={"options": options, "first_warnings": first_warnings(fleet), "window": window,
                          "window_note": WINDOW_NOTE, "entries": [*fleet.entries, *way_entries(fleet.ways)],
                          "headline": format_headline(fleet, preview), "command": write_command(fleet.verdict, pin),
                          "refused": preview.refused if preview else (),
                          "manifests": preview.sections() if preview else {}})
