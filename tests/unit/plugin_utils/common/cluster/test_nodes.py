# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conversion of Node objects to hosts."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.nodes import (
    describe_nodes,
    group_names,
    internal_ip,
)
from support.samples.builders import kubernetes_node, service


def describe(**fields: Any) -> dict[str, Any]:
    return describe_nodes("test", [kubernetes_node("node-1", **fields)])[0]


def test_a_node_is_described() -> None:
    addresses = [{"type": "Hostname", "address": "node-1"}, {"type": "InternalIP", "address": "192.0.2.10"}]
    assert describe(labels={"a/b": "c"}, addresses=addresses, version="v1.36.2", ready="True") == {
        "name": "node-1", "labels": {"a/b": "c"}, "kubelet_version": "v1.36.2", "addresses": addresses,
        "conditions": {"Ready": "True"}}


def test_missing_fields_are_empty() -> None:
    raw = {"kind": "Node", "metadata": {"name": "node-1"}}
    assert describe_nodes("test", [raw]) == [
        {"name": "node-1", "labels": {}, "kubelet_version": "", "addresses": [], "conditions": {}}]


def test_nodes_are_sorted_and_other_kinds_are_ignored() -> None:
    items = [kubernetes_node("b"), service("web"), kubernetes_node("a"), kubernetes_node("b")]
    assert [each["name"] for each in describe_nodes("test", items)] == ["a", "b"]


@pytest.mark.parametrize(("addresses", "expected"), [
    ([("ExternalIP", "198.51.100.1"), ("InternalIP", "2001:DB8::1"), ("InternalIP", "192.0.2.1")], "2001:db8::1"),
    ([("InternalIP", "-oProxyCommand=x"), ("InternalIP", "fe80::1%eth0"), ("InternalIP", "192.0.2.1")], "192.0.2.1"),
    ([("ExternalIP", "198.51.100.1"), ("Hostname", "node-1")], ""),
    ([], ""),
])
def test_the_first_valid_internal_ip_is_used(addresses: list[tuple[str, str]], expected: str) -> None:
    entries = [{"type": kind, "address": address} for kind, address in addresses]
    assert internal_ip(describe(addresses=entries)) == expected


@pytest.mark.parametrize(("fields", "expected"), [
    ({}, []),
    ({"labels": {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": "true",
                 "role": "x"}}, ["role_control-plane", "role_etcd"]),
    ({"labels": {"topology.kubernetes.io/zone": "eu-1a"}}, ["zone_eu-1a"]),
    ({"labels": {"topology.kubernetes.io/zone": ""}}, []),
    ({"ready": "True"}, ["node_ready"]),
    ({"ready": "False"}, ["node_not_ready"]),
    ({"ready": "Unknown"}, ["node_not_ready"]),
    ({"version": "v1.30.4+k3s1"}, ["kubelet_1_30"]),
    ({"version": "devel"}, []),
])
def test_groups(fields: dict[str, Any], expected: list[str]) -> None:
    assert list(group_names(describe(**fields))) == expected


@pytest.mark.parametrize(("items", "error", "message"), [
    ([service("web")], ClusterFileError, "test contains no Node.*metal.nodenet.export"),
    ([kubernetes_node("a b")], ObjectError, r"Node: metadata\.name: 'a b' is not a valid name"),
    ([kubernetes_node("a"), kubernetes_node("a", version="v1.30.0")], ObjectError, "Node a: .* appears twice, with"),
    ([kubernetes_node("a", labels={"x": 1})], ObjectError, r"Node a: metadata\.labels\[x\]: 1 is not a string"),
    ([kubernetes_node("a", addresses="192.0.2.1")], ObjectError, r"Node a: status\.addresses: '192.0.2.1' is not"),
])
def test_invalid_nodes_are_refused(items: list[Any], error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        describe_nodes("test", items)
