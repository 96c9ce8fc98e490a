# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node undoes a write that breaks its own connections without the controller, and no other write."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import own_trials
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps, trials
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    ExpectationRequest,
    RequestedEntry,
    as_json,
    from_json,
)
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import (
    NO_ENDPOINT_LEFT,
    TrialSet,
)
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import SenderKind, SenderTrials
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import why_not_confirmed
from support.harness.agent import Agent
from support.harness.systemd_machine import SITE
from support.harness.waiting import wait_until
from support.networks.driven_site import DrivenSite
from support.networks.path_network import FAR
from support.networks.tried_followers import follow, publish
from support.networks.tried_site import DEAD, SPARE, pods, routed_pod

DB, INNER = ({"from": "pods", "to": f"shop/{name}", "family": "ipv4"} for name in ("db", "inner"))


class GuardedNode:
    """Takes the controller's steps on node1, one by one."""

    def __init__(self, site):
        self.site, self.node, self.rules = site, site.hosts["node1"], site.fleet.saves()
        self.agent = Agent(self.node, site.fleet.folder)
        self.state_dir = str(site.fleet.state_dir("node1"))
        self.agent.folder, self.agent.state = site.fleet.state_dir("node1"), StateDir(self.state_dir)

    def _options(self):
        path = self.site.fleet.write("next.json", {"kind": "List", "items": self.site.objects()})
        return {"cluster": str(path), "remote_src": True, "remember": True, "state_dir": self.state_dir}

    def _phase(self, order, phase, **arguments):
        result = self.node.run_module(trials, {"order": as_json(order), "phase": phase, **arguments})
        assert not result.get("failed"), result
        return from_json(result["order"])

    def try_before(self, *entries):
        request = ExpectationRequest([RequestedEntry(read_expectation("entry", entry)) for entry in entries], ["node1"])
        self.order = self._phase(TrialSet(60), "before",
                                 expectations=request.as_argument("kube_nat_chains", self._options()))
        assert all(trial.has_worked for trial in self.order.trials)

    def write(self, independent):
        guard = {"state": "armed", "run_id": "run-1", "timeout": 600, "state_dir": self.state_dir,
                 "agent": str(self.agent.sent), "agent_sha256": self.agent.sha256}
        rules = {**self._options(), **self.site.options["kube_nat_chains"], "node_name": "node1", "guard": "run-1"}
        result = self.node.run_module(steps, {
            "steps": [{"name": name, "module": name, "options": options}
                      for name, options in (("commit_guard", guard), ("kube_nat_chains", rules))], "writes": True,
            "own_trials": own_trials.OwnTrials("run-1", "node1", {}, self.order, independent).as_data()},
            environment={"PYTHONPATH": str(SITE)})
        assert [step.get("msg") for step in result["step_results"].values()] == [None, None]

    def try_after(self, has_probes=False, is_only_writer=True):
        """Return why the controller would undo the write."""
        order = self._phase(self.order, "after", run_id="run-1", state_dir=self.state_dir, has_probes=has_probes,
                            is_only_writer=is_only_writer)
        return why_not_confirmed([SenderTrials(SenderKind.WRITER, "node1", order)])

    def own_results(self):
        """Wait until the node has tried its connections, and has decided to keep the write. Return its trials."""
        def tried():
            order = own_trials.read(self.agent.state, "run-1").order
            return any(trial.after for trial in order.trials) and order

        order = wait_until(tried, "the node has tried its connections", 90)
        assert not order.is_undone and self.site.has_guards()
        return order.trials

    def wait_for_rollback(self):
        self.agent.wait_until_disarmed(90)
        assert self.site.fleet.saves() == self.rules


@pytest.fixture
def stack():
    with ExitStack() as cleanup:
        yield cleanup


@pytest.fixture
def site(stack, tmp_path):
    return DrivenSite(stack, tmp_path)


