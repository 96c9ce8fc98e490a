# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Service ranges in options and in BGPConfiguration objects."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.objects import (
    read_bgp_configuration,
    read_cidrs,
)

Object = dict[str, Any]


def bgp(name: str = "default", **lists: list[Any]) -> Object:
    return {
        "apiVersion": "projectcalico.org/v3",
        "kind": "BGPConfiguration",
        "metadata": {"name": name},
        "spec": {key: [{"cidr": cidr} for cidr in cidrs] for key, cidrs in lists.items()},
    }


def test_host_bits_are_dropped_with_a_warning() -> None:
    found, warnings = read_cidrs(["10.96.0.1/12", " 10.0.0.0/8", "010.0.0.0/9", ""])
    assert [one.text for one in found] == ["10.96.0.0/12", "10.0.0.0/8", "10.0.0.0/9"]
    assert warnings == [
        "cidrs[0]: '10.96.0.1/12' has host bits, which are dropped: 10.96.0.0/12",
        "cidrs[2]: '010.0.0.0/9' is read as 10.0.0.0/9: leading zeros are decimal",
    ]


@pytest.mark.parametrize(
    ("value", "words"),
    [
        ("0.0.0.0/0", r"cidrs\[0\]: '0.0.0.0/0' contains all addresses"),
        ("::/0", r"cidrs\[0\]: '::/0' contains all addresses"),
        ("10.0.0.0/33", r"cidrs\[0\]: '10.0.0.0/33' is not a CIDR or an IP address"),
        ("svc", r"cidrs\[0\]: 'svc' is not an IP address"),
        (None, r"cidrs\[0\]: None is not a CIDR or an IP address"),
        ("::ffff:10.0.0.1", r"cidrs\[0\]: '::ffff:10.0.0.1' is an IPv4 address written as IPv6"),
    ],
)
def test_invalid_cidrs_are_refused(value: Any, words: str) -> None:
    with pytest.raises(ObjectError, match=words):
        read_cidrs([value])


def test_ranges_of_a_bgp_configuration() -> None:
    raw = bgp(
        serviceClusterIPs=["10.96.0.0/12", "fd5f::/112"],
        serviceExternalIPs=["203.0.113.0/24", ""],
        serviceLoadBalancerIPs=["198.51.100.0/24"],
    )
    found, warnings = read_bgp_configuration([{"kind": "List", "items": [raw]}])
    assert [one.text for one in found] == ["10.96.0.0/12", "fd5f::/112", "203.0.113.0/24", "198.51.100.0/24"]
    assert warnings == []


def test_a_cluster_needs_no_default_bgp_configuration() -> None:
    assert read_bgp_configuration([bgp("node.node1")], is_optional=True) == ([], [])


def test_only_the_default_bgp_configuration_counts() -> None:
    other = bgp("node.node1", serviceClusterIPs=["10.0.0.0/8"])
    found, warnings = read_bgp_configuration([other, {"kind": "Node"}])
    assert found == []
    assert warnings == [
        "BGPConfiguration node.node1: metadata.name: 'node.node1' is ignored: Calico reads service CIDRs "
        "only from default",
        "bgp_configuration: there is no BGPConfiguration default, so no address is blocked",
    ]
    mine = bgp(serviceClusterIPs=["10.96.0.0/12"])
    assert [one.text for one in read_bgp_configuration([other, mine, mine])[0]] == ["10.96.0.0/12"]


@pytest.mark.parametrize(
    ("raw", "words"),
    [
        (bgp(serviceExternalIPs=["x"]), r"BGPConfiguration default: spec.serviceExternalIPs\[0\].cidr: 'x'"),
        (bgp(serviceExternalIPs=[7]), r"spec.serviceExternalIPs\[0\].cidr: 7 is not a string"),
        ({**bgp(), "spec": {"serviceClusterIPs": "10.0.0.0/8"}}, "spec.serviceClusterIPs: '10.0.0.0/8' is not a list"),
        ({**bgp(), "apiVersion": "v1"}, "BGPConfiguration default: apiVersion: 'v1' is not one of"),
        ({"metadata": {"name": "default"}}, r"bgp_configuration\[0\]: kind: None is not the kind"),
    ],
)
def test_invalid_bgp_configurations_are_refused(raw: Object, words: str) -> None:
    with pytest.raises(ObjectError, match=words):
        read_bgp_configuration([raw])


def test_two_different_default_configurations_are_refused() -> None:
    with pytest.raises(ObjectError, match="BGPConfiguration default: metadata.name: 'default' occurs twice"):
        read_bgp_configuration([bgp(serviceClusterIPs=["10.0.0.0/8"]), bgp()])


def test_one_range_with_host_bits_voids_a_bgp_configuration() -> None:
    blocked, warnings = read_bgp_configuration(
        [bgp(serviceClusterIPs=["10.96.0.0/12"], serviceLoadBalancerIPs=["203.0.113.130/26"])])
    assert (blocked, warnings) == ([], [
        "BGPConfiguration default: spec.serviceLoadBalancerIPs[0].cidr: '203.0.113.130/26' has host bits (its network "
        "is 203.0.113.128/26). Felix ignores the whole BGPConfiguration, so no service range is blocked"])
