# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules in Felix's and in iptables-save's text, and their ids. Most ids here were written by Felix itself."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import read_pools
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    FloatingIPOptions,
    HostIPOptions,
    MasqueradeOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.rule import (
    DESTINATION,
    DROP,
    IN,
    OUT,
    REJECT,
    SOURCE,
    Address,
    Call,
    EndChain,
    Interface,
    Protocol,
    Rule,
    SetMark,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.versions import Mark
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import parse_network
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import split_words
from support.samples.felix_iptables import felix_ids, floating_ips, host_ips, masquerade, syntax

OLD_POOLS = "-m set --match-set cali40masq-ipam-pools src -m set ! --match-set cali40all-ipam-pools dst"
ACCEPTED = '-m comment --comment "Policy explicitly accepted packet." -m mark --mark 0x10000/0x10000 --jump ACCEPT'


@pytest.mark.parametrize(
    ("chain", "texts", "expected"),
    [
        ("FORWARD", ["--jump cali-FORWARD"], ["wUHhoiAYhphO9Mso"]),
        ("INPUT", ["--jump cali-INPUT"], ["Cz_u1IQiXIMmKD4c"]),
        ("OUTPUT", ["--jump cali-OUTPUT"], ["tVnHkvAo15HuiPy0"]),
        ("PREROUTING", ["--jump cali-PREROUTING"], ["6gwbT8clXdHdC1b1"]),
        ("POSTROUTING", ["--jump cali-POSTROUTING"], ["O3lYWMrLQYEMJtB5"]),
        ("POSTROUTING*appends*", ["--jump cali-POSTROUTING"], ["0i8pjzKKPyA34aQD"]),
        (
            "FORWARD*appends*",
            [ACCEPTED, "--jump MARK --set-mark 0x10000/0x10000"],
            ["S93hcgKJrXEqnTfs", "mp77cMpurHhyjLrM"],
        ),
        ("cali-PREROUTING", ["--jump cali-fip-dnat"], ["r6XmIziWUJsdOK6Z"]),
        ("cali-OUTPUT", ["--jump cali-fip-dnat"], ["GBTAv2p5CwevEyJm"]),
        (
            "cali-POSTROUTING",
            ["--jump cali-fip-snat", "--jump cali-nat-outgoing"],
            ["Z-c7XtVd2Bq7s_hA", "nYKhEzDlr11Jccal"],
        ),
        ("cali-nat-outgoing", [f"{OLD_POOLS} --jump MASQUERADE --random-fully"], ["flqWnvo8yq4ULQLa"]),
        ("cali-nat-outgoing", [f"{OLD_POOLS} --jump MASQUERADE"], ["Dw4T8UWPnCLxRJiI"]),
        (
            "FORWARD",
            ["--jump DROP", "--jump ACCEPT", "--goto cali-foobar"],
            ["hecdSCslEjdBPBPo", "plvr29-ZiKUwbzDV", "vKEEfdy_QeXafpRE"],
        ),
        ("FORWARD*appends*", ["--jump RETURN", "--jump DROP"], ["TQaqIrW2HQal-sdp", "EDon0sGIntr1CQga"]),
        (
            "cali-foobar",
            ["--jump ACCEPT", "--jump DROP", "--jump RETURN"],
            ["42h7Q64_2XDzpwKe", "0sUFHicPNNqNyNx8", "yilSOZ62PxMhMnS9"],
        ),
        ("cali-correct", ["--jump ACCEPT"], ["dCKeL4JtUEDC2GQu"]),
    ],
)
def test_ids_equal_those_of_felix(chain: str, texts: list[str], expected: list[str]) -> None:
    assert felix_ids(chain, texts) == expected


@pytest.mark.parametrize(
    ("family", "values", "expected"),
    [
        (IPV4, {}, ["W_qq_N2KSTWyCvrX"]),
        (IPV4, {"random_fully": False}, ["TTPfnvdxBZ0m0GOs"]),
        (IPV4, {"exclusions": "pools_and_hosts"}, ["AlfX5WPCYU7zmGli"]),
        (IPV4, {"interface_filter": "eth+"}, ["l7o-dwt4BvZsDQLh"]),
        (IPV4, {"nat_outgoing_address": "192.168.0.1"}, ["M7jH8CHVg28aMcm-"]),
        (
            IPV4,
            {"nat_port_range": "32768:65535"},
            ["gI9Asi8Jp1_Q1oRx", "xX2u42UeumUatAEK", "jO8UrNhhLxFBYXWs", "PSo3_68ZqceyPIoi", "q1Wys3wIobTQStVS"],
        ),
        (
            IPV4,
            {"nat_outgoing_address": "192.168.0.1", "nat_port_range": "99:100"},
            ["zaQZBPZ0Jfg9Zzhm", "_RGbxMNKyWqWIrr1", "Va_qazqf6zVRC4tw", "v2Hb7gCd51l3vIEq", "9pmvZzPUIGRTdiqq"],
        ),
        (IPV6, {}, ["Y4sh__lNLsPKa_Pw"]),
        (IPV6, {"random_fully": False}, ["MbEf8tx9tC_Firpf"]),
        (IPV4, {"dataplane": "bpf"}, ["A1A6sF9oZceIGH7U"]),
        (IPV4, {"calico_version": "3.30"}, ["flqWnvo8yq4ULQLa"]),
        (IPV4, {"calico_version": "3.30", "random_fully": False}, ["Dw4T8UWPnCLxRJiI"]),
    ],
)
def test_ids_of_masquerade_rules(family: str, values: dict[str, Any], expected: list[str]) -> None:
    pools, _warnings = read_pools(
        [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "2001:db8:1::/64", "masquerade": True}]
    )
    state, _warnings = masquerade.desired_state(pools, MasqueradeOptions(**values), family)
    rules = state.tables["nat"].chains["cali-nat-outgoing"].rules
    assert [split_id(rule)[1] for rule in rules] == expected


