# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What endpoints show about a pod that the export lacks."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import ClusterPods
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node


def test_a_pod_in_the_network_of_its_node_has_addresses_but_gets_no_floating_ip():
    addresses = ["192.0.2.11", "2001:db8::11"]
    node = kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": address} for address in addresses])
    slices = [endpoint_slice({**endpoint(address, node="node1"), "targetRef": {"kind": "Pod", "name": "agent"}})
              for address in addresses]
    directory = ClusterPods.of([node, *slices])
    assert directory.addresses_by_name() == {"default/agent": addresses}
    assert directory.find("default/agent").lacks("ipv4")
    assert directory.client_names()["192.0.2.11"] == "node1"
