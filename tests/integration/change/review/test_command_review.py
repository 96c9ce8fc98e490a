# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One command has one review, and a pin always holds: several plays and roles, other directories, floating IPs."""

from __future__ import annotations

import codecs
import re
import shlex
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from fuzz.budget import sample
from support.drivers.calico import prepare
from support.drivers.role import drive
from support.networks.quick_site import QuickSite

pytestmark = pytest.mark.slow
ADDRESS, PLAN = "198.51.100.10", "reports/review.json"
GATE = {"node_refuse": ["losses"]}
ONLY_FLOATING = {"node_kube_nat": False, "node_calico_nat": True, "calico_nat_masq": False, "node_cluster": None,
                 "calico_nat_service_loop_block": False, "calico_nat_host_ips": False,
                 "calico_nat_floating_ip_mappings": []}
REVIEW = {"ansible.builtin.import_role": {"name": "metal.nodenet.node", "tasks_from": "review"}}


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield QuickSite(stack, tmp_path, "role")


def play(hosts="nodes", roles=("node",), **keywords):
    return {"hosts": hosts, "gather_facts": False, "roles": [f"metal.nodenet.{role}" for role in roles], **keywords}


def printed(run):
    [options] = re.findall(r"with: (-e .*nodenet_plan=.*)", run.stdout)
    return shlex.split(options)


def mappings(number):
    return [{"external": ADDRESS, "internal": f"10.244.{number}.10"}]


def begin_move(site, **variables):
    """node1 has the floating IP, and the inventory gives it to node2."""
    for number, host in enumerate(site.fleet.nodes.values(), 1):
        host.add_interface("cali1", [])
        host.exec("ip", "-batch", "-", text=f"route add default via 192.0.2.1\nroute add blackhole 10.244.{number}.0/24"
                                            f"\nroute add 10.244.{number}.10 dev cali1")
    prepare(site.fleet.nodes["node1"], floating_ip, mappings=mappings(1), remember=True,
            state_dir=str(site.fleet.state_dir("node1")))
    site.set({"node2": {"calico_nat_floating_ip_mappings": mappings(2)}}, **ONLY_FLOATING, **variables)


def test_two_plays_have_one_review_and_a_later_refusal_names_what_was_written(site):
    site.fleet.write("site.yml", [play("node1"), play("node2")])
    site.export(without=["shop/cart"])
    site.set(**GATE)
    options = printed(site.review().failed("2 nodes: 2 to change"))
    assert options == ["-e", "nodenet_accept=shop/cart", "-e", f"nodenet_plan={PLAN}"]
    for name in ("review.md", "review.html"):
        assert shlex.join(options) in (site.folder / "reports" / name).read_text()
    assert [harm["hosts"] for harm in site.fleet.read(PLAN)["verdict"]["harms"]] == [["node1", "node2"]]
    site.set({"node2": {"kube_nat_masquerade_all": True}}, **GATE)
    run = site.write(*options).failed("This run has already written kube_nat_chains on node1")
    assert "No node was changed" not in run.flat and site.hosts_with("shop/cart") == ["node2"]
    site.set(**GATE)
    site.write(*options).ok()
    assert site.hosts_with("shop/cart") == []


def test_a_check_makes_and_renews_the_plan_of_a_later_play(site):
    site.fleet.write("site.yml", [play("node1", (), tasks=[REVIEW]), play("node1", vars={"nodenet_plan": PLAN})])
    for pod in (6, 7):
        site.export(pod=pod)
        run = drive(site.folder, "site.yml", "--check", environment={"ANSIBLE_SHOW_CUSTOM_STATS": "1"}).ok()
        assert '"nodenet_review_changed_hosts": 1,' in run.flat
    site.write().ok()
    assert site.hosts_with("10.244.1.7") == ["node1"]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("plays", [
    [play(serial=1, tasks=[{"ansible.builtin.fail": {}}])],
    [play("node1", tasks=[{"ansible.builtin.fail": {}}]), play("node2")],
    [play("node1"), play("{{ undefined }}", ()), play("node2")]], ids=["batches", "plays", "no failed host"])
def test_a_run_that_stops_before_a_host_has_no_pin(site, plays):
    site.fleet.write("site.yml", plays)
    site.export(pod=6)
    assert "nodenet_plan=" not in site.review().failed("the run has stopped before this node was finished").flat
    assert site.fleet.read(PLAN)["verdict"]["result"] == "unknown"


def test_two_uses_with_different_changes_have_no_plan(site):
    site.fleet.write("site.yml", [play("node1", vars={"kube_nat_masquerade_all": True}), play("node1")])
    run = site.review().ok()
    assert "masquerade_all false → true" in run.flat and "it runs kube_nat_chains twice on node1" in run.flat
    assert not (site.folder / PLAN).exists()


