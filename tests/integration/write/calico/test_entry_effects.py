# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Entries have their effect beside a CNI and a firewall, or the module says why not. Real packets decide."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.drivers.traced_reviews import review, rules_on, write
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD, NODE_PORT, CniNode, Request
from support.networks.wired_node import run_ip

V4, V6 = ADDRESSES.values()
POD = V4.ranges.address(FIRST_NUMBER)
OWN = "192.0.2.99"
POOLS = [{"cidr": own.pool, "masquerade": True} for own in ADDRESSES.values()]
MAPPINGS = [{"external": own.floating_ip, "internal": own.ranges.address(FIRST_NUMBER)} for own in ADDRESSES.values()]
BACKENDS = ["nft", pytest.param("legacy", marks=pytest.mark.slow)]
RANGES = [next(iter(own.unused)) for own in ADDRESSES.values()]


@pytest.fixture
def site_with(tmp_path):
    with ExitStack() as stack:
        def build(cni, is_started=True, backend="nft"):
            site = CniNode(stack, tmp_path, cni, backend)
            site.write_services()
            if is_started:
                site.cni.start()
            site.add_pod(FIRST_POD, FIRST_NUMBER)
            for own in ADDRESSES.values():
                wait_until(lambda own=own: source(site, own.outside), "the links work", 30)
            return site

        yield build


def run(site, module, **arguments):
    result = site.node.module(module=module, backend=site.node.backend, **arguments)
    assert not result.get("failed"), result["msg"]
    return result


def masquerade(site, **arguments):
    return run(site, calico_masq, **{"pools": POOLS, "nat_outgoing_address": V4.nat, **arguments})


def source(site, address, sender=FIRST_POD, **fields):
    [delivery] = site.send([Request(sender, address, **fields)], 0.5)
    return delivery.source if delivery and delivery.is_answered else None


def states(result):
    return [effect["state"] for effect in result["entry_effects"]]


def warning_in(result):
    [warning] = [text for text in result["warnings"] if "without effect" in text]
    return warning


def targets(site, table, chain):
    return [line.split(" -j ")[1].split()[0] for line in site.node.iptables("-t", table, "-S", chain).splitlines()[1:]]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("backend", BACKENDS)
@pytest.mark.parametrize("cni", ["flannel", "bridge", "kube-router"])
def test_the_server_sees_the_nat_address_beside_a_cni_that_masquerades(site_with, cni, backend):
    site = site_with(cni, backend=backend)
    assert states(masquerade(site, check=True)) == states(masquerade(site)) == ["in_effect", "in_effect"]
    assert source(site, V4.outside) == V4.nat
    # kube-proxy masquerades this connection, and the other node must answer to the node's own address.
    assert source(site, V4.node, port=NODE_PORT) == V4.node
    site.cni.start()
    site.add_pod("second", 11)
    assert not masquerade(site)["changed"]
    assert source(site, V4.outside, "second") == V4.nat


@pytest.mark.guarantee(13)
def test_the_jump_has_the_place_of_felix_if_it_has_its_effect_there(site_with):
    site = site_with("flannel")
    run(site, calico_masq, pools=POOLS)
    assert targets(site, "nat", "POSTROUTING")[-1] == "cali-POSTROUTING"
    site.cni.start()
    assert targets(site, "nat", "POSTROUTING")[-1] == "FLANNEL-POSTRTG"
    assert not run(site, calico_masq, pools=POOLS)["changed"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("cni", "arguments", "words"), [
    ("kindnet", {}, ["kindnet-ipmasq", "(kindnet)", "--masquerading=false", f"instead of {V4.nat}"]),
    ("cilium", {}, ["CILIUM_POST_nat", "enable-ipv4-masquerade"]),
    ("flannel", {"insert_mode": "append"}, ["FLANNEL-POSTRTG", "--ip-masq=false"]),
    ("flannel", {"dataplane": "nftables"}, ["FLANNEL-POSTRTG"]),
    ("flannel", {"pools": [{"cidr": V4.pool, "masquerade": False}]}, ["instead of the pod's", "(flannel)"])])
def test_a_pool_without_effect_names_the_rule_that_wins(site_with, cni, arguments, words):
    site = site_with(cni)
    result = masquerade(site, **arguments)
    assert source(site, V4.outside) == V4.node
    assert states(result)[0] == "without_effect"
    assert all(word in warning_in(result) for word in [f"pool {V4.pool}", *words]), warning_in(result)


