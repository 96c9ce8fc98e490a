# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Masquerading on a real kernel: rules and IP sets for different pools and options."""

from __future__ import annotations

import re
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import MASQ, apply, four_ways, members, prepare, remove_link_local_addresses, rules, sets
from support.harness.node import Node, Result
from support.samples.builders import endpoint_slice, service

MARK = re.compile(r"--(?:set-xmark|mark) (?:0x[0-9a-f]+)/(0x[0-9a-f]+)")


def pool(name: str, cidr: str, nat: bool, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": name},
            "spec": {"cidr": cidr, "natOutgoing": nat, **spec}}


def run(one: Node, *pools: dict[str, Any], **options: Any) -> Result:
    return four_ways(one, calico_masq, pools=list(pools), backend=one.backend, **options)


def outgoing(one: Node, family: str = "ipv4") -> list[str]:
    return rules(one, "nat", "cali-nat-outgoing", family=family)


FOUR = pool("a", "10.0.0.0/16", True)
SIX = pool("six", "2001:db8:1::/64", False)


@pytest.mark.slow
def test_f076_marks_have_masks_without_kube_proxys_bit(kube_node: Node) -> None:
    remove_link_local_addresses(kube_node)
    kube_node.module(services=[service()], endpoint_slices=[endpoint_slice("10.244.1.5")], backend=kube_node.backend)
    apply(kube_node)
    for arguments in ({}, {"dataplane": "bpf"}, {"dataplane": "bpf", "calico_version": "3.22"}):
        four_ways(kube_node, calico_masq, **MASQ, **arguments)
        for dump in kube_node.saves().values():
            masks = [int(mask, 16) for line in dump.splitlines() if line.startswith("-A cali-")
                     for mask in MARK.findall(line)]
            assert masks
            assert all(mask & 0x4000 == 0 and mask != 0xFFFFFFFF for mask in masks), masks
            assert "0xffffffff" not in dump


def test_f092_pools_without_nat_are_excluded_destinations(kube_node: Node) -> None:
    pools = [FOUR, pool("b", "192.0.2.0/24", False, disabled=True), pool("c", "100.64.0.0/10", False),
             pool("lb", "198.51.100.0/24", False, allowedUses=["LoadBalancer"])]
    run(kube_node, *pools)
    assert members(kube_node, "cali40network-ip-pools") == ["10.0.0.0/16", "100.64.0.0/10", "192.0.2.0/24"]
    assert members(kube_node, "cali40masq-ipam-pools") == ["10.0.0.0/16"]
    run(kube_node, *pools, calico_version="3.30")
    assert members(kube_node, "cali40all-ipam-pools") == [
        "10.0.0.0/16", "100.64.0.0/10", "192.0.2.0/24", "198.51.100.0/24"]


@pytest.mark.slow
def test_f092_disabled_pool_with_nat_is_masqueraded(kube_node: Node) -> None:
    run(kube_node, pool("b", "192.0.2.0/24", True, disabled=True))
    assert members(kube_node, "cali40masq-ipam-pools") == ["192.0.2.0/24"]
    assert len(outgoing(kube_node)) == 1


@pytest.mark.slow
def test_f093_each_family_has_one_rule_for_all_its_pools(kube_node: Node) -> None:
    run(kube_node, FOUR, SIX)
    one_pool = outgoing(kube_node)
    assert len(one_pool) == 1
    assert outgoing(kube_node, "ipv6") == []
    assert ":cali-nat-outgoing - [0:0]" in kube_node.save("ipv6")
    assert members(kube_node, "cali60network-ip-pools") == ["2001:db8:1::/64"]
    result = run(kube_node, FOUR, SIX, pool("b", "10.1.0.0/16", True))
    assert [diff["after_header"] for diff in result["diff"]] == ["ipv4 sets"]
    assert outgoing(kube_node) == one_pool
    assert members(kube_node, "cali40masq-ipam-pools") == ["10.0.0.0/16", "10.1.0.0/16"]
    run(kube_node, pool("a", "10.0.0.0/16", False), pool("six", "2001:db8:1::/64", True))
    assert outgoing(kube_node) == []
    assert len(outgoing(kube_node, "ipv6")) == 1
    assert members(kube_node, "cali40masq-ipam-pools") == []
    assert members(kube_node, "cali40network-ip-pools") == ["10.0.0.0/16"]


@pytest.mark.slow
def test_f094_ipv4_source_address_is_not_used_for_ipv6(kube_node: Node) -> None:
    result = run(kube_node, FOUR, pool("six", "2001:db8:1::/64", True), nat_outgoing_address="198.51.100.20")
    assert outgoing(kube_node)[0].endswith(" -j SNAT --to-source 198.51.100.20 --random-fully")
    assert outgoing(kube_node, "ipv6")[0].endswith(" -j MASQUERADE --random-fully")
    assert [warning for warning in result["warnings"] if "nat_outgoing_address" in warning and "IPv6" in warning]


@pytest.mark.slow
def test_f096_interface_filter(kube_node: Node) -> None:
    prepare(kube_node, calico_masq, pools=[FOUR])
    without_filter = outgoing(kube_node)[0]
    # iptables-save does not print a match for all interfaces. Only Felix's id depends on it, which is no difference.
    assert not run(kube_node, FOUR, interface_filter="+")["changed"]
    assert run(kube_node, FOUR, interface_filter="eth+")["changed"]
    assert outgoing(kube_node)[0].startswith("-A cali-nat-outgoing -o eth+ -m comment ")
    assert "cali:l7o-dwt4BvZsDQLh" in outgoing(kube_node)[0]
    run(kube_node, FOUR, interface_filter="a-name-of-15-ch")
    run(kube_node, FOUR, interface_filter="+")
    assert " -o " not in outgoing(kube_node)[0]
    assert outgoing(kube_node)[0].split(" -m set")[1:] == without_filter.split(" -m set")[1:]


@pytest.mark.slow
def test_f096_excluded_hosts_are_in_a_set(kube_node: Node) -> None:
    run(kube_node, FOUR, exclusions="pools_and_hosts", hosts=["192.0.2.11", "2001:db8::11"])
    assert "cali:AlfX5WPCYU7zmGli" in outgoing(kube_node)[0]
    assert members(kube_node, "cali40all-hosts-net") == ["192.0.2.11"]
    assert members(kube_node, "cali60all-hosts-net") == ["2001:db8::11"]
    four_ways(kube_node, calico_masq, state="absent")
    assert sets(kube_node) == []


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("exclusive", [True, False])
@pytest.mark.parametrize(("version", "from_status"), [("3.31", []), ("3.32.1", []), ("3.33", ["192.0.2.12"])])
def test_the_version_decides_about_a_node_without_annotation(kube_node: Node, version, from_status, exclusive) -> None:
    hosts = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
              "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in (1, 2)]
    hosts[0]["metadata"]["annotations"] = {"projectcalico.org/IPv4Address": "192.0.2.1/24"}
    run(kube_node, FOUR, exclusions="pools_and_hosts", hosts=hosts, calico_version=version, exclusive=exclusive)
    assert sorted(members(kube_node, "cali40all-hosts-net")) == ["192.0.2.1", *from_status]


@pytest.mark.slow
def test_allow_empty_accepts_no_pools(kube_node: Node) -> None:
    prepare(kube_node, calico_masq, pools=[FOUR])
    four_ways(kube_node, calico_masq, pools=[], allow_empty=True)
    assert outgoing(kube_node) == []
    assert members(kube_node, "cali40network-ip-pools") == []
