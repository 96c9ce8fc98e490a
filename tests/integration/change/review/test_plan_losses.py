# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One decision says what a loss is, for the modules, the summary, JUnit, ``refuse`` and strict windows."""

from __future__ import annotations

import json
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import plan_commands
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from support.harness.fleet import cluster
from support.harness.node import node
from support.networks.change_window import FLOATING, NAMES, POOL, Window
from support.samples.builders import endpoint_slice, service
from support.samples.reports import junit_outcomes

DATAPLANES = ["iptables", pytest.param("nftables", marks=pytest.mark.slow)]


@pytest.fixture
def host():
    with node() as created:
        created.add_interface("eth0", ["192.0.2.11/24", "2001:db8:1::11/64"])
        yield created


def pools(*cidrs, masquerade=True):
    return [{"cidr": cidr, "masquerade": masquerade} for cidr in cidrs]


def losses(host, module, before, after, **options):
    """Return the losses of a change. The module must refuse it exactly if it has some."""
    assert not host.module(module=module, **before, **options).get("failed")
    traffic = host.module(check=True, module=module, **after, **options)["traffic"]
    lost = [change for change in traffic["changes"] if change["loss"]]
    assert (traffic["complete"], traffic["losses"]) == (True, len(lost))
    assert bool(host.module(module=module, **after, **options, refuse=["losses"]).get("failed")) == bool(lost)
    return lost


@pytest.mark.parametrize("dataplane", DATAPLANES)
def test_both_families_lose_masquerading(host, dataplane):
    cidrs = "10.244.0.0/16", "fd00:244::/48"
    lost = losses(host, calico_masq, {"pools": pools(*cidrs)}, {"pools": pools(*cidrs, masquerade=False)},
                  dataplane=dataplane)
    assert sorted((change["family"], *change["entries"]) for change in lost) == [("ipv4", cidrs[0]), ("ipv6", cidrs[1])]


@pytest.mark.parametrize(("cidr", "covered"), [("192.0.0.0/16", ["192.0.2.0/24"]), ("10.245.0.0/16", []),
                                               ("192.0.2.128/25", ["192.0.2.128/25"])])
def test_a_new_pool_is_a_loss_if_it_covers_the_network_of_the_node(host, cidr, covered):
    lost = losses(host, calico_masq, {"pools": [POOL]}, {"pools": [POOL, *pools(cidr)]}, families=["ipv4"])
    assert [(change["covered_hosts"], change["entries"]) for change in lost] == [(hosts, [cidr]) for hosts in covered]


@pytest.mark.parametrize(("cidr", "has_node"), [("192.0.0.0/16", True), ("10.245.0.0/16", False)])
def test_a_foreign_source_is_a_loss_for_the_node_if_a_pool_covers_its_network(host, cidr, has_node):
    host.add_interface("tunnel", ["10.245.1.1/32"])
    before = {"pools": pools(cidr)}
    lost = losses(host, calico_masq, before, {**before, "nat_outgoing_address": "198.18.0.1"}, families=["ipv4"])
    assert [("this node" in change["failing_clients"], "and this node to" in change["subject"])
            for change in lost] == [(has_node, has_node)]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_one_more_floating_ip_among_many_is_compared(host, dataplane):
    mappings = [{"external": f"198.18.{number // 250}.{number % 250 + 1}",
                 "internal": f"10.244.{number // 250}.{number % 250 + 1}"} for number in range(1001)]
    assert not losses(host, floating_ip, {"mappings": mappings[1:]}, {"mappings": mappings}, dataplane=dataplane,
                      families=["ipv4"])


def test_an_option_that_nobody_has_set_does_not_change(host, tmp_path):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(cluster(["10.244.1.5"])))
    options = {"module": floating_ip, "remember": True, "state_dir": str(tmp_path / "state"), "families": ["ipv4"],
               "node_name": "node1"}
    assert not host.module(**options, cluster=[str(path)], remote_src=True).get("failed")
    planned = host.module(check=True, **options, mappings=[{"external": FLOATING, "internal": "10.244.1.10"}])
    assert planned["changed"]
    assert "option_changes" not in planned


@pytest.mark.parametrize("dataplane", ["nftables", pytest.param("iptables", marks=pytest.mark.slow)])
def test_a_floating_ip_is_no_frontend_of_a_node_port(host, dataplane):
    usual = {"families": ["ipv4"], "state_dir": "/nonexistent/plan"}
    calico = {**usual, "dataplane": dataplane}
    shop = service("shop", clusterIP="10.96.0.50", type="NodePort",
                   ports=[{"name": "http", "port": 80, "nodePort": 30080}])

    def proxy(*endpoints):
        return {**usual, "mode": dataplane, "node_name": "node1", "nodeport_addresses": ["0.0.0.0/0"],
                "services": [shop], "endpoint_slices": [endpoint_slice(*endpoints, service_name="shop")]}

    for module, options in ((kube_nat_chains, proxy()), (service_loop_block, {**calico, "cidrs": ["10.96.0.0/12"]}), (
            floating_ip, {**calico, "mappings": [{"external": FLOATING, "internal": "10.245.1.10"}]})):
        assert not host.module(module=module, **options).get("failed")
    runs = [{"module": "kube_nat_chains", "options": proxy("10.244.3.10")},
            {"module": "service_loop_block", "options": {**calico, "cidrs": ["10.96.0.0/12", "10.245.0.0/16"]}}]
    changes = host.run_module(plan_commands, {"runs": runs}, True)["traffic"]["changes"]
    assert {(change["service"], change["loss"]) for change in changes if FLOATING in change["destination"]} == {
        ("", True)}