@pytest.mark.slow
@pytest.mark.parametrize("is_newer", [True, False])
def test_a_nat_chain_with_the_same_priority_is_a_warning_in_each_order(site_with, is_newer):
    site = site_with("flannel-nft")
    if not is_newer:
        saved = site.node.save("ipv4")
        site.node.exec("nft", "delete table ip nat")
        site.node.load("ipv4", saved)
    assert states(run(site, calico_masq, pools=POOLS)) == ["in_effect", "in_effect"]
    result = masquerade(site)
    assert source(site, V4.outside) == (V4.node if is_newer else V4.nat)
    assert states(result) == ["without_effect", "in_effect"]
    assert all(word in warning_in(result) for word in ("flannel-ipv4 (flannel)", "same priority", "--ip-masq=false"))
    assert not masquerade(site)["changed"]


@pytest.mark.slow
def test_a_nat_chain_with_the_same_priority_can_take_a_floating_ip(site_with):
    site = site_with("flannel-nft")
    assert states(run(site, floating_ip, mappings=MAPPINGS)) == ["in_effect", "in_effect"]
    site.node.exec("nft", "table ip own { chain early { type nat hook prerouting priority -100; "
                          f"ip daddr {V4.floating_ip} dnat to {V4.ranges.address(99)}; }}; }}")
    warning = warning_in(run(site, floating_ip, mappings=MAPPINGS))
    assert source(site, V4.floating_ip, "client") is None
    assert "chain early of table ip own" in warning and "a later priority" in warning, warning


@pytest.mark.slow
@pytest.mark.parametrize(("chain", "advice", "harmful"), [
    ("ANTREA-POSTROUTING", "only if its trafficEncapMode is noEncap", "noSNAT: true for"),
    ("KIND-MASQ-AGENT", "disableDefaultCNI", "--masquerading")])
def test_the_advice_names_no_option_that_stops_the_agent(site_with, chain, advice, harmful):
    site = site_with("flannel", is_started=False)
    site.node.load("ipv4", f"*nat\n:{chain} -\n-A {chain} -s {V4.pool} -j MASQUERADE\n"
                           f"-A POSTROUTING -j {chain}\nCOMMIT\n")
    warning = warning_in(masquerade(site, insert_mode="append"))
    assert advice in warning and harmful not in warning, warning


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("rule", "seen"), [
    (f"-d {V4.outside} -j ACCEPT", POD), (f"-d {V4.outside} -j MASQUERADE", V4.node),
    (f"-s {POD} -j SNAT --to-source {V4.ranges.gateway}", V4.ranges.gateway),
    ("-p udp --dport 8080 -j MASQUERADE", V4.node)])
@pytest.mark.parametrize("is_older", [True, False])
def test_an_exception_of_the_administrator_keeps_its_effect(site_with, rule, seen, is_older):
    site = site_with("flannel", is_started=False)
    if not is_older:
        masquerade(site)
    site.node.iptables("-t", "nat", "-A", "POSTROUTING", *rule.split())
    site.cni.start()
    result = masquerade(site)
    assert source(site, V4.outside) == seen
    assert targets(site, "nat", "POSTROUTING")[-2:] == ["cali-POSTROUTING", "FLANNEL-POSTRTG"]
    if rule.startswith("-d"):
        assert rule.split()[-1] in warning_in(result)
    else:
        assert states(result) == ["in_effect", "in_effect"]
    assert not masquerade(site)["changed"]


@pytest.mark.slow
def test_exceptions_for_single_ports_leave_the_pool_in_effect(site_with):
    site = site_with("flannel", is_started=False)
    site.node.iptables("-t", "raw", "-A", "PREROUTING", "-p", "udp", "--dport", "4789", "-j", "NOTRACK")
    site.node.iptables("-t", "nat", "-A", "POSTROUTING", "-p", "tcp", "--dport", "25", "-j", "ACCEPT")
    site.cni.start()
    result = masquerade(site)
    assert (source(site, V4.outside), states(result)) == (V4.nat, ["in_effect", "in_effect"])
    assert "without effect" not in " ".join(result["warnings"])


def site_chain(site, *exceptions, general="-j MASQUERADE"):
    site.node.ip("addr", "add", f"{OWN}/24", "dev", "eth0")
    site.node.load("ipv4", "\n".join([
        "*mangle", f"-A PREROUTING -s {POD} -j MARK --set-xmark 0x2/0xff", "COMMIT",
        "*nat", ":SITE-NAT -", "-A POSTROUTING -j SITE-NAT", *(f"-A SITE-NAT {rule}" for rule in exceptions),
        f"-A SITE-NAT -s {V4.pool} ! -d {V4.pool} {general}", "COMMIT", ""]))


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("rule", "seen"), [
    (f"-s {POD} -j SNAT --to-source {OWN}", OWN), (f"-m mark --mark 0x2/0xff -j SNAT --to-source {OWN}", OWN),
    (f"-s 10.244.1.0/25 -j SNAT --to-source {OWN}", OWN),
    # No rule sets this mark.
    (f"-m mark --mark 0x7/0xff -j SNAT --to-source {OWN}", V4.node),
    (f"-s {POD} -j ACCEPT", POD), (f"-d {V4.outside} -j ACCEPT", POD)])
