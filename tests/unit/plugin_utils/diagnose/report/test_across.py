# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Findings of checks across nodes count like any other, also in merged reports."""

from __future__ import annotations

import json
from datetime import datetime, timezone

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.drops import NO_ROUTE
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.summary import Fact
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across import all_checks
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.across.check import AcrossCheck
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.acceptance import without_ignored
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import read_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import (
    audit_data,
    merge_audits,
    slice_stats,
)


def smaller(summaries):
    sizes = summaries.facts("size", "ipv4", int)
    return ((node, NO_ROUTE.finding(f"smaller than {max(sizes.values())}"))
            for node, size in sizes.items() if size < max(sizes.values()))


@pytest.fixture(autouse=True)
def checks(monkeypatch):
    monkeypatch.setattr(all_checks, "CHECKS", (AcrossCheck("sizes", smaller),))


def audit(folder, **sizes):
    for host, size in sizes.items():
        summary = {"node": f"node-{host}"}
        Fact("size", size).add_to(summary, "ipv4")
        (folder / host).mkdir(exist_ok=True)
        (folder / host / "node_audit.json").write_text(json.dumps(
            {"modules": {"kube_nat_chains": {"findings": [], "summary": summary}}} if size else
            {"failed": True, "unreachable": True, "msg": "unreachable"}))
    return read_audit(folder, sizes, {}, datetime.now(timezone.utc))


def merged(*audits):
    parts = [stats for at, part in enumerate(audits)
             for stats in slice_stats(part, audit_data(part, {"created": str(at), "source": ""})).values()]
    return merge_audits(parts, ())[0]


def verdicts(report):
    return {host: verdict.verdict for host, verdict in report.hosts.items()}


def test_a_finding_decides_the_verdict_of_its_host_and_can_be_ignored(tmp_path):
    report = audit(tmp_path, a=2, b=1, c=None)
    assert verdicts(report) == {"a": "ok", "b": "broken", "c": "failed"}
    assert verdicts(without_ignored(report, ["no-route"])[0])["b"] == "ok"


def test_a_failing_check_does_not_discard_the_others(tmp_path, monkeypatch):
    monkeypatch.setattr(all_checks, "CHECKS", (AcrossCheck("ratios", lambda _summaries: 1 / 0), *all_checks.CHECKS))
    verbose = []
    monkeypatch.setattr("ansible.utils.display.Display.vvv", lambda _display, text: verbose.append(text))
    findings = audit(tmp_path, a=2, b=1).hosts["b"].findings
    assert "in findings_across" in verbose[0] and "ZeroDivisionError" in verbose[0]
    assert [finding.code for finding in findings] == ["check-failed", "no-route"]
    assert findings[0].evidence.startswith("ratios could not be compared")


def test_a_merge_compares_the_nodes_of_different_slices(tmp_path):
    assert verdicts(merged(audit(tmp_path, a=2), audit(tmp_path, b=1))) == {"a": "ok", "b": "broken"}


def test_a_merge_drops_a_finding_whose_reason_a_newer_result_has_removed(tmp_path):
    assert verdicts(merged(audit(tmp_path, a=2, b=1), audit(tmp_path, a=1))) == {"a": "ok", "b": "ok"}


def test_a_merge_keeps_out_what_a_slice_has_ignored(tmp_path):
    assert verdicts(merged(without_ignored(audit(tmp_path, a=2, b=1), ["no-route"])[0])) == {"a": "ok", "b": "ok"}


def test_a_report_of_version_1_is_merged_without_summaries(tmp_path):
    data = audit_data(audit(tmp_path, a=2, b=1), {"created": "", "source": ""})
    del data["summaries"]
    (tmp_path / "verify.json").write_text(json.dumps({**data, "verify_format": 1}))
    report = merge_audits([str(tmp_path / "verify.json")], ())[0]
    assert (verdicts(report), report.summaries) == ({"a": "ok", "b": "broken"}, {})
