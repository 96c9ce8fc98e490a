# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A dual-stack node with a CNI, kube-proxy's rules and three pods, for the entries of the collection's own table."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from support.harness.node import Result
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD, PORT, CniNode, Request
from support.samples.builders import kubernetes_node, running_pod

#: The last part of each pod's addresses, by NAMESPACE/NAME. The first one is the endpoint of a Service.
PODS = {f"shop/{FIRST_POD}": FIRST_NUMBER, "billing/one": 21, "billing/two": 22}
#: A second address of the node.
SOURCES = {"ipv4": ADDRESSES["ipv4"].nat, "ipv6": "2001:db8::21"}


def address_of(pod: str, family: str = "ipv4") -> str:
    return ADDRESSES[family].ranges.address(PODS[pod])


class OwnAddresses:
    """The node, and the cluster file that describes it."""

    def __init__(self, network: CniNode, folder: Path) -> None:
        self.network, self.node, self.cluster = network, network.node, folder / "cluster.json"
        self.node.ip("addr", "add", f"{SOURCES['ipv6']}/64", "dev", "eth0", "nodad", "preferred_lft", "0")
        network.write_services()
        network.cni.start()
        for name, number in PODS.items():
            network.add_pod(name.partition("/")[2], number)
        self.export()

    def export(self, uids: bool = False) -> None:
        nodes = [{**kubernetes_node(name, addresses=[{"type": "InternalIP", "address": getattr(own, field)}
                                                     for own in ADDRESSES.values()]),
                  "spec": {"podCIDRs": networks}} for name, field, networks in (
            ("node1", "node", [own.local_pods for own in ADDRESSES.values()]),
            ("node2", "other_node", ["10.244.2.0/24", "fd00:244:0:2::/64"]))]
        pods = [running_pod(name, "node1", *(address_of(name, family) for family in ADDRESSES)) for name in PODS]
        for pod in pods if uids else ():
            pod["metadata"]["uid"] = f"uid-{pod['metadata']['name']}"
        self.cluster.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*nodes, *pods]}))

    def arguments(self, module: ModuleType, **more: Any) -> dict[str, Any]:
        return {"module": module, "cluster": str(self.cluster), "node_name": "node1", **more}

    def run(self, module: ModuleType, **more: Any) -> Result:
        return self.node.module(**self.arguments(module, **more))

    def write(self, module: ModuleType, **more: Any) -> Result:
        """Run check, write, write and check, and return the result of the first write."""
        return self.node.four_ways(self.rules, **self.arguments(module, **more))

    def rules(self) -> object:
        own = [line for line in self.node.exec("nft", "list", "tables").splitlines() if line.endswith(" nodenet")]
        return self.node.saves(), [self.node.exec("nft", "list", line) for line in own]

    def seen_as(self, sender: str, address: str, port: int = PORT) -> str:
        """Return the source of a request that is answered; an empty text otherwise."""
        for seconds in (0.1, 1.5):
            [delivery] = self.network.send([Request(sender, address, port)], seconds)
            if delivery and delivery.is_answered:
                return delivery.source
        return ""


@contextlib.contextmanager
def own_addresses(folder: Path, cni: str = "flannel", backend: str = "nft") -> Iterator[OwnAddresses]:
    with contextlib.ExitStack() as stack:
        yield OwnAddresses(CniNode(stack, folder, cni, backend), folder)
