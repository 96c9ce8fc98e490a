# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A complete change with all playbooks, and the behaviour of apply.yml when something fails."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from support.fakes.foreign import foreign_part, load_foreign
from support.harness.fleet import Fleet, cluster
from support.harness.playbooks import PlaybookRun
from support.networks.small_fleet import SmallFleet

HOSTS = ["node1", "node2"]
CALICO = {"node_calico_nat": True, "calico_nat_floating_ip_mappings": [],
          "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"]}
PLAN = {"nodenet_plan": ".nodenet/plan.json"}


@pytest.fixture
def fleet(make_fleet) -> Fleet:
    """Two nodes with an interface and rules of other programs."""
    fleet = make_fleet(2)
    for host in fleet.nodes.values():
        # No link-local addresses: they would appear some time later and change the node's addresses.
        host.exec("sysctl", "-q", "-w", "net.ipv6.conf.default.addr_gen_mode=1")
        host.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        load_foreign(host)
    return fleet


def foreign(fleet: Fleet) -> dict[str, Any]:
    """Return the rules of other programs on all hosts."""
    return {host: {family: foreign_part(dump) for family, dump in dumps.items()}
            for host, dumps in fleet.saves().items()}


def own_files(fleet: Fleet) -> dict[str, str]:
    """Return the variables that keep a removal away from the files of this machine."""
    return {f"prerequisites_{name}_file": str(fleet.folder / f"{name}.conf") for name in ("sysctl", "modules")}


def agent(fleet: Fleet, host: str, command: str) -> subprocess.CompletedProcess[str]:
    """Run a command of the node agent."""
    state = fleet.state_dir(host)
    return subprocess.run(["ip", "netns", "exec", fleet.nodes[host].name, sys.executable,
                           str(state / "agent/nodenet.pyz"), "--state-dir", str(state), command],
                          capture_output=True, text=True, check=False)


@pytest.mark.slow
def test_plan_apply_roll_back_and_remove(fleet: Fleet) -> None:
    fleet.set_variables(**CALICO, nodenet_cluster_file="cluster.json", node_name="{{ inventory_hostname }}",
                        node_prerequisites=False, persistence_units="never", node_probe_expectations=True,
                        **own_files(fleet))
    start, before = foreign(fleet), fleet.saves()
    # nodenet_plan may be set in the inventory, so plan must ignore it.
    fleet.playbook("plan", **PLAN).ok()
    assert fleet.saves() == before, "the plan wrote something"

    applied = fleet.playbook("apply", "--diff", **PLAN).ok()
    assert "+-A KUBE-SERVICES " in applied.stdout
    assert applied.changed("node1") and applied.changed("node2")
    for text in ("\n2 nodes: 2 changed\n\nBefore this run, node[1-2] had no rules.", "\nTo undo this run: "):
        assert text in applied.stdout.rpartition("PLAY RECAP")[2]
    text = fleet.nodes["node1"].save("ipv4")
    for part in ("KUBE-SVC-", "cali-nat-outgoing", "cali-cidr-block"):
        assert part in text
    full = fleet.saves()
    again = fleet.playbook("apply").ok()
    assert not again.changed(), again.text
    assert "\n2 nodes: 2 unchanged\n" in again.stdout.rpartition("PLAY RECAP")[2]
    assert fleet.saves() == full

    # Apply another service, and roll back.
    one_service = fleet.saves()
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("apply").ok()
    assert fleet.saves() != one_service
    rolled_back = fleet.playbook("rollback").ok()
    assert rolled_back.changed("node1") and rolled_back.changed("node2")
    assert rolled_back.stdout.endswith("\n2 nodes: 2 rolled back\n\nThe result is saved in .nodenet/result.md\n")
    assert fleet.saves() == one_service

    fleet.playbook("remove").ok()
    left = "".join(text for dumps in fleet.saves().values() for text in dumps.values())
    assert ":KUBE-" not in left and ":cali-" not in left
    assert not any(fleet.state_dir(host).exists() for host in HOSTS)
    assert foreign(fleet) == start
    assert not fleet.playbook("remove").ok().changed()


