# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Blocked service ranges on a real kernel."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import service_loop_block
from support.drivers.calico import everything, four_ways, prepare, rules
from support.harness.node import Node, Result


def run(one: Node, *cidrs: str, **options: Any) -> Result:
    return four_ways(one, service_loop_block, cidrs=list(cidrs), backend=one.backend, **options)


def blocked(one: Node, family: str = "ipv4") -> list[str]:
    """Return ``RANGE TARGET`` for each rule."""
    words = [rule.split() for rule in rules(one, "filter", "cali-cidr-block", family=family)]
    return [" ".join([rule[3], *rule[rule.index("-j") + 1:]]) for rule in words]


def bgp(cluster: list[str], external: list[str], balancer: list[str], name: str = "default") -> dict[str, Any]:
    return {"apiVersion": "projectcalico.org/v3", "kind": "BGPConfiguration", "metadata": {"name": name},
            "spec": {"serviceClusterIPs": [{"cidr": one} for one in cluster],
                     "serviceExternalIPs": [{"cidr": one} for one in external],
                     "serviceLoadBalancerIPs": [{"cidr": one} for one in balancer]}}


@pytest.mark.slow
def test_f100_overlap_with_a_pool_is_refused_by_default_and_otherwise_a_warning(kube_node: Node) -> None:
    for pools in (["10.1.64.0/18"], [{"cidr": "10.1.64.0/18", "masquerade": True}]):
        run(kube_node, "10.96.0.0/12")
        before = everything(kube_node)
        for check in (True, False):
            refused = kube_node.module(check=check, module=service_loop_block, cidrs=["10.1.0.0/16", "10.96.0.0/12"],
                                       pools=pools, default_refusal={})
            assert refused["failed"]
            assert "10.1.64.0/18" in refused["msg"]
        assert everything(kube_node) == before
        result = run(kube_node, "10.1.0.0/16", pools=pools)
        assert [warning for warning in result["warnings"] if "10.1.0.0/16" in warning and "10.1.64.0/18" in warning]
        assert blocked(kube_node) == ["10.1.0.0/16 DROP"]


@pytest.mark.slow
def test_f100_overlap_with_an_address_of_the_node_is_a_warning(kube_node: Node) -> None:
    for cidr, address in (("192.0.2.0/24", "192.0.2.11"), ("2001:db8::/64", "2001:db8::11")):
        result = run(kube_node, cidr)
        assert [warning for warning in result["warnings"] if cidr in warning and address in warning]


def test_f100_only_forward_leads_to_the_blocked_ranges(kube_node: Node) -> None:
    result = run(kube_node, "10.96.0.0/12", "203.0.113.0/24", pools=["10.244.0.0/16"], default_refusal={})
    assert result["warnings"] == []
    assert rules(kube_node, "filter", "INPUT", "OUTPUT") == []
    assert len(rules(kube_node, "filter", "FORWARD")) == 1
    assert rules(kube_node, "nat") == rules(kube_node, "raw") == rules(kube_node, "mangle") == []


@pytest.mark.slow
def test_f101_single_addresses_may_have_a_prefix_length(kube_node: Node) -> None:
    run(kube_node, "198.51.100.7/32", "198.51.100.8", "2001:db8::7/128", "2001:db8:0::8")
    assert blocked(kube_node) == ["198.51.100.7/32 DROP", "198.51.100.8/32 DROP"]
    assert blocked(kube_node, "ipv6") == ["2001:db8::8/128 DROP", "2001:db8::7/128 DROP"]


def test_f101_f040_reject_uses_the_icmp_error_of_each_family(kube_node: Node) -> None:
    run(kube_node, "198.51.100.7/32", "2001:db8::7/128", action="reject")
    assert blocked(kube_node) == ["198.51.100.7/32 REJECT --reject-with icmp-port-unreachable"]
    assert blocked(kube_node, "ipv6") == ["2001:db8::7/128 REJECT --reject-with icmp6-port-unreachable"]
    result = run(kube_node, "198.51.100.7/32", "2001:db8::7/128")
    assert result["plan"]["rules"] == {"added": 0, "changed": 2, "removed": 0}
    assert blocked(kube_node) == ["198.51.100.7/32 DROP"]


@pytest.mark.slow
def test_action_disabled_empties_the_chain(kube_node: Node) -> None:
    prepare(kube_node, service_loop_block, cidrs=["10.96.0.0/12"])
    run(kube_node, "10.96.0.0/12", action="disabled")
    assert blocked(kube_node) == []
    assert rules(kube_node, "filter", "cali-FORWARD")[0].endswith("-j cali-cidr-block")


@pytest.mark.slow
def test_range_in_two_lists_is_one_rule_and_a_second_copy_no_difference(kube_node: Node) -> None:
    configuration = bgp(["10.96.0.0/12"], ["203.0.113.0/24"], ["203.0.113.0/24"])
    other = bgp(["10.0.0.0/8"], [], [], name="n1")
    result = four_ways(kube_node, service_loop_block, bgp_configuration=[other, configuration],
                       backend=kube_node.backend)
    assert blocked(kube_node) == ["10.96.0.0/12 DROP", "203.0.113.0/24 DROP"]
    assert [warning for warning in result["warnings"] if "n1" in warning]
    kube_node.iptables("-A", "cali-cidr-block", "-d", "203.0.113.0/24", "-m", "comment", "--comment",
                       "cali:AAAAAAAAAAAAAAAA", "-j", "DROP")
    for check in (True, False):
        assert kube_node.module(check=check, module=service_loop_block, bgp_configuration=[configuration])["diff"] == []
    kube_node.iptables("-I", "cali-cidr-block", "-d", "203.0.113.0/24", "-j", "DROP")
    four_ways(kube_node, service_loop_block, bgp_configuration=[configuration])
    assert blocked(kube_node) == ["10.96.0.0/12 DROP", "203.0.113.0/24 DROP"]


@pytest.mark.slow
def test_a_pool_for_load_balancers_may_be_advertised(kube_node: Node) -> None:
    pool = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "balancers"},
            "spec": {"cidr": "203.0.113.128/26", "allowedUses": ["LoadBalancer"]}}
    assert not run(kube_node, "203.0.113.128/26", pools=[pool], default_refusal={}).get("warnings")
