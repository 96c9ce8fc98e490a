# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs on a followed node change options. Its endpoints are the follower's, also under a guard and in a rollback."""

from __future__ import annotations

import json
import time
from contextlib import ExitStack

import pytest
from support.drivers.role import DrivenFleet
from support.fakes.programs import running
from support.harness.follower import ask, follower
from support.networks.followed_site import BALANCER, EXPORT, NODE, OWN, SECOND, SLICES, Site, pod
from support.samples.builders import endpoint_slice, service


@pytest.fixture
def make_site(nft_agent):
    with ExitStack() as stack:
        yield lambda **options: Site(stack, nft_agent, **options)


@pytest.mark.guarantee(10)
def test_a_guarded_run_and_its_rollback_keep_the_present_endpoints(make_site):
    site = make_site()
    assert [(result["changed"], result["followed"]) for result in (site.run(check=True), site.run())] == [
        (False, True)] * 2
    site.agent.armed()
    site.run(guard="run-1", masquerade_bit=12)
    assert (site.pods(), site.mark()) == ([11], [12])
    site.move(12)
    assert site.mark() == [12]
    # The follower would soon correct old endpoints, so the result must show that none were written.
    assert site.agent.guard("rolled_back", "run-1")["restored"] == [
        "options of kube_nat_chains with the present objects"]
    assert (site.pods(), site.mark()) == ([12], [14])
    site.move(13)
    assert site.mark() == [14]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("old", "new"), [("iptables", "nftables"), ("nftables", "iptables")])
def test_the_rollback_of_a_confirmed_change_of_the_mode_keeps_them(make_site, old, new):
    site = make_site(mode=old)
    site.agent.armed()
    site.run(guard="run-1", mode=new)
    site.agent.guard("confirmed", "run-1")
    site.move(12)
    assert site.agent.guard("rolled_back", "run-1", check=True, undo_confirmed=True)["diff"]
    assert site.agent.guard("rolled_back", "run-1", undo_confirmed=True)["changed"]
    assert (site.pods(), "table ip kube-proxy" in site.rules()) == ([12], old == "nftables")
    site.move(13)


@pytest.mark.slow
def test_a_handover_follows_from_its_first_write_and_rolls_back_only_options(make_site):
    site = make_site(is_handover=True)
    site.agent.armed()
    site.run(guard="run-1", masquerade_bit=12)
    assert site.pods() == [11]
    site.move(12)
    site.program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0] == 200)
    site.agent.guard("rolled_back", "run-1")
    assert (site.pods(), site.mark(), site.agent.status()["applied"]) == ([12], [14], ["kube_nat_chains"])
    site.move(13)
    assert (site.mark(), ask(site.node, 32100, "/", host=OWN)[0]) == ([14], 200)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_the_rollback_of_a_handover_undoes_an_option_that_the_old_rules_do_not_show(make_site, mode):
    site = make_site(is_handover=True, mode=mode)
    site.agent.armed()
    site.run(guard="run-1", mode=mode, nodeport_addresses=[f"{SECOND}/32"])
    assert SECOND in site.rules()
    result = site.agent.guard("rolled_back", "run-1")
    assert SECOND not in site.rules()
    assert site.agent.status()["applied"] or "Start kube-proxy" in str(result["warnings"])


def other_service(name, number, port=80, **spec):
    """Return a load balancer for some clients, and its endpoints."""
    return [service(name, clusterIP=f"10.96.0.{number}", lb=[f"198.51.100.{number}"],
                    ports=[{"name": "http", "port": port, "nodePort": 30000 + number}],
                    loadBalancerSourceRanges=["203.0.113.0/24"], **spec),
            endpoint_slice(f"10.244.2.{number}", name=name, service_name=name)]


def hand_over_late(site, after, **options):
    """Add the objects ``after`` to the cluster, hand the node over, and roll back. Return the result of that."""
    site.api.put(*after)
    site.agent.armed()
    site.run(guard="run-1", **options)
    site.move(12)
    return site.agent.guard("rolled_back", "run-1")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("iptables", "nftables"),
                                          ("nftables", "iptables"), ("nftables", "nftables")])
