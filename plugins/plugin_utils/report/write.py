# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the files of a report from the recorded results, and prints its table."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Collection, Iterable, Mapping
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import yaml
from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.release import __version__ as ansible_version
from ansible.utils.display import Display

from ...module_utils.audit.drift import format_age
from ...module_utils.diagnosis.summary import Summary
from ...module_utils.finding import BROKEN, UNKNOWN
from ...module_utils.stored.format import StateError
from ...module_utils.stored.formats import AUDIT_REPORT, PLAN
from ...modules.plan_report import DOCUMENTATION
from ..arguments import documented_arguments
from ..change.objects import fixed_part
from ..cluster.file import load_items
from ..cluster.sources import find_files
from ..connect.findings import with_measurements
from ..connect.store import SurveyFiles
from ..connect.survey import not_measured
from ..files import write_private
from .acceptance import audit_fails_on, failure_message, plan_fails_on, plan_failure_message, without_ignored
from .audit import Audit, format_audit, read_audit
from .audit_file import audit_data, merge_audits, slice_stats
from .audit_markdown import format_audit_markdown
from .cluster_findings import with_cluster_findings
from .earlier_files import PLAN_REPORT, READINESS_REPORT, VERIFY_REPORT, remove_report
from .fleet import Fleet, ReportError, read_fleet, read_groups
from .formats import format_markdown, format_movement, format_summary, format_table, group_data, plan_data
from .host_ranges import compact_hosts
from .junit import Case, audit_cases, error_cases, format_junit, plan_cases, readiness_cases
from .output import print_report
from .page.content import Page, audit_page, plan_page
from .page.render import render_page
from .pending import FINISHED, read_pending
from .plan_file import write_plan
from .readiness import Readiness, format_readiness, read_readiness
from .results import results_folder

#: The options of ``plan_report``.
ARGUMENTS = documented_arguments(DOCUMENTATION)
_INTERRUPTED = "the playbook was interrupted before this node was finished"
_TIME = "%Y-%m-%dT%H:%M:%SZ"

display = Display()


def write_report(arguments: Mapping[str, Any], variables: Mapping[str, Any],
                 measured: Mapping[str, Summary] | None = None) -> dict[str, Any]:
    """Write and print a report, and return the result of ``plan_report``. Raises ``AnsibleActionFail``.

    ``arguments``: its options. ``variables``: those of each host. ``measured`` replaces the results of the survey.
    """
    results = results_folder(arguments["results_dir"] or "")
    hosts, errors, snapshot = arguments["hosts"], arguments["errors"], arguments["snapshot"]
    dest = Path(arguments["dest"]) if arguments["dest"] else None
    try:
        if arguments["begin"] and dest:
            return _begin_report(arguments, dest)
        if arguments["merge"] is not None:
            audit, about = merge_audits(arguments["merge"], hosts)
            return _report_audit(audit, arguments, {**_about({}), **about}, dest)
        if arguments["readiness"]:
            return _report_readiness(read_readiness(results, hosts, errors), _about(snapshot), dest)
        if arguments["audit"]:
            audit = read_audit(results, hosts, errors, datetime.now(timezone.utc))
            audit = with_cluster_findings(audit, snapshot)
            if snapshot.get("survey"):
                measured = SurveyFiles(snapshot["survey"]).summaries()
            if measured:
                audit = with_measurements(audit, measured)
            return _report_audit(audit, arguments, _about(snapshot), dest, results)
        fleet = read_fleet(results, hosts, errors)
        if snapshot.get("calico"):
            _warn_about_calico(fleet, variables)
        fail_on = plan_fails_on(arguments["fail_on"])
        paths = _write_plan(fleet, dest, snapshot, fail_on, arguments["window"]) if dest else {}
    except (ReportError, StateError, OSError) as error:
        raise AnsibleActionFail(f"plan_report: {error}") from error
    table, summary = format_table(fleet, arguments["details"]), format_summary(fleet)
    return {"changed": False, "table": table, "summary": summary, "groups": group_data(fleet),
            "differing_hosts": fleet.changed_hosts, "failed_hosts": list(fleet.failed), **paths,
            "failure": plan_failure_message(fleet, fail_on),
            **print_report([*table, "", summary, *_page_line(paths)])}