def test_the_jump_moves_above_a_chain_with_an_exception_only_if_that_is_accepted(site_with, rule, seen):
    site = site_with("flannel", is_started=False)
    site_chain(site, rule)
    result = masquerade(site)
    assert (source(site, V4.outside), states(result)[0]) == (seen, "without_effect")
    [warning] = [text for text in result["warnings"] if "insert_mode: overrule" in text]
    assert "stays below" in warning and rule.split(" -j ")[1] in warning
    assert not masquerade(site)["changed"]

    assert states(masquerade(site, insert_mode="overrule"))[0] == "in_effect"
    assert source(site, V4.outside) == V4.nat
    # To move it down again would take the NAT address from all pods.
    kept = masquerade(site, insert_mode="insert")
    assert not kept["changed"] and "is above the rule" in " ".join(kept["warnings"])


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("exceptions", "general"), [
    ([], f"-j SNAT --to-source {OWN}"), ([f"-s 10.244.2.25 -j SNAT --to-source {OWN}"], "-j MASQUERADE"),
    ([f"-s {POD} -j SNAT --to-source {V4.nat}"], "-j MASQUERADE"),
    ([f"-p {protocol} --dport 4789 -j RETURN" for protocol in ("tcp", "udp")], "-j MASQUERADE")],
    ids=["one address for all", "pod of another node", "the NAT address", "ports that return"])
def test_the_jump_moves_above_a_chain_whose_rules_lose_nothing(site_with, exceptions, general):
    site = site_with("flannel", is_started=False)
    site_chain(site, *exceptions, general=general)
    result = masquerade(site)
    assert (source(site, V4.outside), states(result)[0]) == (V4.nat, "in_effect")
    assert "insert_mode" not in " ".join(result["warnings"])


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "seen"), [("insert", OWN), ("overrule", V4.nat)])
def test_healing_overrules_an_exception_only_if_the_run_has_accepted_that(site_with, tmp_path, mode, seen):
    site = site_with("flannel", is_started=False)
    site_chain(site, f"-s {POD} -j SNAT --to-source {OWN}")
    agent = Agent(site.node, tmp_path)
    masquerade(site, insert_mode=mode, **agent.options)
    site.node.iptables("-t", "nat", "-F", "POSTROUTING")
    site.node.iptables("-t", "nat", "-A", "POSTROUTING", "-j", "SITE-NAT")
    agent.ok("heal")
    assert "cali-POSTROUTING" in targets(site, "nat", "POSTROUTING")
    assert source(site, V4.outside) == seen


@pytest.mark.slow
def test_the_review_traces_the_jump_where_a_later_module_leaves_it(site_with, tmp_path):
    site = site_with("flannel")
    shared = {"backend": "nft", "state_dir": str(tmp_path / "state")}
    tasks = {"calico_masq": {"pools": POOLS, "nat_outgoing_address": V4.nat, **shared},
             "floating_ip": {"mappings": [], **shared}}
    _look, traced = review(site.node, tasks, tmp_path)
    write(site.node, tasks)
    assert (rules_on(site.node), source(site, V4.outside)) == (traced, V4.nat)


@pytest.mark.slow
def test_the_review_plans_a_module_that_differs_only_after_an_earlier_one(site_with, tmp_path):
    site = site_with("flannel")
    shared = {"backend": "nft", "state_dir": str(tmp_path / "state")}
    tasks = {"calico_masq": {"pools": POOLS, "insert_mode": "append", **shared},
             "floating_ip": {"mappings": MAPPINGS, **shared}}
    write(site.node, tasks)
    tasks["calico_masq"]["nat_outgoing_address"] = V4.nat
    look, traced = review(site.node, tasks, tmp_path)
    assert not look["step_results"]["floating_ip"]["changed"]
    assert write(site.node, tasks)["step_results"]["floating_ip"]["changed"]
    assert (rules_on(site.node), source(site, V4.outside)) == (traced, V4.nat)


@pytest.mark.slow
def test_the_server_sees_the_nat_address_behind_a_firewall_that_admits_only_this_server(site_with):
    site = site_with("bridge")
    site.node.iptables("-P", "FORWARD", "DROP")
    site.node.iptables("-A", "FORWARD", "-d", V4.outside, "-p", "udp", "--dport", "8080", "-j", "ACCEPT")
    assert states(masquerade(site))[0] == "in_effect"
    assert source(site, V4.outside) == V4.nat


