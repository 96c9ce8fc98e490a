# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbooks plan.yml and verify.yml: their output, and that they change no rules."""

from __future__ import annotations

import gzip
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from support.drivers.role import DrivenFleet
from support.fakes.foreign import load_foreign
from support.harness.fleet import Fleet, cluster, make_nodes

HOSTS = ["node1", "node2", "node3"]


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    nodes = make_nodes(HOSTS)
    try:
        yield DrivenFleet(tmp_path, nodes, nodenet_cluster_file="cluster.json", node_name="{{ inventory_hostname }}")
    finally:
        for one in nodes.values():
            one.close()


def stored_files(fleet: Fleet) -> set[str]:
    """Return the files in the state directories of the nodes. HASH replaces the checksums in their names."""
    files = [path.relative_to(fleet.folder / "state") for path in (fleet.folder / "state").rglob("*") if path.is_file()]
    return {re.sub(r"[0-9a-f]{64}", "HASH", "/".join(path.parts[1:])) for path in files}


@pytest.mark.slow
def test_plan_shows_changes_and_writes_only_the_cluster_file(fleet: Fleet) -> None:
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=HOSTS))
    for one in fleet.nodes.values():
        load_foreign(one)
    fleet.role("kube_nat", "--limit", "node3", kube_nat_cluster=str(fleet.folder / "cluster.json"),
               kube_nat_node_name="node3", nodenet_commit_confirm=False).ok()
    before = fleet.saves()
    planned = fleet.playbook("plan").ok()
    assert fleet.saves() == before
    assert stored_files(fleet) == {"cache/HASH.json.gz"}
    line = r"^\| node\[1-2\] \| kube_nat_chains \| chains \+\d+ ~\d+, rules \+\d+, configuration \|$"
    assert re.search(line, (fleet.folder / ".nodenet/plan.md").read_text(), re.MULTILINE)
    assert "3 nodes: 3 to change, 0 unchanged" in planned.stdout
    # The diff is in plan.md, not in the output.
    assert "--dport 80" not in planned.text

    plan = fleet.read(".nodenet/plan.json")
    assert plan["plan_format"] == 16
    assert plan["hosts"].keys() == set(HOSTS)
    assert plan["hosts"]["node1"] == plan["hosts"]["node2"]
    assert re.fullmatch("[0-9a-f]{64}", plan["hosts"]["node1"]["kube_nat_chains"])
    # The role has applied the rules, but has not saved the configuration.
    assert plan["hosts"]["node3"] == {"kube_nat_chains": ""}
    assert plan["snapshot"]["sha256"] in planned.text
    report = (fleet.folder / ".nodenet/plan.md").read_text()
    assert report.count("\n## node") == 1
    assert "+-A KUBE-SERVICES -d 10.96.0.1/32" in report
    assert planned.stdout.splitlines()[-2:] == [
        f"Report: {fleet.folder}/.nodenet/plan.html",
        "To write exactly this, run the play or apply with: -e nodenet_plan=.nodenet/plan.json"]
    assert "+ -A KUBE-SERVICES -d 10.96.0.1/32" in (fleet.folder / ".nodenet/plan.html").read_text()


@pytest.mark.slow
def test_a_rule_that_is_not_utf_8_is_in_the_reports(fleet: Fleet) -> None:
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=HOSTS))
    chain = "KUBE-SVC-AAAAAAAAAAAAAAAA"
    fleet.nodes["node1"].load("ipv4", f"*nat\n:{chain} - [0:0]\nCOMMIT\n")
    fleet.nodes["node1"].iptables("-t", "nat", "-A", chain, "-m", "comment", "--comment", "caf\udce9", "-j", "RETURN")
    fleet.playbook("plan", "--limit=node1").ok()
    for report in ("plan.md", "plan.html"):
        assert r"caf\udce9" in (fleet.folder / ".nodenet" / report).read_text()