@pytest.mark.slow
def test_a_changed_cluster_stops_apply_before_it_connects_unless_it_takes_the_planned_input(make_fleet):
    fleet = make_fleet(1)
    fleet.playbook("plan").ok()
    fleet.write("cluster.json", cluster(["10.244.1.5", "10.244.2.6"], services=2))
    before = fleet.saves()
    run = fleet.playbook("apply", **PLAN, ansible_netns_name="nodenet-test-none")
    run.failed("The input has changed since the plan: ", "Service default/web1 is new", "No node was changed")
    assert not any(run.count("unreachable").values())
    assert fleet.saves() == before
    fleet.playbook("apply", **PLAN, nodenet_planned_input=True).ok()
    assert "10.244.1.5" in str(fleet.saves()) and "10.244.2.6" not in str(fleet.saves())


@pytest.mark.slow
def test_a_node_that_has_changed_since_the_plan_stops_apply_before_it_writes(fleet: Fleet) -> None:
    fleet.load()
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("plan").ok()
    fleet.nodes["node2"].iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    before = fleet.saves()
    fleet.playbook("apply", **PLAN).failed("the input has not", "node2: not as planned")
    assert fleet.saves() == before


def test_a_failed_probe_rolls_the_node_back_and_stops_the_run(fleet: Fleet) -> None:
    before = foreign(fleet)
    probe = {"name": "never", "command": ["false"], "retries": 1, "delay": 0}
    run = fleet.playbook("apply", nodenet_probes=[probe]).failed("node1: ", "The node was rolled back")
    assert foreign(fleet) == before
    assert ":KUBE-" not in fleet.nodes["node1"].save("ipv4")
    assert "rolled back node1 Run probe (command): never" in run.flat
    assert "\n2 nodes: 1 rolled back, 1 not reached\n\nCorrect the cause" in run.stdout.rpartition("PLAY RECAP")[2]
    # The canary failed, so apply must only read the second node.
    assert ":KUBE-" not in fleet.nodes["node2"].save("ipv4") and not (fleet.state_dir("node2") / "guard").exists()
    # No guard is left that would prevent another run.
    assert json.loads(agent(fleet, "node1", "status").stdout)["guard"] is None


@pytest.mark.slow
def test_a_node_is_rolled_back_if_a_probe_cannot_reach_it(make_fleet):
    fleet = make_fleet(1)
    name = fleet.nodes["node1"].name
    elsewhere = f"{{{{ 'nodenet-test-none' if (fleet_probe | default({{}})).tcp is defined else '{name}' }}}}"
    probe = {"name": "over TCP", "tcp": {"host": "127.0.0.1", "port": 9}, "retries": 1, "delay": 1}
    fleet.playbook("apply", nodenet_probes=[probe], ansible_netns_name=elsewhere).failed(
        "probe over TCP: node1 is unreachable", "The node was rolled back")
    assert ":KUBE-" not in fleet.nodes["node1"].save("ipv4")


@pytest.mark.slow
def test_a_node_is_not_confirmed_if_a_probe_task_of_the_user_cannot_reach_it(fleet: Fleet) -> None:
    name = fleet.nodes["node2"].name
    elsewhere = f"{{{{ 'nodenet-test-none' if inventory_hostname == 'node1' else '{name}' }}}}"
    (fleet.folder / "probe.yml").write_text(yaml.safe_dump([{
        "name": "Run a command", "ansible.builtin.command": "true",
        "vars": {"ansible_netns_name": elsewhere}}]))
    run = fleet.playbook("apply", nodenet_serial=[2], nodenet_probe_tasks="probe.yml")
    run.failed("node1 has failed in the same batch", "2 nodes: 1 rolled back, 1 unreachable")
    assert json.loads(agent(fleet, "node1", "status").stdout)["guard"] is not None
    assert json.loads(agent(fleet, "node2", "status").stdout)["guard"] is None
    fleet.playbook("rollback", "--limit", "node1").ok()
    assert ":KUBE-" not in fleet.nodes["node1"].save("ipv4")


