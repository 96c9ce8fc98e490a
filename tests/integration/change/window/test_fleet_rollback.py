# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook rollback undoes one run."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, commit_guard, kube_nat_chains
from support.fakes.programs import running
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.harness.node import node
from support.networks.small_fleet import SmallFleet
from support.samples.guarded import NEW, OLD, OTHER_MASQ, run


def window(agent, run_id, state, end="confirmed"):
    agent.armed(run_id, timeout=3000)
    run(agent, **state, guard=run_id)
    if end:
        assert not agent.guard(end, run_id).get("failed")
    return agent.node.saves()


def runs(agent):
    return [(entry["run_id"], entry["outcome"], entry["has_snapshot"]) for entry in agent.guard("gathered")["runs"]]


@pytest.fixture
def site(tmp_path):
    """A fleet of two nodes, and their agents."""
    with node() as first, node() as second:
        fleet = SmallFleet(tmp_path, {"node1": first, "node2": second}, nodenet_cluster_file="cluster.json",
                           node_name="{{ inventory_hostname }}", node_prerequisites=False, node_persistence=False)
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        (tmp_path / "state").mkdir(mode=0o700)
        agents = []
        for host, namespace in fleet.nodes.items():
            (tmp_path / host).mkdir()
            (tmp_path / host / "state").mkdir(mode=0o700)
            fleet.state_dir(host).symlink_to(tmp_path / host / "state")
            agents.append(Agent(namespace, tmp_path / host))
        yield fleet, *agents
        for agent, host in zip(agents, fleet.nodes):
            agent.node.module(module=commit_guard, state="rolled_back", state_dir=str(fleet.state_dir(host)))
            agent.kill_timer()


@pytest.mark.slow
def test_a_node_knows_its_runs_and_undoes_only_the_named_one(nft_agent):
    agent = nft_agent
    first = window(agent, "first", OLD)
    second = window(agent, "second", NEW)
    window(agent, "no-change", NEW)
    window(agent, "canary", OLD, end=None)
    assert runs(agent) == [("first", "confirmed", True), ("second", "confirmed", True), ("canary", "armed", True)]
    message = agent.guard("rolled_back", "second", undo_confirmed=True)["msg"]
    assert re.search(r"guarded by run canary .* until .* UTC. Unless that run is confirmed by then", message)
    agent.node.exec(*message.partition("run on the node: sudo ")[2].split())

    assert "second has edited kube_nat_chains" in agent.guard("rolled_back", "first", undo_confirmed=True)["msg"]
    for run_id in ("canary", "no-change", "elsewhere"):
        assert not agent.guard("rolled_back", run_id, undo_confirmed=True)["changed"]
    assert agent.node.saves() == second
    assert agent.guard("rolled_back", "second", undo_confirmed=True)["changed"]
    assert agent.node.saves() == first
    assert runs(agent)[1:] == [("second", "rolled_back", False), ("canary", "rolled_back", False)]


@pytest.mark.slow
def test_a_window_that_stopped_is_undone_only_where_it_wrote(site):
    fleet, node1, node2 = site
    for agent in (node1, node2):
        window(agent, "first", OLD)
    first = fleet.saves()
    window(node1, "second", NEW)
    assert fleet.playbook("rollback", "--check").ok().stdout.endswith("2 nodes: 1 would change, 1 unchanged\n")
    table = fleet.playbook("rollback").ok().flat
    assert fleet.saves() == first
    assert re.search(r"unchanged node2 keeps run first of 2\S+ \S+ UTC rolled back node1 run second of 2", table)
    assert "There is nothing to roll back" in fleet.playbook("rollback").ok().flat
    assert fleet.saves() == first


@pytest.mark.slow
def test_a_later_task_is_only_undone_by_the_printed_command(site):
    fleet, node1, node2 = site
    for agent in (node1, node2):
        window(agent, "first", OLD)
    run(node2, **NEW, guard=None)
    before = fleet.saves()
    refused = fleet.playbook("rollback").failed("cannot undo only run first", "kube_nat_chains on node2, last at 2")
    assert fleet.saves() == before
    fleet.paste(refused.stdout).ok()
    assert ":KUBE-" not in node1.node.save("ipv4") + node2.node.save("ipv4")


@pytest.mark.slow
def test_the_newest_run_is_not_guessed_if_its_node_is_not_read(site):
    fleet, node1, node2 = site
    for agent in (node1, node2):
        window(agent, "first", OLD)
    fleet.playbook("apply", "--limit", "node1", nodenet_accept="default/web").ok()
    before = fleet.saves()
    fleet.playbook("rollback", "--limit", "node2").failed("was on nodes that --limit leaves out")
    lost = f"{{{{ 'nodenet-test-none' if inventory_hostname == 'node1' else '{node2.node.name}' }}}}"
    refused = fleet.playbook("rollback", ansible_netns_name=lost).failed(
        "node1 could not be read, and may have a newer run", "1 unreachable, 1 not reached")
    assert "metal.nodenet.rollback -e nodenet_rollback_run=first\n" in refused.stdout
    assert fleet.saves() == before
    fleet.playbook("rollback", nodenet_rollback_run="last_per_node").ok()
    assert ":KUBE-SVC" in node1.node.save("ipv4") and ":KUBE-" not in node2.node.save("ipv4")


@pytest.mark.slow
def test_rollback_leaves_its_rules_to_a_kube_proxy_that_has_started_since(site):
    fleet, node1, _node2 = site
    window(node1, "first", OLD)
    rules = window(node1, "second", NEW)
    with running("kube-proxy", node1.node, fleet.folder):
        for options in (["--check"], []):
            assert "kube-proxy is running on this node" in fleet.playbook("rollback", *options).ok().flat
            assert node1.node.saves() == rules


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("program", "module", "arguments", "warns", "is_confirmed"), [
    pytest.param("calico-node", calico_masq, OTHER_MASQ, True, True, id="Felix, confirmed"),
    pytest.param("calico-node", calico_masq, OTHER_MASQ, True, False, id="Felix, armed"),
    pytest.param("calico-node", kube_nat_chains, NEW, False, True, id="Felix beside service rules"),
    pytest.param("kube-proxy", calico_masq, OTHER_MASQ, False, False, id="kube-proxy beside rules of Calico"),
    pytest.param("k3s-agent", kube_nat_chains, {**NEW, "takeover": True}, False, True, id="takeover, confirmed"),
    pytest.param("k3s-agent", kube_nat_chains, {**NEW, "takeover": True}, False, False, id="takeover, armed")])
def test_a_rollback_warns_only_about_the_owner_of_its_rules(nft_agent, tmp_path, program, module, arguments, warns,
                                                            is_confirmed):
    nft_agent.armed(timeout=3000)
    run(nft_agent, module, **arguments)
    if is_confirmed:
        nft_agent.guard("confirmed", "run-1")
    with running(program, nft_agent.node, tmp_path):
        result = nft_agent.guard("rolled_back", "run-1", undo_confirmed=True)
    # The owner keeps its rules. Only a confirmed run has also stored a configuration.
    assert (bool(result["not_restored"]), bool(result["restored"])) == (warns, is_confirmed or not warns)
    assert (f"{program} is running" in str(result.get("warnings"))) == warns