@pytest.mark.slow
def test_an_unreachable_node_does_not_stop_the_plan_of_the_others(fleet: Fleet) -> None:
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=HOSTS))
    fleet.nodes["node2"].close()
    try:
        planned = fleet.playbook("plan").failed("node2: no plan")
        assert re.search(r"^node2 +FAILED +unreachable: .*no network namespace", planned.stdout, re.M)
        assert re.search(r"^ +\+ nodes node\[1,3\]: first rules for 1 Service$", planned.stdout, re.M)
        plan = fleet.read(".nodenet/plan.json")
        assert (plan["hosts"].keys(), plan["failed"].keys()) == ({"node1", "node3"}, {"node2"})
    finally:
        fleet.nodes["node2"].open()


@pytest.mark.slow
def test_the_cluster_can_be_in_several_files(fleet: Fleet) -> None:
    whole = cluster(["10.244.1.5"], nodes=HOSTS)
    fleet.write("services.json", {**whole, "items": [one for one in whole["items"] if one["kind"] == "Service"]})
    fleet.write("others.json", {**whole, "items": [one for one in whole["items"] if one["kind"] != "Service"]})
    files = ",".join(str(fleet.folder / name) for name in ("services.json", "others.json"))
    fleet.playbook("plan", "--limit=node1", nodenet_cluster_file=files).ok()


def invalid_files() -> dict[str, tuple[bytes, str]]:
    whole = json.dumps(cluster(["10.244.1.5"])).encode()
    return {
        "truncated": (whole[:-50], "not valid JSON"),
        "truncated gzip": (gzip.compress(whole)[:-30], "cannot be read"),
        "empty list": (b'{"kind": "List", "items": []}', "allow_empty"),
        "duplicate keys": (b"kind: List\nitems: []\nitems: []\n", "'items' appears twice"),
    }


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("fault", invalid_files())
@pytest.mark.slow
def test_an_invalid_cluster_file_stops_the_run_before_it_connects_to_a_node(fleet: Fleet, fault: str) -> None:
    content, said = invalid_files()[fault]
    (fleet.folder / "cluster.json").write_bytes(content)
    before = fleet.saves()
    fleet.playbook("apply").failed(said)
    assert not (fleet.folder / "state").exists()
    assert fleet.saves() == before


@pytest.mark.slow
def test_verify_fails_and_names_the_services_that_differ(fleet: Fleet) -> None:
    objects: dict[str, Any] = cluster(["10.244.1.5"], nodes=HOSTS)
    fleet.write("cluster.json", objects)
    for name, host in fleet.nodes.items():
        assert host.module(cluster=str(fleet.folder / "cluster.json"), remote_src=True, node_name=name)["changed"]
    # The cluster has an IP pool of Calico, but this test applies no rules of Calico.
    fleet.set_variables(nodenet_cluster_file="cluster.json", node_name="{{ inventory_hostname }}",
                        node_calico_nat=False)
    # The module has not saved the configuration. verify.yml ignores that.
    assert "\n3 nodes: 3 ok\n" in fleet.playbook("verify").ok().stdout
    fleet.nodes["node2"].iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    before = fleet.saves()
    run = fleet.playbook("verify").failed("Drift on: node2. Could not be checked: no node")
    assert re.search(r"^differs +\S+ +node2\n +missing: default/web0:http$", run.stdout, re.M)
    assert fleet.saves() == before


@pytest.mark.slow
def test_the_cluster_file_is_sent_once_to_each_node(fleet: Fleet) -> None:
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=HOSTS))
    first = fleet.playbook("plan", "-vv", "--forks=2").ok()
    assert "3 nodes: 3 to change" in first.stdout
    assert (first.stdout.count("was sent"), first.stdout.count("nodenet: reducing")) == (3, 0)
    second = fleet.playbook("plan", "-vv", "--forks=2").ok()
    assert (second.stdout.count("was sent"), second.stdout.count("is there")) == (0, 3)


@pytest.mark.slow
def test_a_cluster_without_a_bgp_configuration_is_no_reason_for_a_warning(fleet: Fleet) -> None:
    objects = cluster(["10.244.1.5"], nodes=HOSTS)
    assert {"IPPool", "BGPConfiguration"} & {item["kind"] for item in objects["items"]} == {"IPPool"}
    fleet.write("cluster.json", objects)
    run = fleet.playbook("plan", "--limit", "node1", "-e", "node_calico_nat=true").ok()
    assert "service_loop_block" in fleet.read(".nodenet/plan.json")["hosts"]["node1"]
    assert "BGPConfiguration" not in run.text
