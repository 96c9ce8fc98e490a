# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbooks collect and nftables_readiness, with Ansible. ``Controller`` runs the steps of collect elsewhere."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.saves import saved_nodes
from support.drivers.role import DrivenFleet
from support.harness.fleet import make_nodes
from support.harness.node import Node
from support.samples.builders import endpoint_slice, kubernetes_node, service

HOSTS = ["node1", "node2", "node3"]


@pytest.fixture
def nodes() -> Iterator[dict[str, Node]]:
    nodes = make_nodes(HOSTS)
    try:
        for number, one in enumerate(nodes.values(), 11):
            one.add_interface("eth0", [f"192.0.2.{number}/24", f"192.0.2.1{number}/24"])
        yield nodes
    finally:
        for one in nodes.values():
            one.close()


@pytest.mark.slow
def test_nodes_are_collected_and_those_with_one_finding_share_an_entry(tmp_path: Path, nodes: dict[str, Node]) -> None:
    fleet = DrivenFleet(tmp_path, nodes, nodenet_cluster_file="cluster.json", node_name="{{ inventory_hostname }}")
    fleet.write("cluster.json", {"kind": "List", "items": [
        service(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": 30080}]),
        endpoint_slice("10.244.1.5"),
        *(kubernetes_node(name, addresses=[{"type": "InternalIP", "address": f"192.0.2.{number}"}])
          for number, name in enumerate(HOSTS, 11))]})
    # On this node, the configuration is such that both modes do the same.
    nodes["node3"].module(cluster=[str(tmp_path / "cluster.json")], remote_src=True, node_name="node3",
                          nodeport_addresses=["192.0.2.13/32"])
    before = fleet.saves()
    plays = [{"ansible.builtin.import_playbook": "metal.nodenet.collect"},
             {"ansible.builtin.import_playbook": "metal.nodenet.nftables_readiness"}]
    run = fleet.run(str(fleet.write("both.yml", plays)))
    assert sorted(saved_nodes(str(tmp_path / ".nodenet/collected.tar.gz"))) == HOSTS
    assert run.code == 2, run.text
    assert fleet.saves() == before
    report = run.stdout[run.stdout.index("localhost_node_port"):].splitlines()
    assert [line for line in report if not line.startswith("  ") or "default/" in line] == [
        "localhost_node_port node[1-2]", "  default/web:http 30080", "",
        "node_port_address   node[1-2]", "  default/web:http 30080", "", "3 nodes: 1 ready, 2 not ready"]
    assert "Not ready: node[1-2]. Could not be checked: no node" in run.flat
