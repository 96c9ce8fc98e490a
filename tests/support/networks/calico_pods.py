# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node with a client and two pods, for packets through the rules of the Calico modules."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType
from typing import Any

from support.harness.node import Node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import run_server

CLIENT, NODE, EXTERNAL = "192.0.2.99", "192.0.2.11", "198.51.100.10"
PORT = 7000
INSIDE = {"cidr": "10.244.1.0/24", "masquerade": True}
OTHER_POOL = {"cidr": "10.244.2.0/24", "masquerade": False}
PROTOCOLS = ["udp", "tcp"]


@contextmanager
def serving_pods(kube_node: Node) -> Iterator[PodNetwork]:
    """A client outside and two pods in different IP pools, each with a server."""
    with PodNetwork(kube_node, pods=2) as one, run_server(one.client, "client", PORT), \
            run_server(one.pod_nodes[0], "first", PORT), run_server(one.pod_nodes[1], "second", PORT):
        yield one


def run(network: PodNetwork, module: ModuleType, **arguments: Any) -> None:
    result = network.node.module(module=module, backend=network.node.backend, **arguments)
    assert not result.get("failed"), result["msg"]
