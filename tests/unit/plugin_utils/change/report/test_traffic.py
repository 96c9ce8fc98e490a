# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the table, ``plan.md`` and the table of an audit say about traffic."""

from __future__ import annotations

from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_markdown, format_table
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.traffic import PLAN
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import format_audit, read_audit
from support.samples.reports import build_result, build_service, record

GONE = build_service("shop/cart:http", "10.96.0.9:80", ["10.244.1.5:80"], [])
MOVED = build_service("default/web:http", "10.96.0.80:80", ["10.244.1.12:80"], ["10.244.1.13:80"])


def traffic_lines(folder: Path, *hosts: str) -> list[str]:
    """Return the section about traffic in ``plan.md``, without empty lines."""
    text = format_markdown(read_fleet(folder, hosts, {}), {})
    return [line for line in text.partition("\n## Traffic\n")[2].partition("\n## ")[0].splitlines() if line]


def test_the_group_with_the_most_harmful_effect_comes_first(tmp_path: Path) -> None:
    for host in ("a1", "a2"):
        record(tmp_path, host, **build_result(MOVED))
    record(tmp_path, "b", **build_result(MOVED, GONE))
    text = "10.96.0.80:80 from pods: 10.244.1.12:80 100 % → 10.244.1.13:80 100 %"
    lines = traffic_lines(tmp_path, "a1", "a2", "b")
    assert [line for line in lines if line.startswith("**")] == [
        "**b**: 2 rejected, 2 other endpoints", "**a[1-2]**: 2 other endpoints"]
    assert lines[1] == "- shop/cart:http 10.96.0.9:80 from pods: 10.244.1.5:80 100 % → rejected 100 %"
    assert lines.count(f"- default/web:http {text}") == 2


def test_changes_of_several_modules_are_added(tmp_path: Path) -> None:
    record(tmp_path, "a", **build_result(MOVED))
    record(tmp_path, "a", "calico_masq", **build_result(GONE))
    assert traffic_lines(tmp_path, "a")[0] == "**a**: 2 rejected, 2 other endpoints"


def test_changes_over_the_limit_of_a_module_are_counted(tmp_path: Path) -> None:
    result = build_result(GONE)
    result["traffic"].update(count=150, effects={"rejected": 150})
    record(tmp_path, "a", **result)
    assert traffic_lines(tmp_path, "a")[-1] == "- and 148 more"
    assert "traffic          rejected: shop/cart:http, …" in format_table(read_fleet(tmp_path, ["a"], {}))[2]


def test_rules_that_change_only_their_form(tmp_path: Path) -> None:
    record(tmp_path, "a", **{**build_result(MOVED), "traffic": {"count": 0, "effects": {}, "changes": []}})
    assert traffic_lines(tmp_path, "a") == ["**a**: No change for traffic"]


@pytest.mark.parametrize("other", [{}, {"traffic": {"count": 0, "effects": {}, "changes": []}}])
def test_without_the_field_nothing_is_said_about_traffic(tmp_path: Path, other: dict[str, Any]) -> None:
    result = build_result(MOVED)
    del result["traffic"]
    record(tmp_path, "a", **result)
    # That another module changes nothing for traffic does not answer the question.
    record(tmp_path, "a", "calico_masq", **{**result, **other})
    fleet = read_fleet(tmp_path, ["a"], {})
    assert fleet.groups[0].traffic(PLAN) is None
    assert "raffic" not in format_markdown(fleet, {})


def test_the_table_names_only_harmful_effects(tmp_path: Path) -> None:
    record(tmp_path, "a", **build_result(MOVED))
    record(tmp_path, "b", **build_result(MOVED, GONE))
    assert format_table(read_fleet(tmp_path, ["a", "b"], {}))[1:] == [
        "a      kube_nat_chains  rules +3 -3",
        "b      kube_nat_chains  rules +3 -6",
        "       traffic          rejected: shop/cart:http",
    ]


def test_hosts_with_equal_rules_but_other_effects_are_separate_groups(tmp_path: Path) -> None:
    dropped = build_result(MOVED)
    dropped["traffic"]["effects"] = {"dropped": 2}
    record(tmp_path, "a", **build_result(MOVED))
    record(tmp_path, "b", **dropped)
    assert [group.hosts for group in read_fleet(tmp_path, ["a", "b"], {}).groups] == [["a"], ["b"]]


def test_an_audit_names_services_that_do_not_work_now(tmp_path: Path) -> None:
    missing = build_service("shop/cart:http", "10.96.0.9:80", [], ["10.244.1.5:80"])
    record(tmp_path, "a", **build_result(missing, MOVED), differences={"missing": {"count": 1, "names": ["shop/cart"]}})
    # An audit would repair this by rejecting connections, which harms nobody.
    record(tmp_path, "b", **build_result(GONE))
    audit = read_audit(tmp_path, ["a", "b"], {}, datetime.now(timezone.utc))
    assert [line.strip() for line in format_audit(audit, 200) if "Fix:" not in line][1:5] == [
        "differs       -           a", "missing: shop/cart", "traffic not delivered: shop/cart:http",
        "differs       -           b"]
