# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Hosts that an inventory knows by another name than the cluster, and hosts that are no Nodes."""

from __future__ import annotations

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
    fleet.set_variables(nodenet_cluster_file="cluster.json", node_prerequisites=False, **variables)
    inventory = yaml.safe_load((fleet.folder / "inventory.yml").read_text())
    for host, address in ADDRESSES.items():
        if address:
            inventory["all"]["children"]["nodes"]["hosts"][host]["ansible_host"] = address
    (fleet.folder / "inventory.yml").write_text(yaml.safe_dump(inventory))


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    nodes = make_nodes(list(ADDRESSES))
    try:
        fleet = Fleet(tmp_path, nodes)
        fleet.write("cluster.json", objects("node1", "node2"))
        yield fleet
    finally:
        for node in nodes.values():
            node.close()


@pytest.mark.play
@pytest.mark.parametrize("naming", [pytest.param({}, marks=pytest.mark.ci), {"node_name": "{{ inventory_hostname }}"}],
                         ids=["default", "repeated"])
def test_a_host_gets_the_rules_of_its_node_and_passes_the_audit(fleet: Fleet, naming: dict[str, str]) -> None:
    configure(fleet, kube_nat_detect_local={"mode": "node_cidr"}, node_persistence=False, **naming)
    fleet.role("node", "--limit=!db1", node_cluster="cluster.json").ok()
    assert "! -s 10.244.1.0/24" in fleet.saves()["node1.example.com"]["ipv4"]
    assert "! -s 10.244.2.0/24" in fleet.saves()["worker"]["ipv4"]
    fleet.playbook("verify", "--limit=!db1", node_calico_nat=False).ok()


@pytest.mark.play
def test_a_host_that_is_no_node_stands_first_in_the_plan(fleet: Fleet) -> None:
    configure(fleet, node_name="{{ inventory_hostname }}")
    lines = fleet.playbook("plan").ok().stdout.splitlines()
    first = next(at for at, line in enumerate(lines) if line.startswith("WARNING (db1): not a Node of the cluster."))
    assert lines[first - 1] == ""
    _title, _counts, verdict, warning, *_edits = (fleet.folder / ".nodenet/plan.md").read_text().split("\n\n")
    assert verdict == "**The plan has no losses.**"
    assert warning.startswith("> **Warning:** db1: not a Node")
    page = (fleet.folder / ".nodenet/plan.html").read_text()
    assert page.index("db1</span>: not a Node of the cluster") < page.index("<main>")


@pytest.mark.play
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


@pytest.mark.sampled(every=5)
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
