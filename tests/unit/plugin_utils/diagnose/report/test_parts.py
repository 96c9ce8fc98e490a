# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports give the verdict of each part if one was not compared, and equal nodes share a line."""

from __future__ import annotations

import json
from datetime import datetime, timezone

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import CALICO_NOT_FOUND
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.acceptance import without_ignored
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import format_audit, read_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import (
    audit_data,
    merge_audits,
    slice_stats,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_markdown import format_audit_markdown
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.cases import audit_cases
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.page import audit_page

ABOUT = {"created": "2026-01-02T03:04:05Z", "source": "file"}
NO_POOLS = {"not_compared": "the input has no IPPool"}


def audit(folder, **hosts):
    for host, modules in hosts.items():
        (folder / host).mkdir()
        (folder / host / "node_audit.json").write_text(json.dumps({"modules": modules}))
    return read_audit(folder, hosts, {}, datetime.now(timezone.utc))


def table(result):
    return [" ".join(line.split()) for line in format_audit(result, 200)[1:-1] if line]


@pytest.mark.parametrize(("modules", "verdict", "lines"), [
    ({"kube_nat_chains": {}, "calico_masq": NO_POOLS, "floating_ip": {}}, "not compared",
     ["ok: the rules of kube-proxy, floating_ip", "not compared: the rules of calico_masq"]),
    ({"kube_nat_chains": {"not_compared": "Cilium"}, "calico_masq": {}, "floating_ip": {"changed": True}}, "differs",
     ["ok: the rules of calico_masq", "not compared: the rules of kube-proxy", "differs: the rules of floating_ip"]),
    ({"kube_nat_chains": {}, "calico_masq": {"failed": True, "msg": "no ipset"}}, "failed",
     ["ok: the rules of kube-proxy", "failed: the rules of calico_masq"]),
    ({"kube_nat_chains": {}, "calico_masq": {"findings": [CALICO_NOT_FOUND.finding("no Felix").to_json()]}}, "ok",
     ["ok: the rules of kube-proxy", "not compared: the rules of calico_masq"])])
def test_each_report_has_the_verdict_of_each_part(tmp_path, modules, verdict, lines):
    result = audit(tmp_path, n1=modules, n2=modules)
    assert table(result)[:len(lines) + 1] == [f"{verdict} - n[1-2]", *lines]
    case = next(audit_cases(result, [], ()))
    assert case.outcome == "skipped"
    markdown = format_audit_markdown(result, ABOUT, ()).replace("\\", "").replace("`", "")
    for report in (render_page(audit_page(result, [], ABOUT)), markdown, case.details):
        assert all(line in report for line in lines)
    merged, _about = merge_audits(list(slice_stats(result, audit_data(result, ABOUT)).values()), result.hosts)
    assert table(merged) == table(result)


def test_an_ignored_finding_does_not_hide_that_a_part_was_not_compared(tmp_path):
    result, _count = without_ignored(audit(tmp_path, n1={"calico_masq": NO_POOLS}, n2={"calico_masq": {}}),
                                     ["not-compared"])
    assert table(result) == ["ok - n1", "not compared: the rules of calico_masq", "ok - n2"]


@pytest.mark.parametrize(("first", "second", "shared"), [
    ("/saves/n1.nft does not exist", "/saves/n2.nft does not exist", "/saves/NODE.nft does not exist"),
    ("Cilium runs (pid 812) in /opt", "Cilium runs (pid 9) in /opt", "Cilium runs (pid PID) in /opt"),
    ("n1: cannot read /tmp/a7/x.", "n2: cannot read /tmp/b8/x.", "NODE: cannot read PATH."),
    ("sos-n1-ab.tar.xz lacks nat", "sos-n2-cd.tar.xz lacks nat", "PATH lacks nat"),
    ("n1 is the server", "n1 is the server", "n1 is the server")])
def test_equal_nodes_share_a_line(tmp_path, first, second, shared):
    result = audit(tmp_path, **{host: {"kube_nat_chains": {"not_compared": text, "warnings": [text]}}
                                for host, text in (("n1", first), ("n2", second))})
    assert table(result) == ["not compared - n[1-2]", shared, f"warning: n[1-2]: {shared}"]
    assert {finding["evidence"] for finding in audit_data(result, ABOUT)["findings"]} == {first, second}


@pytest.mark.parametrize(("first", "second"), [
    ("no route to n10", "no route to n20"), ("10.0.0.0/8 is blocked", "10.0.0.0/9 is blocked"),
    ("default/web", "default/api"), ("/proc/sys/net/ipv4/ip_forward is 0", "/proc/sys/net/ipv6/forwarding is 0")])
def test_other_differences_keep_their_lines(tmp_path, first, second):
    result = audit(tmp_path, n1={"kube_nat_chains": {"not_compared": first}},
                   n2={"kube_nat_chains": {"not_compared": second}})
    assert table(result) == ["not compared - n1", first, "not compared - n2", second]
