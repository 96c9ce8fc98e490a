# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""After a command that has ended before it armed a guard, the playbook rollback keeps the good run before it."""

from __future__ import annotations

import re
import shutil

import pytest
from fuzz.budget import sample
from support.harness.fleet import cluster

pytestmark = pytest.mark.slow
REFUSE = {"nodenet_refuse": ["losses"]}


@pytest.fixture
def fleet(make_fleet, request):
    """One or more nodes after a good run with two Services. The cluster has lost one of them since."""
    fleet = make_fleet(getattr(request, "param", 1), node_persistence=False, nodenet_serial=["100%"])
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("apply").ok()
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    return fleet


def assert_kept(fleet, *options, has_succeeded=False):
    """Run a rollback that must change nothing, and return the id in the command that it prints."""
    before = fleet.saves()
    done = fleet.playbook("rollback", *options)
    assert fleet.saves() == before and done.code == (2 if has_succeeded else 0), done.text
    assert ("has succeeded, and has changed nothing" if has_succeeded else "before it armed a guard") in done.flat
    return re.search(r"metal.nodenet.rollback -e nodenet_rollback_run=([\w-]+)", done.stdout)[1]


def has_rules(fleet):
    return ":KUBE-" in str(fleet.saves())


def test_only_the_id_undoes_the_run_before_a_refusal(fleet):
    fleet.playbook("apply", **REFUSE).failed("default/web1")
    fleet.playbook("rollback", nodenet_rollback_run=assert_kept(fleet)).ok()
    assert not has_rules(fleet)


@pytest.mark.seeded
def test_each_kind_of_failure_keeps_the_good_run(fleet):
    fleet.playbook("plan", node_refuse=[]).ok()
    good = fleet.read(".nodenet/log.json")
    fleet.write("empty.json", cluster([], services=0))
    for variables in ({"nodenet_plan": ".nodenet/plan.json", "kube_nat_masquerade_all": True}, *sample([
            {"nodenet_commit_confirm_timeout": "soon"}, {"nodenet_hosts": "no_such_group"},
            {"nodenet_dir": ["a", "b"]}, {"nodenet_cluster_file": "empty.json"},
            {"ansible_netns_name": "nodenet-test-none"}, {"nodenet_commit_confirm": False, **REFUSE}], 2)):
        assert fleet.playbook("apply", **variables).code
        assert not fleet.read(".nodenet/result.json")["complete"], variables
        assert_kept(fleet)
        fleet.write(".nodenet/log.json", good)
    (fleet.folder / "group_vars").mkdir(exist_ok=True)
    (fleet.folder / "group_vars/all.yml").write_text("a: [")
    assert fleet.playbook("apply").code
    (fleet.folder / "group_vars/all.yml").unlink()
    assert_kept(fleet)


@pytest.mark.parametrize("fleet", [2], indirect=True)
def test_a_failure_with_limit_keeps_the_good_run_on_all_nodes(fleet):
    fleet.playbook("apply", "--limit", "node2", **REFUSE).failed("default/web1")
    # A success on other hosts says nothing about this failure.
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("apply", "--limit", "node1").ok()
    assert_kept(fleet, "--limit", "node1", has_succeeded=True)


def test_an_apply_that_is_interrupted_or_changes_nothing_keeps_the_good_run(fleet):
    good = fleet.read(".nodenet/log.json")
    for name in ("INT", "KILL"):
        # The driver evaluates the variable in its main process.
        assert fleet.playbook("apply", nodenet_cluster_file=f"{{{{ lookup('pipe', 'kill -{name} $PPID') }}}}").code
        assert_kept(fleet)
        fleet.write(".nodenet/log.json", good)
    fleet.write("cluster.json", cluster(["10.244.1.5"], services=2))
    fleet.playbook("apply").ok()
    run_id = assert_kept(fleet, has_succeeded=True)
    fleet.playbook("rollback", nodenet_rollback_run=run_id).ok()
    assert not has_rules(fleet)


FAIL = {"ansible.builtin.fail": None}
ROLE = "metal.nodenet.node"


def test_a_play_that_fails_before_the_role_keeps_the_good_run_in_a_new_directory(fleet):
    for play, variables in (({"pre_tasks": [FAIL], "roles": [ROLE]}, {}),
                            ({"pre_tasks": [FAIL], "roles": ["metal.nodenet.calico_nat"]}, {}),
                            ({"tasks": [{"ansible.builtin.include_role": {"name": ROLE}}]}, {"node_state": "gone"})):
        shutil.rmtree(fleet.folder / ".nodenet")
        fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, **play}])
        fleet.run("site.yml", **variables).failed()
        assert_kept(fleet)
        assert not fleet.read(".nodenet/result.json")["complete"], play


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("action", ["include_role", "import_role"])
def test_a_job_that_fails_before_it_has_loaded_the_role_keeps_the_good_run(fleet, action):
    fleet.write("cluster.json", cluster(["10.244.1.6"], services=2))
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False,
                              "tasks": [{**FAIL, "when": "is_broken is defined"}, {action: {"name": ROLE}}]}])
    fleet.run("site.yml").ok()
    if action == "import_role":
        assert fleet.playbook("rollback").ok().changed()
        return
    fleet.run("site.yml", is_broken=True).failed()
    run = fleet.playbook("rollback").failed("include_role", "No node was changed")
    assert "10.244.1.6" in str(fleet.saves())
    fleet.playbook("rollback", nodenet_rollback_run=re.search(r"nodenet_rollback_run=([\w-]+)", run.stdout)[1]).ok()
    assert "10.244.1.6" not in str(fleet.saves())


def test_reviews_and_a_skipped_role_do_not_hide_the_last_write(fleet):
    result = fleet.read(".nodenet/result.json")
    fleet.playbook("apply", "--check", **REFUSE).failed("default/web1")
    fleet.playbook("plan", **REFUSE).failed("default/web1")
    review = {"ansible.builtin.import_role": {"name": ROLE, "tasks_from": "review"}}
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [review]}])
    fleet.run("site.yml", **REFUSE).failed("default/web1")
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": [{"role": ROLE, "when": False}]}])
    fleet.run("site.yml").ok()
    assert fleet.read(".nodenet/result.json") == result
    fleet.playbook("rollback").ok()
    assert not has_rules(fleet)
