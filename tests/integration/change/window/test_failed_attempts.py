# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""After an apply that has failed before it armed a guard, the playbook rollback keeps the good run before it."""

from __future__ import annotations

import json
import re
import signal
import subprocess

import pytest
from support.harness.fleet import Fleet, cluster
from support.harness.node import node
from support.harness.waiting import wait_until

NOTE = ".nodenet/failed-attempts.json"
REFUSE = {"nodenet_refuse": ["losses"]}


@pytest.fixture
def fleet(tmp_path):
    """Two nodes after a good run with two Services. The cluster has lost one of them since."""
    with node() as first, node() as second:
        fleet = Fleet(tmp_path, {"node1": first, "node2": second}, nodenet_cluster_file="cluster.json",
                      node_name="{{ inventory_hostname }}", node_prerequisites=False, node_persistence=False,
                      node_families=["ipv4"], nodenet_serial=["100%"])
        fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
        fleet.playbook("apply").ok()
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        yield fleet


def assert_kept(fleet, *options):
    """Run a rollback that must change nothing, and return the id in the command that it prints."""
    before = fleet.saves()
    done = fleet.playbook("rollback", *options).ok()
    assert fleet.saves() == before
    assert "before it armed a guard" in done.flat
    return re.search(r"metal.nodenet.rollback -e nodenet_rollback_run=(\S+)", done.stdout)[1]


def apply_command(**variables):
    return ["ansible-playbook", "-i", "inventory.yml", "metal.nodenet.apply", "-e", json.dumps(variables)]


def fail_apply(fleet, **variables):
    """Run an apply that fails in a process of its own. ``Fleet`` does not run the functions of atexit."""
    assert subprocess.run(apply_command(ansible_pipelining=True, **variables), cwd=fleet.folder,
                          stdin=subprocess.DEVNULL, check=False).returncode


def has_rules(fleet):
    return ":KUBE-" in str(fleet.saves())


@pytest.mark.play
@pytest.mark.ci
def test_only_the_id_undoes_the_run_before_a_refusal(fleet):
    fleet.playbook("apply", **REFUSE).failed("default/web1")
    fleet.playbook("rollback", nodenet_rollback_run=assert_kept(fleet)).ok()
    assert not has_rules(fleet)


@pytest.mark.play
def test_each_kind_of_failure_keeps_the_good_run(fleet):
    fleet.playbook("plan").ok()
    fleet.write("empty.json", cluster([], services=0))
    for variables in ({"nodenet_plan": ".nodenet/plan.json", "kube_nat_masquerade_all": True},
                      {"nodenet_commit_confirm_timeout": "soon"}, {"nodenet_hosts": "no_such_group"},
                      {"nodenet_dir": ["a", "b"]}, {"nodenet_cluster_file": "empty.json"},
                      {"ansible_netns_name": "nodenet-test-none"}, {"nodenet_commit_confirm": False, **REFUSE}):
        fail_apply(fleet, **variables)
        assert (fleet.folder / NOTE).exists(), variables
        assert_kept(fleet)
        (fleet.folder / NOTE).unlink()
    (fleet.folder / "group_vars").mkdir(exist_ok=True)
    (fleet.folder / "group_vars/all.yml").write_text("a: [")
    fail_apply(fleet)
    (fleet.folder / "group_vars/all.yml").unlink()
    assert_kept(fleet)


@pytest.mark.play
def test_a_failure_with_limit_keeps_the_good_run_on_all_nodes(fleet):
    fleet.playbook("apply", "--limit", "node2", **REFUSE).failed("default/web1")
    # A success on other hosts says nothing about this failure.
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("apply", "--limit", "node1").ok()
    assert_kept(fleet, "--limit", "node1")


@pytest.mark.play
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_apply_keeps_the_good_run(fleet, number):
    script = f'cd {fleet.folder}; touch waiting; timeout 60 sh -c "until [ -e end ]; do sleep 0.1; done"'
    command = apply_command(nodenet_cluster_file=f"{{{{ lookup('pipe', '{script}') }}}}")
    with subprocess.Popen(command, cwd=fleet.folder, stdin=subprocess.DEVNULL,
                          preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as playbook:
        try:
            wait_until((fleet.folder / "waiting").exists, "apply reads the cluster")
        finally:
            playbook.send_signal(number)
            (fleet.folder / "end").touch()
    assert_kept(fleet)


@pytest.mark.play
def test_reviews_and_an_apply_without_changes_do_not_block_the_rollback(fleet):
    fleet.playbook("apply", **REFUSE).failed("default/web1")
    fleet.write("same.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("apply", nodenet_cluster_file="same.json").ok()
    fleet.playbook("apply", "--check", **REFUSE).failed("default/web1")
    fleet.playbook("plan", **REFUSE).failed("default/web1")
    fleet.playbook("rollback").ok()
    assert not has_rules(fleet)