def write_interrupted_report(snapshot: Mapping[str, Any]) -> dict[str, Any]:
    """Write the report that the running playbook has begun. Hosts that are not finished have failed in it."""
    pending, connects = read_pending()
    checked = ArgumentSpecValidator(ARGUMENTS).validate(pending)
    if checked.error_messages:
        raise AnsibleActionFail("; ".join(checked.error_messages))
    finished = FINISHED.all()
    errors = {host: _INTERRUPTED for host in pending["hosts"] if host not in finished}
    measured = dict.fromkeys(finished, not_measured("the playbook was interrupted")) if connects else None
    return write_report({**checked.validated_parameters, "errors": errors, "snapshot": snapshot}, {}, measured)


def _begin_report(arguments: Mapping[str, Any], dest: Path) -> dict[str, Any]:
    """Replace the files of an earlier run by a JUnit file that says that this one has not finished."""
    name = READINESS_REPORT if arguments["readiness"] else VERIFY_REPORT if arguments["audit"] else PLAN_REPORT
    cases = error_cases(dict.fromkeys(arguments["hosts"], "the playbook stopped before its report. See its output"))
    paths = _write_junit(dest, name, cases, {"created": _about({})["created"]})
    remove_report(dest, name, arguments["keep"])
    return {"changed": False, **paths}


def _warn_about_calico(fleet: Fleet, variables: Mapping[str, Any]) -> None:
    """Add a warning for hosts on which an audit would compare more than this plan."""
    hosts = [host for group in fleet.groups if [one.name for one in group.modules] == ["kube_nat_chains"]
             for host in group.hosts if host in variables and "node_calico_nat" not in variables[host]]
    if hosts:
        fleet.warnings["the cluster has Calico, but its rules are not in this plan. Set node_calico_nat: true to "
                       "manage them, or false to leave them out of audits, too"] = hosts


def _report_audit(audit: Audit, arguments: Mapping[str, Any], about: dict[str, str], dest: Path | None,
                  results: Path | None = None) -> dict[str, Any]:
    not_compared = set(audit.hosts_with(UNKNOWN))
    audit, ignored = without_ignored(audit, arguments["ignore"])
    fail_on = audit_fails_on(arguments["fail_on"], audit)
    differing = read_groups(results, audit.differing) if results else []
    notes = [*_file_age(audit, arguments["snapshot"]), *([f"Ignored findings: {ignored}", ""] if ignored else ())]
    data, paths = audit_data(audit, about), {}
    if dest:
        path = str(dest / "verify.json")
        AUDIT_REPORT.check_replaceable(path)
        paths = {**_write_page(audit_page(audit, differing, about), dest, "verify.html"), "verify_json": path}
        write_private(path, (json.dumps(data, indent=1) + "\n").encode())
        paths["verify_md"] = str(dest / "verify.md")
        write_private(paths["verify_md"], format_audit_markdown(audit, about, list(filter(None, notes))).encode())
        paths.update(_write_junit(dest, VERIFY_REPORT, audit_cases(audit, fail_on, not_compared), about))
    *table, summary = format_audit(audit, display.columns)
    groups = [{"nodes": compact_hosts(hosts), "hosts": hosts, "verdict": found.verdict, "version": found.version,
               "lines": found.lines} for found, hosts in audit.groups.items()]
    return {"changed": False, "table": table, "summary": summary, "groups": groups, "stats": slice_stats(audit, data),
            "differing_hosts": audit.differing, "failed_hosts": audit.failed, **paths,
            "broken_hosts": audit.hosts_with(BROKEN), "failure": failure_message(audit, fail_on),
            **print_report([*table, *notes, summary, *_page_line(paths)])}


