# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The protections of a write. One engine serves the role, batches, the strategy free and apply, so each has one way."""

from __future__ import annotations

import shlex
import subprocess

import pytest
from fuzz.budget import sample, sample_size
from support.networks.reviewed_site import HOSTS

GATE = {"node_refuse": ["losses"]}


@pytest.mark.guarantee(8)
def test_no_host_writes_after_a_refusal(make_site):
    site = make_site("free")
    site.export(pod=6)
    site.set({"node2": {"kube_nat_nodeport_addresses": ["192.0.2.0/24"]}}, **GATE)
    site.review().failed("Losses are refused")
    assert site.is_refused("are refused")


@pytest.mark.slow
def test_the_printed_option_accepts_only_what_was_shown(make_site):
    site = make_site("role")
    narrow = {"kube_nat_nodeport_addresses": ["192.0.2.0/24", "2001:db8::/64"]}
    site.set({"node2": narrow}, **GATE)
    site.review().failed()
    option = site.printed_option()
    site.export(emptied=["shop/web"])
    assert site.is_refused("are refused", *option)
    site.export(pod=6)
    site.set({"node1": narrow, "node2": narrow}, **GATE)
    assert site.is_refused("are refused", *option)
    site.set({"node2": {"kube_nat_nodeport_addresses": ["203.0.113.0/24", "2001:db8::/64"]}}, **GATE)
    assert site.is_refused("are refused", *option)
    site.set({"node2": narrow}, **GATE)
    site.write(*option).ok()
    assert site.hosts_with("fd00:244::6") == list(HOSTS)


@pytest.mark.slow
def test_the_printed_option_is_valid_with_a_limit_and_a_bare_name_accepts_all(make_site):
    site = make_site("serial")
    site.set(**GATE)
    site.export(without=["shop/cart"])
    site.review().failed()
    option = site.printed_option()
    site.export(pod=6, without=["shop/cart"])
    site.write(*option, "--limit=node2").ok()
    assert site.hosts_with("shop/cart") == ["node1"]
    site.export(emptied=["shop/cart"])
    site.write(nodenet_accept=["shop/cart"]).ok()
    assert site.hosts_with("shop/cart:http has no endpoints") == list(HOSTS)


@pytest.mark.guarantee(9)
def test_the_role_writes_only_its_plan(make_site):
    site = make_site("role")
    site.export(pod=6)
    site.review().ok()
    site.export(pod=7)
    assert site.is_refused("The input has changed since the plan", nodenet_plan=site.plan)
    site.export(pod=6)
    site.set({"node2": {"kube_nat_masquerade_all": True}})
    assert site.is_refused("kube_nat_masquerade_all has changed since the plan", nodenet_plan=site.plan)
    site.set()
    site.write(nodenet_plan=site.plan).ok()
    assert site.hosts_with("10.244.1.6") == list(HOSTS)
    assert not site.write(nodenet_plan=site.plan).ok().changed()


@pytest.mark.slow
def test_a_plan_for_current_endpoints_lets_only_pods_move(make_site):
    site = make_site("apply", hosts=1)
    site.set(nodenet_current_endpoints=True, kube_nat_masquerade_all=True)
    site.review().ok()
    site.export(pod=7, without=["shop/cart"])
    assert site.is_refused("Service shop/cart was deleted", nodenet_plan=site.plan)
    site.export(pod=7)
    site.write(nodenet_plan=site.plan).ok()
    assert site.hosts_with("10.244.1.7") == ["node1"]


@pytest.mark.slow
def test_a_pinned_run_keeps_the_gate_of_its_plan(make_site):
    site = make_site("role", hosts=1)
    site.export(pod=6)
    site.review(**GATE).ok()
    assert site.is_refused('node_refuse no longer has "losses"', nodenet_plan=site.plan)


@pytest.mark.slow
def test_a_host_that_the_plan_lacks_stops_all(make_site):
    site = make_site("apply")
    site.export(pod=6)
    site.review("--limit=node1").ok()
    assert site.is_refused("this node is not in", nodenet_plan=site.plan)


@pytest.mark.slow
def test_a_pinned_run_says_how_to_leave_out_an_unreachable_host(make_site):
    site = make_site("role")
    site.export(pod=6)
    site.review().ok()
    site.set({"node1": {"ansible_netns_name": "nodenet-test-missing"}})
    site.write("--limit=node1:node2", nodenet_plan=site.plan).failed("--limit 'node1,node2,!node1'")
    site.write("--limit=node1,node2,!node1", nodenet_plan=site.plan).ok()
    assert site.hosts_with("10.244.1.6") == ["node2"]


