# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which packets the conditions of a rule match."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import CurrentSet, Table
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.assumptions import Assumption
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import interface_names, single
from support.packets.kernel_trace import Packet
from support.packets.predicted import packets_of

YES, NO, ASSUMED = {"DROP"}, {"ACCEPT"}, {"DROP", "ACCEPT"}

_SETS = {
    "hosts": CurrentSet("hash:ip", "inet", 9, frozenset({"203.0.113.5", "203.0.113.6"})),
    "networks": CurrentSet("hash:net", "inet", 9, frozenset({"203.0.113.0/24"})),
    "services": CurrentSet("hash:ip,port", "inet", 9, frozenset({"10.244.1.5,tcp:80", "10.244.1.6,udp:53"})),
    "clients": CurrentSet("hash:net,port", "inet", 9, frozenset({"203.0.113.0/24,tcp:80"})),
    "pairs": CurrentSet("hash:net,net", "inet", 9, frozenset({"203.0.113.0/24,10.0.0.0/8"})),
    "ports": CurrentSet("bitmap:port", "", 0, frozenset({"80", "443"})),
    "empty": CurrentSet("hash:net", "inet", 9, frozenset()),
    "sets": CurrentSet("list:set", "", 0, frozenset({"hosts"})),
    "icmp": CurrentSet("hash:ip,port", "inet", 9, frozenset({"10.244.1.5,icmp:8/0"})),
    "broken": CurrentSet("", "", 0, frozenset(), unreadable="not supported"),
}
_TCP = Packet("203.0.113.5", "10.244.1.5", "tcp", (40000, 80), "eth0")
_UDP = Packet("203.0.113.5", "10.244.1.5", "udp", (40000, 53), "eth0")
_PING = Packet("203.0.113.5", "10.244.1.5", "icmp", (8, 0), "eth0")
_SIX = Packet("2001:db8:9::5", "fd00::5", "tcp", (40000, 80), "eth0")


def verdicts(rule: str, packets: Packets, chain: str = "FORWARD", table: str = "filter", before: str = "") -> set[str]:
    """Return what happens to packets if a chain drops those that match."""
    family = "ipv6" if packets.source[-1] > 1 << 32 else "ipv4"
    addresses = Addresses.of(family, {"eth0": ["192.0.2.11"], "eth1": ["198.51.100.11"]}, ["192.0.2.255"])
    rules = [*([before] if before else []), f"{rule} -j DROP"]
    return {end.verdict for end in trace(RuleSet(family, {table: Table({chain: rules}, {})}, addresses, _SETS.get),
                                         packets)}