def test_one_pin_writes_both_roles(site):
    site.fleet.write("site.yml", [play("node1", ["kube_nat", "calico_nat"])])
    site.export(without=["shop/cart"])
    site.set(kube_nat_cluster="cluster.json", kube_nat_node_name="node1", kube_nat_state_dir="{{ node_state_dir }}",
             kube_nat_remember=True, calico_nat_state_dir="{{ node_state_dir }}", calico_nat_floating_ip=False,
             calico_nat_masq_pools=[{"cidr": "10.244.0.0/16", "masquerade": True}], calico_nat_host_ips=False,
             calico_nat_service_loop_block_cidrs=["10.96.0.0/12"], nodenet_refuse=["losses"])
    run = site.review().failed("Service shop/cart")
    assert "+ blocked range 10.96.0.0/12" in run.flat
    assert site.fleet.read("reports/review-kube_nat.json")["hosts"] == site.fleet.read(PLAN)["hosts"]
    site.write(*printed(run)).ok()
    assert (site.hosts_with("shop/cart"), site.hosts_with("10.96.0.0/12")) == (["node2"], ["node1"])


@pytest.mark.seeded
def test_a_plan_pins_from_each_place_and_a_check_renews_that_of_the_inventory(site):
    site.review("--limit=node1").ok()
    reviewed, pin = (site.folder / PLAN).read_bytes(), {"nodenet_plan": PLAN}
    site.export(without=["shop/cart"])
    for of_inventory, plays in sample([(pin, [play("node1", vars=pin)]),
                                       (pin, [play("node1", pre_tasks=[{"ansible.builtin.set_fact": pin}])]),
                                       ({}, [play("node1", (), tasks=[REVIEW]), play("node1", vars=pin)]),
                                       ({}, [play("node1", (), tasks=[REVIEW]),
                                             {"import_playbook": "metal.nodenet.apply", "vars": pin}])], 2):
        site.set(**of_inventory)
        site.fleet.write("site.yml", plays)
        assert site.is_refused("The input has changed since the plan", nodenet_accept="shop/cart")
        assert (site.folder / PLAN).read_bytes() == reviewed
    site.fleet.write("site.yml", [play()])
    site.set({"node1": pin})
    (site.folder / "host_vars").mkdir()
    site.fleet.write("host_vars/node2.yml", pin)
    assert site.is_refused("The input has changed since the plan")
    site.review(nodenet_accept="shop/cart").ok()
    site.write(nodenet_accept="shop/cart").ok()
    assert site.hosts_with("shop/cart") == []


def test_a_plan_works_in_another_directory_and_with_a_byte_order_mark(site):
    site.export(pod=6)
    site.review("--limit=node1").ok()
    plan = (site.folder / "reports").rename(site.folder / "artifact") / "review.json"
    plan.write_bytes(codecs.BOM_UTF8 + plan.read_bytes())
    cluster = site.fleet.read("cluster.json")
    cluster["items"][0]["status"] = {"conditions": [{"type": "DiskPressure", "status": "True"}]}
    site.fleet.write("cluster.json", cluster)
    site.write("--limit=node1", nodenet_plan=str(plan)).ok()
    assert site.hosts_with("10.244.1.6") == ["node1"]


def test_a_variable_of_the_user_keeps_numbers_as_keys(site):
    (site.folder / "host_vars").mkdir()
    (site.folder / "host_vars/node1.yml").write_text(
        "node_floating_ips: {7: [{external: '{{ address }}', internal: 10.244.1.10}]}\n"
        "calico_nat_floating_ip_mappings: '{{ node_floating_ips[7] | default([]) }}'")
    site.set(**ONLY_FLOATING, address=ADDRESS)
    site.write("--limit=node1").ok()
    assert site.hosts_with(ADDRESS) == ["node1"]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("order", "result"), [(["node1", "node2"], "loss"), (["node2", "node1"], "no loss")])
def test_the_review_of_a_move_between_plays_foresees_the_real_run(site, order, result):
    begin_move(site, **GATE)
    site.fleet.write("site.yml", list(map(play, order)))
    review = site.review()
    assert site.fleet.read(PLAN)["verdict"]["result"] == result
    assert ("a play removes it before its new node is checked" in review.flat) == (result == "loss")
    assert "now on no node" not in site.write(*printed(review)).ok().flat
    assert site.hosts_with(ADDRESS) == ["node2"]


def test_a_reviewed_move_accepts_no_loss_of_the_address(site):
    probe = {"name": "old node", "retries": 0, "command": ["test", "{{ inventory_hostname }}", "=", "node1"]}
    begin_move(site, nodenet_probes=[probe], nodenet_commit_confirm=True)
    site.review("--limit=node1").failed(f"Losses are refused: floating IP {ADDRESS}")
    lost = site.fleet.read(PLAN)["losses"]
    site.review().ok()
    plan = site.fleet.read(PLAN)
    assert lost and plan["losses"] == {}
    unshown = f"The plan did not show these losses of {ADDRESS}"
    assert site.is_refused(unshown, "--limit=node1", nodenet_plan=PLAN, nodenet_accept="*", **GATE)
    site.way, strict = "apply", {"nodenet_plan": PLAN, "nodenet_strict": True, "nodenet_serial": 1}
    assert site.is_refused(unshown, "--limit=node1", **strict)
    assert "now on no node" not in site.write(**strict).failed("old node").stdout
    assert site.hosts_with(ADDRESS) == ["node1"]
