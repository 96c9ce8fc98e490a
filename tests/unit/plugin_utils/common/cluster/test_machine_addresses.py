# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which Nodes the interfaces of a machine fit."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.node_addresses import fixed_addresses
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Link
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.host_nodes import InventoryHost, NodeIndex

#: The kubelets of node1 and node2 have published a virtual address. nat1 and nat2 are behind the same kind of NAT.
ADDRESSES = {"node1": ["192.0.2.1", "2001:db8::1", "192.0.2.100", "2001:db8::100"], "node2": ["192.0.2.200"],
             "node3": ["192.0.2.3"], "nat1": ["10.0.2.15", "2001:db8::11"], "nat2": ["10.0.2.15"]}
INDEX = NodeIndex([
    *({"kind": "Node", "metadata": {"name": name},
       "status": {"addresses": [{"type": "ExternalIP", "address": "198.51.100.1"},
                                *({"type": "InternalIP", "address": text} for text in texts)]}}
      for name, texts in ADDRESSES.items()),
    {"kind": "Node", "metadata": {"name": "far"}, "status": {"addresses": [
        {"type": "Hostname", "address": "far"}, {"type": "ExternalIP", "address": "198.51.100.9"}]}}])


@pytest.mark.parametrize(("links", "expected"), [
    ({"eth0": ["192.0.2.1/24"]}, ["node1"]),
    ({"eth0": ["fe80::1/64", "2001:db8::7/64", "2001:db8:0::1/128"]}, ["node1"]),
    ({"lo": ["127.0.0.1/8", "192.0.2.3/32"]}, ["node3"]),
    ({"eth0": ["198.51.100.9/32"]}, ["far"]),
    # Addresses that move.
    ({"eth0": ["192.0.2.3/24", "192.0.2.200/32"]}, ["node3"]),
    ({"eth0": ["192.0.2.60/24", "192.0.2.200/24"]}, []),
    ({"eth0": ["192.0.2.200/32", "203.0.113.1/24"]}, []),
    ({"vrrp.1": ["192.0.2.100/24", "2001:db8::100/64", "198.51.100.1/32"]}, []),
    ({"eth0": ["192.0.2.3/24"], "kube-ipvs0": ["192.0.2.1/32"]}, ["node3"]),
    # Several Nodes.
    ({"eth0": ["10.0.2.15/24"]}, ["nat1", "nat2"]),
    ({"eth0": ["10.0.2.15/24"], "eth1": ["2001:db8::11/64"]}, ["nat1"]),
    ({"eth0": ["192.0.2.1/24"], "eth1": ["192.0.2.3/24"]}, ["node1", "node3"]),
])
def test_only_main_addresses_identify_a_machine(links, expected):
    addresses = fixed_addresses({name: Link("", texts, {}) for name, texts in links.items()})
    assert INDEX.of_machine(InventoryHost("alias"), "machine", addresses) == expected


def test_names_win_over_addresses():
    assert INDEX.of_machine(InventoryHost("alias"), "node3", ["192.0.2.1"]) == ["node3"]
    gateway = InventoryHost("gateway", inventory=["gateway", "node2.example.com"])
    assert INDEX.of_machine(gateway, "gateway", ["192.0.2.200"]) == []