@pytest.mark.parametrize(("rule", "packet", "expected"), [
    ("", _TCP, YES),
    ("-s 203.0.113.0/24", _TCP, YES),
    ("! -s 203.0.113.0/24", _TCP, NO),
    ("-d 10.244.1.5/32", _TCP, YES),
    ("-d 10.244.1.6/32", _TCP, NO),
    ("-s 2001:db8:9::/64", _SIX, YES),
    ("-d 2001:db8:9::/64", _SIX, NO),
    ("-p tcp", _TCP, YES),
    ("! -p tcp", _TCP, NO),
    ("-p 6", _TCP, YES),
    ("-p ospf", _TCP, NO),
    ("-i eth0", _TCP, YES),
    ("-i eth+", _TCP, YES),
    ("-i eth", _TCP, NO),
    ("! -i lo", _TCP, YES),
    ("-o eth1", _TCP, YES),
    ("-o cali+", _TCP, NO),
    ("-f", _TCP, NO),
    ("! -f", _TCP, YES),
    ("-m comment --comment \"-p udp\"", _TCP, YES),
    ("-p tcp -m tcp --dport 80", _TCP, YES),
    ("-p tcp -m tcp --dport 81:90", _TCP, NO),
    ("-p tcp -m tcp ! --dport 81:90", _TCP, YES),
    ("-p tcp -m tcp --sport 1024:", _TCP, YES),
    ("-p tcp -m tcp --sport :1024", _TCP, NO),
    ("-p udp -m udp --dport 53", _TCP, NO),
    ("-p tcp -m multiport --dports 22,80:90", _TCP, YES),
    ("-p tcp -m multiport ! --dports 22,80:90", _TCP, NO),
    ("-p tcp -m multiport --sports 22,80", _TCP, NO),
    ("-p tcp -m multiport --ports 22,80", _TCP, YES),
    ("-p tcp -m multiport --ports 40000", _TCP, YES),
    ("-p tcp -m multiport ! --ports 22,443", _TCP, YES),
    ("-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN", _TCP, YES),
    ("-p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN", _TCP, NO),
    ("-p tcp -m tcp --tcp-flags ALL NONE", _TCP, NO),
    ("-p tcp -m tcp --tcp-flags SYN,RST SYN", _TCP, YES),
    ("-p tcp -m tcp --tcp-option 8", _TCP, ASSUMED),
    ("-p icmp -m icmp --icmp-type 8", _PING, YES),
    ("-p icmp -m icmp --icmp-type 8/0", _PING, YES),
    ("-p icmp -m icmp --icmp-type 8/1", _PING, NO),
    ("-p icmp -m icmp ! --icmp-type 3", _PING, YES),
    ("-p icmp -m icmp --icmp-type any", _PING, YES),
    ("-p icmp -m icmp --icmp-type 8", _TCP, NO),
    ("-m conntrack --ctstate NEW,RELATED", _TCP, YES),
    ("-m conntrack ! --ctstate NEW", _TCP, NO),
    ("-m conntrack --ctstate INVALID,UNTRACKED", _TCP, NO),
    ("-m conntrack --ctstate DNAT", _TCP, NO),
    ("-m state --state NEW", _TCP, YES),
    ("-m conntrack --ctorigdst 10.244.0.0/16", _TCP, YES),
    ("-m conntrack ! --ctorigdst 10.244.0.0/16", _TCP, NO),
    ("-m conntrack --ctorigdstport 80 --ctproto 6", _TCP, YES),
    ("-m conntrack --ctorigdstport 81", _TCP, NO),
    ("-m conntrack --ctdir ORIGINAL", _TCP, YES),
    ("-m mark --mark 0x0/0x1", _TCP, YES),
    ("-m mark --mark 0x1", _TCP, NO),
    ("-m connmark ! --mark 0x1", _TCP, YES),
    ("-m addrtype --dst-type LOCAL", _TCP, NO),
    ("-m addrtype --src-type UNICAST", _TCP, YES),
    ("-m addrtype --src-type LOCAL,UNICAST", _TCP, YES),
    ("-m addrtype --src-type LOCAL,UNICAST", _SIX, NO),
    ("-m addrtype ! --src-type LOCAL ! --dst-type LOCAL", _TCP, YES),
    ("-m addrtype --dst-type PROHIBIT", _TCP, ASSUMED),
    ("-m addrtype --dst-type ANYCAST", _SIX, ASSUMED),
    ("-m iprange --src-range 203.0.113.1-203.0.113.9", _TCP, YES),
    ("-m iprange ! --src-range 203.0.113.1-203.0.113.9", _TCP, NO),
    ("-m iprange --dst-range 203.0.113.1-203.0.113.9", _TCP, NO),
    ("-m set --match-set hosts src", _TCP, YES),
    ("-m set --match-set hosts src,dst", _TCP, YES),
    ("-m set --match-set hosts dst", _TCP, NO),
    ("-m set ! --match-set networks src", _TCP, NO),
    ("-m set --match-set empty src", _TCP, NO),
    ("-m set --match-set services dst,dst", _TCP, YES),
    ("-m set --match-set services dst,dst", _UDP, NO),
    ("-m set ! --match-set services dst,dst", _UDP, YES),
    ("-m set --match-set clients src,dst", _TCP, YES),
    ("-m set --match-set clients src,src", _TCP, NO),
    ("-m set --match-set pairs src,dst", _TCP, YES),
    ("-m set --match-set pairs dst,src", _TCP, NO),
    ("-m set --match-set ports dst", _TCP, YES),
    ("-m set --match-set ports dst", _PING, NO),
    ("-m set --match-set sets src", _TCP, YES),
    ("-m set --match-set icmp dst,dst", _TCP, ASSUMED),
    ("-m set --match-set missing src", _TCP, ASSUMED),
    ("-m set --match-set broken src", _TCP, ASSUMED),
    ("-m set --match-set hosts src --packets-gt 5", _TCP, ASSUMED),
    ("-m pkttype --pkt-type unicast", _TCP, YES),
    ("-m pkttype --pkt-type multicast", _TCP, NO),
    ("-m rpfilter --validmark --invert", _TCP, NO),
    ("-m rpfilter --loose", _TCP, YES),
    ("-m recent --rcheck --name A", _TCP, NO),
    ("-m recent --set --name A", _TCP, YES),
    ("-m statistic --mode random --probability 1.0", _TCP, YES),
    ("-m statistic --mode random --probability 0.0", _TCP, NO),
    ("-m statistic --mode random --probability 0.5", _TCP, ASSUMED),
    ("-m owner --uid-owner 0", _TCP, ASSUMED),
    ("-m limit --limit 5/min --limit-burst 7", _TCP, ASSUMED),
    ("-m socket", _TCP, ASSUMED),
])
def test_forwarded_packets(rule: str, packet: Packet, expected: set[str]) -> None:
    assert verdicts(rule, packets_of(packet)) == expected