@pytest.mark.slow
def test_the_variables_are_evaluated_once(make_site):
    """The source of a variable changes after its first answers, which a check of the variables may take."""
    site = make_site("free", hosts=1)
    (site.folder / "source.sh").write_text(
        f"echo >>{site.folder}/calls-$1; [ $(wc -l <{site.folder}/calls-$1) -le 2 ] && echo [] || echo [192.0.2.0/24]")
    site.export(pod=6)
    site.set(kube_nat_nodeport_addresses=f"{{{{ lookup('pipe', 'sh {site.folder}/source.sh ' ~ inventory_hostname) "
                                         "| from_yaml }}", node_prerequisites=True, prerequisites_install=False,
             prerequisites_br_netfilter=False, prerequisites_sysctl_file=f"{site.folder}/sysctl.conf", **GATE)
    site.write().ok()
    assert (site.hosts_with("10.244.1.6"), site.hosts_with("-d 192.0.2.")) == (["node1"], [])
    assert len((site.folder / "calls-node1").read_text()) <= 2


@pytest.mark.slow
def test_another_effect_is_refused_before_any_write(make_site):
    site = make_site("serial")
    site.export(pod=6)
    site.set({"node2": {"kube_nat_masquerade_all": True, "nodenet_refuse": ["masqueraded"]}})
    site.review().failed("has the effect masqueraded")
    assert site.is_refused("has the effect masqueraded")


@pytest.mark.slow
def test_a_variable_of_the_gate_is_checked(make_site):
    site = make_site("apply", hosts=1)
    site.export(pod=6)
    site.review(nodenet_refuse="loss").failed("nodenet_refuse: 'loss' is not one of")
    assert site.is_refused("nodenet_refuse: 'loss' is not one of", nodenet_refuse="loss")
    text = site.write(nodenet_refuse=None, nodenet_fail_on=["changes"]).ok().flat
    assert "nodenet_refuse is null" in text and "nodenet_fail_on: changes fails only a review" in text


@pytest.mark.slow
def test_an_export_of_one_namespace_fails(make_site):
    site = make_site("role", hosts=1)
    site.export(without=["default/kubernetes", "kube-system/dns"])
    site.review().failed("default/kubernetes")
    assert site.is_refused("allow_empty")


@pytest.mark.slow
def test_a_review_that_fails_leaves_no_older_one(make_site):
    site = make_site("role", hosts=1)

    def reports():
        return {path.read_text() for path in (site.folder / "reports").glob("[!.]*.*")}

    site.review().ok()
    older = reports()
    (site.folder / "cluster.json").write_text("{")
    site.review().failed()
    assert older and older.isdisjoint(reports())
    assert not (site.folder / site.plan).exists() or site.fleet.read(site.plan)["verdict"]["result"] == "unknown"


@pytest.mark.slow
def test_a_rollback_after_a_refusal_changes_nothing(make_site):
    site = make_site("serial", hosts=1)
    site.export(pod=6)
    site.fleet.playbook("apply").ok()
    site.export(pod=6, without=["shop/cart"])
    assert site.is_refused("are refused", **GATE)
    site.fleet.playbook("rollback")
    assert site.hosts_with("10.244.1.6") == ["node1"]


@pytest.mark.play
@pytest.mark.seeded
@pytest.mark.parametrize("way", ["free", "serial"][:sample_size(1, 2)])
def test_a_real_play_with_another_order_of_sets_writes_the_plan(make_site, monkeypatch, way):
    """Only ``free`` needs hosts that run at the same time."""
    site = make_site(way)
    site.export(pod=6, without=["shop/cart"])
    site.set(kube_nat_nodeport_addresses=["192.0.2.0/24", "2001:db8::/64"], **GATE)
    review = site.review().failed("Losses are refused")
    assert review.text.count("are refused") == 1 and "Origin:" not in review.text, review.text
    site.fleet.play("site.yml", *site.printed_option(), nodenet_plan=site.plan,
                    environment={"PYTHONHASHSEED": "random"}).ok()
    assert site.hosts_with("10.244.1.6") == list(HOSTS)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("reviews", "writes", "current_endpoints"), [
    ("role", "apply", False), ("apply", "role", True)])
def test_the_plan_of_one_way_pins_the_other(make_site, reviews, writes, current_endpoints):
    site = make_site(reviews, hosts=1)
    site.export(pod=6)
    site.set(nodenet_current_endpoints=current_endpoints, kube_nat_masquerade_all=True)
    site.review().ok()
    site.way = writes
    assert site.is_refused("not as planned", nodenet_plan=site.plan, kube_nat_masquerade_bit=12)
    site.write(nodenet_plan=site.plan).ok()
    assert site.hosts_with("10.244.1.6") == ["node1"]


