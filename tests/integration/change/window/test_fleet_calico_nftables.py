# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Change windows with the Calico modules in nftables."""

from __future__ import annotations

import re

import pytest
from support.drivers.calico import remove_link_local_addresses
from support.drivers.calico_agent import both_dataplanes, foreign_blocks, load_felix, recorded_objects
from support.harness.fleet import cluster
from support.networks.small_fleet import SmallFleet
from support.readers.calico_nftables import blocks

pytestmark = pytest.mark.slow
PLAN = {"nodenet_plan": ".nodenet/plan.json"}
FAILING = [{"name": "no", "command": ["false"], "retries": 0}]


@pytest.fixture
def fleet(nft_node, tmp_path):
    remove_link_local_addresses(nft_node)
    return SmallFleet(tmp_path, {"node1": nft_node}, nodenet_cluster_file="cluster.json", node_name="node1",
                      node_calico_nat=True, node_prerequisites=False, persistence_units="never",
                      calico_nat_calico_version="3.32.1", calico_nat_service_loop_block_cidrs=["10.96.0.0/12"])


def test_the_plan_of_an_empty_node_knows_that_calico_follows_kube_proxy(fleet):
    one = fleet.nodes["node1"]
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    nftables = {"kube_nat_mode": "nftables", "calico_nat_floating_ip_mappings": []}
    fleet.playbook("plan", **nftables).ok()
    assert "nat-cali-nat-outgoing" in (fleet.folder / ".nodenet/plan.md").read_text()
    assert one.exec("nft", "list", "ruleset") == ""
    fleet.playbook("apply", **nftables, **PLAN).ok()
    before = both_dataplanes(one)
    assert ("ip", "chain", "nat-cali-nat-outgoing") in blocks(one) and "cali" not in before["ipv4"]

    # Both switch in one run.
    iptables = {**nftables, "kube_nat_mode": "iptables", "calico_nat_dataplane": "iptables",
                "nodenet_refuse": ["dropped", "rejected", "untranslated", "unmasqueraded"]}
    assert "calico_nat_dataplane: nftables → iptables" in fleet.playbook("plan", **iptables).ok().flat
    fleet.playbook("apply", **iptables, **PLAN).ok()
    assert "calico" not in one.exec("nft", "list", "tables") and "cali-nat-outgoing" in one.save("ipv4")
    fleet.playbook("rollback").ok()
    assert both_dataplanes(one) == before


def test_a_change_in_the_tables_of_felix_is_planned_refused_and_rolled_back(fleet):
    one = fleet.nodes["node1"]
    load_felix(one)
    before, foreign = blocks(one), foreign_blocks(one)
    fleet.write("cluster.json", {"kind": "List", "items": recorded_objects("cluster2.json")})
    variables = {"node_kube_nat": False, "node_takeover": True, "nodenet_allow_empty": True, "node_refuse": []}
    checked = fleet.playbook("apply", "--check", "--diff", **variables).ok()
    assert re.search(r"(?m)^\+.*ip daddr 172.16.1.3 counter dnat to 10.244.1.50", checked.stdout), checked.stdout
    fleet.playbook("apply", **variables, nodenet_refuse=["untranslated"]).failed("172.18.1.4")
    fleet.playbook("plan", **variables).ok()
    assert blocks(one) == before
    # A new policy does not concern the plan.
    one.exec("nft", "add chain ip calico filter-cali-pi-new")
    fleet.playbook("apply", **variables, **PLAN, nodenet_probes=FAILING).failed("1 node: 1 rolled back")
    one.exec("nft", "delete chain ip calico filter-cali-pi-new")
    assert (blocks(one), foreign_blocks(one)) == (before, foreign)
    one.exec("nft", "flush chain ip calico nat-cali-fip-snat")
    fleet.playbook("apply", **variables, **PLAN).failed("floating_ip: the node's rules have changed")