@pytest.fixture
def guarded(stack, site):
    node = GuardedNode(site)
    stack.callback(node.agent.kill_timer)
    return node


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("version", "address"), [(6, "[fd00:96::11]"), (4, "10.96.0.11")])
def test_the_node_undoes_a_broken_write_and_tells_a_late_controller(site, guarded, version, address):
    site.services["db"].endpoints = list({**FAR, version: DEAD[version]}.values())
    guarded.try_before({"from": "pods", "to": "shop/db"})
    guarded.write([0, 1])
    guarded.wait_for_rollback()
    reason = guarded.try_after()
    assert reason.endswith(f"on node1 to shop/db at {address}:5432 worked before the write, and was refused after it")
    assert guarded.agent.guard("rolled_back", "run-1")["reason"] == reason
    assert reason in guarded.agent.guard("confirmed", "run-1")["msg"]


@pytest.mark.slow
def test_a_trial_that_needs_another_node_counts_once_the_controller_has_seen_it_fail(site, guarded):
    site.services["db"].endpoints = list(DEAD.values())
    guarded.try_before(INNER, DB)
    guarded.write([0])
    assert [bool(trial.after) for trial in guarded.own_results()] == [True, False]
    assert "shop/db" in guarded.try_after()
    guarded.wait_for_rollback()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("has_probes", "count"), [(False, 1), (True, 2)])
def test_the_node_confirms_nothing_and_the_controller_uses_its_connection(site, guarded, has_probes, count):
    site.services["db"].endpoints = list(SPARE.values())
    guarded.try_before(DB)
    guarded.write([0])
    guarded.own_results()
    assert not guarded.try_after(has_probes) and site.has_guards()
    assert guarded.agent.guard("confirmed", "run-1")["changed"]
    guarded.agent.wait_until_disarmed()
    assert site.servers.clients[SPARE[4], 5432] == count
    assert not own_trials.read(guarded.agent.state, "run-1")


@pytest.mark.slow
def test_a_connection_from_before_the_write_of_another_node_confirms_nothing(site, guarded):
    site.services["db"].endpoints = list(SPARE.values())
    guarded.try_before(DB)
    guarded.write([0])
    assert guarded.own_results()[0].after.worked
    site.hosts["router"].iptables("-I", "INPUT", "-d", SPARE[4], "-p", "tcp", "-j", "REJECT",
                                  "--reject-with", "tcp-reset")
    assert "worked before the write, and was refused after it" in guarded.try_after(is_only_writer=False)


@pytest.mark.slow
def test_pods_that_have_ended_are_no_reason(stack, site, guarded):
    api, running = follow(stack, site, "node1")
    guarded.try_before(DB, INNER)
    site.remove_pod(1)
    stack.enter_context(routed_pod(guarded.node, "10.244.1.5"))
    publish(site, api, running, None)
    guarded.write([0, 1])
    to_db, to_inner = guarded.own_results()
    assert (to_db.source, to_db.after.worked, to_inner.after) == ("10.244.1.5", 1, NO_ENDPOINT_LEFT)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_slow_controller_reports_the_rollback_of_the_node_and_stops(site, way):
    rules = site.fleet.saves()
    site.services["db"].endpoints = list(DEAD.values())
    waiting = f"while [ -e {site.fleet.state_dir('node1')}/guard/armed.json ]; do sleep 0.2; done"
    site.set([DB], nodenet_commit_confirm_timeout=600,
             nodenet_probes=[{"name": "slow", "retries": 0, "command": ["timeout", "90", "sh", "-c", waiting]}])
    site.run(way, "--limit", "node1,node2").failed(
        "rolled back node1 shop/pod1 on node1 to shop/db at 10.96.0.11:5432 worked before the write, and was refused "
        "after it. It works again. The node had rolled back by itself", "not reached node2", "1 broken by this run")
    assert site.fleet.saves() == rules


@pytest.mark.slow
def test_a_node_knows_which_targets_are_on_it(guarded):
    guarded.try_before(DB, {**DB, "to": "shop/web", "frontend": "cluster_ip"}, {**DB, "to": f"{pods(1)[0]}:8080"},
                       {**DB, "to": f"{pods(2)[0]}:8080"})
    assert [(trial.target.ends_here, trial.target.is_own_address) for trial in guarded.order.trials] == [
        (False, False), (True, False), (False, True), (False, False)]
