# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rollouts in which nodes fail or are lost, or the controller is killed. The nodes themselves show what is true."""

from __future__ import annotations

import json
import random
from contextlib import ExitStack, contextmanager
from functools import partial

import pytest
from fuzz.budget import sample_size
from support.drivers.role import KILLED, UNREACHABLE
from support.harness.agent import Agent
from support.networks.driven_site import DrivenSite
from support.networks.tried_site import DEAD, SPARE, pods, written_batches

pytestmark = pytest.mark.slow

DB = {"from": "pods", "to": "shop/db"}
NODES = ["node1", "node2", "node3"]
_FAILED = {"failed": True, "msg": "the test has caused this failure"}
#: Whether a fault comes before or after the node has run an execution, and what the controller gets.
FAULTS = {"fails": ("before", _FAILED), "loses its answer": ("after", _FAILED), "is lost": ("before", UNREACHABLE),
          "is lost afterwards": ("after", UNREACHABLE), "kills before": ("before", KILLED),
          "kills afterwards": ("after", KILLED)}


class Fault:
    """A fault in the first execution of a host that has a number or a state of the guard. A lost host stays lost."""

    def __init__(self, host, execution, kind):
        self._host, self._execution, (self._moment, self._answer) = host, execution, FAULTS[kind]
        self._count, self.has_happened = 0, False
        self.hooks = {moment: partial(self._hook, moment) for moment in ("before", "after")}

    def _hook(self, moment, execution):
        if execution.host != self._host:
            return None
        if self.has_happened:
            return UNREACHABLE if self._answer == UNREACHABLE else None
        self._count += moment == "before"
        self.has_happened = moment == self._moment and self._execution in (self._count, execution.guard)
        return self._answer if self.has_happened else None


@contextmanager
def changing_site(folder, with_calico=False):
    with ExitStack() as stack:
        created = DrivenSite(stack, folder, with_calico=with_calico)
        created.services["db"].endpoints = list(SPARE.values())
        yield created
        for name, host in created.fleet.nodes.items():
            agent = Agent(host, folder)
            agent.folder = created.fleet.state_dir(name)
            agent.kill_timer()


@pytest.fixture
def site(tmp_path):
    with changing_site(tmp_path) as created:
        yield created


@pytest.fixture
def calico_site(tmp_path):
    with changing_site(tmp_path, with_calico=True) as created:
        yield created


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


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("seed", range(sample_size(2, 30)))
def test_the_result_of_a_random_history_agrees_with_the_nodes(site, seed):
    chance = random.Random(seed)
    way, victim, fault = ("role", "apply")[seed % 2], chance.choice(NODES), chance.choice(list(FAULTS))
    plays = chance.choice([[NODES], [NODES[:1], NODES[1:]], [NODES[:2], NODES[2:]]]) if way == "role" else [NODES]
    sizes = chance.choice([[1], [1, 2], [3]])
    execution = chance.randint(1, 5)
    trouble = Fault(victim, execution, fault)
    site.set([DB], nodenet_serial=sizes, nodenet_commit_confirm_timeout=600)
    site.fleet.write("site.yml", [{"hosts": hosts, "gather_facts": False, "roles": ["metal.nodenet.node"]}
                                  for hosts in plays])
    playbook = "site.yml" if way == "role" else "metal.nodenet.apply"
    run = site.fleet.run(playbook, namespace=site.hosts["router"].name, **trouble.hooks)
    result = check_result(site)
    if fault.startswith("kills"):
        assert (result["ended"] is None) == trouble.has_happened
    else:
        assert result["ended"] and (run.code == 0) == result["complete"], run.text
        for batch in written_batches(run)[:-1]:
            assert {result["hosts"][name]["result"] for name in batch} == {"changed"}, run.text
    print(way, plays, sizes, victim, fault, execution, [host["result"] for host in result["hosts"].values()])


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("way", "fault", "reason"), [
    # The new node is confirmed first, and must then be taken back.
    ("role", ("node1", "confirmed", "fails"), "it shares a floating IP with node1"),
    ("apply", ("node3", 2, "is lost"), "node3 has failed in the same batch")])
def test_both_nodes_of_a_floating_ip_stay_old_if_one_fails(calico_site, way, fault, reason):
    site, floating = calico_site, {"external": "203.0.113.7"}
    site.options["floating_ip"]["mappings"] = [{**floating, "internal": pods(1)[0]}]
    site.write_unprotected()
    before = site.fleet.saves()
    site.options["floating_ip"]["mappings"] = []
    site.set([DB], {"node3": {"calico_nat_floating_ip_mappings": [{**floating, "internal": pods(3)[0]}]}})
    run = site.run(way, "--limit", "node1,node3", "--forks=1", **Fault(*fault).hooks).failed(reason)
    assert site.fleet.saves() == before and "on no node" not in run.flat and not site.has_guards()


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


def test_a_result_names_the_handlers_that_have_not_run_and_a_rollback_replaces_it(site):
    site.set([DB], {"node2": {"nodenet_probes": [{"name": "health", "command": ["false"], "retries": 0}]}})
    notifying = {"ansible.builtin.debug": None, "changed_when": True, "notify": "restart"}
    site.run("role", play={"roles": [], "handlers": [{"name": "restart", "ansible.builtin.debug": None}],
                           "tasks": [notifying, {"ansible.builtin.import_role": {"name": "metal.nodenet.node"}}]}
             ).failed("'restart' has not run on node[1-3]")
    site.run("rollback").ok()
    result = site.fleet.read("reports/result.json")
    assert (result["command"], result["hosts"]["node1"]["result"]) == ("rollback", "rolled back")


@pytest.mark.seeded(cases=1)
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
        assert "all nodes are written at once" in site.run(way, *options, "--limit", "node1,node2").ok().flat
    assert "a write refuses these variables" in site.run("role", "--check", "-lnode1", nodenet_serial="").ok().flat
    assert "Use []" not in site.run("role", "--limit", "node1", nodenet_serial="").failed("is not a list").flat
    run = site.run("role", "--tags", "prerequisites", "--limit", "node1").ok()
    assert "This is run" in run.flat and written_batches(run) == [["node1"]] and not written(site)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("way", ["apply", "role"])
def test_a_stale_pin_is_refused_and_the_result_says_why(site, way):
    site.set([DB])
    site.run("role", "--check", "--limit", "node1,node2").ok()
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB])
    site.run(way, "--limit", "node1,node2", nodenet_plan="reports/review.json").failed()
    for outcome in site.fleet.read("reports/result.json")["hosts"].values():
        assert outcome["result"] == "refused" and "The input has changed since the plan" in outcome["details"]
