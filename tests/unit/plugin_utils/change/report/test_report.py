# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The report about many hosts."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.diff_entry import DiffEntry, Section
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Table,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftChain, NftSet, NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import plan_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.summary import table_diff
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.diff import rule_diffs
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import (
    format_markdown,
    format_summary,
    format_table,
    plan_data,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import ReportError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from support.samples.reports import diff_fields, record


@pytest.mark.parametrize(("hosts", "text"), [
    ([], ""),
    (["gateway"], "gateway"),
    (["node1"], "node1"),
    (["node2", "node1", "node3"], "node[1-3]"),
    (["node1", "node3", "node4", "node5"], "node[1,3-5]"),
    ([f"node{at:03d}" for at in range(1, 201)], "node[001-200]"),
    (["node9", "node10", "node11"], "node[9-11]"),
    (["node01", "node1"], "node01, node1"),
    (["r1-n1", "r1-n2", "r2-n1"], "r1-n[1-2], r2-n1"),
    (["n1.example", "n2.example", "gw"], "gw, n[1-2].example"),
    (["192.0.2.1", "192.0.2.2"], "192.0.2.[1-2]"),
])
def test_host_names_are_shortened_to_ranges(hosts: list[str], text: str) -> None:
    assert compact_hosts(hosts) == text


def nat_diff(before: dict[str, list[str]], after: dict[str, list[str]], limit: int = 0) -> DiffEntry:
    chains = {name: Chain(name, rules, title="default/web (tcp)" if name == "KUBE-SVC-A" else "")
              for name, rules in after.items()}
    desired = DesiredState(IPV4, {"nat": DesiredTable(chains, (), lambda name: name in after)})
    return rule_diffs(plan_family({"nat": Table(before, {})}, desired), limit=limit)[0]


WEB = {"KUBE-SERVICES": ["-d 10.96.0.1/32 -j KUBE-SVC-A"], "KUBE-SVC-A": ["-j RETURN"]}
SERVICE = nat_diff({"KUBE-SERVICES": []}, WEB)
POOLS = DiffEntry("ipv4 sets", [Section("cali40all-ipam-pools", [], ["add cali40all-ipam-pools 10.1.0.0/16"])],
                  ["cali40all-ipam-pools"])
COUNTS = {"chains": {"added": 1, "changed": 1, "removed": 0}, "rules": {"added": 2, "changed": 0, "removed": 0},
          "flows": {"added": 0, "changed": 0, "removed": 3}}


def changed(*diff: DiffEntry, sha: str = "a1") -> dict[str, Any]:
    return {"changed": True, "plan": COUNTS, "plan_sha256": sha, **diff_fields(*diff)}


def test_hosts_with_equal_changes_share_a_line(tmp_path: Path) -> None:
    hosts = [f"node{at:03d}" for at in range(1, 201)]
    for host in hosts:
        record(tmp_path, host, **changed(SERVICE))
        record(tmp_path, host, "calico_masq")
    record(tmp_path, "node201", **changed(SERVICE, POOLS, sha="b2"))
    record(tmp_path, "node202")
    fleet = read_fleet(tmp_path, [*hosts, "node201", "node202", "node203"], {"node203": "Host is\nunreachable"})
    lines = format_table(fleet)
    assert lines == [
        "nodes          module           changes",
        "node[001-200]  kube_nat_chains  chains +1 ~1, rules +2, flows -3",
        "node201        kube_nat_chains  chains +1 ~1, rules +2, flows -3",
        "node202        kube_nat_chains  nothing",
        "node203        FAILED           Host is unreachable",
    ]
    assert format_summary(fleet) == "203 nodes: 201 to change, 1 unchanged, 1 failed"


def changed_names(folder: Path, *diff: DiffEntry) -> dict[str, list[str]]:
    """Return the names that the report has for a host with this diff."""
    record(folder, "a", **changed(*diff))
    names: dict[str, list[str]] = plan_data(read_fleet(folder, ["a"], {}))["groups"][0]["modules"]["kube_nat_chains"][
        "chains"]
    return names


def test_the_plan_names_changed_chains_and_sets(tmp_path: Path) -> None:
    assert changed_names(tmp_path, SERVICE, POOLS) == {"ipv4 nat": ["KUBE-SERVICES", "KUBE-SVC-A"],
                                                       "ipv4 sets": ["cali40all-ipam-pools"]}


def test_the_plan_names_chains_and_maps_of_nftables(tmp_path: Path) -> None:
    table = NftTable({"service-ips": NftSet("map", ("type ipv4_addr : verdict",), {"10.96.0.10": ": drop"})},
                     {"service-CLLS5CZR-default/web/tcp/p80": NftChain((), ("drop",))})
    [diff] = table_diff(plan_table(NftTable({}, {}), table, lambda _chain: False), "ipv4 kube-proxy",
                        lambda _text: "default/web:p80")
    assert changed_names(tmp_path, diff) == {
        "ipv4 kube-proxy": ["service-ips", "service-CLLS5CZR-default/web/tcp/p80"]}


def test_the_plan_has_the_summary_of_a_diff_over_the_limit(tmp_path: Path) -> None:
    text = "2 chains added, 0 changed, 0 removed (not shown: 4 lines are more than diff_limit, 1)"
    assert changed_names(tmp_path, nat_diff({}, WEB, limit=1)) == {"ipv4 nat": [text]}


def test_the_plan_names_a_chain_whose_rules_only_change_their_order(tmp_path: Path) -> None:
    before, swapped = {"C": ["-j DROP", "-j RETURN"]}, {"C": ["-j RETURN", "-j DROP"]}
    assert changed_names(tmp_path, nat_diff(before, swapped)) == {"ipv4 nat": ["C"]}
    assert changed_names(tmp_path, nat_diff(before, {**swapped, "D": []})) == {"ipv4 nat": ["D", "C"]}


def test_hosts_with_equal_counts_but_other_rules_are_separate_groups(tmp_path: Path) -> None:
    record(tmp_path, "a", **changed(SERVICE))
    record(tmp_path, "b", **changed(nat_diff({}, {"KUBE-SERVICES": ["-j RETURN"]})))
    assert len(read_fleet(tmp_path, ["a", "b"], {}).groups) == 2


def test_a_warning_is_shown_once_and_does_not_split_a_group(tmp_path: Path) -> None:
    record(tmp_path, "a1", **changed(SERVICE), warnings=["default/web: no ports"])
    record(tmp_path, "a2", **changed(SERVICE), warnings=["default/web: no ports"])
    record(tmp_path, "a3", **changed(SERVICE))
    fleet = read_fleet(tmp_path, ["a1", "a2", "a3"], {})
    assert len(fleet.groups) == 1
    assert format_table(fleet)[-1] == "warning (a[1-2]): kube_nat_chains: default/web: no ports"


def test_a_host_without_results_counts_as_failed(tmp_path: Path) -> None:
    assert read_fleet(tmp_path, ["a"], {}).failed == {"a": "no module recorded a result"}


def test_a_host_with_a_failed_module_counts_as_failed(tmp_path: Path) -> None:
    record(tmp_path, "a", failed=True, msg="no iptables")
    assert read_fleet(tmp_path, ["a"], {"a": ""}).failed == {"a": "kube_nat_chains: no iptables"}


def test_an_error_of_all_modules_is_shown_once(tmp_path: Path) -> None:
    stderr = "Traceback (most recent call last):\n  File x\nImportError: no module json\n"
    for module in ("kube_nat_chains", "calico_masq"):
        record(tmp_path, "a", module, failed=True, msg="MODULE FAILURE\nSee stdout", module_stderr=stderr)
        record(tmp_path, "b", module, failed=True, msg=f"{module} failed")
    assert read_fleet(tmp_path, ["a", "b"], {}).failed == {
        "a": "MODULE FAILURE See stdout ImportError: no module json",
        "b": "kube_nat_chains: kube_nat_chains failed; calico_masq: calico_masq failed"}


def test_an_invalid_result_file_is_reported(tmp_path: Path) -> None:
    record(tmp_path, "a")
    (tmp_path / "a/kube_nat_chains.json").write_text('{"changed": tr')
    with pytest.raises(ReportError, match=r"a/kube_nat_chains\.json"):
        read_fleet(tmp_path, ["a"], {})


def test_the_markdown_report_has_one_diff_for_each_group(tmp_path: Path) -> None:
    for host in ("n1", "n2"):
        record(tmp_path, host, **changed(SERVICE))
    record(tmp_path, "n3")
    text = format_markdown(read_fleet(tmp_path, ["n1", "n2", "n3"], {}), {"source": "cluster.yml"})
    assert "- source: cluster.yml\n" in text
    assert "| n[1-2] | kube_nat_chains | chains +1 ~1, rules +2, flows -3 |\n" in text
    assert text.count("```diff") == 1
    assert "\n+-A KUBE-SVC-A -j RETURN\n" in text


def test_a_diff_cannot_close_its_code_block(tmp_path: Path) -> None:
    record(tmp_path, "a", **changed(DiffEntry("ipv4 nat", [Section("", [], ["```", "# heading"])])))
    assert "````diff" in format_markdown(read_fleet(tmp_path, ["a"], {}), {})


def test_the_plan_has_a_hash_for_each_host_and_module(tmp_path: Path) -> None:
    record(tmp_path, "a", **changed(SERVICE))
    record(tmp_path, "a", "calico_masq")
    found = plan_data(read_fleet(tmp_path, ["a", "b"], {"b": "no"}))
    assert found["hosts"] == {"a": {"kube_nat_chains": "a1", "calico_masq": ""}}
    assert found["failed"] == {"b": "no"}
    assert json.loads(json.dumps(found))["groups"][0]["modules"]["kube_nat_chains"]["plan"] == COUNTS