def test_the_rollback_of_a_handover_keeps_the_endpoints_if_services_have_changed_since_kube_proxy(make_site, old, new):
    site = make_site(is_handover=True, mode=old, exported=[*other_service("deleted", 21), *other_service("edited", 22)])
    assert "10.96.0.21" in site.rules()
    after = [*other_service("edited", 22, port=81), *other_service("created", 23, externalIPs=["198.51.100.99"])]
    result = hand_over_late(site, after, mode=new, masquerade_bit=12)
    assert (result["restored"], result["warnings"]) == (
        ["options of kube_nat_chains with the present objects", "last-applied configuration of kube_nat_chains"], [])
    assert (site.pods(), site.mark(), "table ip kube-proxy" in site.rules()) == ([12], [14], old == "nftables")
    assert [address in site.rules() for address in ("10.96.0.21", "10.96.0.23")] == [False, True]
    site.move(13)


@pytest.mark.slow
def test_a_changed_service_does_not_hide_a_limit_that_the_rollback_of_a_handover_must_undo(make_site):
    before, after = (other_service("edited", 22, port, externalIPs=["198.51.100.99"]) for port in (80, 81))
    site = make_site(is_handover=True, exported=before)
    result = hand_over_late(site, after, allowed_external_ips=["192.0.2.0/24"])
    assert "198.51.100.99" in site.rules()
    assert "Start kube-proxy" in str(result["warnings"])


@pytest.mark.slow
def test_an_outdated_follower_leaves_the_objects_of_the_controller_until_it_gets_changes_again(make_site):
    site = make_site()
    site.lock_out()
    site.export.write_text(json.dumps({"kind": "List", "items": [NODE, BALANCER, pod(15, node="node-2")]}))
    result = site.run(cluster_read_at=time.time())
    assert "nodenet-follow has outdated objects (" in str(result["warnings"])
    site.program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0] == 503)
    assert (site.pods(), result.get("followed")) == ([15], None)
    del site.api.errors[SLICES]
    site.move(16)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("fault", [Site.lock_out, Site.stop])
def test_the_objects_of_a_run_stay_although_the_node_had_the_same_export_before(make_site, fault):
    fault(site := make_site(sync_period=1))
    site.confirmed_run("run-1", 10)
    assert not site.run()["changed"]
    assert site.pods_after_reboot() == [10]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("exports", "restored"), [([15], 11), ([15, 16], 15)])
def test_a_rollback_beside_an_outdated_follower_restores_the_objects_before_its_run(make_site, exports, restored):
    site = make_site(sync_period=1)
    site.lock_out()
    for number in exports:
        site.confirmed_run(f"run-{number}", number)
    site.agent.guard("rolled_back", f"run-{exports[-1]}", undo_confirmed=True)
    assert site.pods() == [restored]
    site.program.wait_for_update(time.time())
    assert site.pods_after_reboot() == [restored]


@pytest.mark.slow
def test_a_rollback_keeps_the_last_objects_of_a_stopped_follower(make_site):
    site = make_site(sync_period=1)
    site.confirmed_run("run-1", 10, masquerade_bit=12)
    site.move(12)
    site.stop()
    site.agent.guard("rolled_back", "run-1", undo_confirmed=True)
    assert (site.pods(), site.mark()) == ([12], [14])


@pytest.mark.slow
def test_a_run_beside_an_outdated_follower_does_not_fail_the_health_checks(make_site):
    site = make_site(sync_period=1)
    site.lock_out()
    site.confirmed_run("run-1", 15)
    # A follower is late after two periods.
    site.program.wait_for_update(time.time() + 2)
    assert ask(site.node, 32100, "/", host=OWN)[0] == 200


