# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports show unfinished comparisons, the names of Calico's addresses, and failures."""

from __future__ import annotations

from datetime import datetime, timezone

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import Outcome
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.row_fields import traffic_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_markdown, format_table
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.diff import with_explained_diff
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.diagram import draw_diagram
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.services import Frontend
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.traffic import AUDIT, PLAN
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import format_audit, read_audit
from support.samples.policy_nodes import changed_node
from support.samples.reports import build_result, build_service, record

WEB = build_service("default/web:http", "10.96.0.80:80", ["10.1.0.1:80"], ["10.1.0.2:80"])
NO_EFFECT = {"count": 0, "complete": True, "unfinished": "", "effects": {}, "changes": []}


def outputs(folder, traffic, hosts=("a",)):
    result = build_result(WEB, traffic=traffic)
    record(folder, "a", **result)
    fleet = read_fleet(folder, hosts, {})
    return {"diff": with_explained_diff(result)["diff"][0]["prepared"], "table": "\n".join(format_table(fleet)),
            "markdown": format_markdown(fleet, {}), "page": render_page(plan_page(fleet, {})),
            "audit": "\n".join(format_audit(read_audit(folder, hosts, {}, datetime.now(timezone.utc)), 200))}


def test_an_unfinished_comparison_never_reads_as_no_effect(tmp_path):
    for name, text in outputs(tmp_path, {**NO_EFFECT, "complete": False, "unfinished": "the reason"}).items():
        assert "not all connections were compared (the reason)" in text, name
        assert "no change for" not in text.lower(), name
        assert "no effect" not in text.lower(), name


def test_a_finished_node_or_module_does_not_hide_an_unfinished_one(tmp_path):
    record(tmp_path, "0", **build_result(WEB, traffic=NO_EFFECT))
    for host in ("0", "a"):
        record(tmp_path, host, "calico_masq", **build_result(WEB, traffic=None))
    assert "not all connections" in outputs(tmp_path, {**NO_EFFECT, "complete": False}, ("0", "a"))["table"]


def test_a_floating_ip_has_its_name_everywhere(tmp_path):
    texts = outputs(tmp_path, traffic_of([changed_node("floating IP")], lambda _rule: ""))
    assert "no longer translated: floating IP 203.0.113.7" in texts["table"]
    assert "<h3>floating IP 203.0.113.7</h3>" in texts["page"]
    assert '<li class="failure">not translated' in texts["page"]
    for name in ("diff", "markdown"):
        assert "floating IP 203.0.113.7 from anywhere: 10.244.1.40 100 % → not translated" in texts[name]


def outcome(result, endpoint="", masqueraded=False, chains=()):
    return Outcome(result, endpoint, 100, masqueraded, chains, "")


@pytest.mark.parametrize("view", [PLAN, AUDIT], ids=["plan", "audit"])
@pytest.mark.parametrize("result", ["dropped", "rejected", "untranslated"])
def test_the_whole_path_to_an_added_failure_is_harmful(view, result):
    frontend = Frontend("10.96.0.9:80", "tcp", ("pods",), (outcome("delivered", "10.1.0.5:80"),),
                        (outcome(result, chains=("KUBE-FW-A", "KUBE-MARK-DROP")),))
    diagram = draw_diagram([frontend], view)
    assert [box.state for box in diagram.boxes] == ["kept", "added harmful", "removed", "added harmful"]
    assert {line.state for line in diagram.lines} == {"removed", "added harmful"}


def test_the_end_of_masquerading_is_harmful_in_a_plan():
    frontend = Frontend("the outside", "", ("pods",), (outcome("untranslated", masqueraded=True),),
                        (outcome("untranslated"),))
    assert {box.label: box.state for box in draw_diagram([frontend], PLAN).boxes} == {
        "the outside": "kept", "source masqueraded": "removed", "source kept": "added harmful",
        "not translated": "kept"}


def test_changed_options_are_above_the_diff():
    changes = [{"name": "mode", "before": "nftables", "after": "iptables"}]
    result = build_result(WEB, traffic=NO_EFFECT, option_changes=changes)
    options = "# Options that change:\n# mode nftables → iptables\n"
    assert with_explained_diff(result)["diff"] == [
        {"prepared": f"{options}# What changes for connections:\n# no change for connections\n"}, *result["diff"]]
    assert with_explained_diff({**result, "diff": []})["diff"] == [{"prepared": options}]


def test_a_connection_that_starts_to_be_masqueraded_is_forwarded(tmp_path):
    traffic = traffic_of([changed_node("floating IP")], lambda _rule: "")
    plain = {"result": "untranslated", "endpoint": "", "percent": 100, "masqueraded": False}
    change = {**traffic["changes"][0], "before": [plain], "after": [{**plain, "masqueraded": True}],
              "effects": ["masqueraded"]}
    page = outputs(tmp_path, {**traffic, "changes": [change]})["page"]
    assert ">forwarded" in page and ">not translated" not in page
