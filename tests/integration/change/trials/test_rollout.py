# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role chooses the batches of a guarded write, stops after one that is not confirmed, and ends with a result."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest
from support.harness.agent import Agent
from support.networks.driven_site import DrivenSite
from support.networks.path_network import FAR
from support.networks.tried_site import DEAD, SPARE, pods, written_batches

DB = {"from": "pods", "to": "shop/db"}
FAILING = {"name": "health", "command": ["false"], "retries": 0}
ONLY_NODE2, ONLY_NODE3 = ("--limit", "node2"), ("--limit", "node3")
GONE = {"ansible_connection": "metal.nodenet.netns", "ansible_netns_name": "gone"}
PIN = ("-e", "nodenet_plan=reports/review.json")


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        created = DrivenSite(stack, tmp_path)
        created.services["db"].endpoints = list(SPARE.values())
        yield created


def written(site):
    return [name for name, host in site.fleet.nodes.items() if SPARE[4] in host.save("ipv4")]


def after_recap(run):
    return re.sub(r"\s+", " ", run.stdout.rpartition("PLAY RECAP")[2])


@pytest.mark.slow
def test_one_play_writes_a_canary_with_pods_in_six_executions_and_saves_its_result(site):
    folder = site.fleet.folder

    def executions(run):
        return [[execution.host for execution in run.executions].count(name) for name in site.fleet.nodes]

    site.hosts["node1"].ip("link", "del", "cali1")
    site.set([DB], node_prerequisites=True,
             prerequisites_install=False, prerequisites_br_netfilter=False, nodenet_current_endpoints=True,
             prerequisites_sysctl_file=f"{folder}/{{{{ inventory_hostname }}}}.conf")
    assert executions(site.run("role", "--check").ok()) == [1, 1, 1]
    review = (folder / "reports/review.json").read_text()

    run = site.run("role", "--diff", "--forks=2", *PIN).ok()
    assert written_batches(run) == [["node2"], ["node1"], ["node3"]]
    assert executions(run) == [5, 6, 6], [(execution.host, *execution.steps) for execution in run.executions]
    assert len(re.findall(rf"(?m)^\+.*--to-destination {SPARE[4]}", run.stdout)) == 3
    assert run.flat.count("no systemd units are installed") == 1 and "no such pod" not in after_recap(run)
    assert "no such pod with IPv4" in (folder / "reports/result.md").read_text()
    assert re.search(r"changed \S+ kube_nat_chains; .*node agent.* 3 nodes: 3 changed .*1 expectation: 1 tried",
                     after_recap(run)), run.text
    result = site.fleet.read("reports/result.json")
    assert f"metal.nodenet.rollback -e nodenet_rollback_run={result['run_ids'][0]}" in after_recap(run)
    assert result["complete"]
    assert {trial["sender"] for trial in result["trials"] if trial["after"]} == {"node2", "node3"}
    assert "| changed | node[1-3] |" in (folder / "reports/result.md").read_text()
    assert (folder / "reports/review.json").read_text() == review

    run = site.run("role", *PIN).ok()
    assert "unchanged node[1-3]" in after_recap(run) and executions(run) == [1, 1, 1]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply", "reviews"])
def test_after_a_rollback_the_earlier_nodes_are_complete_and_the_next_run_is_warned(site, way):
    site.set([DB], {"node2": {"nodenet_probes": [FAILING]}}, node_persistence=False)
    run = site.run(way, play={"serial": [1, 2]} if way == "reviews" else {}).failed()
    assert re.search(r"changed node1 kube_nat_chains; node agent rolled back node2 .*health.* not reached node3 .* "
                     r"Correct the cause.* To take node1 back, too: .*nodenet_rollback_run=",
                     after_recap(run)), run.text
    assert written(site) == ["node1"] and not site.has_guards()
    # Without persistence, the last step of a node deletes its configuration.
    assert [any(site.fleet.state_dir(name).glob("applied/*")) for name in site.fleet.nodes] == [False, True, True]
    assert site.fleet.read("reports/result.json")["hosts"]["node2"]["result"] == "rolled back"

    warning = r"this change was rolled back at .* UTC, in run \S+ node2: Run probe \(command\): health"
    site.set([DB])
    assert re.search(warning, site.run(*(["plan"] if way == "apply" else [way, "--check"]), *ONLY_NODE2).ok().flat)
    assert re.search(warning, site.run(way, *ONLY_NODE2).ok().flat)
    assert not site.fleet.read("reports/log.json")["rolled_back"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("task", "victim", "play"), [
    ({"ansible.builtin.meta": "end_host"}, "node1", {"serial": 1}),
    ({"ansible.builtin.meta": "end_host"}, "node3", {}),
    ({"ansible.builtin.meta": "end_role"}, "node1", {}),
    ({"ansible.builtin.ping": None, "delegate_to": "gone", "vars": GONE}, "node1", {})],
    ids=["next batch of the play", "last", "only the role", "unreachable"])
