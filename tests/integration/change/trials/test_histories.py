# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rollouts in which nodes fail or are lost, or the controller is killed. The nodes themselves show what is true."""

from __future__ import annotations

import json
import os
import random
import subprocess
import sys
from contextlib import ExitStack

import pytest
from fuzz.budget import sample_size
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.tried_site import DEAD, SPARE, TriedSite, pods, written_batches

pytestmark = pytest.mark.play

DB = {"from": "pods", "to": "shop/db"}
NODES = ["node1", "node2", "node3"]
#: The interpreter of a node, with a fault in one execution. One in which the code is only sent again does not count.
PYTHON = """#!/bin/sh
[ -e "$0.lost" ] && exit 1
if [ "$(cat "$0.starts" 2>/dev/null | wc -l)" = {before} ] && mkdir "$0.fault" 2>/dev/null; then
    {first}
    {python} "$@" >/dev/null
    {second}
fi
answer=$({python} "$@")
case $answer in *needs_archive*) ;; *) echo >>"$0.starts" ;; esac
printf '%s\\n' "$answer"
"""
_LOST, _KILLED = 'touch "$0.lost"; exit 1', 'touch "$(dirname "$0")/kill"; sleep 100'
#: What happens before and after that execution.
FAULTS = {"fails": ("exit 1", ":"), "loses its answer": (":", "exit 1"), "is lost": (_LOST, ":"),
          "is lost afterwards": (":", _LOST), "kills before": (_KILLED, ":"), "kills afterwards": (":", _KILLED)}


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        created = TriedSite(stack, tmp_path, with_calico=True)
        created.services["db"].endpoints = list(SPARE.values())
        yield created
        for name, host in created.fleet.nodes.items():
            agent = Agent(host, tmp_path)
            agent.folder = created.fleet.state_dir(name)
            agent.kill_timer()


def with_fault(site, execution, fault):
    """Return the variables of a host whose execution with that number has a fault."""
    path, (first, second) = site.fleet.folder / "python", FAULTS[fault]
    path.write_text(PYTHON.format(python=sys.executable, before=execution - 1, first=first, second=second))
    path.chmod(0o755)
    return {"ansible_python_interpreter": str(path)}


def run_until_killed(site, playbook):
    folder = site.fleet.folder
    command = ["ip", "netns", "exec", site.hosts["router"].name, "unshare", "--pid", "--kill-child", "--mount-proc",
               "ansible-playbook", "-i", "inventory.yml", playbook]
    environment = {**os.environ, "ANSIBLE_LOCAL_TEMP": str(folder / "local"), "ANSIBLE_PIPELINING": "1"}
    with subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, env=environment) as controller:
        try:
            wait_until(lambda: (folder / "kill").exists() or controller.poll() is not None, "the fault", 240)
        finally:
            controller.kill()


def written(site):
    return [name for name, host in site.fleet.nodes.items() if SPARE[4] in host.save("ipv4")]


def check_result(site):
    """Compare the saved result with the rules and guards of the nodes, and return it."""
    result, has_rules = site.fleet.read("reports/result.json"), written(site)
    assert sorted(result["hosts"]) == NODES
    for name, outcome in result["hosts"].items():
        path = site.fleet.state_dir(name) / "guard/armed.json"
        guard = json.loads(path.read_text()) if path.exists() else None
        if guard:
            assert outcome["result"] in ("unconfirmed", "interrupted") and "guard" in outcome["details"], result
            assert guard["run_id"] in result["run_ids"]
        elif name in has_rules:
            assert outcome["result"] in ("changed", "interrupted") or any(
                words in outcome["details"] for words in ("keeps its new rules", "Unless the node has got")), result
        else:
            assert outcome["result"] != "changed", result
        assert outcome["details"]
    assert result["complete"] == all(outcome["result"] == "changed" for outcome in result["hosts"].values())
    return result


@pytest.mark.seeded
@pytest.mark.parametrize("seed", range(sample_size(2, 30)))
def test_the_result_of_a_random_history_agrees_with_the_nodes(site, seed):
    chance = random.Random(seed)
    way, victim, fault = ("role", "apply")[seed % 2], chance.choice(NODES), chance.choice(list(FAULTS))
    plays = chance.choice([[NODES], [NODES[:1], NODES[1:]], [NODES[:2], NODES[2:]]]) if way == "role" else [NODES]
    sizes = chance.choice([[1], [1, 2], [3]])
    execution = chance.randint(1, 5)
    site.set([DB], {victim: with_fault(site, execution, fault)}, nodenet_serial=sizes,
             nodenet_commit_confirm_timeout=600)
    site.fleet.write("site.yml", [{"hosts": hosts, "gather_facts": False, "roles": ["metal.nodenet.node"]}
                                  for hosts in plays])
    playbook = "site.yml" if way == "role" else "metal.nodenet.apply"
    if fault.startswith("kills"):
        run_until_killed(site, playbook)
        result = check_result(site)
        assert (result["ended"] is None) == (site.fleet.folder / "kill").exists()
    else:
        run = site.fleet.run(playbook, namespace=site.hosts["router"].name)
        result = check_result(site)
        assert result["ended"] and (run.code == 0) == result["complete"], run.text
        for batch in written_batches(run)[:-1]:
            assert {result["hosts"][name]["result"] for name in batch} == {"changed"}, run.text
    print(way, plays, sizes, victim, fault, execution, [host["result"] for host in result["hosts"].values()])


