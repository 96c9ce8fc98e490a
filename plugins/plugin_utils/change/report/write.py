# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the files of a plan from the recorded results, and prints its summary."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from ....module_utils.messages import printable
from ....module_utils.stored.formats import PLAN
from ...common.cluster.file import load_items
from ...common.files import write_private
from ...common.report.earlier_files import PLAN_REPORT
from ...common.report.output import print_report
from ...common.report.results import results_folder
from ...common.report.write import about_report, page_line, tool_versions, write_junit, write_page
from ..objects import fixed_part
from ..pins import stored_pins
from ..window_settings import HAS_SETTINGS
from .fleet import Fleet, read_fleet
from .formats import (
    change_data,
    format_counts,
    format_entries,
    format_markdown,
    format_movement,
    format_preview,
    format_summary,
    format_table,
    group_data,
    plan_data,
)
from .outcome import plan_cases, plan_fails_on, plan_failure_message
from .page import plan_page
from .plan_file import write_plan
from .preview import PreviewReport, read_remarks
from .refusal import advice


def report_plan(arguments: Mapping[str, Any], dest: Path | None, variables: Mapping[str, Any]) -> dict[str, Any]:
    """Write and print the report of a plan. Return the result of ``plan_report``.

    ``arguments``: its options. ``variables``: those of each host.
    """
    results, folder = results_folder(arguments["results_dir"] or ""), arguments["snapshot"].get("preview")
    remarks = read_remarks(folder, results, arguments["hosts"]) if folder else {}
    fleet = read_fleet(results, arguments["hosts"], arguments["errors"], remarks=remarks if folder else None)
    preview = PreviewReport(folder, remarks, fleet) if folder else None
    if not preview and arguments["snapshot"].get("calico"):
        _warn_about_calico(fleet, variables)
    fail_on = plan_fails_on(arguments["fail_on"])
    paths = _write_plan(fleet, dest, arguments["snapshot"], fail_on, arguments["window"], preview) if dest else {}
    table, summary = format_table(fleet, arguments["details"]), format_summary(fleet, preview)
    entries = format_entries(fleet, arguments["details"])
    lines = [*(line for line, _is_red in entries), *format_preview(preview), "", *format_counts(fleet, preview),
             *map(printable, advice(fleet.verdict)), *page_line(paths)]
    failures = (preview.failure if preview else "", plan_failure_message(fleet, fail_on))
    print_report(lines, red={line for line, is_red in entries if is_red})
    return {"changed": False, "changes": change_data(fleet), "table": table, "summary": summary,
            "groups": group_data(fleet), "differing_hosts": fleet.changed_hosts, "failed_hosts": list(fleet.failed),
            **paths, "failure": ". ".join(filter(None, failures))}


def write_review(fleet: Fleet, folder: Path, name: str) -> list[str]:
    """Write the reports of a role, and return the line that names the page. Raises ``OSError``.

    They do not replace the files of a plan, which apply may still need.
    """
    about = {key: value for key, value in about_report({}).items() if key != "snapshot"}
    page = plan_page(fleet, about)._replace(rest=f"The file {name}.md has all of them, up to 1 MB.")
    paths = write_page(page, folder, f"{name}.html")
    write_private(str(folder / f"{name}.md"), format_markdown(fleet, about).encode())
    content = {"created": about["created"], "versions": tool_versions(), **plan_data(fleet)}
    write_private(str(folder / f"{name}.json"), (json.dumps(content, indent=1) + "\n").encode())
    return page_line(paths)


def _warn_about_calico(fleet: Fleet, variables: Mapping[str, Any]) -> None:
    """Add a warning for hosts on which an audit would compare more than this plan."""
    hosts = [host for group in fleet.groups if [one.name for one in group.modules] == ["kube_nat_chains"]
             for host in group.hosts if host in variables and "node_calico_nat" not in variables[host]]
    if hosts:
        fleet.warnings["the cluster has Calico, but its rules are not in this plan. Set node_calico_nat: true to "
                       "manage them, or false to leave them out of audits, too"] = hosts


def _write_plan(fleet: Fleet, folder: Path, snapshot: dict[str, Any], fail_on: Collection[str],
                given_window: Mapping[str, Any], preview: PreviewReport | None) -> dict[str, str]:
    """Write the files of a plan, and return their paths as return values of the module."""
    about = about_report(snapshot)
    more: dict[str, Any] = {"pins": stored_pins(list(fleet.hashes)) if snapshot.get(HAS_SETTINGS) else {}}
    window = {str(subject): list(map(str, lines if isinstance(lines, list) else [lines]))
              for subject, lines in given_window.items()}
    if fleet.reviews:
        about["endpoints"] = format_movement(fleet)
        modules = sorted({name for one in fleet.reviews.values() for name in one})
        # The plan must outlive its snapshot, which later runs remove.
        more["review"] = {**fixed_part(load_items(snapshot["path"]) if snapshot.get("path") else [], modules),
                          "modules": modules, "hosts": fleet.reviews, "changes": fleet.reviewed_changes}
    cases = plan_cases(fleet, fail_on)
    if preview:
        del about["snapshot"]
        # Without the hashes of the hosts, nothing can enforce this file.
        more, cases = {"hosts": {}, "losses": {}, "pins": {}, "preview": preview.data()}, preview.cases(cases)
    json_path, markdown_path = str(folder / "plan.json"), str(folder / "plan.md")
    PLAN.check_replaceable(json_path)
    paths = write_page(plan_page(fleet, about, window, preview), folder, "plan.html")
    write_plan(json_path, {"created": about["created"],
                           "snapshot": {key: snapshot.get(key) for key in ("sha256", "source", "path", "services")},
                           "versions": tool_versions(), **plan_data(fleet), **more})
    write_private(markdown_path, format_markdown(fleet, about, window, preview).encode())
    return {"plan_json": json_path, "plan_md": markdown_path, **paths,
            **write_junit(folder, PLAN_REPORT, cases, about)}