@pytest.mark.slow
def test_probes_run_on_the_node_or_the_controller(make_fleet):
    fleet = make_fleet(1)
    (fleet.folder / "probe.yml").write_text(yaml.safe_dump([
        {"name": "Create a file", "ansible.builtin.copy": {
            "content": "{{ inventory_hostname }}", "dest": str(fleet.folder) + "/called-{{ inventory_hostname }}"}}]))
    name = fleet.nodes["node1"].name
    where = "test \"$(ip netns identify)\" = "
    probes = [{"name": "from the node", "command": ["sh", "-c", f"{where} '{name}'"]},
              {"name": "from the controller", "from": "controller", "command": ["sh", "-c", f"{where} ''"]}]
    fleet.playbook("apply", nodenet_probes=probes * 2, nodenet_probe_tasks="probe.yml").ok()
    assert (fleet.folder / "called-node1").exists()


@pytest.mark.slow
def test_check_mode_needs_no_plan_starts_no_guard_and_runs_no_probes(fleet: Fleet) -> None:
    before = fleet.saves()
    probe = {"name": "never", "command": ["false"], "retries": 1, "delay": 0}
    run = fleet.playbook("apply", "--check", "--diff", nodenet_probes=[probe], nodenet_strict=True).ok()
    assert "+-A KUBE-SERVICES " in run.stdout
    assert run.changed("node1") and run.changed("node2")
    assert fleet.saves() == before
    assert not (fleet.state_dir("node1") / "guard").exists()


@pytest.mark.slow
def test_refused_effects_on_connections_prevent_the_change(make_fleet):
    fleet = make_fleet(1)
    fleet.load()
    fleet.write("cluster.json", cluster([]))
    before = fleet.saves()
    refusal = "default/web0:http has the effect rejected"
    fleet.playbook("plan", nodenet_refuse=["rejected"]).failed("no endpoints are left", refusal)
    fleet.playbook("apply", nodenet_refuse=["rejected"]).failed(refusal)
    assert fleet.saves() == before
    fleet.playbook("apply", nodenet_refuse=["unmasqueraded"]).ok()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("name", ["kube_nat_refuse", "node_refuse"])
def test_variables_in_the_inventory_have_an_effect_or_a_warning(fleet: Fleet, name: str) -> None:
    fleet.nodes["node1"].module(cluster=[str(fleet.folder / "cluster.json")], remote_src=True)
    fleet.write("cluster.json", cluster([]))
    fleet.set_variables(nodenet_cluster_file="cluster.json", node_prerequisites=False, node_persistence=False,
                        node_verifyy=True, kube_nat_state_dir=str(fleet.folder / "other"), **{name: ["rejected"]})
    before = fleet.saves()
    fleet.playbook("apply").failed("has the effect rejected", "Did you mean node_verify?",
                                   "Set node_state_dir instead", "2 nodes: 2 refused")
    assert fleet.saves() == before


