# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Whole connections on a node with routes. The integration test test_trace_faults.py asks the kernel about the same."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import LINK_SYSCTLS, Link, Route
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftChain, NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import Network
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.connection import connect
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.limits import TraceLimitError
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import NEW, Branch, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import interface_names, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import Routing
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges

NODE, OUTSIDE, POD, NEIGHBOUR, SERVICE = "192.0.2.11", "192.0.2.99", "10.244.1.5", "10.244.1.6", "10.96.0.10"
TCP, UDP = 6, 17
WORKS, FAILS, DEPENDS = {True}, {False}, {True, False}


def routing(family="ipv4", forwarding=1, rule=None):
    sysctls = {**dict.fromkeys(LINK_SYSCTLS, 0), "forwarding": forwarding}
    lookup = {"priority": 0, "action": "lookup", "not": False, "others": ()}
    return Routing(Network(
        links={"cni0": Link("bridge", ["10.244.1.1/24", "fd00:1::1/64"], sysctls),
               "eth0": Link("", [f"{NODE}/24", "2001:db8::11/64"], sysctls), "eth1": Link("", [], sysctls),
               **dict.fromkeys(("veth5", "veth6"), Link("veth", [], sysctls, master="cni0"))},
        sysctls={"net.bridge.bridge-nf-call-iptables": "1",
                 **{f"net.ipv4.conf.all.{name}": str(value) for name, value in sysctls.items()}},
        routes={family: [Route(255, f"{NODE}/32", "local", 0, ("eth0",)),
                         Route(255, "10.244.1.1/32", "local", 0, ("cni0",)),
                         Route(254, "0.0.0.0/0", "unicast", 0, ("eth0",)),
                         Route(254, "10.244.1.0/24", "unicast", 0, ("cni0",)),
                         Route(100, "0.0.0.0/0", "unicast", 0, ("eth1",))]},
        rules={family: [{**lookup, **one} for one in ({"table": 255}, rule, {"table": 254}) if one]}), family)


def nft(hook, *rules, family="ip", kind="filter", priority=0):
    declaration = f"type {kind} hook {hook} priority {priority}; policy accept;"
    return {f"{family} {kind}-{hook}": NftTable({}, {"base": NftChain((declaration,), rules)})}


def iptables(table, chain, *rules):
    return {table: Table({chain: rules}, {chain: "ACCEPT"})}


def exchanges(tables, source=POD, destination=SERVICE, protocol=TCP, endpoint=NEIGHBOUR, **options):
    tables = {**nft("prerouting", f"ip daddr {SERVICE} dnat to {endpoint}:8080", kind="nat"), **tables}
    rules = RuleSet("ipv4", tables, Addresses.of("ipv4", {"eth0": [NODE], "cni0": ["10.244.1.1"]}),
                    routing=routing(**options))
    packets = Packets(network_ranges(source), network_ranges(destination), single(protocol), single(40000), single(80),
                      in_interface=interface_names("cni0" if source == POD else "eth0"), state=NEW)
    return connect(rules, Branch(packets), source == NODE)


def answers(*arguments, **options):
    return {one.works for one in exchanges(*arguments, **options)}


@pytest.mark.parametrize(("tables", "to_bridge", "to_outside"), [
    (nft('ingress device "cni0"', "drop", family="netdev"), WORKS, FAILS),
    (nft('ingress device "cni0"', "notrack", family="netdev"), WORKS, WORKS),
    (nft('ingress device "veth5"', "drop", family="netdev"), DEPENDS, DEPENDS),
    (nft('egress device "eth0"', 'iifname "cni0" drop', family="netdev"), WORKS, WORKS),
    (nft("prerouting", "tcp dport 80 drop", family="bridge", priority="filter + 10"), FAILS, FAILS),
    (nft("prerouting", "tcp dport 80 drop", family="bridge", priority=10), WORKS, WORKS),
    (nft("forward", 'iifname "veth*" drop', family="bridge"), FAILS, WORKS),
    (nft("forward", 'iifname "cni0" drop', family="bridge"), WORKS, WORKS),
    (nft("forward", "meta mark 1 drop", family="bridge") | nft("forward", "meta mark set 1"), FAILS, WORKS),
    (nft("postrouting", 'iifname "cni0" drop'), WORKS, FAILS),
    (iptables("filter", "FORWARD", "-m physdev --physdev-is-bridged -j DROP"), FAILS, WORKS),
    (iptables("filter", "FORWARD", f"-m conntrack --ctreplsrc {NEIGHBOUR} -j DROP"), FAILS, WORKS),
    (nft("forward", f"ct reply ip saddr {OUTSIDE} drop"), WORKS, FAILS),
])
def test_from_a_pod_on_a_bridge(tables, to_bridge, to_outside):
    assert (answers(tables), answers(tables, endpoint=OUTSIDE)) == (to_bridge, to_outside)


def test_packets_for_a_neighbour_can_be_translated_away_from_the_bridge():
    (found,) = exchanges(nft("prerouting", f"dnat to {OUTSIDE}", kind="nat"), destination=NEIGHBOUR)
    assert found.request.branch.packets.out_interface == interface_names("eth0")


