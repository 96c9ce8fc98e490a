# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which packets the rules of nftables match, and what they do. What is not known is not guessed."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import (
    MAP,
    SET,
    NftChain,
    NftSet,
    NftTable,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import End, trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import contains
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from support.packets.kernel_trace import Packet
from support.packets.predicted import packets_of

_CLIENT = Packet("203.0.113.5", "10.96.0.10", "tcp", (40000, 80), "eth0")
_FORWARD = "filter hook forward priority 0"
_SETS = {
    "cluster-ips": NftSet(SET, ("type ipv4_addr",), {"10.96.0.10": "", "10.96.0.11": ""}),
    "service-ips": NftSet(MAP, ("type ipv4_addr . inet_proto . inet_service : verdict",), {
        "10.96.0.10 . tcp . 80": 'comment "default/web:http" : goto chosen', "10.96.0.11 . tcp . 80": ": drop"}),
}


def tables(*rules: str, hook: str = _FORWARD, policy: str = "accept") -> dict[str, NftTable]:
    return {"ip test": NftTable(_SETS, {
        "base": NftChain((f"type {hook}; policy {policy};",), rules),
        "chosen": NftChain((), ("ip saddr 192.0.2.0/24 return", "drop"))})}


def ends(packet: Packet, *rules: str, **options: str) -> list[End]:
    addresses = Addresses.of(IPV4, {"eth0": ["192.0.2.11"]})
    return trace(RuleSet(IPV4, tables(*rules, **options), addresses), packets_of(packet))


def verdicts(rule: str, packet: Packet = _CLIENT) -> set[str]:
    return {end.verdict for end in ends(packet, rule)}


@pytest.mark.parametrize(("rule", "expected"), [
    ("ip saddr 203.0.113.0/24 drop", "DROP"),
    ("ip saddr != 203.0.113.0/24 drop", "ACCEPT"),
    ("ip saddr { 192.0.2.1, 203.0.113.1-203.0.113.9 } drop", "DROP"),
    ("ip saddr != { 192.0.2.1, 198.51.100.0/24 } drop", "DROP"),
    ("ip saddr != { 192.0.2.1, 203.0.113.0/24 } drop", "ACCEPT"),
    ("ip daddr @cluster-ips reject with icmp port-unreachable", "REJECT"),
    ("ip daddr 10.96.0.10 tcp dport 80 ip saddr 203.0.113.5 drop", "DROP"),
    ("ip daddr 10.96.0.10 tcp dport 81 drop", "ACCEPT"),
    ("ip daddr . meta l4proto . th dport vmap @service-ips", "DROP"),
    ('iifname "eth*" drop', "DROP"),
    ('iifname "eth1" drop', "ACCEPT"),
    ("fib daddr type local drop", "ACCEPT"),
    ("ct state new drop", "DROP"),
    ("numgen random mod 1 vmap { 0 : drop }", "DROP"),
])
def test_expressions(rule: str, expected: str) -> None:
    assert verdicts(rule) == {expected}


def test_a_verdict_map_ends_a_chain_only_with_a_verdict() -> None:
    inside, other = _CLIENT._replace(source="192.0.2.7"), _CLIENT._replace(destination="10.96.0.11")
    rules = ("ip daddr . meta l4proto . th dport vmap @service-ips", "ip daddr 10.96.0.10 reject")
    # The return in the chain that the packet goes to also leaves the chain with the map.
    assert [end.verdict for packet in (_CLIENT, inside, other) for end in ends(packet, *rules)] == [
        "DROP", "ACCEPT", "DROP"]


def test_several_statements_of_a_rule() -> None:
    rules = ("meta mark set meta mark | 0x00004000",
             "meta mark & 0x00004000 != 0x00000000 meta mark set meta mark ^ 0x00004000 masquerade fully-random")
    (end,) = ends(_CLIENT, *rules, hook="nat hook postrouting priority 100")
    assert (end.branch.mark, bool(end.branch.new_source)) == (0, True)


def test_a_policy() -> None:
    assert [end.verdict for end in ends(_CLIENT, "ip daddr 10.96.0.11 accept", policy="drop")] == ["DROP"]


@pytest.mark.parametrize(("rule", "expected"), [
    ("ip ttl 3 drop", {"DROP", "ACCEPT"}),
    ("ip ttl 3 tcp dport 81 drop", {"ACCEPT"}),
    ("ip daddr 10.96.0.10 queue to 0", {"UNKNOWN"}),
    ("ip saddr 203.0.113.5 meta mark set 0x1 drop", {"DROP"}),
    ("ip daddr @missing drop", {"UNKNOWN", "ACCEPT"}),
    ("ip saddr 203.0.113.5 ip saddr 203.0.113.6 drop", {"ACCEPT"}),
    ("meta mark set meta mark | 0x00004000 ip saddr 203.0.113.6 drop", {"ACCEPT"}),
    ("numgen random mod 3 vmap { 0 : drop, 1 : accept }", {"DROP", "ACCEPT"}),
])
def test_only_what_is_unknown_stays_open(rule: str, expected: set[str]) -> None:
    assert verdicts(rule) == expected


@pytest.mark.parametrize(("device", "verdict"), [("eth0", "DROP"), ("eth1", "ACCEPT")])
def test_a_chain_of_one_interface(device: str, verdict: str) -> None:
    (end,) = ends(_CLIENT, "drop", hook=f'filter hook ingress device "{device}" priority raw - 5')
    assert end.verdict == verdict


def test_translated_destinations() -> None:
    rule = "meta l4proto tcp dnat ip to numgen random mod 2 map { 0 : 10.244.1.5 . 8080, 1 : 10.244.1.6 . 8080 }"
    found = ends(_CLIENT, rule, hook="nat hook prerouting priority -100")
    for end, address in zip(found, ("10.244.1.5", "10.244.1.6")):
        assert end.branch.packets.destination == network_ranges(address)
        assert contains(end.branch.packets.destination_port, 8080)
        assert end.branch.share == 0.5


def test_a_translation_to_the_own_source_keeps_later_chains_from_masquerading() -> None:
    def chain(priority: int, rule: str) -> NftChain:
        return NftChain((f"type nat hook postrouting priority {priority}; policy accept;",), [rule])

    table = NftTable({}, {"own": chain(99, 'ip saddr 203.0.113.5 snat to ip saddr comment "mail/*"'),
                          "cni": chain(100, "masquerade")})
    rules = RuleSet(IPV4, {"ip test": table}, Addresses.of(IPV4, {"eth0": ["192.0.2.11"]}))
    assert [(end.verdict, bool(end.branch.new_source)) for source in ("203.0.113.5", "203.0.113.6")
            for end in trace(rules, packets_of(_CLIENT._replace(source=source)))] == [
        ("ACCEPT", False), ("ACCEPT", True)]
