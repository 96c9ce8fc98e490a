# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules of floating IPs."""

from __future__ import annotations

import itertools
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.chains import aggregate
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.objects import (
    read_mappings,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import FloatingIPOptions
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6, DesiredState
from support.samples.felix_iptables import floating_ips


def mapping(external: Any, internal: Any, **more: Any) -> dict[str, Any]:
    return {"external": external, "internal": internal, **more}


def rules(state: DesiredState, chain: str) -> list[str]:
    return [split_id(rule)[0] for rule in state.tables["nat"].chains[chain].rules]


CONFLICTS = [
    mapping("198.51.100.10", "10.65.0.2", endpoint="web/a"),
    mapping("198.51.100.9", "10.65.0.2", endpoint="web/a"),
    mapping("198.51.100.11", "10.65.0.10", endpoint="web/b"),
    mapping("198.51.100.11", "10.65.0.2", endpoint="web/a"),
]


@pytest.mark.parametrize("order", list(itertools.permutations(range(4))))
def test_f097_lowest_text_wins_in_any_order(order: tuple[int, ...]) -> None:
    found, _warnings = read_mappings([CONFLICTS[index] for index in order])
    state, warnings = floating_ips.desired_state(found, FloatingIPOptions(), IPV4)
    assert rules(state, "cali-fip-dnat") == [
        "-d 198.51.100.10/32 -j DNAT --to-destination 10.65.0.2",
        "-d 198.51.100.11/32 -j DNAT --to-destination 10.65.0.10",
        "-d 198.51.100.9/32 -j DNAT --to-destination 10.65.0.2",
    ]
    assert rules(state, "cali-fip-snat") == [
        "-s 10.65.0.10/32 -d 10.65.0.10/32 -j SNAT --to-source 198.51.100.11 --random-fully",
        "-s 10.65.0.2/32 -d 10.65.0.2/32 -j SNAT --to-source 198.51.100.10 --random-fully",
    ]
    assert warnings == [
        "floating IP 198.51.100.11 is mapped to 10.65.0.10 (web/b), 10.65.0.2 (web/a): it leads to 10.65.0.10, "
        "the lowest text",
        "10.65.0.2 has the floating IPs 198.51.100.10, 198.51.100.9: connections to itself come "
        "from 198.51.100.10, the lowest text",
    ]


def test_f097_pod_without_external_address_has_no_snat_rule() -> None:
    found, _warnings = read_mappings([mapping("192.0.2.1", "10.0.0.2"), mapping("192.0.2.1", "10.0.0.1")])
    assert aggregate(found) == ({"192.0.2.1": "10.0.0.1"}, {"10.0.0.1": "192.0.2.1"})
    same, _warnings = read_mappings([mapping("192.0.2.1", "10.0.0.2")] * 2)
    assert floating_ips.desired_state(same, FloatingIPOptions(), IPV4)[1] == []


def test_f098_rules_and_jumps_of_one_mapping() -> None:
    found, _warnings = read_mappings([mapping("198.51.100.10", "10.65.0.2")])
    state, warnings = floating_ips.desired_state(found, FloatingIPOptions(), IPV4)
    assert rules(state, "cali-fip-dnat") == ["-d 198.51.100.10/32 -j DNAT --to-destination 10.65.0.2"]
    assert rules(state, "cali-fip-snat") == [
        "-s 10.65.0.2/32 -d 10.65.0.2/32 -j SNAT --to-source 198.51.100.10 --random-fully"
    ]
    assert warnings == []
    shared = {one.name: one for one in state.tables["nat"].shared_chains}
    assert {name: [ranked.rule for ranked in one.rules] for name, one in shared.items()} == {
        "cali-PREROUTING": ["-j cali-fip-dnat"],
        "cali-OUTPUT": ["-j cali-fip-dnat"],
        "cali-POSTROUTING": ["-j cali-fip-snat"],
    }
    assert [jump.parent for one in shared.values() for jump in one.jumps] == ["PREROUTING", "OUTPUT", "POSTROUTING"]


def test_f049_ipv6_targets_have_no_brackets() -> None:
    found, _warnings = read_mappings([mapping("2001:DB8:3::2", "2001:db8:2:0::2")])
    state, _warnings = floating_ips.desired_state(found, FloatingIPOptions(), IPV6)
    assert rules(state, "cali-fip-dnat") == ["-d 2001:db8:3::2/128 -j DNAT --to-destination 2001:db8:2::2"]
    assert rules(floating_ips.desired_state(found, FloatingIPOptions(), IPV4)[0], "cali-fip-dnat") == []


def test_chains_exist_without_floating_ips() -> None:
    state, warnings = floating_ips.desired_state([], FloatingIPOptions(), IPV6)
    assert {name: list(chain.rules) for name, chain in state.tables["nat"].chains.items()} == {
        "cali-fip-dnat": [],
        "cali-fip-snat": [],
    }
    assert warnings == []