@pytest.mark.parametrize(
    ("cidr", "target", "family", "expected"),
    [
        ("10.96.0.0/17", DROP, IPV4, "P39I-iOWKGc9EBjR"),
        ("10.96.0.0/17", REJECT, IPV4, "r0FKi0wcJa_YTQNM"),
        ("fd5f::/119", DROP, IPV6, "8u27XWm-oNgM46vc"),
    ],
)
def test_ids_of_blocked_ranges(cidr: str, target: EndChain, family: str, expected: str) -> None:
    rule = Rule((Address(DESTINATION, cidr, cidr),), target)
    assert felix_ids("cali-cidr-block", [syntax().felix_text(rule)]) == [expected]
    assert parse_network(cidr).family == family


def test_id_of_the_metadata_rule() -> None:
    state, _warnings = floating_ips.desired_state([], FloatingIPOptions(metadata_address="10.0.0.1:1234"), IPV4)
    shared = state.tables["nat"].shared_chains[0]
    assert shared.add_ids([ranked.rule for ranked in shared.rules])[1] == (
        '-d 169.254.169.254/32 -p tcp -m comment --comment "cali:tHOkDa2Fvy8wABlv" -m multiport --dports 80 '
        "-j DNAT --to-destination 10.0.0.1:1234"
    )


