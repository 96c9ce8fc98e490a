# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook nftables_readiness.yml: one entry for all nodes with the same finding."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from support.harness.fleet import Fleet, make_nodes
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
def test_nodes_with_the_same_finding_share_an_entry(tmp_path: Path, nodes: dict[str, Node]) -> None:
    fleet = Fleet(tmp_path, nodes, nodenet_cluster_file="cluster.json", node_name="{{ inventory_hostname }}")
    fleet.write("cluster.json", {"kind": "List", "items": [
        service(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": 30080}]),
        endpoint_slice("10.244.1.5"),
        *(kubernetes_node(name, addresses=[{"type": "InternalIP", "address": f"192.0.2.{number}"}])
          for number, name in enumerate(HOSTS, 11))]})
    # On this node, the configuration is such that both modes do the same.
    nodes["node3"].module(cluster=[str(tmp_path / "cluster.json")], remote_src=True, node_name="node3",
                          nodeport_addresses=["192.0.2.13/32"])
    before = fleet.saves()
    run = fleet.playbook("nftables_readiness")
    assert run.code == 2, run.text
    assert fleet.saves() == before
    report = run.stdout[run.stdout.index("localhost_node_port"):].splitlines()
    assert [line for line in report if not line.startswith("  ") or "default/" in line] == [
        "localhost_node_port node[1-2]", "  default/web:http 30080", "",
        "node_port_address   node[1-2]", "  default/web:http 30080", "", "3 nodes: 1 ready, 2 not ready"]
    assert fleet.playbook("nftables_readiness", nodenet_hosts="node3").ok().stdout.endswith("\n1 node: 1 ready\n")
