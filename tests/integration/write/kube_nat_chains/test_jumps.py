# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""F032: our jumps are inserted at the top of a chain, and are right wherever they stand."""

from __future__ import annotations

import pytest
from support.harness.node import Node
from support.samples.builders import endpoint_slice, service

CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
JUMP = '-A PREROUTING -m comment --comment "kubernetes service portals" -j KUBE-SERVICES'
HOSTPORTS = "-A PREROUTING -m addrtype --dst-type LOCAL -j KUBE-HOSTPORTS"


def prerouting(one: Node) -> list[str]:
    return [line for line in one.save("ipv4").split("*nat")[1].splitlines() if line.startswith("-A PREROUTING")]


def insert(one: Node, chain: str, *match: str, parent: str = "PREROUTING", table: str = "nat") -> None:
    one.load("ipv4", f"*{table}\n:{chain} - [0:0]\nCOMMIT\n")
    one.iptables("-t", table, "-I", parent, *match, "-j", chain)


@pytest.mark.slow
def test_f032_jumps_of_other_programs_above_ours_are_no_difference(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    insert(kube_node, "KUBE-HOSTPORTS", "-m", "addrtype", "--dst-type", "LOCAL")
    insert(kube_node, "DOCKER-USER", parent="FORWARD", table="filter")
    insert(kube_node, "CNI-HOSTPORT-MASQ", "-m", "comment", "--comment", "CNI portfwd requiring masquerade",
           parent="POSTROUTING")
    before = kube_node.saves()
    result = kube_node.four_ways(**CLUSTER)
    assert not result["changed"]
    assert kube_node.saves() == before
    assert prerouting(kube_node) == [HOSTPORTS, JUMP]
    assert result["warnings"] == []
    assert [note.partition(": ")[2] for note in result["notes"]] == [
        f"chain {parent}: foreign rules above our jumps: 1" for parent in ("FORWARD", "PREROUTING", "POSTROUTING")]


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize(("table", "parent", "rule"), [
    ("filter", "INPUT", "-s 203.0.113.0/24 -j DROP"),
    ("filter", "FORWARD", "-j ACCEPT"),
    ("nat", "PREROUTING", "-p tcp -m tcp --dport 80 -j DNAT --to-destination 192.0.2.7:80"),
])
def test_a_foreign_rule_above_ours_that_can_take_traffic_is_reported(kube_node: Node, table: str, parent: str,
                                                                     rule: str) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    kube_node.iptables("-t", table, "-I", parent, *rule.split())
    for check in (True, False):
        result = kube_node.module(check=check, **CLUSTER)
        assert not result["changed"]
        warning, = result["warnings"]
        assert warning.startswith(f"ipv4 {table}: chain {parent}: ")
        assert rule in warning


@pytest.mark.slow
@pytest.mark.both_backends
def test_f032_missing_jumps_are_inserted_above_foreign_rules(kube_node: Node) -> None:
    insert(kube_node, "KUBE-HOSTPORTS", "-m", "addrtype", "--dst-type", "LOCAL")
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    assert prerouting(kube_node) == [JUMP, HOSTPORTS]


@pytest.mark.slow
def test_f032_missing_jumps_are_inserted_below_felix_jumps(kube_node: Node) -> None:
    insert(kube_node, "cali-PREROUTING", "-m", "comment", "--comment", "cali:6gwbT8clXdHdC1b1")
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    assert prerouting(kube_node)[1:] == [JUMP]
    assert kube_node.module(check=True, **CLUSTER)["notes"] == []


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.parametrize("layout", ["1.24", "1.30", "1.36"])
@pytest.mark.slow
def test_the_kubelets_firewall_jump_may_stand_anywhere_among_ours(kube_node: Node, layout: str) -> None:
    kube_node.load("ipv4", "*filter\n:KUBE-FIREWALL - [0:0]\n-A INPUT -j KUBE-FIREWALL\n-A OUTPUT -j KUBE-FIREWALL\n"
                           "-A KUBE-FIREWALL ! -s 127.0.0.0/8 -d 127.0.0.0/8 -m comment --comment "
                           '"block incoming localnet connections" -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT '
                           "-j DROP\nCOMMIT\n")
    kube_node.four_ways(**CLUSTER, layout=layout, backend=kube_node.backend)
    dump = kube_node.save("ipv4")
    assert dump.count("-A INPUT -j KUBE-FIREWALL") == dump.count("-A OUTPUT -j KUBE-FIREWALL") == 1
    kube_node.iptables("-D", "INPUT", "-j", "KUBE-FIREWALL")
    kube_node.iptables("-I", "INPUT", "-j", "KUBE-FIREWALL")
    assert not kube_node.module(check=True, **CLUSTER, layout=layout)["changed"]


@pytest.mark.slow
def test_the_order_of_our_jumps_is_no_difference(kube_node: Node) -> None:
    """kube-proxy inserts a missing jump at the top, so the order depends on what was missing."""
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    jump = ["-m", "conntrack", "--ctstate", "NEW", "-m", "comment", "--comment",
            "kubernetes externally-visible service portals", "-j", "KUBE-EXTERNAL-SERVICES"]
    kube_node.iptables("-D", "FORWARD", *jump)
    kube_node.iptables("-I", "FORWARD", *jump)
    assert not kube_node.four_ways(**CLUSTER)["changed"]


@pytest.mark.slow
def test_a_missing_jump_is_inserted_at_its_position(kube_node: Node) -> None:
    kube_node.four_ways(**CLUSTER, backend=kube_node.backend)
    desired = kube_node.saves()
    kube_node.iptables("-D", "FORWARD", "-m", "comment", "--comment", "kubernetes forwarding rules",
                       "-j", "KUBE-FORWARD")
    kube_node.four_ways(**CLUSTER)
    assert kube_node.saves() == desired
