# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules that block service ranges."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import ServiceLoopOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.objects import (
    read_cidrs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6, Chain
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import parse_network
from support.samples.felix_iptables import felix_ids, service_loops


def chain_of(cidrs: list[str], family: str = IPV4, **values: Any) -> Chain:
    state, _warnings = service_loops.desired_state(read_cidrs(cidrs)[0], ServiceLoopOptions(**values), family)
    return state.tables["filter"].chains["cali-cidr-block"]


def blocked(cidrs: list[str], family: str = IPV4, **values: Any) -> list[str]:
    return [split_id(rule)[0] for rule in chain_of(cidrs, family, **values).rules]


NETWORKS = [parse_network("10.1.64.0/18"), parse_network("2001:db8::/64")]


def test_f100_overlap_with_a_pool_is_a_warning() -> None:
    found, _warnings = read_cidrs(["10.1.0.0/16", "10.2.0.0/16"])
    state, warnings = service_loops.desired_state(found, ServiceLoopOptions(), IPV4, NETWORKS)
    assert warnings == [
        "cidrs: '10.1.0.0/16' overlaps the pool 10.1.64.0/18: packets to its addresses would not be forwarded"
    ]
    assert len(state.tables["filter"].chains["cali-cidr-block"].rules) == 2
    assert service_loops.desired_state(found, ServiceLoopOptions(action="disabled"), IPV4, NETWORKS)[1] == []
    assert service_loops.desired_state(found, ServiceLoopOptions(), IPV6, NETWORKS)[1] == []
    inside, _warnings = read_cidrs(["10.1.64.7"])
    assert len(service_loops.desired_state(inside, ServiceLoopOptions(), IPV4, NETWORKS)[1]) == 1
    beside, _warnings = read_cidrs(["10.1.0.0/18", "10.1.128.0/17"])
    assert service_loops.desired_state(beside, ServiceLoopOptions(), IPV4, NETWORKS)[1] == []


def test_f100_overlap_with_the_node_is_a_warning() -> None:
    found, _warnings = read_cidrs(["192.0.2.0/24"])
    node = [parse_network("192.0.2.10/32")]
    [warning] = service_loops.desired_state(found, ServiceLoopOptions(), IPV4, NETWORKS, node)[1]
    assert "'192.0.2.0/24' overlaps an address of the node 192.0.2.10/32" in warning
    assert service_loops.desired_state(found, ServiceLoopOptions(), IPV6, NETWORKS, node)[1] == []


def test_f100_only_forward_leads_to_the_chain() -> None:
    state, _warnings = service_loops.desired_state([], ServiceLoopOptions(), IPV4)
    [shared] = state.tables["filter"].shared_chains
    assert (shared.name, [jump.parent for jump in shared.jumps]) == ("cali-FORWARD", ["FORWARD"])
    assert list(state.tables) == ["filter"]


def test_the_ebpf_dataplane_needs_no_chain() -> None:
    state, _warnings = service_loops.desired_state(
        read_cidrs(["10.96.0.0/12"])[0], ServiceLoopOptions(dataplane="bpf"), IPV4)
    assert state.tables["filter"].chains == {}
    assert state.tables["filter"].shared_chains[0].rules == ()


def test_f101_single_addresses_are_blocked() -> None:
    cidrs = ["198.51.100.7/32", "2001:db8::7/128", "198.51.100.8", "2001:db8::8"]
    assert blocked(cidrs) == ["-d 198.51.100.7/32 -j DROP", "-d 198.51.100.8/32 -j DROP"]
    assert blocked(cidrs, IPV6) == ["-d 2001:db8::7/128 -j DROP", "-d 2001:db8::8/128 -j DROP"]


def test_f040_f101_reject_rules_have_the_text_of_iptables_save() -> None:
    cidrs = ["198.51.100.7/32", "2001:db8::7/128"]
    assert blocked(cidrs, action="reject") == ["-d 198.51.100.7/32 -j REJECT --reject-with icmp-port-unreachable"]
    assert blocked(cidrs, IPV6, action="reject") == [
        "-d 2001:db8::7/128 -j REJECT --reject-with icmp6-port-unreachable"
    ]
    assert blocked(cidrs, action="disabled") == []


def test_ranges_are_sorted_as_text_without_duplicates() -> None:
    chain = chain_of(["9.0.0.0/8", "10.96.0.0/12", "100.64.0.0/10", "10.96.0.0/12", "10.0.0.1/32", "10.0.0.1"])
    assert [split_id(rule)[0] for rule in chain.rules] == [
        "-d 10.0.0.1/32 -j DROP",
        "-d 10.96.0.0/12 -j DROP",
        "-d 100.64.0.0/10 -j DROP",
        "-d 9.0.0.0/8 -j DROP",
    ]
    # A second copy, which Felix may write, is no difference.
    assert chain.allow_duplicates
    assert chain.ordered


def test_rule_ids_depend_on_the_text_that_felix_has() -> None:
    chain = chain_of(["2001:DB8:0::/48", "10.0.0.1"], IPV6)
    assert split_id(chain.rules[0]) == (
        "-d 2001:db8::/48 -j DROP",
        felix_ids("cali-cidr-block", ["--destination 2001:DB8:0::/48 --jump DROP"])[0],
    )
    bare = chain_of(["10.0.0.1"])
    assert split_id(bare.rules[0])[1] == felix_ids("cali-cidr-block", ["--destination 10.0.0.1 --jump DROP"])[0]