@pytest.mark.parametrize(("way", "execution"), [("role", 5), pytest.param("apply", 2, marks=pytest.mark.ci)])
def test_both_nodes_of_a_floating_ip_stay_old_if_one_fails(site, way, execution):
    floating = {"external": "203.0.113.7"}
    site.services["db"].endpoints, endpoints = [*pods(1)], site.services["db"].endpoints
    site.options["floating_ip"]["mappings"] = [{**floating, "internal": pods(1)[0]}]
    site.write_unprotected()
    before = site.fleet.saves()
    site.options["floating_ip"]["mappings"], site.services["db"].endpoints = [], endpoints
    site.set([DB], {"node3": {"calico_nat_floating_ip_mappings": [{**floating, "internal": pods(3)[0]}],
                              **with_fault(site, execution, "is lost" if execution == 2 else "fails")}})
    run = site.run(way, "--limit", "node1,node3", "--forks=1").failed()
    assert ("it shares a floating IP with node3" if execution > 2 else "node3 has failed in the same batch") in run.flat
    assert site.fleet.saves() == before and "on no node" not in run.flat and not site.has_guards()


@pytest.mark.ci
def test_no_later_play_writes_after_a_rollback_although_ansible_goes_on(site, tmp_path):
    before, files = site.fleet.saves(), {"prerequisites_sysctl_file": str(tmp_path / "sysctl.conf")}
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB], prerequisites_install=False, prerequisites_br_netfilter=False, **files)
    handler = {"name": "restart", "ansible.builtin.debug": None}
    own_task = {"metal.nodenet.floating_ip": {"mappings": [{"external": "203.0.113.7", "internal": pods(3)[0]}]}}
    later = [{"roles": ["metal.nodenet.node"]}, {"roles": ["metal.nodenet.prerequisites"]}, {"tasks": [own_task]}]
    site.fleet.write("site.yml", [
        {"hosts": "node1", "gather_facts": False, "ignore_errors": True, "roles": ["metal.nodenet.node"]},
        *({"hosts": "node3", "gather_facts": False, "ignore_errors": True, **play} for play in later),
        {"hosts": "node2", "gather_facts": False, "handlers": [handler], "roles": ["metal.nodenet.node"]}])
    run = site.fleet.run("site.yml", namespace=site.hosts["router"].name)
    run.failed("rolled back node1", "not reached node[2-3] the run has stopped, because node1 is not confirmed")
    assert site.fleet.saves() == before and not (tmp_path / "sysctl.conf").exists()
    assert "before its handlers" not in run.flat


@pytest.mark.ci
def test_a_result_names_the_handlers_that_have_not_run_and_a_rollback_replaces_it(site):
    site.set([DB], {"node2": {"nodenet_probes": [{"name": "health", "command": ["false"], "retries": 0}]}})
    notifying = {"ansible.builtin.debug": None, "changed_when": True, "notify": "restart"}
    site.run("role", play={"roles": [], "handlers": [{"name": "restart", "ansible.builtin.debug": None}],
                           "tasks": [notifying, {"ansible.builtin.import_role": {"name": "metal.nodenet.node"}}]}
             ).failed("'restart' has not run on node[1-3]")
    site.run("rollback").ok()
    result = site.fleet.read("reports/result.json")
    assert (result["command"], result["hosts"]["node1"]["result"]) == ("rollback", "rolled back")


@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_canary_without_a_working_connection_is_followed_by_another(site, way):
    site.hosts["pod1"].iptables("-A", "OUTPUT", "-p", "tcp", "-j", "REJECT")
    site.hosts["pod1"].iptables("-A", "OUTPUT", "-p", "tcp", "-j", "REJECT", family="ipv6")
    site.set([DB], nodenet_serial=[1, 2])
    run = site.run(way).ok()
    assert written_batches(run) == [[name] for name in NODES]
    assert run.flat.count("No connection has worked on the canary") == 1 and "loop variable" not in run.flat


def test_a_write_without_its_protections_says_so(site, tmp_path):
    site.set([DB], nodenet_serial=[], node_prerequisites=True, prerequisites_install=False,
             prerequisites_br_netfilter=False, prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"))
    for way, *options in (("role", "--check"), ("plan",)):
        assert "all nodes are written at once" in site.run(way, *options).ok().flat
    assert "a write refuses these variables" in site.run("role", "--check", nodenet_serial="").ok().flat
    assert "Use []" not in site.run("role", nodenet_serial="").failed("is not a list").flat
    run = site.run("role", "--tags", "prerequisites", "--limit", "node1").ok()
    assert "This is run" in run.flat and written_batches(run) == [["node1"]] and not written(site)


@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_stale_pin_is_refused_and_the_result_says_why(site, way):
    site.set([DB])
    site.run("role", "--check").ok()
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB])
    site.run(way, nodenet_plan="reports/review.json").failed()
    for outcome in site.fleet.read("reports/result.json")["hosts"].values():
        assert outcome["result"] == "refused" and "The input has changed since the plan" in outcome["details"]