def _report_readiness(found: Readiness, about: Mapping[str, str], dest: Path | None) -> dict[str, Any]:
    paths = _write_junit(dest, READINESS_REPORT, readiness_cases(found), about) if dest else {}
    *table, summary = format_readiness(found, display.columns)
    groups = [{"nodes": compact_hosts(hosts), "hosts": list(hosts), **entry._asdict()}
              for entry, hosts in found.entries.items()]
    return {"changed": False, "table": table, "summary": summary, "groups": groups,
            "differing_hosts": list(found.not_ready), "failed_hosts": list(found.failed), **paths,
            **print_report([*table, summary])}


def _page_line(paths: dict[str, str]) -> list[str]:
    """Return where the page is, unless none was written."""
    return [f"Report: {paths['html']}"] if paths else []


def _file_age(audit: Audit, snapshot: dict[str, Any]) -> list[str]:
    """Return a note if hosts differ from a cluster file, because it does not have later changes of the cluster."""
    source = str(snapshot.get("source") or "")
    if not audit.differing or not all(map(os.path.exists, source.split(", "))):
        return []
    written = min(map(os.path.getmtime, find_files(source.split(", "))))
    age = format_age(time.time() - written)
    return [f"{source} was written {age} ago. Later changes of the cluster appear as differences.", ""]


def _about(snapshot: dict[str, Any]) -> dict[str, str]:
    """Return facts about a report for its readers."""
    return {"created": datetime.now(timezone.utc).strftime(_TIME),
            "source": str(snapshot.get("source") or "variables of the hosts"),
            "snapshot": str(snapshot.get("sha256") or "none"),
            "versions": ", ".join(f"{name} {version}" for name, version in _versions().items())}


def _write_plan(fleet: Fleet, folder: Path, snapshot: dict[str, Any], fail_on: Collection[str],
                given_window: Mapping[str, Any]) -> dict[str, str]:
    """Write the files of a plan, and return their paths as return values of the module."""
    about, review = _about(snapshot), {}
    window = {str(subject): list(map(str, lines if isinstance(lines, list) else [lines]))
              for subject, lines in given_window.items()}
    if fleet.reviews:
        about["endpoints"] = format_movement(fleet)
        modules = sorted({name for one in fleet.reviews.values() for name in one})
        # The plan must outlive its snapshot, which later runs remove.
        review["review"] = {**fixed_part(load_items(snapshot["path"]) if snapshot.get("path") else [], modules),
                            "modules": modules, "hosts": fleet.reviews, "changes": fleet.reviewed_changes}
    json_path, markdown_path = str(folder / "plan.json"), str(folder / "plan.md")
    PLAN.check_replaceable(json_path)
    paths = _write_page(plan_page(fleet, about)._replace(window=window), folder, "plan.html")
    write_plan(json_path, {"created": about["created"],
                           "snapshot": {key: snapshot.get(key) for key in ("sha256", "source", "path", "services")},
                           "versions": _versions(), **plan_data(fleet), **review})
    write_private(markdown_path, format_markdown(fleet, about, window).encode())
    return {"plan_json": json_path, "plan_md": markdown_path, **paths,
            **_write_junit(folder, PLAN_REPORT, plan_cases(fleet, fail_on), about)}


def _write_junit(folder: Path, name: str, cases: Iterable[Case], about: Mapping[str, str]) -> dict[str, str]:
    """Write the JUnit file, and return its path as a return value of the module."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = str(folder / f"{name}.xml")
    write_private(path, format_junit(name, list(cases), about))
    return {"junit": path}


def _write_page(page: Page, folder: Path, name: str) -> dict[str, str]:
    """Write the HTML page, and return its path as a return value of the module."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = str(folder / name)
    write_private(path, render_page(page).encode())
    return {"html": path}


def _versions() -> dict[str, str]:
    return {"metal.nodenet": _collection_version(), "ansible-core": ansible_version}


def _collection_version() -> str:
    """Return the version in ``MANIFEST.json`` of an installed collection, or in ``galaxy.yml`` of a checkout."""
    top = Path(__file__).resolve().parents[3]
    try:
        return str(json.loads((top / "MANIFEST.json").read_text())["collection_info"]["version"])
    except OSError:
        return str(yaml.safe_load((top / "galaxy.yml").read_text())["version"])
