# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The keyword ``diff`` works as it does with Ansible's own modules."""

from __future__ import annotations

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster

RULE = "203.0.113.0/24"
BLOCK = {"metal.nodenet.service_loop_block": {"cidrs": [RULE], "families": ["ipv4"],
                                              "state_dir": "{{ node_state_dir }}"}}


@pytest.fixture
def fleet(nft_node, tmp_path):
    created = DrivenFleet(tmp_path, {"node1": nft_node}, node_name="node1", node_cluster="cluster.json",
                          persistence_units="never")
    created.write("cluster.json", cluster(["10.244.1.5"]))
    return created


def play(fleet, *options, **keywords):
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, **keywords}])
    return fleet.run("site.yml", *options).ok()


def check(*conditions):
    return {"ansible.builtin.assert": {"that": list(conditions)}}


@pytest.mark.slow
def test_diff_false_hides_the_diff_of_a_task_a_loop_and_a_block(fleet):
    run = play(fleet, "--check", "--diff", tasks=[
        {**BLOCK, "diff": False, "register": "hidden"}, {**BLOCK, "diff": "{{ false }}", "loop": [1]},
        {"block": [BLOCK], "diff": False}, {**BLOCK, "name": "Shown"},
        check("hidden is changed", "hidden.plan is defined")])
    hidden, shown = run.stdout.split("TASK [Shown]")
    assert RULE not in hidden
    assert RULE in shown


@pytest.mark.slow
def test_a_registered_result_has_its_diff_in_a_run_without_the_option(fleet):
    play(fleet, "--check", tasks=[{**BLOCK, "register": "plain"}, {**BLOCK, "diff": False, "register": "off"},
                                  check("plain.diff | length > 0", "off.diff == plain.diff")])


@pytest.mark.slow
def test_diff_false_hides_the_diffs_of_a_role_but_not_those_of_its_report(fleet):
    roles = [{"role": "metal.nodenet.node", "diff": False}]
    variables = {"node_calico_nat": True, "nodenet_dir": str(fleet.folder / "report"),
                 "prerequisites_install": False, "prerequisites_br_netfilter": False,
                 "prerequisites_sysctl_file": str(fleet.folder / "sysctl.conf"),
                 "prerequisites_modules_file": str(fleet.folder / "modules.conf")}
    for options in (["--check", "--diff"], ["--diff"]):
        run = play(fleet, *options, roles=roles, vars=variables)
        assert run.changed()
        assert "KUBE-SVC" not in run.stdout
        assert "--- before" not in run.stdout
        assert "KUBE-SVC" in (fleet.folder / "report/review.md").read_text()


@pytest.mark.slow
def test_diff_false_hides_the_diff_of_a_rollback_and_of_the_cleanup_of_ipvs(fleet):
    fleet.role("kube_nat", kube_nat_cluster="cluster.json", kube_nat_node_name="node1").ok()
    fleet.nodes["node1"].exec("ipset", "create", "KUBE-CLUSTER-IP", "hash:ip,port")
    guard = {"run_id": "one", "state_dir": "{{ node_state_dir }}"}
    guarded = {module: {**options, "guard": "one"} for module, options in BLOCK.items()}
    rollback = {"metal.nodenet.commit_guard": {**guard, "state": "rolled_back"}}
    cleanup = {"metal.nodenet.ipvs_cleanup": {}, "check_mode": True}
    run = play(fleet, "--diff", tasks=[
        {**cleanup, "register": "listed"}, {"metal.nodenet.commit_guard": {**guard, "state": "armed", "timeout": 60}},
        guarded, {**cleanup, "name": "Hidden", "diff": False}, {**rollback, "diff": False, "register": "undone"},
        check("listed.diff | length > 0", "undone is changed")])
    assert "--- before" not in run.stdout.split("TASK [Hidden]")[1]
