# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""nodenet_strict, and the output and the cost of apply.yml."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from support.harness.fleet import Fleet, cluster
from support.harness.node import node
from support.networks.small_fleet import SmallFleet
from support.samples.builders import endpoint_slice

HOSTS = ["node1", "node2", "node3"]
PROBES = [{"name": "always", "command": ["true"]}]
PLAN = {"nodenet_plan": ".nodenet/plan.json"}
VARIABLES = {"nodenet_cluster_file": "cluster.json", "node_prerequisites": False, "node_persistence": False,
             "nodenet_strict": True, "nodenet_probes": PROBES}


@pytest.fixture
def fleet(tmp_path: Path, stack) -> Fleet:
    """Three nodes."""
    nodes = {name: stack.enter_context(node()) for name in HOSTS}
    for at, host in enumerate(nodes.values(), 11):
        host.exec("sysctl", "-q", "-w", "net.ipv6.conf.default.addr_gen_mode=1")
        host.add_interface("eth0", [f"192.0.2.{at}/24"])
    fleet = SmallFleet(tmp_path, nodes, **VARIABLES)
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2, nodes=HOSTS))
    return fleet


def with_endpoints(*addresses: list[str]) -> dict[str, Any]:
    """Return a cluster with one service for each list of endpoints."""
    objects = cluster([], services=len(addresses), nodes=HOSTS)
    objects["items"] = [item for item in objects["items"] if item["kind"] != "EndpointSlice"] + [
        endpoint_slice(*endpoints, name=f"web{at}-a", service_name=f"web{at}")
        for at, endpoints in enumerate(addresses)]
    return objects


def test_a_strict_window_needs_a_plan_a_probe_and_a_guard(fleet: Fleet) -> None:
    before = fleet.saves()
    fleet.playbook("apply", nodenet_probes=[], nodenet_commit_confirm=False).failed(
        "nodenet_strict: true needs a reviewed plan", "and a probe", "and a guard", "3 nodes: 3 failed")
    assert fleet.saves() == before


@pytest.mark.slow
def test_a_strict_window_refuses_only_the_losses_that_the_plan_did_not_show(fleet: Fleet) -> None:
    def run(playbook: str, *endpoints: list[str], **variables: Any) -> Any:
        fleet.write("cluster.json", with_endpoints(*endpoints))
        return fleet.playbook(playbook, "--limit", "node1", nodenet_current_endpoints=True, **PLAN, **variables)

    host = fleet.nodes["node1"]
    host.module(cluster=[str(fleet.folder / "cluster.json")], remote_src=True, node_name="node1")
    assert "no endpoints are left" in run("plan", [], ["10.244.1.5"]).ok().stdout
    before = fleet.saves()
    run("apply", [], []).failed("did not show these lost connections: default/web1:http", "1 refused")
    assert fleet.saves() == before
    run("apply", [], ["10.244.1.6"]).ok()
    assert "10.244.1.6" in host.save("ipv4")
    assert "web0:http has no endpoints" in host.save("ipv4")


@pytest.mark.slow
def test_a_strict_window_refuses_a_loss_that_a_firewall_has_caused_since_the_plan(fleet: Fleet) -> None:
    host = fleet.nodes["node1"]
    host.module(cluster=[str(fleet.folder / "cluster.json")], remote_src=True, node_name="node1")
    fleet.write("cluster.json", cluster(["10.244.7.7"], services=2, nodes=HOSTS))
    fleet.playbook("plan", "--limit", "node1").ok()
    host.iptables("-A", "OUTPUT", "-d", "10.244.7.0/24", "-j", "DROP")
    fleet.playbook("apply", "--limit", "node1", **PLAN).failed("did not show these lost connections", "→ dropped")
    assert "10.244.7.7" not in host.save("ipv4")


@pytest.mark.slow
def test_an_apply_on_three_nodes_prints_at_most_185_lines(fleet: Fleet) -> None:
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=HOSTS))
    fleet.set_variables(
        nodenet_cluster_file="cluster.json", nodenet_strict=True, nodenet_probes=PROBES, nodenet_current_endpoints=True,
        node_probe_expectations=True, node_families=["ipv4"],
        node_calico_nat=True, calico_nat_floating_ip_mappings=[], calico_nat_service_loop_block_cidrs=["10.96.0.0/12"],
        persistence_units="never", prerequisites_br_netfilter=False, prerequisites_bridge_nf_call=False,
        prerequisites_install=False, prerequisites_sysctl_file=f"{fleet.folder}/{{{{ inventory_hostname }}}}.conf")
    fleet.playbook("plan").ok()
    run = fleet.playbook("apply", **PLAN).ok()
    assert "\n3 nodes: 3 changed\n" in run.stdout.rpartition("PLAY RECAP")[2]
    # Nodes with systemd have one line instead of the note about missing units.
    lines = re.sub(r" => \n {4}changed: false(\n {4}.*)+", "", run.text).splitlines()
    assert len(lines) <= 185, run.text


@pytest.mark.slow
def test_one_execution_finds_that_a_node_is_unchanged(fleet: Fleet) -> None:
    variables = {"nodenet_strict": False, "node_calico_nat": True, "calico_nat_floating_ip_mappings": [],
                 "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"]}
    fleet.playbook("apply", "--limit", "node1", **variables).ok()
    run = fleet.playbook("apply", "--limit", "node1", "-vvv", **variables).ok()
    assert (run.changed(), len(run.executions)) == (False, 1)
    assert "Using module file" not in run.stdout, "Ansible has packed a module of its own"
