# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chains in which several managers have rules: ranks, jumps and rule ids."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    CalicoOptions,
    FloatingIPOptions,
    MasqueradeOptions,
    ServiceLoopOptions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    APPEND,
    HEAD,
    IPV4,
    LAST,
    Jump,
)
from support.samples.felix_iptables import floating_ips, host_ips, masquerade, service_loops, syntax

#: What each manager contributes to shared chains.
SHARED = [shared for state in (masquerade.absent_state(IPV4), floating_ips.absent_state(IPV4),
                               service_loops.absent_state(IPV4), host_ips.absent_state(IPV4))
          for table in state.tables.values() for shared in table.shared_chains]


def test_each_rank_belongs_to_one_manager() -> None:
    ranks: dict[str, list[int]] = {}
    for shared in SHARED:
        ranks.setdefault(shared.name, []).extend(shared.own_ranks)
    assert {name: sorted(found) for name, found in ranks.items()} == {
        "cali-POSTROUTING": [-3, -2, -1],
        "cali-PREROUTING": [-2, -1],
        "cali-OUTPUT": [-1],
        "cali-FORWARD": [1],
    }


@pytest.mark.parametrize(
    ("name", "rule", "rank"),
    [
        ("cali-POSTROUTING", '-m comment --comment "cali:x" -j cali-nat-outgoing', -1),
        ("cali-POSTROUTING", "-j cali-nat-outgoing", -1),
        ("cali-POSTROUTING", "-j cali-fip-snat", -2),
        ("cali-POSTROUTING", '-m comment --comment "BPF loopback SNAT" -m mark --mark 0x1/0x1 -j MASQUERADE', -3),
        ("cali-POSTROUTING", "-o tunl0 -j MASQUERADE", None),
        ("cali-POSTROUTING", '-m comment --comment "-j cali-fip-snat" -j ACCEPT', None),
        ("cali-PREROUTING", "-j cali-fip-dnat", -2),
        (
            "cali-PREROUTING",
            '-d 169.254.169.254/32 -p tcp -m comment --comment "cali:x" -m multiport --dports 80 '
            "-j DNAT --to-destination 127.0.0.1:8775",
            -1,
        ),
        ("cali-PREROUTING", "-d 169.254.169.253/32 -p tcp -j DNAT --to-destination 127.0.0.1", None),
        ("cali-OUTPUT", "-j cali-fip-dnat", -1),
        ("cali-FORWARD", "-j cali-cidr-block", 1),
        ("cali-FORWARD", "-j cali-to-hep-forward", None),
    ],
)
def test_every_manager_knows_the_ranks_of_all_rules(name: str, rule: str, rank: int | None) -> None:
    assert {shared.rank_of(rule) for shared in SHARED if shared.name == name} == {rank}


@pytest.mark.parametrize(
    ("name", "options", "position", "rule_id"),
    [
        ("cali-PREROUTING", {}, HEAD, "6gwbT8clXdHdC1b1"),
        ("cali-OUTPUT", {"insert_mode": "append"}, APPEND, "tVnHkvAo15HuiPy0"),
        ("cali-FORWARD", {"insert_mode": "append"}, APPEND, "wUHhoiAYhphO9Mso"),
        ("cali-POSTROUTING", {}, LAST, "0i8pjzKKPyA34aQD"),
        ("cali-POSTROUTING", {"insert_mode": "append"}, LAST, "0i8pjzKKPyA34aQD"),
        ("cali-POSTROUTING", {"calico_version": "3.28"}, LAST, "0i8pjzKKPyA34aQD"),
        ("cali-POSTROUTING", {"calico_version": "3.28.1"}, HEAD, "O3lYWMrLQYEMJtB5"),
        ("cali-POSTROUTING", {"calico_version": "3.27", "insert_mode": "append"}, APPEND, "O3lYWMrLQYEMJtB5"),
    ],
)
def test_jumps_stand_where_felix_puts_them(name: str, options: dict[str, Any], position: str, rule_id: str) -> None:
    jump = syntax(CalicoOptions(**options)).jump_to(name)
    assert jump.parent == name[len("cali-"):]
    assert (jump.position, jump.rule) == (position, f'-m comment --comment "cali:{rule_id}" -j {name}')
    bare = syntax(CalicoOptions(rule_hashes=False, **options)).jump_to(name)
    assert (bare.position, bare.rule) == (position, f"-j {name}")


def test_postrouting_jump_of_bpf_dataplane_follows_the_insert_mode() -> None:
    jump = syntax(MasqueradeOptions(dataplane="bpf")).jump_to("cali-POSTROUTING")
    assert jump == Jump("POSTROUTING", '-m comment --comment "cali:O3lYWMrLQYEMJtB5" -j cali-POSTROUTING', HEAD)
    assert syntax(MasqueradeOptions(dataplane="bpf", insert_mode="append")).jump_to(
        "cali-POSTROUTING").position == APPEND


