# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of verify.yml."""

from __future__ import annotations

import json
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.detect import PROXY_SILENT
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.drift import findings_of
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile import OTHER_PROGRAM
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RunResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, format_audit, read_audit

NOW = datetime(2026, 12, 17, 3, 0, tzinfo=timezone.utc)
VERSION = {"detected": {"layout": {"value": "1.37", "source": "running kube-proxy"}}}


def audit(folder: Path, errors: dict[str, str] | None = None, /, **hosts: dict[str, Any] | None) -> Audit:
    """Return the audit of hosts with these results of the module kube_nat_chains."""
    for host, result in hosts.items():
        if result is not None:
            (folder / host).mkdir()
            (folder / host / "kube_nat_chains.json").write_text(json.dumps({**VERSION, **result}))
    return read_audit(folder, hosts, errors or {}, NOW)


def differs(**differences: Any) -> dict[str, Any]:
    return {"changed": True, "differences": differences}


def names(count: int) -> dict[str, Any]:
    return {"count": count, "names": [f"default/web{index:02d}" for index in range(min(count, 20))]}


def test_problems_follow_the_nodes_that_are_right(tmp_path: Path) -> None:
    found = audit(tmp_path, {"n5": "no password"}, n1=differs(missing=names(30)), n2={}, n3={},
                  n4={"not_compared": "kube-proxy runs in ipvs mode"}, n5=None, n6=None)
    assert (found.differing, found.failed) == (["n1"], ["n5", "n6"])
    assert format_audit(found, 80) == [
        "verdict       kube-proxy  nodes",
        "ok            1.37        n[2-3]",
        "not compared  1.37        n4",
        "              kube-proxy runs in ipvs mode",
        "differs       1.37        n1",
        "              missing: default/web00, default/web01, default/web02,",
        "                default/web03, default/web04, default/web05 and 24 more",
        "              Fix: Restart the program that manages these rules. If this",
        "                collection manages them, review and write again",
        "failed        -           n5",
        "              no password",
        "failed        -           n6",
        "              no module recorded a result",
        "",
        "6 nodes: 2 ok, 1 not compared, 1 differs, 2 failed",
    ]


@pytest.mark.parametrize(("synced", "age"), [
    ("2026-12-17T02:59:59Z", "1 second"), ("2026-12-17T02:57:00Z", "3 minutes"), ("2026-12-16T22:01:00Z", "4 hours"),
    ("2026-12-10T03:00:00Z", "7 days")])
def test_stale_rules_have_an_age(tmp_path: Path, synced: str, age: str) -> None:
    lines = format_audit(audit(tmp_path, n1=differs(stale=names(1), last_sync=synced)), 120)
    assert lines[2].strip() == f"stale (kube-proxy last updated its rules {age} ago): default/web00"


def test_the_cause_comes_first(tmp_path: Path) -> None:
    lines = format_audit(audit(tmp_path, n1=differs(changed=names(1), left_over=names(1), cause="another option")), 80)
    assert [line.strip() for line in lines[2:5]] == ["another option", "changed: default/web00",
                                                     "left over: default/web00"]


def test_nodes_with_other_versions_or_warnings(tmp_path: Path) -> None:
    guessed = {"detected": {"layout": {"value": "1.38", "source": "default"}}}
    found = audit(tmp_path, n1={"warnings": ["strange"]}, n2={"warnings": ["strange"]}, n3=guessed)
    assert format_audit(found, 80)[1:] == ["ok            1.37        n[1-2]", "ok            -           n3", "",
                                           "warning: n[1-2]: strange", "", "3 nodes: 3 ok"]


def test_a_running_kube_proxy_is_no_warning_for_each_node(tmp_path: Path) -> None:
    silent = PROXY_SILENT.message("kube-proxy does not answer")
    done = RunResult(warnings=[silent, silent._replace(code=OTHER_PROGRAM, evidence="any text")])
    result = done.to_json(findings_of("kube_nat_chains", done))
    assert audit(tmp_path, n1=result, n2=result).warnings == {"kube-proxy does not answer": ["n1", "n2"]}


def test_many_names_of_nodes_are_wrapped(tmp_path: Path) -> None:
    hosts = {f"ip-10-0-{index}-{index}.eu.example": dict[str, Any]() for index in range(9)}
    lines = format_audit(audit(tmp_path, **hosts), 80)
    assert len(lines) > 4
    assert max(map(len, lines)) <= 80
