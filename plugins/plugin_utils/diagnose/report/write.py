# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the files of an audit from the recorded results, and prints its table."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Mapping
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from ansible import context
from ansible.utils.display import Display

from ....module_utils.finding import BROKEN, UNKNOWN
from ....module_utils.reconcile.drift import format_age
from ....module_utils.stored.formats import AUDIT_REPORT
from ...common.cluster.sources import find_files
from ...common.command_state import STATE
from ...common.files import write_private
from ...common.report.earlier_files import READINESS_REPORT, VERIFY_REPORT
from ...common.report.groups import read_groups
from ...common.report.host_ranges import compact_hosts
from ...common.report.output import print_report
from ...common.report.results import results_folder
from ...common.report.write import about_report, page_line, write_junit, write_page
from ..connect.findings import with_measurements
from ..connect.store import SurveyFiles
from ..connect.survey import not_measured
from .acceptance import audit_fails_on, failure_message, without_ignored
from .audit import Audit, format_audit, read_audit
from .audit_file import audit_data, merge_audits, slice_stats
from .audit_markdown import format_audit_markdown
from .cases import audit_cases, readiness_cases
from .cluster_findings import with_cluster_findings
from .last_line import unverified_paths_line
from .page import audit_page
from .readiness import Readiness, format_readiness, read_readiness

display = Display()


def report_audit(arguments: Mapping[str, Any], dest: Path | None, is_interrupted: bool = False) -> dict[str, Any]:
    """Write and print the report of an audit, a merge or ``nftables_readiness``. Return the result of ``plan_report``.

    ``arguments``: its options. ``is_interrupted``: the real connections that the report should have were not finished.
    """
    results = results_folder(arguments["results_dir"] or "")
    hosts, errors, snapshot = arguments["hosts"], arguments["errors"], arguments["snapshot"]
    if arguments["merge"] is not None:
        audit, about = merge_audits(arguments["merge"], hosts)
        return _report_audit(audit, arguments, {**about_report({}), **about}, dest)
    if arguments["readiness"]:
        return _report_readiness(read_readiness(results, hosts, errors), about_report(snapshot), dest)
    audit = with_cluster_findings(read_audit(results, hosts, errors, datetime.now(timezone.utc)), snapshot)
    finished = STATE.finished.all() if is_interrupted else []
    measured = dict.fromkeys(finished, not_measured("the playbook was interrupted"))
    if snapshot.get("survey"):
        measured = SurveyFiles(snapshot["survey"]).summaries()
    if measured:
        audit = with_measurements(audit, measured)
    return _report_audit(audit, arguments, about_report(snapshot), dest, results)


def _report_audit(audit: Audit, arguments: Mapping[str, Any], about: dict[str, str], dest: Path | None,
                  results: Path | None = None) -> dict[str, Any]:
    not_compared = set(audit.hosts_with(UNKNOWN))
    audit, ignored = without_ignored(audit, arguments["ignore"])
    fail_on = audit_fails_on(arguments["fail_on"], audit)
    differing = read_groups(results, audit.differing) if results else []
    # A merge has no input of its own. Your own task may have given the report no snapshot.
    of_file = _file_note(arguments["snapshot"]) if results and arguments["snapshot"] else ""
    notes = list(filter(None, [of_file, f"Ignored findings: {ignored}" if ignored else ""]))
    shown = {**about, "input": of_file} if of_file else about
    data, paths = audit_data(audit, about), {}
    if dest:
        path = str(dest / "verify.json")
        AUDIT_REPORT.check_replaceable(path)
        paths = {**write_page(audit_page(audit, differing, shown), dest, "verify.html"), "verify_json": path}
        write_private(path, (json.dumps(data, indent=1) + "\n").encode())
        paths["verify_md"] = str(dest / "verify.md")
        remarks = [*notes, *unverified_paths_line(audit)]
        write_private(paths["verify_md"], format_audit_markdown(audit, about, remarks).encode())
        paths.update(write_junit(dest, VERIFY_REPORT, audit_cases(audit, fail_on, not_compared), shown))
    *table, summary = format_audit(audit, display.columns)
    groups = [{"nodes": compact_hosts(hosts), "hosts": hosts, "verdict": found.verdict, "version": found.version,
               "lines": found.lines} for found, hosts in audit.groups.items()]
    print_report([*table, *notes, summary, *page_line(paths), *unverified_paths_line(audit, _host_options())])
    return {"changed": False, "table": table, "summary": summary, "groups": groups, "stats": slice_stats(audit, data),
            "differing_hosts": audit.differing, "failed_hosts": audit.failed, **paths,
            "broken_hosts": audit.hosts_with(BROKEN), "failure": failure_message(audit, fail_on)}


def _host_options() -> list[str]:
    """Return the options of this run that name hosts, user and cluster. Other variables can hold secrets."""
    given, options = context.CLIARGS, []
    for source in given.get("inventory") or ():
        if os.path.exists(source) or "," in source:
            options += ["-i", source.removeprefix(os.getcwd() + os.sep)]
    for option, key in (("--limit", "subset"), ("--user", "remote_user")):
        if given.get(key):
            options += [option, given[key]]
    for text in given.get("extra_vars") or ():
        if re.fullmatch(r"(@|nodenet_(cluster_file|access)=)\S+|\{\W*nodenet_cluster_api\W*\}", text):
            options += ["-e", text]
    return options


def _report_readiness(found: Readiness, about: Mapping[str, str], dest: Path | None) -> dict[str, Any]:
    paths = write_junit(dest, READINESS_REPORT, readiness_cases(found), about) if dest else {}
    *table, summary = format_readiness(found, display.columns)
    groups = [{"nodes": compact_hosts(hosts), "hosts": list(hosts), **entry._asdict()}
              for entry, hosts in found.entries.items()]
    print_report([*table, summary])
    return {"changed": False, "table": table, "summary": summary, "groups": groups,
            "differing_hosts": list(found.not_ready), "failed_hosts": list(found.failed), **paths}


def _file_note(snapshot: Mapping[str, Any]) -> str:
    """Return a sentence if the nodes were compared with a file, because it lacks later changes of the cluster."""
    source = str(snapshot.get("source") or "")
    if not source:
        return "Compared with the variables of the hosts or with what the nodes have stored, and not with the cluster."
    if not all(map(os.path.exists, source.split(", "))):
        return ""
    age = format_age(time.time() - min(map(os.path.getmtime, find_files(source.split(", ")))))
    return f"Compared with the file {source}, which was written {age} ago, and not with the cluster."