def test_rule_ids_depend_on_the_loopback_rule_of_the_bpf_dataplane() -> None:
    masquerading, _warnings = masquerade.desired_state([], MasqueradeOptions(dataplane="bpf"), IPV4)
    loopback, outgoing = (ranked.rule for ranked in masquerading.tables["nat"].shared_chains[0].rules)
    mapping, _warnings = floating_ips.desired_state([], FloatingIPOptions(dataplane="bpf"), IPV4)
    assert [one.name for one in mapping.tables["nat"].shared_chains if one.rules] == ["cali-POSTROUTING"]
    # The floating IP manager does not write the loopback rule, and computes the same ids.
    for shared in (masquerading.tables["nat"].shared_chains[0], mapping.tables["nat"].shared_chains[-1]):
        rules = shared.add_ids([loopback, "-j cali-fip-snat", outgoing])
        assert [split_id(rule)[1] for rule in rules] == ["ggLCSZ9_r9uXnHIo", "THrmnLhAi3cxMLBO", "ez7mOi3T8N6rtIlJ"]


#: Felix's rules for a VXLAN tunnel, which none of our managers writes.
TUNNEL = (
    '-o vxlan.calico -p udp -m comment --comment "cali:k5tPXc7Lt1qvBU9K" -m addrtype ! --src-type LOCAL '
    "--limit-iface-out -m addrtype --src-type LOCAL -j MASQUERADE --to-ports 4790-65535 --random-fully",
    '-o vxlan.calico -m comment --comment "cali:ZUy_r64wRDl4JBc4" -m addrtype ! --src-type LOCAL --limit-iface-out '
    "-m addrtype --src-type LOCAL -j MASQUERADE --random-fully",
)


def test_tunnel_rules_of_felix_keep_their_text() -> None:
    for state in (masquerade.desired_state([], MasqueradeOptions(), IPV4)[0],
                  floating_ips.desired_state([], FloatingIPOptions(), IPV4)[0]):
        shared = state.tables["nat"].shared_chains[-1]
        assert [shared.rank_of(rule) for rule in TUNNEL] == [None, None]
        assert shared.add_ids(["-j cali-fip-snat", "-j cali-nat-outgoing", *TUNNEL]) == [
            '-m comment --comment "cali:Z-c7XtVd2Bq7s_hA" -j cali-fip-snat',
            '-m comment --comment "cali:nYKhEzDlr11Jccal" -j cali-nat-outgoing',
            *TUNNEL,
        ]


#: Felix's policy rules, and after them the rule that is ours.
FELIX_FORWARD = """\
-m comment --comment "cali:W_vvds1Nw3n9QE2f" -j MARK --set-xmark 0x0/0x1a0000
-m comment --comment "cali:ZfgmjuiLaA8Pg0kp" -m mark --mark 0x0/0x10000 -j cali-from-hep-forward
-i cali+ -m comment --comment "cali:tAzwBLPaV-j53OOZ" -j cali-from-wl-dispatch
-o cali+ -m comment --comment "cali:4Z0Pf0byo05NFe-P" -j cali-to-wl-dispatch
-m comment --comment "cali:hQ7Oc16wmUtLuneJ" -j cali-to-hep-forward
-m comment --comment "cali:rnKNH2WxGcRQcIlD" -j cali-cidr-block
"""


def test_rule_behind_felix_rules_has_the_id_of_felix() -> None:
    rules = FELIX_FORWARD.splitlines()
    [shared] = service_loops.desired_state([], ServiceLoopOptions(), IPV4)[0].tables["filter"].shared_chains
    assert [shared.rank_of(rule) for rule in rules] == [None] * 5 + [1]
    assert shared.add_ids([*rules[:5], shared.rules[0].rule]) == rules


def test_rules_without_a_valid_id_do_not_change_other_ids() -> None:
    rules = FELIX_FORWARD.splitlines()
    [shared] = service_loops.desired_state([], ServiceLoopOptions(), IPV4)[0].tables["filter"].shared_chains
    alone = shared.add_ids(["-j cali-cidr-block"])
    assert alone != rules[5:]
    changed = rules[0].replace("0x1a0000", "0x1b0000")
    assert shared.add_ids([changed, "-j ACCEPT", "-j cali-cidr-block"]) == [changed, "-j ACCEPT", *alone]


def test_foreign_rules_keep_their_ids_without_rule_hashes() -> None:
    [shared] = masquerade.absent_state(IPV4, MasqueradeOptions(rule_hashes=False)).tables["nat"].shared_chains
    foreign = '-o tunl0 -m comment --comment "cali:abc" -j MASQUERADE'
    ours = '-m comment --comment "cali:Z-c7XtVd2Bq7s_hA" -j cali-fip-snat'
    assert shared.add_ids([ours, foreign]) == ["-j cali-fip-snat", foreign]
    assert shared.jumps[0].rule == "-j cali-POSTROUTING"