def test_without_forwarding_only_untranslated_packets_certainly_cross_a_bridge():
    assert (answers({}, forwarding=0), answers({}, destination=NEIGHBOUR, forwarding=0)) == (DEPENDS, WORKS)


@pytest.mark.parametrize(("protocol", "rules"), [
    (UDP, ["ct state established udp dport 8080 drop"]),
    (TCP, ["tcp sport 8080 tcp flags ack / syn,ack drop"]),
    (UDP, ["ct direction reply ct mark 1 drop", "ct direction reply ct mark set 1"]),
])
def test_the_second_packet_of_each_side_must_pass(protocol, rules):
    assert answers(nft("forward", *rules), protocol=protocol) == FAILS


@pytest.mark.parametrize(("protocol", "state"), [(TCP, "invalid"), (UDP, "new")])
def test_state_of_requests_if_replies_are_not_tracked(protocol, state):
    tables = nft("prerouting", "th sport 80 notrack", priority=-300) | nft(
        "forward", f"ct state {state} th dport 80 accept", "tcp flags syn accept", "th dport 80 drop")
    assert answers(tables, destination=OUTSIDE, protocol=protocol) == WORKS


def test_a_pod_reaches_itself_only_with_masquerading():
    assert answers({}, endpoint=POD) == FAILS
    assert answers(nft("postrouting", "masquerade", kind="nat"), endpoint=POD) == WORKS


def test_replies_through_another_interface_depend_on_the_network():
    assert answers({}, OUTSIDE, rule={"iif": "cni0", "table": 100}) == DEPENDS


def test_a_routing_rule_for_a_port_changes_the_source_of_an_unbound_socket():
    found = exchanges({}, NODE, OUTSIDE, rule={"dport": (80, 80), "table": 100})
    assert [one.request.branch.packets.source for one in found] == list(map(network_ranges, (NODE, "10.244.1.1")))


@pytest.mark.parametrize(("family", "kind", "interface", "destination", "expected"), [
    ("ipv4", "local", "eth0", NODE, "10.244.1.1"),
    ("ipv6", "local", "eth0", "2001:db8::11", "2001:db8::11"),
    ("ipv6", "unicast", "eth1", "2001:db8:1::5", "2001:db8::11"),
    ("ipv6", "unicast", "eth1", "fd00:2::5", "fd00:1::1"),
])
def test_address_of_masquerading(family, kind, interface, destination, expected):
    found = routing(family).own_address(Route(0, "", kind, 0, [interface]), network_ranges(destination))
    assert found == network_ranges(expected)


@pytest.mark.parametrize(("table", "expected"), [("security (legacy)", FAILS), ("security", DEPENDS)])
def test_only_the_legacy_backend_has_security_before_nat(table, expected):
    tables = nft("input", "snat to 192.0.2.7", kind="nat") | iptables(table, "INPUT", f"-s {POD}/32 -j DROP")
    assert answers(tables, destination=NODE) == expected


@pytest.mark.parametrize(("rule", "works"), [
    ("ct status != dnat drop", False), ("ct status confirmed tcp flags == syn drop", True),
    ("ct status confirmed drop", False), ("ip frag-off & 8191 != 0 drop", True), ("meta iiftype loopback drop", True),
    ("tcp flags & (syn | ack) < fin drop", True), ("ip ttl 1 udp dport 53 drop", True),
    ("limit rate 1/minute log", True),
])
def test_rules_that_need_no_assumption(rule, works):
    assert [one.works for one in exchanges(nft("forward", rule))] == [works]


@pytest.mark.parametrize("tables", [
    iptables("filter", "FORWARD", "-m rt --rt-type 0 -j DROP", "-d ::ffff:0.0.0.0/96 -p tcp -j DROP"),
    nft("forward", "rt type 0 drop", "ip6 daddr { ::ffff:0.0.0.0/96, 2002::/24 } drop", family="ip6")])
@pytest.mark.parametrize(("destination", "works"), [(0xFFFFC0000201, False), (0xC0000201, True), (0xFD << 120, True)])
def test_ipv6_rules_of_firewalld_and_ufw(tables, destination, works):
    packets = Packets(network_ranges("2001:db8::99"), single(destination), single(TCP), state=NEW)
    found = connect(RuleSet("ipv6", tables, Addresses.of("ipv6", {})), Branch(packets), False)
    assert [one.works for one in found] == [works]


def random_marks(syntax, bits):
    if syntax == "nftables":
        return nft("forward", *(f"numgen random mod 2 0 meta mark set meta mark ^ {bit}" for bit in bits))
    return iptables("mangle", "FORWARD", *(
        f"-m statistic --mode random --probability 0.5 -j MARK --set-xmark {bit:#x}/0x0" for bit in bits))


@pytest.mark.parametrize("syntax", ["iptables", "nftables"])
def test_24_random_rules_with_few_marks_are_answered(syntax):
    found = exchanges(random_marks(syntax, [1, 2, 4] * 8))
    assert {one.works for one in found} == WORKS
    assert sum(one.request.branch.share for one in found) == pytest.approx(1)


@pytest.mark.parametrize("syntax", ["iptables", "nftables"])
def test_24_random_rules_with_different_marks_are_refused(syntax):
    with pytest.raises(TraceLimitError, match="random choices"):
        exchanges(random_marks(syntax, [1 << bit for bit in range(24)]))