@pytest.mark.parametrize(("rule", "destination", "expected"), [
    ("-m addrtype --dst-type LOCAL", "192.0.2.11", YES),
    ("-m addrtype --dst-type LOCAL", "127.0.0.9", YES),
    ("-m addrtype --dst-type LOCAL --limit-iface-in", "192.0.2.11", YES),
    ("-m addrtype --dst-type LOCAL --limit-iface-in", "198.51.100.11", NO),
    ("-m addrtype ! --dst-type LOCAL --limit-iface-in", "198.51.100.11", YES),
    ("-m addrtype --dst-type UNICAST --limit-iface-in", "198.51.100.11", YES),
    ("-m addrtype --dst-type BROADCAST", "192.0.2.255", YES),
    ("-m addrtype --dst-type BROADCAST", "255.255.255.255", YES),
    ("-m addrtype --dst-type MULTICAST", "224.0.0.1", YES),
    ("-m addrtype --dst-type UNICAST", "224.0.0.1", NO),
    ("-m pkttype --pkt-type broadcast", "192.0.2.255", YES),
    ("-m pkttype --pkt-type multicast", "224.0.0.1", YES),
    ("-m pkttype --pkt-type unicast", "224.0.0.1", NO),
])
def test_received_packets(rule: str, destination: str, expected: set[str]) -> None:
    assert verdicts(rule, packets_of(_TCP._replace(destination=destination)), "INPUT") == expected


@pytest.mark.parametrize(("rule", "state", "expected"), [
    ("-m conntrack --ctstate RELATED,ESTABLISHED", "ESTABLISHED", YES),
    ("-m conntrack --ctstate INVALID", "INVALID", YES),
    ("-m conntrack --ctstate NEW --ctorigdstport 80", "INVALID", NO),
    ("-m conntrack --ctstate INVALID --ctorigdstport 81", "INVALID", YES),
    ("-m conntrack --ctorigdstport 80", "INVALID", NO),
    ("-m connmark ! --mark 0x1", "UNTRACKED", NO),
    ("-m connmark ! --mark 0x1", "ESTABLISHED", ASSUMED),
    ("-m conntrack --ctstate DNAT", "ESTABLISHED", ASSUMED),
    ("-m conntrack --ctstate ESTABLISHED,DNAT", "ESTABLISHED", YES),
    ("-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN", "ESTABLISHED", NO),
    ("-p tcp -m tcp --tcp-flags FIN FIN", "ESTABLISHED", ASSUMED),
    ("-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN", "INVALID", ASSUMED),
])
def test_other_states(rule: str, state: str, expected: set[str]) -> None:
    assert verdicts(rule, packets_of(_TCP, state)) == expected


