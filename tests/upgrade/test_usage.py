# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tasks and variables that were written for a release keep their effect."""

from __future__ import annotations

import pytest
from support.drivers.role import DrivenFleet
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.harness.node import node
from support.samples.builders import endpoint_slice, service

SERVICES = {"services": [service(type="NodePort")], "endpoint_slices": [endpoint_slice("10.244.1.5")]}


@pytest.fixture
def one():
    with node() as found:
        found.add_interface("eth0", ["192.0.2.11/24"])
        yield found


@pytest.fixture
def fleet(one, tmp_path):
    found = DrivenFleet(tmp_path, {"node1": one}, node_name="node1", node_prerequisites=False, node_persistence=False)
    found.write("east,west.json", cluster(["10.244.1.5"]))
    return found


@pytest.mark.seeded(cases=7)
@pytest.mark.slow
@pytest.mark.parametrize("remember", [False, True])
@pytest.mark.parametrize(("mode", "option"), [
    ("iptables", {"masquerade_all": True}), ("iptables", {"masquerade_bit": 20}), ("iptables", {"layout": "1.26"}),
    ("iptables", {"detect_local": {"cidrs": ["10.244.0.0/16"]}}), ("iptables", {"localhost_nodeports": False}),
    ("iptables", {"nodeport_addresses": ["192.0.2.0/24"]}), ("nftables", {"masquerade_all": True})])
def test_an_option_that_is_no_longer_set_has_its_default(one, tmp_path, mode, option, remember):
    task = {**SERVICES, "mode": mode, "state_dir": str(tmp_path / "state"), "remember": remember}
    (name,) = option
    default = one.module(check=True, **task)["detected"][name]
    assert one.module(**task, **option)["changed"]
    if remember:
        one.close()
        one.open()
        Agent(one, tmp_path).ok("restore")
    assert one.four_ways(**task)["detected"][name] == default


def test_a_rollback_does_not_make_an_option_inherited(one, tmp_path):
    agent = Agent(one, tmp_path)
    task = {**SERVICES, "state_dir": str(agent.folder)}
    one.module(**task, masquerade_all=True)
    agent.armed()
    assert one.module(**task, guard="run-1")["changed"]
    assert agent.guard("rolled_back")["restored"]
    assert one.module(**task)["changed"]


@pytest.mark.slow
def test_a_path_with_a_comma_is_one_file(fleet, one):
    assert "1 to change" in fleet.playbook("plan", nodenet_cluster_file="east,west.json").ok().flat
    assert one.module(cluster=str(fleet.folder / "east,west.json"), remote_src=True)["changed"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("removed", ["calico_nat_masq_dataplane", "calico_nat_floating_ip_dataplane"])
def test_a_removed_dataplane_variable_stops_the_run(fleet, one, removed):
    fleet.role("calico_nat", calico_nat_cluster="east,west.json", **{removed: "bpf"}).failed(
        f"{removed} no longer exists. Set calico_nat_dataplane instead")
    assert "cali-" not in one.save("ipv4")


@pytest.mark.slow
def test_verify_passes_after_apply_in_a_cluster_with_calico(fleet, one):
    source = {"nodenet_cluster_file": "east,west.json"}
    fleet.playbook("apply", nodenet_commit_confirm=False, **source).ok()
    assert "1 node: 1 ok" in fleet.playbook("verify", **source).ok().flat
    one.iptables("-t", "nat", "-N", "cali-nat-outgoing")
    fleet.playbook("verify", **source).failed("calico_masq: missing", "or node_calico_nat: true")
    assert "Set node_calico_nat: true" in fleet.playbook("plan", **source).ok().flat
    assert "node_calico_nat" not in fleet.playbook("plan", node_calico_nat=False, **source).ok().flat