@pytest.mark.slow
def test_each_batch_gets_the_current_endpoints_and_nothing_else(fleet: Fleet) -> None:
    def apply(next_cluster: dict[str, Any]) -> PlaybookRun:
        replace = ["cp", str(fleet.write("next.json", next_cluster)), str(fleet.folder / "cluster.json")]
        return fleet.playbook("apply", **variables, nodenet_probes=[{"name": "replace", "command": replace}])

    for at, one in enumerate(fleet.nodes.values()):
        one.module(cluster=[str(fleet.write("old.json", cluster([f"10.244.9.{at}"])))], remote_src=True)
    variables = {**PLAN, "nodenet_current_endpoints": True, "kube_nat_masquerade_all": True, "node_persistence": False}
    planned = fleet.playbook("plan", **variables).ok()
    assert "kube_nat_masquerade_all: false → true" in planned.flat
    assert "endpoints: default/web0:http moved on node[1-2]" in planned.flat
    shutil.rmtree(fleet.folder / ".nodenet/snapshots")

    before = fleet.saves()
    apply(cluster(["10.244.1.5"], services=2)).failed("Service default/web1 is new", "1 changed, 1 refused")
    assert fleet.saves()["node2"] == before["node2"]
    fleet.write("cluster.json", cluster(["10.244.1.6"]))
    apply(cluster(["10.244.1.7"])).ok()
    # Only node2 still lacks the edit, so it is the canary.
    assert "10.244.1.6" in fleet.nodes["node2"].save("ipv4")
    assert "10.244.1.7" in fleet.nodes["node1"].save("ipv4")

    fleet.nodes["node2"].iptables("-t", "nat", "-F", "KUBE-POSTROUTING")
    apply({}).failed("refused node2 kube_nat_chains: other changes than planned in KUBE-POSTROUTING")


@pytest.mark.slow
def test_an_unreachable_node_stops_the_run(fleet: Fleet) -> None:
    before, name = fleet.saves(), fleet.nodes["node2"].name
    elsewhere = f"{{{{ 'nodenet-test-none' if inventory_hostname == 'node1' else '{name}' }}}}"
    fleet.playbook("apply", ansible_netns_name=elsewhere).failed("unreachable node1", "--limit 'all,!node1'")
    assert fleet.saves() == before
    fleet.playbook("apply", ansible_netns_name="nodenet-test-none").failed("2 nodes: 2 unreachable")


@pytest.mark.slow
def test_the_batches_of_the_inventory_are_used(fleet: Fleet) -> None:
    fleet.set_variables(nodenet_cluster_file="cluster.json", node_prerequisites=False, persistence_units="never",
                        nodenet_serial=2, node_families=["ipv4"], nodenet_commit_confirm=False, **own_files(fleet))
    assert "Begin batch 1 of 1, node[1-2]" in fleet.playbook("apply").ok().stdout
    assert "KUBE-SVC-" in fleet.nodes["node1"].save("ipv4") and not (fleet.state_dir("node1") / "guard").exists()
    assert "Begin batch 2 of 2, node2" in fleet.playbook("remove", nodenet_serial=1).ok().stdout
    assert "Begin batch 1 of 1, node[1-2]" in fleet.playbook("remove").ok().stdout


@pytest.mark.slow
def test_ipvs_cleanup_uses_the_batches_of_the_inventory(tmp_path, nft_node):
    fleet = SmallFleet(tmp_path, dict.fromkeys(("node1", "node2"), nft_node), nodenet_serial=2)
    assert fleet.playbook("ipvs_cleanup", "--check").ok().text.count("PLAY [Clean up after IPVS mode]") == 1


@pytest.mark.slow
def test_files_in_the_working_directory_do_not_replace_the_tasks_of_apply(make_fleet):
    fleet = make_fleet(1)
    root = Path(__file__).parents[4]
    for path in (*(root / "roles/node/tasks").iterdir(), *(root / "playbooks/tasks").iterdir()):
        fleet.write(path.name, [{"ansible.builtin.fail": {"msg": f"the user's {path.name}"}}])
    fleet.write("own.yml", [{"ansible.builtin.fail": {"msg": "the probe fails"}}])
    run = fleet.playbook("apply", nodenet_probe_tasks="own.yml", node_probe_expectations=True,
                         node_expect=[{"from": "node", "to": "default/web0"}], nodenet_accept="*",
                         nodenet_probes=[{"name": "true", "command": ["true"]}])
    run.failed("the probe fails", "1 rolled back")
    assert "the user's" not in run.text
