# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Invalid options and objects are refused with their name and value, and the node keeps its state."""

from __future__ import annotations

from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from support.drivers.calico import MODULES, apply, everything, remove_link_local_addresses
from support.harness.node import Node, Result, node

Case = tuple[ModuleType, dict[str, Any], list[str]]

POOL: dict[str, Any] = {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "a"},
                        "spec": {"cidr": "10.0.0.0/16", "natOutgoing": True}}


def bgp(*external: str, **spec: Any) -> dict[str, Any]:
    return {"apiVersion": "projectcalico.org/v3", "kind": "BGPConfiguration", "metadata": {"name": "default"},
            "spec": {"serviceExternalIPs": [{"cidr": cidr} for cidr in external], **spec}}


MASQUERADE: list[Case] = [(calico_masq, {"pools": [POOL], **arguments}, words) for arguments, words in (
    ({"interface_filter": "a-name-of-16-cha"}, ["interface_filter", "a-name-of-16-cha", "15"]),
    ({"interface_filter": "eth 0"}, ["interface_filter", "eth 0"]),
    ({"interface_filter": "eth0 -j ACCEPT"}, ["interface_filter"]),
    ({"nat_outgoing_address": "2001:db8::1"}, ["nat_outgoing_address", "2001:db8::1"]),
    ({"nat_outgoing_address": "192.0.2.0/24"}, ["nat_outgoing_address", "192.0.2.0/24"]),
    ({"nat_port_range": "9:1"}, ["nat_port_range", "9:1"]),
    ({"nat_port_range": "1:99999"}, ["nat_port_range", "1:99999"]),
    ({"nat_port_range": "http"}, ["nat_port_range", "http"]),
    ({"exclusions": "pools_and_hosts", "calico_version": "3.30"}, ["exclusions", "3.30"]),
    ({"exclusions": "pools_and_hosts", "hosts": ["nowhere"]}, ["hosts[0]", "nowhere"]),
    ({"exclusions": "pools_and_hosts", "hosts": [7]}, ["hosts[0]", "7"]),
    ({"calico_version": "2.6"}, ["calico_version", "2.6"]),
    ({"max_ipset_size": 0}, ["max_ipset_size", "0"]),
    ({"pools": [{"cidr": "10.0.0.0"}]}, ["pools[0]", "cidr", "10.0.0.0"]),
    ({"pools": [{"cidr": "10.0.0.0/33"}]}, ["pools[0]", "10.0.0.0/33"]),
    ({"pools": [{"cidr": "10.0.0.0/8", "nat": True}]}, ["pools[0]", "nat"]),
    ({"pools": [{**POOL, "apiVersion": "example.net/v1"}]}, ["IPPool a", "apiVersion", "example.net/v1"]),
    ({"pools": [{**POOL, "spec": {"cidr": "10.0.0.0/8", "natOutgoing": "maybe"}}]},
     ["IPPool a", "natOutgoing", "maybe"]),
    ({"pools": [{**POOL, "spec": {}}]}, ["IPPool a", "spec.cidr"]),
    ({"pools": [{"cidr": "10.0.0.0/8", "masquerade": True}, {"cidr": "10.0.0.0/8"}]}, ["pools[1]", "pools[0]"]),
)]

MAPPINGS: list[Case] = [
    (floating_ip, {"mappings": [{"external": external, "internal": internal}]}, ["mappings[0]", *words])
    for external, internal, *words in (
        ("198.51.100.0/24", "10.65.0.2", "198.51.100.0/24", "without a prefix length"),
        ("198.51.100.10/24", "10.65.0.2", "198.51.100.10/24"),
        ("198.51.100.10/32", "10.65.0.2", "198.51.100.10/32"),
        ("web.example.net", "10.65.0.2", "external", "web.example.net"),
        ("", "10.65.0.2", "external"),
        ("198.51.100.10", "10.65.0.2/32", "internal", "10.65.0.2/32"),
        ("198.51.100.10", "10.65.0.2:80", "internal", "10.65.0.2:80"),
        ("2001:db8:3::2", "10.65.0.2", "2001:db8:3::2", "family"),
        ("::ffff:198.51.100.10", "10.65.0.2", "::ffff:198.51.100.10"),
    )]