@pytest.mark.slow
def test_a_pod_reaches_its_own_floating_ip_beside_the_plugin_bridge(site_with):
    site = site_with("bridge")
    run(site, calico_masq, pools=POOLS)
    assert states(run(site, floating_ip, mappings=MAPPINGS)) == ["in_effect", "in_effect"]
    for own in ADDRESSES.values():
        assert source(site, own.floating_ip) == own.floating_ip
    assert not run(site, calico_masq, pools=POOLS)["changed"]
    assert not run(site, floating_ip, mappings=MAPPINGS)["changed"]


@pytest.mark.slow
@pytest.mark.parametrize("has_pools", [True, False])
def test_a_floating_ip_needs_one_port_that_the_firewall_admits(site_with, has_pools):
    site = site_with("bridge")
    if has_pools:
        run(site, calico_masq, pools=POOLS)
    site.node.load("ipv4", f"*filter\n:FORWARD DROP\n-A FORWARD -s {V4.pool} -j ACCEPT\nCOMMIT\n")
    result = run(site, floating_ip, mappings=MAPPINGS)
    assert source(site, V4.floating_ip, "client") is None
    assert states(result) == ["without_effect", "in_effect"]
    assert "clients outside are dropped by the policy DROP in chain FORWARD" in warning_in(result)

    site.node.iptables("-A", "FORWARD", "-d", POD, "-p", "udp", "--dport", "8080", "-j", "ACCEPT")
    assert source(site, V4.floating_ip, "client") == V4.client
    assert states(run(site, floating_ip, mappings=MAPPINGS)) == ["in_effect", "in_effect"]


@pytest.mark.slow
def test_floating_ips_share_a_trace_only_if_no_rule_tells_them_apart(site_with):
    site = site_with("flannel")
    numbers = range(1, 41)
    run_ip(site.node, [command for number in numbers for command in (
        f"link add pod{number} up type veth peer name in{number}", f"link set in{number} up",
        f"route add 10.244.7.{number} dev pod{number}")])
    for rule in ("-d 10.244.7.17", "-m conntrack --ctorigdst 203.0.113.123", "-o pod31"):
        site.node.iptables("-I", "FORWARD", *rule.split(), "-j", "DROP")
    mappings = [{"external": f"203.0.113.{100 + number}", "internal": f"10.244.7.{number}"}
                for number in (*numbers, 99)]
    result = run(site, floating_ip, mappings=mappings, check=True)
    assert [effect["entry"] for effect in result["entry_effects"] if effect["state"] != "in_effect"] == [
        "203.0.113.117", "203.0.113.123", "203.0.113.131", "203.0.113.199"]


@pytest.mark.slow
@pytest.mark.parametrize("backend", BACKENDS)
def test_the_jump_of_a_blocked_range_moves_only_if_packets_pass(site_with, backend):
    site = site_with("kube-router", is_started=False, backend=backend)
    run(site, service_loop_block, cidrs=RANGES)
    site.node.iptables("-I", "FORWARD", "-s", "172.17.0.0/16", "-d", "172.18.0.0/16", "-j", "ACCEPT")
    assert not run(site, service_loop_block, cidrs=RANGES)["changed"]

    site.cni.start()
    assert source(site, V4.unused[RANGES[0]])
    appended = run(site, service_loop_block, cidrs=RANGES, insert_mode="append")
    assert not appended["changed"]
    assert "KUBE-ROUTER-FORWARD of table filter (kube-router) comes first" in " ".join(appended["warnings"])

    result = run(site, service_loop_block, cidrs=RANGES, insert_mode="insert")
    assert (result["changed"], states(result)) == (True, ["in_effect", "in_effect"])
    assert [source(site, own.unused[network]) for own, network in zip(ADDRESSES.values(), RANGES)] == [None, None]


@pytest.mark.slow
def test_the_place_of_felix_counts_while_the_node_has_no_route_for_the_packets(site_with):
    site = site_with("kube-router", is_started=False)
    run(site, service_loop_block, cidrs=RANGES[:1])
    site.cni.start()
    site.node.ip("route", "del", "default")
    assert run(site, service_loop_block, cidrs=RANGES[:1])["changed"]
    assert targets(site, "filter", "FORWARD")[0] == "cali-FORWARD"


@pytest.mark.slow
def test_the_place_of_felix_counts_if_the_effect_cannot_be_traced(site_with):
    site = site_with("flannel", is_started=False)
    masquerade(site)
    site.cni.start()
    site.node.iptables("-t", "mangle", "-A", "FORWARD", "-j", "NFQUEUE", "--queue-bypass")
    assert states(masquerade(site))[0] == "unknown"
    assert targets(site, "nat", "POSTROUTING")[-1] == "cali-POSTROUTING"