@pytest.mark.parametrize(("before", "rule", "expected"), [
    ("-m recent --set --name A", "-m recent --rcheck --name A", YES),
    ("-m recent --set --name A", "-m recent ! --rcheck --name A", NO),
    ("-m recent --set --name A", "-m recent --rcheck --name B", NO),
    ("-m recent --set --name A", "-m recent --rcheck --name A --rdest", NO),
    ("-m recent --set --name A", "-m recent --update --seconds 60 --hitcount 4 --name A", NO),
    ("-m limit --limit 5/min", "-m limit --limit 5/min", ASSUMED),
])
def test_conditions_on_earlier_rules(before: str, rule: str, expected: set[str]) -> None:
    assert verdicts(rule, packets_of(_TCP), before=before) == expected


def test_before_connection_tracking_all_packets_are_invalid() -> None:
    for rule, expected in (("--ctstate INVALID", YES), ("--ctstate NEW", NO), ("--ctorigdstport 80", NO)):
        assert verdicts(f"-m conntrack {rule}", packets_of(_TCP), "PREROUTING", "raw") == expected
    assert verdicts("-m conntrack --ctstate UNTRACKED", packets_of(_TCP), "PREROUTING", "raw", "-j NOTRACK") == YES
    assert verdicts("-p tcp -m tcp --tcp-flags SYN SYN", packets_of(_TCP), "PREROUTING", "raw") == YES


def test_sets_of_packets_are_split() -> None:
    """A condition splits a set only if the result is two sets. Otherwise, both answers are possible."""
    everywhere = packets_of(_TCP)._replace(destination=(0, 1 << 32))
    rule = "-m set --match-set services dst,dst"
    assert verdicts(f"-d 10.244.1.5/32 {rule}", everywhere) == {"DROP", "ACCEPT"}
    assert verdicts(f"! -d 10.244.1.5/32 {rule}", everywhere) == NO
    tables = {"filter": Table({"FORWARD": [f"{rule} -j DROP"]}, {})}
    rules = RuleSet("ipv4", tables, Addresses.of("ipv4", {}), _SETS.get)
    dropped = [end.branch for end in trace(rules, everywhere) if end.verdict == "DROP"]
    assert [(one.packets.destination, one.assumptions) for one in dropped] == [(single(0x0AF40105), ())]
    any_port = everywhere._replace(destination_port=(0, 1 << 16))
    assert [one.branch.assumptions for one in trace(rules, any_port) if one.verdict == "DROP"] == [
        ((Assumption("--match-set services dst,dst"), True),)]


def test_the_address_type_on_an_unknown_interface_is_assumed() -> None:
    packets = packets_of(_TCP._replace(destination="192.0.2.11"))
    rule = "-m addrtype --dst-type LOCAL --limit-iface-in"
    assert verdicts(rule, packets._replace(in_interface=interface_names("cali+")), "INPUT") == ASSUMED
    assert verdicts(rule, packets._replace(in_interface=interface_names("tun0")), "INPUT") == ASSUMED


def test_local_routes_do_not_replace_the_loopback_network() -> None:
    """The kernel lists only the first address of the route to 127.0.0.0/8."""
    addresses = Addresses.of("ipv4", {"lo": ["127.0.0.0", "127.0.0.1"]})
    assert addresses.by_interface["lo"] == addresses.local == (0x7F000000, 0x80000000)