def with_shop(port):
    objects = cluster(["10.244.1.5"], services=3, nodes=NAMES)
    shop = service("shop", clusterIP="10.96.0.50", type="LoadBalancer",
                   ports=[{"name": "http", "port": port, "nodePort": 30080}])
    objects["items"] += [{**shop, "status": {"loadBalancer": {"ingress": [{"ip": "198.51.100.130"}]}}},
                         endpoint_slice("10.244.3.10", name="shop", service_name="shop"),
                         service("kubernetes", clusterIP="10.96.1.1"),
                         endpoint_slice("192.0.2.2", name="kubernetes", service_name="kubernetes")]
    return objects


@pytest.fixture
def window(tmp_path):
    with ExitStack() as stack:
        yield Window(stack, tmp_path, "iptables")


@pytest.mark.slow
def test_a_window_with_six_edits_has_short_lines(window):
    for host in window.fleet.nodes.values():
        host.ip("route", "add", "default", "via", "192.0.2.1")
        host.forward()
    usual = {"kube_nat_detect_local": {"cidrs": ["10.244.0.0/14"]}, "nodenet_serial": "100%"}
    window.fleet.write("cluster.json", with_shop(80))
    window.set(["node1"], **usual, calico_nat_masq_pools=[POOL, *pools("10.245.0.0/16", "10.246.0.0/16")],
               calico_nat_service_loop_block_cidrs=["10.96.0.0/12", "198.51.100.128/25"])
    window.fleet.playbook("apply").ok()
    window.fleet.write("cluster.json", with_shop(8000))
    edited = [POOL, *pools("10.245.0.0/16", masquerade=False), *pools("10.247.0.0/16")]
    lines = window.plan(["node2"], **usual, calico_nat_service_loop_block_cidrs=["10.96.0.0/12"],
                        calico_nat_masq_pools=edited)
    lost = "its pods lose the outside, unless that has a route to them"
    unanswered = ("default/kubernetes 10.96.1.1:80: pods reach an endpoint outside without masquerading, and get no "
                  "replies")
    assert sorted(lines, key=lambda line: (not line[1], line[0])) == [
        ("Service default/shop: ports 80 → 8000 on node[1-3]; 10.96.0.50:80, 198.51.100.130:80: removed; clients fail",
         True),
        *((f"pool {edit} node[1-3]; {effect}", True)
          for edit in ("10.245.0.0/16: masqueraded → not masqueraded on", "10.246.0.0/16 is removed from")
          for effect in (unanswered, lost)),
        ("blocked range 198.51.100.128/25 is removed from node[1-3]", False),
        (f"floating IP {FLOATING}: node1 → node2, pod 10.244.2.10. "
         "nothing on the nodes routes it to node2. Check that the "
         "network does", False),
        (f"floating IP {FLOATING}: without effect on node2. the node has no pod at the address that it leads to",
         False),
        ("pool 10.247.0.0/16 is added: masqueraded on node[1-3]; its addresses no longer count as the outside",
         False)]


@pytest.mark.slow
def test_losses_are_refused_for_the_whole_fleet_before_the_first_node_changes(window):
    fleet, before = window.fleet, window.fleet.saves()
    window.set([], node_refuse=["losses"])
    fleet.playbook("plan").failed(f"Losses are refused: floating IP {FLOATING} (red in the summary)")
    assert junit_outcomes((fleet.folder / ".nodenet/plan.xml").read_bytes()) == {
        "node1": "failure", "node2": "passed", "node3": "passed"}
    fleet.playbook("apply").failed(f"Losses are refused: floating IP {FLOATING}", "1 refused")
    assert fleet.saves() == before
    # The check before the batch accepts the same names, whichever variable refuses.
    window.set([], kube_nat_refuse=["losses"], nodenet_serial="100%")
    fleet.playbook("plan").failed(f"accept it with: -e nodenet_accept={FLOATING}")
    run = fleet.playbook("apply", "-e", f"nodenet_accept={FLOATING},shop/typo", nodenet_plan=".nodenet/plan.json").ok()
    assert f"LOSS (accepted) - floating IP {FLOATING}" in run.text and "'shop/typo' is accepted, but" in run.text
