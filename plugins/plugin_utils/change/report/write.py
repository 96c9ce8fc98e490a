# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the files of a plan from the recorded results, and prints its summary."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from ....module_utils.messages import printable
from ....module_utils.stored.formats import PLAN
from ...common.cluster.file import load_items
from ...common.files import write_private
from ...common.plan_value import INSTEAD, TOO_LARGE, value_of_plan
from ...common.report.earlier_files import PLAN_REPORT
from ...common.report.output import print_report
from ...common.report.results import results_folder
from ...common.report.write import about_report, page_line, write_junit, write_page
from ...common.runtime.awx import is_awx_job, passes_on_statistics
from ...common.terminal import show_warning
from ..pin.objects import fixed_part
from ..pin.pins import stored_pins
from ..pin.plan_file import write_plan
from ..records.statistics import note_plan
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
from .manifests import ManifestReport
from .outcome import plan_cases, plan_fails_on, plan_failure_message
from .page import plan_page
from .refusal import advice, pin_option, write_command


def report_plan(arguments: Mapping[str, Any], dest: Path | None) -> dict[str, Any]:
    """Write and print the plan of a user's own tasks. Return the result of ``plan_report``, whose options it gets."""
    fleet = read_fleet(results_folder(arguments["results_dir"] or ""), arguments["hosts"], arguments["errors"],
                       has_all_hosts=True)
    return report_fleet(fleet, arguments, dest)


def report_fleet(fleet: Fleet, arguments: Mapping[str, Any], dest: Path | None,
                 preview: ManifestReport | None = None) -> dict[str, Any]:
    """Like :func:`report_plan`, for hosts that are already judged."""
    fail_on = plan_fails_on(arguments["fail_on"])
    paths = {}
    if dest:
        paths = _write_plan(fleet, dest, PLAN_REPORT, arguments["snapshot"], arguments["window"], preview)
        cases = plan_cases(fleet, fail_on, bool(preview))
        paths.update(write_junit(dest, PLAN_REPORT, preview.cases(cases) if preview else cases,
                                 _about_plan(fleet, arguments["snapshot"], preview)))
    table, summary = format_table(fleet), format_summary(fleet, preview)
    entries = format_entries(fleet)
    pin = "" if preview else _pin(fleet, paths)
    lines = [*(line for line, _is_red in entries), *format_preview(preview), "", *format_counts(fleet, preview),
             *map(printable, (write_command if is_awx_job() else advice)(fleet.verdict, pin)),
             *_page_line(fleet, paths)]
    failures = (preview.failure if preview else "", plan_failure_message(fleet, fail_on, bool(preview), pin))
    print_report(lines, red={line for line, is_red in entries if is_red})
    return {"changed": False, "changes": change_data(fleet), "table": table, "summary": summary,
            "groups": group_data(fleet), "differing_hosts": fleet.changed_hosts, "failed_hosts": list(fleet.failed),
            **paths, "failure": ". ".join(filter(None, failures))}


def write_review(fleet: Fleet, folder: Path, name: str, snapshot: dict[str, Any], window: Mapping[str, Any],
                 fail_on: Collection[str]) -> tuple[list[str], str]:
    """Write the review of a role as a plan. Return the lines that name it, and its pin if it has one.

    ``window``: the result of ``describe_window``. ``fail_on``: that of ``plan_fails_on``. Raises ``OSError``.
    """
    paths = _write_plan(fleet, folder, name, snapshot, {} if fleet.containers else window)
    write_junit(folder, name, plan_cases(fleet, fail_on), _about_plan(fleet, snapshot, None))
    return _page_line(fleet, paths), _pin(fleet, paths)


def _page_line(fleet: Fleet, paths: dict[str, str]) -> list[str]:
    """A Molecule scenario names its own copy of the page."""
    return [] if fleet.containers else page_line(paths)


def _pin(fleet: Fleet, paths: Mapping[str, str]) -> str:
    is_writable = fleet.changed_hosts and not (fleet.failed or fleet.unwritable or fleet.containers)
    return pin_option(paths["plan_json"]) if paths and is_writable else ""


def _write_plan(fleet: Fleet, folder: Path, name: str, snapshot: dict[str, Any],
                given_window: Mapping[str, Any] | None = None, preview: ManifestReport | None = None) -> dict[str, str]:
    """Write the page, the Markdown and the JSON of a plan, and return their paths as return values of the module."""
    about = _about_plan(fleet, snapshot, preview)
    more: dict[str, Any] = {"pins": stored_pins(fleet.pins)}
    window = {str(subject): list(map(str, lines if isinstance(lines, list) else [lines]))
              for subject, lines in (given_window or {}).items()}
    if fleet.reviews:
        modules = sorted({name for one in fleet.reviews.values() for name in one})
        # The plan must outlive its snapshot, which later runs remove.
        more["review"] = {**fixed_part(load_items(snapshot["path"]) if snapshot.get("path") else [], modules),
                          "modules": modules, "hosts": fleet.reviews, "changes": fleet.reviewed_changes}
    if preview:
        # Without the hashes of the hosts, nothing can enforce this file.
        more = {"hosts": {}, "losses": {}, "pins": {}, "preview": preview.data()}
    json_path, markdown_path = str(folder / f"{name}.json"), str(folder / f"{name}.md")
    PLAN.check_replaceable(json_path)
    pin = "" if preview else _pin(fleet, {"plan_json": json_path})
    page = plan_page(fleet, about, window, preview, name, pin)
    paths = write_page(page, folder, f"{name}.html")
    plan = write_plan(json_path, {
        "created": about["created"],
        "snapshot": {key: snapshot.get(key) for key in ("sha256", "source", "path", "services")},
        **plan_data(fleet), **more})
    note_plan(value := value_of_plan(plan))
    if value == TOO_LARGE and passes_on_statistics():
        show_warning(INSTEAD)
    write_private(markdown_path, format_markdown(fleet, about, window, preview, name, pin).encode())
    return {"plan_json": json_path, "plan_md": markdown_path, **paths}


def _about_plan(fleet: Fleet, snapshot: dict[str, Any], preview: ManifestReport | None) -> dict[str, str]:
    about = about_report(snapshot)
    if fleet.reviews:
        about["endpoints"] = format_movement(fleet)
    if preview:
        del about["snapshot"]
    return about
