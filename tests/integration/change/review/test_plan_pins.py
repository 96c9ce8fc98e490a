# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plan pins the variables of its window, the modules and their options. A refusal names what differs.

These runs have the wiring. tests/unit/plugin_utils/change/pin/test_pinned_window.py has each variable and
each message.
"""

from __future__ import annotations

import json

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster, make_nodes

PLAN = {"nodenet_plan": ".nodenet/plan.json"}
PROBE = {"name": "always", "command": ["true"]}
TASKS = [{"name": "Check", "ansible.builtin.assert": {"that": "true"}}]
MAPPING = {"external": "198.51.100.10", "internal": "10.244.1.10"}
POOL = {"cidr": "10.244.0.0/16", "masquerade": True}
BASE = {"nodenet_cluster_file": "cluster.json", "node_prerequisites": False, "node_persistence": False,
        "node_families": ["ipv4"]}
REFUSALS = ("nodenet_refuse", "node_refuse", "kube_nat_refuse", "calico_nat_refuse")
WINDOW = {"nodenet_strict": True, "nodenet_probes": [PROBE], "nodenet_probe_tasks": "tasks.yml",
          "node_expect": [{"from": "nodes", "to": "127.0.0.1:22"}], "node_probe_expectations": True,
          **dict.fromkeys(REFUSALS, ["dropped"])}
CALICO = {"node_calico_nat": True, "calico_nat_floating_ip_mappings": [MAPPING], "calico_nat_masq_pools": [POOL],
          "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"], "calico_nat_host_ips": False}


def planned_fleet(folder, hosts, **variables):
    fleet = DrivenFleet(folder, make_nodes(hosts), **BASE, **variables)
    try:
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        fleet.write("tasks.yml", TASKS)
        (folder / "other").mkdir()
        fleet.write("other/tasks.yml", [])
        fleet.playbook("plan").ok()
        yield fleet
    finally:
        for node in fleet.nodes.values():
            node.close()


@pytest.fixture(scope="module")
def window(tmp_path_factory):
    """Two nodes with a plan that has all protections. No test changes them."""
    yield from planned_fleet(tmp_path_factory.mktemp("window"), ["node1", "node2"], **WINDOW)


@pytest.fixture(scope="module")
def calico(tmp_path_factory):
    """One node with a plan for four modules. No test changes it."""
    yield from planned_fleet(tmp_path_factory.mktemp("calico"), ["node1"], **CALICO)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("variables", "message", "outcome"), [
    ({"nodenet_probe_tasks": "other/tasks.yml"}, "nodenet_probe_tasks no longer", "refused"),
    ({"nodenet_serial": "100%"}, "nodenet_serial was planned", "refused"),
    ({"nodenet_proposed": "cluster.json"}, "nodenet_proposed is set", "failed"),
    ({"nodenet_current_endpoints": True}, "nodenet_current_endpoints: true needs", "failed")],
    ids=["of a host", "of the play", "preview", "other kind of plan"])
def test_a_changed_variable_stops_the_run_with_its_name(window, variables, message, outcome):
    window.playbook("apply", **PLAN, **variables).failed(message, f"2 nodes: 2 {outcome}")
    assert ":KUBE-" not in json.dumps(window.saves())


@pytest.mark.slow
def test_harmless_variables_and_more_protection_are_accepted(window):
    harmless = {"nodenet_hosts": "nodes", "nodenet_slice": True, "nodenet_cluster_file": None,
                "nodenet_cluster_objects": cluster(["10.244.1.5"])["items"], "nodenet_allow_empty": True,
                "nodenet_node_timeout": 100, "nodenet_dir": "other"}
    safer = {"nodenet_serial": 1, "nodenet_commit_confirm_timeout": 60, "nodenet_refuse": ["losses", "dropped"],
             "nodenet_probes": [{"name": "more", "command": ["echo"]}, PROBE]}
    assert window.playbook("apply", "--check", **PLAN, **harmless, **safer).ok().changed("node2")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("variables", "messages"), [
    ({"calico_nat_floating_ip_mappings": [{**MAPPING, "internal": "10.244.1.11"}],
      "calico_nat_masq_pools": [{**POOL, "masquerade": False}], "calico_nat_service_loop_block_cidrs": ["10.0.0.0/8"]},
     ["floating IP 198.51.100.10 was planned for 10.244.1.10, and is now for 10.244.1.11",
      "node1: pool 10.244.0.0/16 was planned with masquerading, and is now without masquerading",
      "blocked range 10.96.0.0/12 was planned with drop, and is now missing"]),
    ({"calico_nat_floating_ip": False, "calico_nat_host_ips": True, "kube_nat_masquerade_all": True},
     ["floating_ip was switched off after the plan", "calico_host_ips was switched on after the plan",
      "kube_nat_masquerade_all has changed since the plan, from not set to true"])])
def test_a_refusal_names_what_differs(calico, variables, messages):
    calico.playbook("apply", **PLAN, **variables).failed(*messages, "1 node: 1 refused")
    assert ":KUBE-" not in json.dumps(calico.saves())


@pytest.mark.slow
def test_the_plan_shows_the_batches_of_the_first_host_also_outside_the_limit(tmp_path, nft_node):
    fleet = DrivenFleet(tmp_path, dict.fromkeys(("node1", "node2", "node3"), nft_node), **BASE, nodenet_serial=1)
    fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=list(fleet.nodes)))
    (tmp_path / "host_vars").mkdir()
    fleet.write("host_vars/node1.yml", {"nodenet_serial": "{{ all_at_once }}", "all_at_once": "100%"})
    fleet.playbook("plan", "--limit=!node1").ok()
    assert "- Batches: 100%\n" in (tmp_path / ".nodenet/plan.md").read_text()
    assert fleet.playbook("apply", "--check", "--limit=!node1", **PLAN).ok().text.count("PLAY [Apply]") == 1
