# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""JUnit and Markdown for CI: one case for each node, in agreement with the exit code."""

from __future__ import annotations

from itertools import combinations
from xml.etree import ElementTree

import pytest
from ansible_collections.metal.nodenet.plugins.action.plan_report import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import NewerFormatError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_table
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.outcome import (
    plan_cases,
    plan_fails_on,
    plan_failure_message,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.earlier_files import remove_report
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.junit import format_junit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.all_codes import audit_codes
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.acceptance import (
    audit_fails_on,
    failure_message,
    without_ignored,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_markdown import format_audit_markdown
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.cases import audit_cases, readiness_cases
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.readiness import read_readiness
from support.readers.markdown import MARKUP, markup_in
from support.samples.reports import junit_outcomes, record

ABOUT = {"created": "2026-01-02T03:04:05Z"}
DEFAULT = ["broken", "differs", "failed", "incomplete"]
ALL_LISTS = [list(names) for size in range(7) for names in combinations([*DEFAULT, "not compared", "changes"], size)]
CODES = {"ok": ["no-endpoints"], "differs": ["missing"], "broken": ["blocked"], "both": ["missing", "blocked"],
         "cilium": ["other-proxy"], "lost": ["unreachable"]}


def audit_of(codes, text="evidence"):
    return Audit({host: HostFindings("", tuple(audit_codes()[code].finding(text, [text]) for code in names))
                  for host, names in codes.items()})


def outcomes(cases):
    return junit_outcomes(format_junit("verify", list(cases), ABOUT))


def fails(cases):
    return not {"failure", "error"}.isdisjoint(outcomes(cases).values())


def test_each_node_of_an_audit_is_a_case():
    assert outcomes(audit_cases(audit_of(CODES), DEFAULT, ())) == {
        "ok": "passed", "differs": "failure", "broken": "failure", "both": "failure", "cilium": "skipped",
        "lost": "error"}
    assert outcomes(audit_cases(audit_of(CODES), ["differs", "not compared"], ())) == {
        "ok": "passed", "differs": "failure", "broken": "skipped", "both": "failure", "cilium": "failure",
        "lost": "skipped"}


def test_an_audit_fails_by_default_if_it_has_not_compared_rules_that_a_node_uses():
    audit = audit_of({"used": ["not-compared"], "unused": ["unused-not-compared"], "cilium": ["other-proxy"]})
    assert ARGUMENTS["fail_on"]["default"] == DEFAULT
    for fail_on in (audit_fails_on(DEFAULT, audit), audit_fails_on(["changes"], audit)):
        assert failure_message(audit, fail_on).startswith("Not compared: used. ")
        assert outcomes(audit_cases(audit, fail_on, ())) == {"used": "failure", "unused": "skipped",
                                                             "cilium": "skipped"}
    assert not failure_message(audit, audit_fails_on(["broken", "differs", "failed"], audit))


def test_a_node_that_was_not_compared_does_not_pass_by_an_ignored_finding():
    audit, _count = without_ignored(audit_of({"cilium": ["other-proxy"]}), ["other-proxy"])
    assert outcomes(audit_cases(audit, DEFAULT, ["cilium"])) == {"cilium": "skipped"}


@pytest.mark.parametrize("host", CODES)
def test_the_cases_of_an_audit_agree_with_its_exit_code(host):
    audit = audit_of({host: CODES[host]})
    for fail_on in (audit_fails_on(given, audit) for given in ALL_LISTS):
        assert fails(audit_cases(audit, fail_on, ())) == bool(failure_message(audit, fail_on)), fail_on


def test_a_list_for_plans_does_not_make_audits_pass():
    assert audit_fails_on(["changes"], audit_of(CODES)) == set(DEFAULT)
    assert audit_fails_on(["changes", "broken"], audit_of(CODES)) == {"broken"}


def test_a_plan_fails_on_changes_only_if_asked(tmp_path):
    record(tmp_path, "same")
    record(tmp_path, "new", changed=True, plan={"rules": {"added": 1}})
    record(tmp_path, "ipvs", not_compared="kube-proxy runs in ipvs mode")
    record(tmp_path, "lost", failed=True, unreachable=True, msg="unreachable: no route")
    fleet = read_fleet(tmp_path, ["same", "new", "ipvs", "lost", "silent"], {})
    always = {"same": "passed", "lost": "error", "silent": "error"}
    for fail_on, new, ipvs in (([*DEFAULT, "not compared"], "passed", "skipped"), ([], "passed", "skipped"),
                               (["changes"], "failure", "skipped"),
                               (["changes", "not compared"], "failure", "failure")):
        assert outcomes(plan_cases(fleet, plan_fails_on(fail_on))) == {**always, "new": new, "ipvs": ipvs}
    assert format_table(fleet)[-1] == "warning (ipvs): kube_nat_chains: not compared: kube-proxy runs in ipvs mode"
    for host in ("same", "new", "ipvs", "lost"):
        alone = read_fleet(tmp_path, [host], {})
        for fail_on in map(plan_fails_on, ALL_LISTS):
            assert fails(plan_cases(alone, fail_on)) == bool(plan_failure_message(alone, fail_on)), (host, fail_on)


def test_readiness_passes_only_if_everything_was_checked(tmp_path):
    problem = {"kind": "firewall", "text": "drops", "action": "accept", "service": "", "port": 0}
    for host, findings, not_checked in (("ready", [], []), ("blocked", [problem], []),
                                        ("unknown", [], [{"kind": "mode", "reason": "no rules"}])):
        record(tmp_path, host, "nftables_readiness", ready=not findings, findings=findings, not_checked=not_checked)
    assert outcomes(readiness_cases(read_readiness(tmp_path, ["ready", "blocked", "unknown", "lost"], {}))) == {
        "ready": "passed", "blocked": "failure", "unknown": "skipped", "lost": "error"}


@pytest.mark.parametrize("text", [*MARKUP, "]]></failure>", "a\0b"])
def test_names_and_comments_stay_text(text):
    def audit(name):
        return audit_of({name: ["blocked", "missing", "no-endpoints", "rule-in-front"]}, name)

    assert markup_in(format_audit_markdown(audit(text), {"source": text}, [text])) == markup_in(
        format_audit_markdown(audit("plain"), {"source": "plain"}, ["plain"]))
    suite = ElementTree.fromstring(format_junit("verify", list(audit_cases(audit(text), DEFAULT, ())), ABOUT))[0]
    case = suite.find("testcase")
    assert (case.get("name") == text) == text.isprintable()
    assert case.get("name").isprintable()
    assert case.find("failure").get("message") == f"broken: {case.get('name')}: {case.get('name')} [blocked]"


def test_the_markdown_of_an_audit_has_verdicts_causes_and_fixes():
    audit = audit_of({"n1": [], "n2": ["missing"], "n3": ["blocked"]}, "default/web")
    markdown = format_audit_markdown(audit, ABOUT, [])
    assert "\n3 nodes: 1 ok, 1 differs, 1 broken.\n" in markdown
    assert "| broken |  | n3 |\n| differs |  | n2 |\n| ok |  | n1 |\n" in markdown
    assert f"- n3: default/web: default/web\n  - Fix: {audit_codes()['blocked'].fix} (blocked)\n" in markdown
    assert f"## differs: n2\n\n- default/web: default/web\n- Fix: {audit_codes()['missing'].fix}\n" in markdown


def test_an_old_report_is_removed_unless_it_is_input_or_of_a_newer_release(tmp_path):
    for name in ("verify.json", "verify.html", "verify.md", "plan.md"):
        (tmp_path / name).write_text("{}")
    (tmp_path / "plan.json").write_text('{"plan_format": 99}')
    remove_report(tmp_path, "verify", [str(tmp_path / "verify.json")])
    with pytest.raises(NewerFormatError):
        remove_report(tmp_path, "plan", [])
    assert {path.name for path in tmp_path.iterdir()} == {"verify.json", "plan.json", "plan.md"}
