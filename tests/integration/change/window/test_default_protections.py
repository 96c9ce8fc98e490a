# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What protects the write of a role for a user who sets nothing else."""

import json
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.installed_agent import agent_path
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir

pytestmark = pytest.mark.slow


def test_healing_keeps_the_write_of_the_role_kube_nat_and_rollback_undoes_it(make_site):
    site = make_site("role")
    site.write().ok()
    before, node = site.fleet.saves(), site.fleet.nodes["node1"]
    site.export(pod=6)
    site.fleet.write("services.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.kube_nat"]}])
    site.fleet.run("services.yml").ok()
    node.exec("sh", "-ec", "iptables -t nat -F; iptables -t nat -X")
    state_dir = str(site.fleet.state_dir("node1"))
    node.exec(sys.executable, agent_path(StateDir(state_dir)), "--state-dir", state_dir, "heal")
    assert site.hosts_with("10.244.1.6:") == ["node1", "node2"]
    site.fleet.playbook("rollback").ok()
    assert site.fleet.saves()["node2"] == before["node2"] and site.hosts_with("10.244.1.6:") == []


def test_a_later_batch_writes_no_loss_that_has_appeared_after_the_verdict(make_site):
    """While the canary is probed, node2 gets a Service that the export of the run lacks."""
    site = make_site("role")
    (site.folder / "cluster.json").rename(site.folder / "newer.json")
    site.export(without=["shop/cart"])
    site.write(nodenet_accept="shop/cart").ok()
    other_run = {"name": "Write node2 from elsewhere", "delegate_to": "node2", "metal.nodenet.kube_nat_chains": {
        "cluster": "newer.json", "node_name": "node2", "detect_local": "{{ kube_nat_detect_local }}",
        "state_dir": str(site.fleet.state_dir("node2")), "remember": True}}
    probe_tasks = site.folder / "probe.yml"
    probe_tasks.write_text(json.dumps([{**other_run, "when": "inventory_hostname == 'node1'"}]))
    site.export(pod=6, without=["shop/cart"])
    site.write(nodenet_probe_tasks=str(probe_tasks)).failed("shop/cart")
    assert (site.hosts_with("10.244.1.6:"), site.hosts_with("shop/cart")) == (["node1"], ["node2"])