def test_ids_of_the_chains_for_ipvs_mode() -> None:
    state, _warnings = host_ips.desired_state([], HostIPOptions(forward_check=True, calico_version="3.29"), IPV4)
    rules = state.tables["filter"].chains["cali-forward-check"].rules
    assert [split_id(rule)[1] for rule in rules] == [
        "Pbldlb4FaULvpdD8",
        "ZD-6UxuUtGW-xtzg",
        "CbPfUajQ2bFVnDq4",
        "jmhU0ODogX-Zfe5g",
    ]
    # Matches that only other chains of Felix have.
    forward = [
        "-m mark ! --mark 0x100000/0xfff00000 --jump cali-from-endpoint-mark",
        syntax().felix_text(Rule((Interface(OUT, "cali", True),), Call("cali-to-wl-dispatch"))),
        "--jump cali-to-hep-forward",
        "--jump MARK --set-mark 0/0xfff00000",
        ACCEPTED,
    ]
    assert felix_ids("cali-forward-endpoint-mark", forward) == [
        "O0SmFDrnm7KggWqW",
        "aFl0WFKRxDqj8oA6",
        "AZKVrO3i_8cLai5f",
        "96HaP1sFtb-NYoYA",
        "VxO6hyNWz62YEtul",
    ]
    assert state.tables["filter"].chains["cali-set-endpoint-mark"].rules[-1].endswith("--set-xmark 0x100000/0xfff00000")


def test_rule_has_a_text_for_felix_and_one_for_iptables_save() -> None:
    rule = Rule((Protocol("tcp", ((80, 80), (443, 443))), Interface(OUT, "eth", True), Interface(IN, "cali", True),
                 Address(DESTINATION, "10.0.0.0/8", "10.0.0.0/8"), Address(SOURCE, "10.0.0.0/8", "10.0.0.0/8")),
                SetMark(Mark(0x200000, 0xFFE00000)), "who?")
    assert syntax().felix_text(rule) == (
        '-m comment --comment "who?" -p tcp -m multiport --destination-ports 80,443 --out-interface eth+ '
        "--in-interface cali+ --destination 10.0.0.0/8 --source 10.0.0.0/8 --jump MARK --set-mark 0x200000/0xffe00000"
    )
    assert [syntax().listed_text(rule)] == [
        '-s 10.0.0.0/8 -d 10.0.0.0/8 -i cali+ -o eth+ -p tcp -m comment --comment "who?" -m multiport --dports 80,443 '
        "-j MARK --set-xmark 0x200000/0xffe00000"
    ]
    [with_id] = syntax().rules("cali-x", [rule])
    assert with_id == syntax().listed_text(rule, felix_ids("cali-x", [syntax().felix_text(rule)])[0])
    assert split_words(with_id)[10:14] == [("-m", False), ("comment", False), ("--comment", False), (
        f"cali:{felix_ids('cali-x', [syntax().felix_text(rule)])[0]}", True)]


@pytest.mark.parametrize(
    ("saved", "bare", "rule_id"),
    [
        ('-m comment --comment "cali:abc_-1" -j X', "-j X", "abc_-1"),
        ("-m comment --comment cali:abc_-1 -j X", "-j X", "abc_-1"),
        ('-o eth0 -p udp -m comment --comment "cali:a" -m udp -j X', "-o eth0 -p udp -m udp -j X", "a"),
        ('-m comment --comment "cali:a"', "", "a"),
        ('-m comment --comment "see cali:a" -j X', '-m comment --comment "see cali:a" -j X', ""),
        ('-m comment --comment "cali:a b" -j X', '-m comment --comment "cali:a b" -j X', ""),
        ("-j X", "-j X", ""),
    ],
)
def test_split_id_finds_only_felix_ids(saved: str, bare: str, rule_id: str) -> None:
    assert split_id(saved) == (bare, rule_id)


def test_join_id_puts_the_id_where_iptables_save_prints_it() -> None:
    assert syntax().join_id("! -s 10.0.0.0/8 -o eth0 -p udp -m udp -j X", "a") == (
        '! -s 10.0.0.0/8 -o eth0 -p udp -m comment --comment "cali:a" -m udp -j X'
    )
    assert syntax().join_id("-j X", "a") == '-m comment --comment "cali:a" -j X'


def test_guess_felix_text() -> None:
    assert syntax().guess_felix_text("-i cali+ -m mark --mark 0x0/0x10000 -g cali-x") == (
        "--in-interface cali+ -m mark --mark 0/0x10000 --goto cali-x"
    )
    assert syntax().guess_felix_text("-j MARK --set-xmark 0x0/0x1a0000") == "--jump MARK --set-mark 0/0x1a0000"