@pytest.mark.slow
def test_a_plan_in_the_inventory_or_the_play_pins_the_role_and_a_review_renews_it(make_site):
    site = make_site("role", hosts=1)
    site.set(nodenet_plan=site.plan)
    site.review().ok()
    site.export(pod=6)
    assert site.is_refused("not as planned")
    site.review().ok()
    site.write().ok()
    site.set()
    site.export(pod=7)
    site.fleet.write("site.yml", [{**site.fleet.read("site.yml")[0], "vars": {"nodenet_plan": site.plan}}])
    assert site.is_refused("not as planned")
    assert site.is_refused("fleet_look", "--start-at-task=Judge and write the changes")


@pytest.mark.slow
def test_an_export_that_is_replaced_after_the_verdict_is_not_written(make_site):
    site = make_site("role", hosts=1)
    site.export(without=["shop/cart"])
    (site.folder / "cluster.json").rename(site.folder / "later.json")
    site.export(pod=6)
    # Ansible evaluates the condition of a role before each of its tasks.
    replace = "fleet_verdict is undefined or lookup('pipe', 'cp later.json cluster.json') is defined"
    play = {"hosts": "nodes", "gather_facts": False, "roles": [{"role": "metal.nodenet.node", "when": replace}]}
    site.fleet.write("site.yml", [play])
    site.write(**GATE).ok()
    assert "cart" not in (site.folder / "cluster.json").read_text()
    assert site.hosts_with("shop/cart") == site.hosts_with("10.244.1.6") == ["node1"]


@pytest.mark.slow
def test_a_refusal_stops_the_writes_of_a_play_that_ignores_it_or_has_left_the_review(make_site):
    site = make_site("free")
    site.export(pod=6)
    site.set({"node1": {"kube_nat_nodeport_addresses": ["192.0.2.0/24"]}}, **GATE)
    before, (review, write) = site.fleet.saves(), site.fleet.read("site.yml")
    leave = {"ansible.builtin.meta": "end_host", "when": "inventory_hostname == 'node2'"}
    site.fleet.write("site.yml", [{**review, "strategy": "linear", "serial": 1, "pre_tasks": [leave]},
                                  {**write, "hosts": "node2"}])
    assert site.is_refused("Losses are refused")
    site.fleet.write("site.yml", [{**write, "strategy": "linear", "ignore_errors": True}])
    site.write().ok()
    assert site.fleet.saves() == before


@pytest.mark.slow
@pytest.mark.seeded
def test_a_removal_is_refused_and_accepted_like_any_loss(make_site):
    site = make_site("apply")
    before = site.fleet.saves()
    for variable in sample(("node_refuse", "nodenet_refuse", "calico_nat_refuse"), 1):
        site.set({"node2": {variable: ["losses"]}}, prerequisites_sysctl_file=f"{site.folder}/sysctl.conf",
                 prerequisites_modules_file=f"{site.folder}/modules.conf")
        run = site.fleet.playbook("remove").failed("Losses are refused")
        assert site.fleet.saves() == before
    option = shlex.split(run.stdout.partition("accept it with: ")[2].partition("\n")[0])
    site.fleet.playbook("remove", *option).ok()
    assert site.hosts_with("KUBE-") == []


@pytest.mark.slow
def test_a_task_shows_its_arguments_with_vvv(make_site):
    site = make_site("role", hosts=1)
    task = site.write("-vvv").ok().stdout.partition("Look at the node]")[2].partition("\nTASK [")[0]
    assert "module_args" in task and "fd00:244::/56" in task


@pytest.mark.play
def test_a_run_with_step_writes_the_node_as_it_is_after_the_verdict(make_site):
    site = make_site("role", hosts=1)
    site.export(pod=6)
    # Ansible evaluates the condition before each task. It flushes the rules between the look and the write.
    flush = f"lookup('pipe', 'ip netns exec {site.fleet.nodes['node1'].name} iptables -t nat -F')"
    role = {"role": "metal.nodenet.node",
            "when": f"fleet_look is undefined or fleet_turn is defined or {flush} is defined"}
    site.fleet.write("site.yml", [{"hosts": "node1", "gather_facts": False, "roles": [role]}])
    subprocess.run(["ansible-playbook", "-i", "inventory.yml", "site.yml", "--step"], cwd=site.folder, text=True,
                   input="y\n" * 50, check=True)
    assert site.hosts_with("10.244.1.6") == site.hosts_with("-A KUBE-POSTROUTING") == ["node1"]
