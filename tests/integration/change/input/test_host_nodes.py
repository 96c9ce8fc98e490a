# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hosts that an inventory knows by another name than the cluster, and hosts that are no Nodes."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import create_certificates
from support.harness.fleet import Fleet, cluster, make_nodes

#: The machine's own name is that of none of them.
ADDRESSES = {"node1.example.com": "", "worker": "192.0.2.2", "db1": "192.0.2.99"}
MODULES = {kube_nat_chains: {}, calico_masq: {}, floating_ip: {"allow_empty": True},
           service_loop_block: {"allow_empty": True}, calico_host_ips: {}}


def objects(*names: str) -> dict[str, Any]:
    """Return a cluster whose Nodes have the addresses 192.0.2.1, 192.0.2.2, ..."""
    whole = cluster(["10.244.1.5"], nodes=names)
    for at, item in enumerate(whole["items"][:len(names)], 1):
        item["status"] = {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{at}"}]}
    return whole


def configure(fleet: Fleet, **variables: Any) -> None:
    # The role prerequisites would install packages and write to /etc on this machine.
    fleet.set_variables(**{"nodenet_cluster_file": "cluster.json", "node_prerequisites": False,
                           "nodenet_commit_confirm": False, "nodenet_serial": "100%", **variables})
    inventory = yaml.safe_load((fleet.folder / "inventory.yml").read_text())
    for host, address in ADDRESSES.items():
        if address:
            inventory["all"]["children"]["nodes"]["hosts"][host]["ansible_host"] = address
    (fleet.folder / "inventory.yml").write_text(yaml.safe_dump(inventory))


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    nodes = make_nodes(list(ADDRESSES))
    try:
        fleet = DrivenFleet(tmp_path, nodes)
        fleet.write("cluster.json", objects("node1", "node2"))
        yield fleet
    finally:
        for node in nodes.values():
            node.close()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("naming", [{}, {"node_name": "{{ inventory_hostname }}"}],
                         ids=["default", "repeated"])
def test_a_host_gets_the_rules_of_its_node_and_passes_the_audit(fleet: Fleet, naming: dict[str, str]) -> None:
    configure(fleet, kube_nat_detect_local={"mode": "node_cidr"}, node_persistence=False, **naming)
    fleet.role("node", "--limit=!db1", node_cluster="cluster.json").ok()
    assert "! -s 10.244.1.0/24" in fleet.saves()["node1.example.com"]["ipv4"]
    assert "! -s 10.244.2.0/24" in fleet.saves()["worker"]["ipv4"]
    fleet.playbook("verify", "--limit=!db1", node_calico_nat=False).ok()


@pytest.mark.slow
def test_a_host_that_is_no_node_stands_first_in_the_plan_and_is_left_out_of_its_write(fleet: Fleet) -> None:
    configure(fleet, node_name="{{ inventory_hostname }}", node_persistence=False)
    planned = fleet.playbook("plan").ok()
    lines = planned.stdout.splitlines()
    first = next(at for at, line in enumerate(lines) if line.startswith("WARNING (db1): not a Node of the cluster,"))
    assert lines[first - 1] == ""
    assert "2 nodes: 2 to change" in planned.flat
    _title, _counts, verdict, warning, *_edits = (fleet.folder / ".nodenet/plan.md").read_text().split("\n\n")
    assert verdict == "**The plan has no losses.**"
    assert warning.startswith("> **Warning:** db1: not a Node")
    page = (fleet.folder / ".nodenet/plan.html").read_text()
    assert page.index("db1</span>: not a Node of the cluster") < page.index("<main>")
    assert "2 changed, 1 skipped" in fleet.playbook("apply", nodenet_plan=".nodenet/plan.json").ok().flat
    assert fleet.read(".nodenet/result.json")["complete"]


@pytest.mark.slow
def test_a_host_that_is_no_node_gets_nothing_from_any_role_or_module(fleet: Fleet) -> None:
    sysctls = "{{ inventory_dir }}/{{ inventory_hostname }}.conf"
    configure(fleet, node_prerequisites=True, prerequisites_install=False, prerequisites_br_netfilter=False,
              prerequisites_sysctl_file=sysctls, persistence_units="never",
              follow_state_dir="{{ node_state_dir }}", follow_service_manager="none",
              follow_kubeconfig="pki/kubeconfig", follow_token="reader", follow_check_credentials=False)
    create_certificates(fleet.folder / "pki")
    stranger = fleet.nodes["db1"]
    stranger.exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
    # The virtual address that node2 has published has moved here.
    stranger.add_interface("eth0", ["192.0.2.99/24", "192.0.2.2/32"])
    before = stranger.saves()
    task = {"metal.nodenet.kube_nat_chains": {"cluster": "cluster.json", "state_dir": "{{ node_state_dir }}"}}
    roles = [f"metal.nodenet.{name}" for name in ("prerequisites", "node", "persistence", "follow")]
    play = fleet.write("play.yml", [{"hosts": "db1,worker", "gather_facts": False, "roles": roles, "tasks": [task]}])
    run = fleet.run(str(play)).ok()
    assert "WARNING (db1): not a Node of the cluster" in run.flat
    assert "skipped db1 not a Node of the cluster" in run.flat
    assert stranger.saves() == before and stranger.exec("sysctl", "-n", "net.ipv4.ip_forward").strip() == "0"
    assert not fleet.state_dir("db1").exists() and not (fleet.folder / "db1.conf").exists()
    assert "KUBE-SVC" in fleet.saves()["worker"]["ipv4"] and (fleet.state_dir("worker") / "follow/token").exists()


@pytest.mark.slow
def test_a_run_without_any_node_fails_unless_the_host_is_named_or_cleaned(fleet: Fleet) -> None:
    configure(fleet, node_persistence=False, prerequisites_sysctl_file=str(fleet.folder / "sysctl.conf"))
    for playbook in ("plan", "apply"):
        fleet.playbook(playbook, "--limit=db1").failed("No host of this run is a Node of the cluster: db1")
    assert not fleet.read(".nodenet/result.json")["complete"]
    fleet.playbook("apply", "--limit=db1", node_name="db1").ok()
    assert "KUBE-SVC" in fleet.saves()["db1"]["ipv4"]
    fleet.playbook("remove", "--limit=db1", nodenet_accept=["*"]).ok()
    assert "KUBE-SVC" not in fleet.saves()["db1"]["ipv4"]


@pytest.mark.slow
def test_a_host_is_the_node_whose_address_its_interface_has(fleet: Fleet) -> None:
    configure(fleet, kube_nat_detect_local={"mode": "node_cidr"}, persistence_units="never",
              node_name="{{ inventory_hostname }}")
    fleet.nodes["db1"].add_interface("eth0", ["192.0.2.2/24"])
    fleet.playbook("apply", "--limit=db1").ok()
    assert "! -s 10.244.2.0/24" in fleet.saves()["db1"]["ipv4"]
    # Healing and the follower use this name.
    stored = json.loads((fleet.state_dir("db1") / "applied/kube_nat_chains.json").read_text())
    assert stored["params"]["node_name"] == "node2"
    fleet.playbook("verify", "--limit=db1", node_calico_nat=False).ok()


def test_a_module_with_a_file_on_the_node_finds_its_node_by_address(fleet: Fleet) -> None:
    def run() -> Any:
        return host.module(cluster=str(fleet.folder / "cluster.json"), remote_src=True, node_name=None,
                           detect_local={"mode": "node_cidr"})

    host = fleet.nodes["db1"]
    host.add_interface("eth0", ["192.0.2.2/24", "192.0.2.1/32"])
    assert not run().get("failed")
    assert "! -s 10.244.2.0/24" in host.save("ipv4")
    host.add_interface("eth1", ["192.0.2.1/24"])
    assert "fit several Nodes: node1, node2" in run()["msg"]


@pytest.mark.slow
def test_the_name_of_the_machine_and_an_explicit_name_win_and_a_contradiction_fails(fleet: Fleet) -> None:
    configure(fleet, kube_nat_detect_local={"mode": "node_cidr"}, node_persistence=False, node_cluster="cluster.json")
    fleet.write("cluster.json", objects("worker", "node2", "node3"))
    done = fleet.role("node", "--limit=worker")
    assert "fit several Nodes: node2, worker. Set node_name" in done.flat
    assert "KUBE" not in fleet.saves()["worker"]["ipv4"]
    fleet.role("node", "--limit=worker", node_name="node3").ok()
    assert "! -s 10.244.3.0/24" in fleet.saves()["worker"]["ipv4"]
    fleet.write("cluster.json", objects("worker", "node2", "node3", os.uname().nodename.lower()))
    fleet.role("node", "--limit=worker").ok()
    assert "! -s 10.244.4.0/24" in fleet.saves()["worker"]["ipv4"]


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__.rpartition(".")[2])
def test_each_module_says_that_a_host_is_no_node(fleet: Fleet, module: ModuleType) -> None:
    def is_node(name: str, *nodes: str) -> Any:
        result = fleet.nodes["db1"].module(module=module, cluster=str(fleet.write("cluster.json", objects(*nodes))),
                                           remote_src=True, node_name=name, **MODULES[module])
        assert not result.get("failed"), result["msg"]
        return result.get("is_node", "left out")

    assert is_node("db1", "node1") is False
    assert is_node("node1", "node1") == "left out"
    assert is_node("db1") == "left out"
