# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which Nodes the inventory's name and address of a host fit."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.host_nodes import InventoryHost, NodeIndex

ADDRESSES = {"node1": ["192.0.2.1", "2001:db8::1", "198.51.100.1"], "node2": ["192.0.2.2", "198.51.100.1"],
             "node3.a.example": ["127.0.0.1"], "node4.a.example": ["rack-7.example"], "node4.b.example": [], "192": []}
INDEX = NodeIndex([
    *({"kind": "Node", "metadata": {"name": name}, "status": {"addresses": [{"address": text} for text in texts]}}
      for name, texts in ADDRESSES.items()), {"kind": "Node"}, {"kind": "Service", "metadata": {"name": "db1"}}, 7])


@pytest.mark.parametrize(("host", "expected"), [
    (InventoryHost("Node1.Example.com."), ["node1"]),
    (InventoryHost("node3"), ["node3.a.example"]),
    (InventoryHost("192.0.2.2"), ["node2"]),
    (InventoryHost("alias", "2001:DB8:0::1"), ["node1"]),
    (InventoryHost("alias", "node2.example.com"), ["node2"]),
    (InventoryHost("rack-7.example"), ["node4.a.example"]),
    (InventoryHost("node2", "198.51.100.1"), ["node2"]),
    (InventoryHost("node4", "rack-7.example"), ["node4.a.example"]),
    # Several Nodes fit.
    (InventoryHost("node4"), ["node4.a.example", "node4.b.example"]),
    (InventoryHost("alias", "198.51.100.1"), ["node1", "node2"]),
    (InventoryHost("node1.example.com", "192.0.2.2"), ["node1", "node2"]),
    # None fits.
    (InventoryHost("db1", "192.0.2.9"), []),
    (InventoryHost("node3.b.example"), []),
    (InventoryHost("node10"), []),
    (InventoryHost("tunnel", "127.0.0.1"), []),
    (InventoryHost("node1.db.example", "", ["node1.db.example", "node1.k8s.example"]), []),
])
def test_candidates(host: InventoryHost, expected: list[str]) -> None:
    assert INDEX.candidates(host) == expected
