# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A UDP flow is deleted when pools, egress entries or ``outgoing`` give it another source, and only then."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, egress_nat, floating_ip
from support.networks.addressed_node import BILLING, ENTRY, FLOATING, MAIL, OWN, PARTNER, ROUTER, addressed_node

POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}]
OTHER_POD = "10.244.1.9"


class Flows:
    """Tracked flows, by name. Each has had a reply."""

    def __init__(self, node):
        self._node, self._names = node, []

    def add(self, name, source, seen_as=None, to=ROUTER, *options):
        self._names.append(name)
        translation = ["--src-nat", seen_as] if seen_as else []
        self._node.exec("conntrack", "-I", "-p", "udp", "-s", source, "-d", to, "--sport", str(len(self._names)),
                        "--dport", "5060", "-t", "300", "-u", "SEEN_REPLY", *translation, *options)

    def left(self):
        listed = "".join(self._node.exec("conntrack", "-L", "-p", "udp", "-f", family) for family in ("ipv4", "ipv6"))
        return {self._names[int(port) - 1] for port in re.findall(r"sport=(\d+) dport=5060", listed)}


@pytest.fixture
def site(nft_agent):
    with addressed_node(nft_agent) as addressed:
        yield addressed


def test_pods_that_gain_an_address_keep_only_the_flows_that_have_it_or_stay_inside(site):
    flows, kept = Flows(site.node), {"other pod"}
    flows.add("other pod", OTHER_POD, OWN)
    for pod, address in ((MAIL, FLOATING), (BILLING, PARTNER)):
        flows.add(f"{pod} masqueraded", pod, OWN)
        flows.add(f"{pod} untranslated", pod)
        for name, arguments in {
                "right": [address], "to a pod": [None, OTHER_POD], "to the node": [None, PARTNER],
                "multicast": [None, "224.0.0.251"], "broadcast": [None, "198.51.100.255"],
                "to a Service": [OWN, "10.96.0.10", "--dst-nat", ROUTER]}.items():
            flows.add(f"{pod} {name}", pod, *arguments)
            kept.add(f"{pod} {name}")
    assert site.run(egress_nat, entries=[ENTRY], check=True)["plan"]["flows"]["removed"] == 2
    site.write_all()
    assert flows.left() == kept


@pytest.mark.slow
def test_only_the_rule_that_comes_first_counts(site):
    site.write_all()
    flows = Flows(site.node)
    for name, pod, address in (("mail", MAIL, FLOATING), ("billing", BILLING, PARTNER), ("other", OTHER_POD, PARTNER)):
        flows.add(name, pod, address)
    site.run(calico_masq, pools=POOLS, nat_outgoing_address=OWN)
    assert flows.left() == {"mail", "billing"}
    site.run(egress_nat, entries=[{"from": POOLS[0]["cidr"], "address": "keep"}])
    assert flows.left() == {"mail"}
    site.run(floating_ip, mappings=[], allow_empty=True)
    assert flows.left() == set()


def test_ipv6_flows_follow_their_entry_and_its_destinations(site):
    site.node.ip("addr", "add", "2001:db8::21/64", "dev", "up0", "nodad")
    site.node.ip("addr", "add", "fd00:244::1/64", "dev", "lo")
    flows = Flows(site.node)
    flows.add("partner", "fd00:244::7", None, "2001:db8:5::10")
    flows.add("elsewhere", "fd00:244::7", None, "2001:db8:6::10")
    site.run(egress_nat, pod_networks=["fd00:244::/56"],
             entries=[{"from": "fd00:244::/64", "to": ["2001:db8:5::/64"], "address": "2001:db8::21"}])
    assert flows.left() == {"elsewhere"}


@pytest.mark.slow
def test_healing_deletes_the_flows_that_began_after_a_flush(site):
    site.write_all()
    site.node.exec("nft", "flush ruleset")
    flows = Flows(site.node)
    for pod, address in ((MAIL, FLOATING), (BILLING, PARTNER)):
        flows.add(address, pod, address)
        flows.add(f"{pod} after the flush", pod, OWN)
    site.agent.ok("heal")
    assert flows.left() == {FLOATING, PARTNER}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])
