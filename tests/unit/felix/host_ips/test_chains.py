# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The IP set of the node's addresses, and the chains for IPVS mode."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips.chains import multiport_lists
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import HostIPOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.rule import RETURN, Protocol, Rule
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6
from support.samples.felix_iptables import host_ips, syntax

ADDRESSES = [
    ("127.0.0.0/8", "lo"),
    ("127.0.0.1", "lo"),
    ("192.0.2.10", "eth0"),
    ("192.0.2.10", "eth1"),
    ("10.244.0.0", "tunl0"),
    ("10.96.0.1", "kube-ipvs0"),
    ("169.254.1.1", "cali12345678901"),
    ("172.17.0.1", "docker0"),
    ("::1", "lo"),
    ("fe80::1", "eth0"),
    ("FE80::EEEE:EEEE:EEEE:EEEE", "cali12345678901"),
]


def members(family: str = IPV4, **values: Any) -> set[str]:
    state, _warnings = host_ips.desired_state(ADDRESSES, HostIPOptions(**values), family)
    [only] = state.sets
    assert (only.name, only.type) == (f"cali{family[-1]}0this-host", "hash:ip")
    return set(only.members)


def test_members_are_all_local_addresses_but_those_of_pods_and_services() -> None:
    assert members() == {"127.0.0.0", "127.0.0.1", "192.0.2.10", "10.244.0.0", "172.17.0.1"}
    assert members(IPV6) == {"::1", "fe80::1"}


def test_interfaces_can_be_excluded() -> None:
    everything = members(workload_prefixes=[], exclude_interfaces=[])
    assert everything == {text.partition("/")[0] for text, _interface in ADDRESSES if ":" not in text}
    assert members(workload_prefixes=["eth", "cali"]) == {"127.0.0.0", "127.0.0.1", "10.244.0.0", "172.17.0.1"}
    # A name must match completely, a regular expression may match a part.
    assert members(exclude_interfaces=["kube-ipvs"]) == members(exclude_interfaces=[])
    assert members(exclude_interfaces=["/ipvs/", "/^docker/", "lo"]) == {"192.0.2.10", "10.244.0.0"}
    assert members(exclude_interfaces=["/0$/"]) == {"127.0.0.0", "127.0.0.1", "192.0.2.10"}


def test_empty_set_is_a_warning() -> None:
    state, warnings = host_ips.desired_state([], HostIPOptions(), IPV6)
    assert state.sets[0].members == frozenset()
    assert warnings == ["cali60this-host is empty: no interface of the host has an ipv6 address"]
    assert host_ips.desired_state(ADDRESSES, HostIPOptions(), IPV6)[1] == []


def test_invalid_addresses_are_refused() -> None:
    with pytest.raises(ValueError, match="addresses: 'eth0' on 192.0.2.1 is not an IP address"):
        host_ips.desired_state([("eth0", "192.0.2.1")], HostIPOptions(), IPV4)


@pytest.mark.parametrize(
    ("ranges", "expected"),
    [
        ([], []),
        ([80], ["80"]),
        (["80:80", "30000:32767"], ["80,30000:32767"]),
        (["1:2"] * 8, [",".join(["1:2"] * 7), "1:2"]),
        ([*["1:2"] * 7, 80, "90"], [",".join([*["1:2"] * 7, "80"]), "90"]),
        # The ports keep their order, even if a later one would fill the last slot.
        ([*["1:2"] * 7, "3:4", 80], [",".join(["1:2"] * 7), "3:4,80"]),
        (list(range(1, 17)), [",".join(str(port) for port in range(1, 16)), "16"]),
    ],
)
def test_ports_are_split_into_multiport_matches(ranges: list[int | str], expected: list[str]) -> None:
    assert [syntax().listed_text(Rule((Protocol("tcp", ports),), RETURN)).split()[5]
            for ports in multiport_lists(ranges)] == expected


def forward_check(**values: Any) -> list[str]:
    state, _warnings = host_ips.desired_state([], HostIPOptions(forward_check=True, **values), IPV6)
    return [split_id(rule)[0] for rule in state.tables["filter"].chains["cali-forward-check"].rules]


def test_forward_check_has_two_rules_per_multiport_match() -> None:
    assert len(forward_check(nodeport_ranges=["1:2"] * 8)) == 6
    assert forward_check(nodeport_ranges=[]) == [
        "-m conntrack --ctstate RELATED,ESTABLISHED -j RETURN",
        '-m comment --comment "To kubernetes service" -m set ! --match-set cali60this-host dst '
        "-j cali-set-endpoint-mark",
    ]


def test_without_forward_check_there_is_only_the_set() -> None:
    state, _warnings = host_ips.desired_state(ADDRESSES, HostIPOptions(), IPV4)
    assert state.tables["filter"].chains == {}
    # The chain may be Felix's on a node with IPVS.
    assert not state.tables["filter"].owns("cali-forward-check")
    assert host_ips.absent_state(IPV4).tables["filter"].owns("cali-forward-check")


def test_the_ebpf_dataplane_needs_neither_set_nor_chains() -> None:
    state, warnings = host_ips.desired_state(ADDRESSES, HostIPOptions(dataplane="bpf", forward_check=True), IPV4)
    assert (state.sets, state.tables["filter"].chains, warnings) == ((), {}, [])


def test_each_workload_prefix_has_a_rule() -> None:
    state, _warnings = host_ips.desired_state(
        [], HostIPOptions(forward_check=True, workload_prefixes=["cali", "tap"]), IPV4)
    chain = state.tables["filter"].chains["cali-set-endpoint-mark"]
    assert [split_id(rule)[0] for rule in chain.rules] == [
        '-i cali+ -m comment --comment "Unknown endpoint" -j DROP',
        '-i tap+ -m comment --comment "Unknown endpoint" -j DROP',
        '-m comment --comment "Non-Cali endpoint mark" -j MARK --set-xmark 0x200000/0xffe00000',
    ]