METADATA: list[Case] = [
    (floating_ip, {**MODULES[floating_ip], "metadata_address": address}, [f"metadata_address: '{address}'"])
    for address in ("metadata.example.net", "10.0.0.1:", "10.0.0.1:0", "10.0.0.1:99999", "1.1.1.1:1:2",
                    "[2001:db8::1]:80", "2001:db8::1", "10.0.0.1/32")]

OTHERS: list[Case] = [
    (floating_ip, {"objects": [{"metadata": {"name": "x"}}]}, ["objects[0]", "kind"]),
    (floating_ip, {"mappings": [{"external": "192.0.2.1"}]}, ["internal"]),
    (service_loop_block, {}, ["cidrs", "bgp_configuration"]),
    (service_loop_block, {"cidrs": ["10.96.0.0/12", "10.96.0.0/40"]}, ["cidrs[1]", "10.96.0.0/40"]),
    (service_loop_block, {"cidrs": ["web"]}, ["cidrs[0]", "web"]),
    (service_loop_block, {"cidrs": ["0.0.0.0/0"]}, ["cidrs[0]", "0.0.0.0/0"]),
    (service_loop_block, {"cidrs": ["::/0"]}, ["cidrs[0]", "::/0"]),
    (service_loop_block, {"cidrs": ["10.96.0.0/12"], "pools": ["nowhere"]}, ["pools[0]", "nowhere"]),
    (service_loop_block, {"bgp_configuration": [bgp("nowhere", serviceClusterIPs=[{"cidr": "10.96.0.0/12"}])]},
     ["BGPConfiguration default", "spec.serviceExternalIPs[0].cidr", "nowhere"]),
    (service_loop_block, {"bgp_configuration": [{**bgp(), "apiVersion": "example.net/v1"}]},
     ["apiVersion", "example.net/v1"]),
    (service_loop_block, {"bgp_configuration": [bgp(), bgp("10.0.0.0/8")]}, ["BGPConfiguration default", "twice"]),
    (calico_host_ips, {"workload_prefixes": ["a b"]}, ["workload_prefixes", "a b"]),
    (calico_host_ips, {"exclude_interfaces": ["/(/"]}, ["exclude_interfaces", "/(/"]),
    (calico_host_ips, {"nodeport_ranges": ["9:1"], "forward_check": True}, ["nodeport_ranges", "9:1"]),
    (calico_host_ips, {"addresses": [{"address": "nowhere", "interface": "eth0"}]}, ["addresses", "nowhere"]),
    (calico_host_ips, {"max_ipset_size": 1}, ["max_ipset_size", "cali40this-host"]),
    *((module, {**MODULES[module], "insert_mode": "prepend"}, ["insert_mode", "prepend"]) for module in MODULES),
    *((module, {**MODULES[module], "calico_version": "9.9"}, ["calico_version", "9.9"]) for module in MODULES),
    *((module, {**MODULES[module], "lock_timeout": 0}, ["lock_timeout", "0"]) for module in MODULES),
]


@pytest.fixture(scope="module")
def applied_node() -> Iterator[Node]:
    """A node with the rules of all modules. These tests do not change it."""
    with node("nft") as one:
        one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        remove_link_local_addresses(one)
        apply(one)
        yield one


def refused(one: Node, module: ModuleType, arguments: dict[str, Any], words: list[str]) -> list[Result]:
    """Run a module in both modes, expect a message with these words, and return the results."""
    before = everything(one)
    results = [one.module(check=check, module=module, **arguments) for check in (True, False)]
    for result in results:
        assert result["failed"]
        for word in words:
            assert word in result["msg"]
    assert everything(one) == before
    return results


def ids(cases: list[Case]) -> list[str]:
    return [f"{module.__name__.rpartition('.')[2]} {' '.join(words)[:40]}" for module, _arguments, words in cases]


OPTIONS = [*MASQUERADE, *METADATA, *OTHERS]


@pytest.mark.parametrize(("module", "arguments", "words"), OPTIONS, ids=ids(OPTIONS))
def test_invalid_input_is_refused(applied_node: Node, module: ModuleType, arguments: dict[str, Any],
                                  words: list[str]) -> None:
    refused(applied_node, module, arguments, words)


@pytest.mark.parametrize(("module", "arguments", "words"), MAPPINGS, ids=ids(MAPPINGS))
def test_f098_only_plain_addresses_are_floating_ips(applied_node: Node, module: ModuleType, arguments: dict[str, Any],
                                                    words: list[str]) -> None:
    for result in refused(applied_node, module, arguments, words):
        assert result["changed"] is False