def test_a_rollback_deletes_the_flows_with_the_addresses_of_its_run(site, dataplane):
    site.run(calico_masq, pools=POOLS, dataplane=dataplane, nat_outgoing_address=OWN)
    site.agent.armed()
    site.agent.kill_timer()
    site.run(calico_masq, pools=POOLS, dataplane=dataplane, nat_outgoing_address=PARTNER, guard="run-1")
    site.write_all(guard="run-1")
    flows = Flows(site.node)
    for pod, address in ((MAIL, FLOATING), (BILLING, PARTNER), (OTHER_POD, PARTNER)):
        flows.add(pod, pod, address)
    flows.add("older", OTHER_POD, OWN)
    assert not site.agent.guard("rolled_back", "run-1").get("failed")
    assert flows.left() == {"older"}


@pytest.mark.slow
def test_flows_stay_if_their_pool_changes_its_dataplane_or_only_loses_its_masquerading(site):
    site.run(calico_masq, pools=POOLS, dataplane="iptables", nat_outgoing_address=PARTNER)
    flows = Flows(site.node)
    flows.add("translated", OTHER_POD, PARTNER)
    site.run(calico_masq, pools=POOLS, dataplane="nftables", nat_outgoing_address=PARTNER)
    assert flows.left() == {"translated"}
    flows.add("masqueraded", OTHER_POD, OWN)
    site.run(calico_masq, pools=POOLS, dataplane="nftables")
    assert flows.left() == {"masqueraded"}
    site.run(calico_masq, state="absent", dataplane="nftables")
    assert flows.left() == {"masqueraded"}


@pytest.mark.slow
@pytest.mark.parametrize("is_replaced", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_run_after_a_flush_deletes_the_flows_of_the_entries_that_it_lacks(site, is_replaced):
    site.write_all()
    site.run(calico_masq, pools=POOLS, nat_outgoing_address=OWN)
    flows = Flows(site.node)
    for name, pod, address in (("outgoing", MAIL, FLOATING), ("egress", BILLING, PARTNER), ("pool", OTHER_POD, OWN)):
        flows.add(name, pod, address)
    flows.add("client", ROUTER, None, FLOATING, "--dst-nat", MAIL)
    flows.add("of the CNI", "10.245.0.9", OWN)
    site.node.exec("nft", "flush ruleset")
    site.run(egress_nat, entries=[{"from": "mail/*", "address": PARTNER, "to": ["203.0.113.1"]}] if is_replaced else [])
    assert flows.left() == {"outgoing", "pool", "client", "of the CNI"}
    site.run(floating_ip, state="absent")
    site.run(calico_masq, state="absent")
    assert flows.left() == {"of the CNI"}
    flows.add("later", OTHER_POD, OWN)
    assert not site.run(calico_masq, state="absent")["changed"]


def test_flows_get_the_nat_address_when_the_jump_moves_above_the_cni(site):
    site.node.exec("nft", "delete table ip cni")
    site.node.iptables("-t", "nat", "-A", "POSTROUTING", "-j", "MASQUERADE")
    site.run(calico_masq, pools=POOLS, nat_outgoing_address=PARTNER, insert_mode="append")
    flows = Flows(site.node)
    flows.add("masqueraded", OTHER_POD, OWN)
    flows.add("right", OTHER_POD, PARTNER)
    site.run(calico_masq, pools=POOLS, nat_outgoing_address=PARTNER, insert_mode="insert")
    assert site.seen_as("billing/api") == PARTNER and flows.left() == {"right"}


@pytest.mark.slow
def test_with_a_filter_only_the_flows_on_its_link_get_the_nat_address(site):
    site.node.add_interface("eth1", ["203.0.113.11/24"])
    site.node.ip("route", "replace", "default", "via", "203.0.113.1")
    flows = Flows(site.node)
    flows.add("on the link", OTHER_POD, OWN)
    flows.add("elsewhere", OTHER_POD, "203.0.113.11", "192.0.2.9")
    site.run(calico_masq, pools=POOLS, nat_outgoing_address=PARTNER, interface_filter="up+")
    assert flows.left() == {"elsewhere"}
