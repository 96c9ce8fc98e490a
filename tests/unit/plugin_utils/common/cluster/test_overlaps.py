# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Detection of overlapping networks."""

from __future__ import annotations

import random
from ipaddress import ip_network
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.overlaps import (
    POOL,
    Range,
    find_overlaps,
    read_ranges,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.selection import title


def pool(name: str, cidr: Any) -> dict[str, Any]:
    return {"kind": "IPPool", "metadata": {"name": name}, "spec": {"cidr": cidr}}


def host(name: str, address: str, *pod_cidrs: str) -> dict[str, Any]:
    return {"kind": "Node", "metadata": {"name": name}, "spec": {"podCIDRs": list(pod_cidrs)},
            "status": {"addresses": [{"type": "Hostname", "address": name},
                                     {"type": "InternalIP", "address": address}]}}


def services(*cidrs: str) -> dict[str, Any]:
    return {"kind": "ServiceCIDR", "metadata": {"name": "kubernetes"}, "spec": {"cidrs": list(cidrs)}}


def found(*items: dict[str, Any]) -> list[str]:
    return find_overlaps(read_ranges(items))


def test_separate_networks_do_not_overlap() -> None:
    assert found(pool("a", "10.244.0.0/16"), pool("b", "10.245.0.0/16"), pool("six", "fd00:10:244::/48"),
                 host("n1", "192.0.2.1", "10.244.1.0/24", "fd00:10:244:1::/64"), host("n2", "192.0.2.2"),
                 services("10.96.0.0/12", "fd00:10:96::/112")) == []


@pytest.mark.parametrize(("items", "expected"), [
    pytest.param([pool("a", "10.0.0.0/8"), pool("b", "10.244.0.0/16")],
                 "pool 10.244.0.0/16 (IPPool b) is inside pool 10.0.0.0/8 (IPPool a)", id="pools"),
    pytest.param([pool("a", "10.244.0.0/16"), pool("b", "10.244.7.7/16")],
                 "pool 10.244.0.0/16 (IPPool b) is the same as pool 10.244.0.0/16 (IPPool a)", id="equal pools"),
    pytest.param([pool("a", "10.96.0.0/16"), services("10.96.0.0/12")],
                 "pool 10.96.0.0/16 (IPPool a) is inside service CIDR 10.96.0.0/12 (ServiceCIDR kubernetes)",
                 id="pool and services"),
    pytest.param([services("10.96.0.0/12", "10.97.0.0/16")],
                 "service CIDR 10.97.0.0/16 (ServiceCIDR kubernetes) is inside service CIDR 10.96.0.0/12 "
                 "(ServiceCIDR kubernetes)", id="service CIDRs"),
    pytest.param([pool("a", "10.0.0.0/8"), host("n1", "10.1.2.3")],
                 "node network 10.1.2.3/32 (Node n1) is inside pool 10.0.0.0/8 (IPPool a)", id="a node in a pool"),
    pytest.param([host("n1", "192.0.2.1", "10.96.1.0/24"), services("10.96.0.0/12")],
                 "pod CIDR 10.96.1.0/24 (Node n1) is inside service CIDR 10.96.0.0/12 (ServiceCIDR kubernetes)",
                 id="pods in services"),
])
def test_overlaps_are_reported(items: list[dict[str, Any]], expected: str) -> None:
    assert found(*items) == [expected]


def test_ipv4_and_ipv6_do_not_overlap() -> None:
    assert found(pool("four", "0.0.0.0/1"), pool("six", "::/1")) == []


def test_invalid_networks_are_reported() -> None:
    with pytest.raises(ClusterFileError, match=r"IPPool a: 'ten' is not a network"):
        found(pool("a", "ten"))


def test_one_pass_finds_the_same_as_comparing_all_pairs() -> None:
    draw = random.Random(4711)
    for _one in range(200):
        networks = {ip_network((draw.randrange(1 << 6) << 26, draw.randrange(1, 7)), strict=False) for _one in range(5)}
        expected = sum(one != other and one.subnet_of(other) for one in networks for other in networks)  # type: ignore[arg-type]
        texts = find_overlaps(Range(POOL, str(one), 4, int(one[0]), int(one[-1]), str(one)) for one in networks)
        assert len(texts) == expected


@pytest.mark.slow
def test_messages_about_ten_thousand_nodes_are_limited() -> None:
    nodes = [host(f"n{number}", f"192.{number >> 16}.{number >> 8 & 255}.{number & 255}") for number in range(10000)]
    assert found(*nodes) == []
    assert len(found(*nodes, pool("all", "192.0.0.0/8"))) == 21
    assert len(found(*(pool(f"p{number}", "10.0.0.0/8") for number in range(10000)))) == 21


def test_control_characters_in_names_are_escaped() -> None:
    evil = "a\x1b[2J\nb"
    [text] = found(pool(evil, "10.96.0.0/16"), services("10.96.0.0/12"))
    assert text.isprintable()
    assert title({"kind": "Service", "metadata": {"name": evil}}).isprintable()


def test_a_pool_for_load_balancers_must_not_contain_a_node() -> None:
    balancers = pool("balancers", "192.0.2.128/26")
    balancers["spec"]["allowedUses"] = ["LoadBalancer"]
    assert not found(balancers, host("n1", "192.0.2.11"))
    assert found(balancers, host("n1", "192.0.2.130"))