@pytest.mark.slow
def test_an_outdated_follower_leaves_the_newer_rules_of_kube_proxy(make_site, tmp_path):
    site = make_site(sync_period=1)
    site.lock_out()
    with running("kube-proxy", site.node, tmp_path):
        site.program.wait_for_log("It gets the ports")
        site.node.load("ipv4", site.node.save("ipv4").replace("10.244.1.11", "10.244.1.12"), flush=True)
        site.program.wait_for_update(time.time() + 1)
    site.program.wait_for_log("kube-proxy has ended")
    # After any run, the follower compares all rules.
    site.agent.armed()
    site.program.wait_for_update(time.time() + 1)
    assert site.pods() == [12]
    del site.api.errors[SLICES]
    site.move(13)


@pytest.mark.slow
def test_a_restarted_follower_answers_health_checks_without_the_api_and_under_a_guard(make_site):
    site = make_site()
    site.program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0] == 200)
    site.api.put(pod(12, node="node-2"))
    site.program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0] == 503)
    site.agent.armed()
    site.program.process.kill()
    site.program.process.wait()
    site.api.errors[SLICES] = 500
    with follower(site.agent) as program:
        program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0])
        assert json.loads(ask(site.node, 32100, "/", host=OWN)[1])["localEndpoints"] == 0


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "on_second"), [("nftables", 0), ("iptables", 200)])
def test_health_checks_answer_on_the_addresses_of_node_ports(make_site, mode, on_second):
    site = make_site(mode=mode)
    site.program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0] == 200)
    assert ask(site.node, 32100, "/", host=SECOND)[0] == on_second


@pytest.mark.slow
def test_a_flush_without_the_follower_is_healed_with_its_last_objects(make_site):
    site = make_site()
    site.stop()
    site.node.iptables("-t", "nat", "-F")
    site.agent.ok("heal")
    assert site.pods() == [11]


@pytest.mark.slow
def test_saved_objects_count_although_they_lack_an_optional_kind(make_site):
    site = make_site(mode="nftables")
    site.stop()
    path = site.agent.folder / "follow/followed.json"
    saved = json.loads(path.read_text())
    del saved["items"]["ServiceCIDR"]
    path.write_text(json.dumps(saved))
    assert site.pods_after_reboot() == [11]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("way", ["apply", "role"])
def test_a_plan_shows_only_options_and_outlasts_moving_pods(nft_agent, make_site, tmp_path, way):
    # As on each followed node. Otherwise the plan would show its installation.
    assert nft_agent.install()["changed"]
    site = make_site()
    fleet = DrivenFleet(tmp_path, {"node-1": site.node}, node_cluster="export.json", node_name="node-1",
                        nodenet_dir="out", node_prerequisites=False, persistence_units="never", kube_nat_layout="1.36",
                        node_refuse=["losses"], kube_nat_masquerade_all=True)
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
    state = {"node_state_dir": str(site.agent.folder)}
    review, plan, write = (["metal.nodenet.plan"], "out/plan.json", "metal.nodenet.apply")
    if way == "role":
        review, plan, write = (["site.yml", "--check"], "out/review.json", "site.yml")
    # The export even lacks the Service, which would be a loss.
    site.export.write_text(json.dumps({"kind": "List", "items": [NODE, service("other", clusterIP="10.96.0.9"),
                                                                 endpoint_slice(service_name="other")]}))
    fleet.run(*review, **state).ok()
    assert [entry["title"] for entry in fleet.read(plan)["entries"]] == ["kube_nat_masquerade_all"]
    site.move(12)
    site.export.write_text(json.dumps({"kind": "List", "items": EXPORT}))
    fleet.run(write, nodenet_plan=plan, kube_nat_masquerade_bit=12, **state).failed("masquerade_bit has changed")
    assert fleet.run(write, nodenet_plan=plan, **state).ok().changed()
    assert site.pods() == [12]
    assert not fleet.run(write, **state).ok().changed()
    site.stop()
    text = fleet.run(write, node_refuse=[], **state).ok().text
    assert site.pods() == [12]
    assert "nodenet-follow is stopped. So this run keeps the last objects of the node" in " ".join(text.split())