def test_a_batch_whose_hosts_have_left_the_play_ends_the_run(site, task, victim, play):
    site.fleet.write("task.yml", [task])
    site.set([DB], {victim: {"nodenet_probe_tasks": "task.yml"}}, nodenet_commit_confirm_timeout=600)
    later = {"post_tasks": [{"ansible.builtin.debug": {"msg": "the play goes on"}}]}
    run = site.run("role", play={**play, **later}).failed(f"unconfirmed {victim}", "To roll back now")
    assert written(site) == list(site.fleet.nodes)[:int(victim[-1])] and "the play goes on" not in run.text
    site.run("rollback").ok()


@pytest.mark.slow
def test_sizes_of_the_user_are_kept_and_the_guard_grows_with_their_waves(site):
    site.set([DB], nodenet_serial=3)
    run = site.run("role", "--forks=1").ok()
    assert written_batches(run) == [["node1", "node2", "node3"]] and "rolls back 360 seconds after" in run.flat
    assert "may not be enough" not in run.flat and "does not have this protection" not in run.flat
    site.services["db"].endpoints = list(FAR.values())
    site.set([], nodenet_serial=3, nodenet_commit_confirm_timeout=45)
    before_write = site.run("apply", "--forks=1").text
    assert "for a batch of 3 nodes, which takes 3 turns with 1 fork" in re.sub(r"\s+", " ", before_write)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_the_old_and_the_new_node_of_a_floating_ip_share_a_batch(tmp_path, way):
    with ExitStack() as stack:
        site, floating = DrivenSite(stack, tmp_path, with_calico=True), "203.0.113.7"
        site.options["floating_ip"]["mappings"] = [{"external": floating, "internal": pods(1)[0]}]
        site.write_unprotected()
        site.options["floating_ip"]["mappings"] = []
        site.services["db"].endpoints = list(SPARE.values())
        site.set([DB], {"node3": {"calico_nat_floating_ip_mappings": [{"external": floating, "internal": pods(3)[0]}]}})
        warning = f"warning (node[1,3]): the floating IP {floating} moves between hosts that serial puts into"
        if way == "role":
            review = site.run("reviews", "--check", play={"serial": [1, "100%"]}).ok()
            assert warning in review.flat, review.text
        run = site.run(way, "--forks=1").ok()
        assert written_batches(run) == [["node2"], ["node1", "node3"]] and "serial puts" not in run.flat


@pytest.mark.slow
def test_the_two_plays_of_0_10_0_get_a_canary_that_changes(site):
    site.services["db"].endpoints = list(FAR.values())
    site.set([DB])
    site.run("role", node_probe_expectations=False).ok()
    site.set([DB], dict.fromkeys(("node2", "node3"), {"kube_nat_masquerade_all": True}))
    site.run("reviews", "--check", play={"serial": [1, 2]}).ok()
    run = site.run("reviews", *PIN, play={"serial": [1, 2]}).ok()
    assert written_batches(run) == [["node2"], ["node3"]] and run.flat.count("1 expectation: 1 met") == 1
    assert re.search(r"changed node\[2-3\] kube_nat_chains(; node agent)? unchanged node1 3 nodes", after_recap(run))


@pytest.mark.slow
def test_a_pinned_run_stops_at_a_node_that_has_changed_since_the_look(site):
    flush = f"ip netns exec {site.hosts['node2'].name} iptables-nft -t nat -F KUBE-SERVICES"
    site.set([DB], {"node1": {"nodenet_probes": [{"name": "flush", "from": "controller", "command": flush.split()}]}})
    site.run("role", "--check").ok()
    site.run("role", *PIN, nodenet_serial=3).failed("nodenet_serial was planned as")
    site.run("role", *PIN).failed("refused node2 the node has changed since the verdict: kube_nat_chains: ",
                                  "not reached node3")
    assert written(site) == ["node1"] and not site.has_guards()


@pytest.mark.slow
def test_no_run_or_review_ignores_the_guard_of_another_run(site):
    site.services["db"].endpoints = list(FAR.values())
    site.set([DB], node_persistence=False)
    site.run("role", *ONLY_NODE3).ok()
    agent = Agent(site.hosts["node3"], site.fleet.folder)
    agent.folder = site.fleet.state_dir("node3")
    agent.armed("cancelled", timeout=600)
    for way, *options in (("role", "--check"), ("plan",)):
        assert "warning (node3): the guard of run cancelled" in site.run(way, *options, *ONLY_NODE3).ok().flat
    assert "guarded by run cancelled" in str(site.hosts["node3"].module(
        services=[], endpoint_slices=[], allow_empty=True, state_dir=str(agent.folder), check=True))
    for way, is_guarded in (("role", False), ("apply", False), ("role", True)):
        run = site.run(way, *ONLY_NODE3, node_probe_expectations=is_guarded)
        run.failed("guarded by run cancelled", "To roll back now")
    site.services["db"].endpoints = list(DEAD.values())
    site.set([DB])
    assert not written_batches(site.run("role").failed("so this run writes nothing"))
    site.run("rollback", *ONLY_NODE3, nodenet_rollback_run="cancelled").ok()
