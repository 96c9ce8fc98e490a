# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Nodes that show the names of their pods, on a segment whose router is both client and server."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from support.drivers.role import DrivenFleet
from support.fakes.kubelet import Kubelet
from support.harness.node import Node
from support.harness.waiting import wait_until
from support.packets.segment import Segment, segment

ROUTER, FLOATING_IP, PORT = "192.0.2.1", "192.0.2.25", 2525
MAPPING = {"external": FLOATING_IP, "endpoint": "mail/smtp-0", "announce": True, "outgoing": True}
#: The variables of the README's example. The nodes have the addresses 192.0.2.31 and 192.0.2.32, too.
ENTRIES = {"calico_nat_floating_ip_mappings": [MAPPING],
           "node_egress": [{"from": "billing/invoice-*", "address": "192.0.2.3{{ inventory_hostname[-1] }}"}]}


class OwnPods:
    """Each node masquerades its pods as flannel does, and has a pod that no entry names."""

    def __init__(self, link: Segment, stack: contextlib.ExitStack) -> None:
        self.link, self._stack = link, stack
        self.nodes = dict(enumerate(link.machines, 1))
        self._kubelets = {number: stack.enter_context(contextlib.closing(Kubelet(machine)))
                          for number, machine in self.nodes.items()}
        self._server = stack.enter_context(link.router.listen(ROUTER, PORT))
        self._listeners: dict[str, socket.socket] = {}
        for number, machine in self.nodes.items():
            machine.ip("addr", "add", f"192.0.2.3{number}/24", "dev", "eth0")
            self.add_routes(number)
            self.masquerade(number)
            self.start(f"kube-system/dns-{number}", number, 2)

    def add_routes(self, node: int) -> None:
        self.nodes[node].ip("route", "add", "default", "via", ROUTER)
        for other in self.nodes.keys() - {node}:
            self.nodes[node].ip("route", "add", f"10.244.{other}.0/24", "via", f"192.0.2.1{other}")

    def masquerade(self, node: int) -> None:
        self.nodes[node].iptables("-t", "nat", "-A", "POSTROUTING", "-s", "10.244.0.0/16", "!", "-d", "10.244.0.0/16",
                                  "-j", "MASQUERADE")

    def start(self, name: str, node: int, last: int, shown: bool = True) -> Node:
        """Start a pod with the address 10.244.NODE.LAST."""
        pod = self._kubelets[node].start(name, f"10.244.{node}.{last}", shown=shown)
        self._listeners[name] = self._stack.enter_context(pod.listen("0.0.0.0", PORT))
        self._listeners[name].setblocking(False)
        return pod

    def end(self, name: str) -> None:
        self._listeners.pop(name).close()
        self._kubelet_of(name).end(name)

    def end_predecessor(self, name: str, node: int) -> None:
        """End a pod whose name a newer pod on another node has, too."""
        self._kubelets[node].end(name)

    def _kubelet_of(self, name: str) -> Kubelet:
        return next(kubelet for kubelet in self._kubelets.values() if name in kubelet.pods)

    def pod(self, name: str) -> Node:
        return self._kubelet_of(name).pods[name]

    def source_of(self, name: str) -> str:
        """Return the source that the router sees of a pod's new connection; empty if it fails."""
        if not _connects(self.pod(name), ROUTER):
            return ""
        connection, (source, _port) = self._server.accept()
        connection.close()
        return source

    def reached(self, address: str = FLOATING_IP, client: Node | None = None) -> str:
        """Return the pod that gets a new connection, by default of the router; empty if none does."""
        if _connects(client or self.link.router, address):
            for name, listener in self._listeners.items():
                with contextlib.suppress(BlockingIOError):
                    listener.accept()[0].close()
                    return name
        return ""

    def wait_for_source(self, name: str, source: str) -> None:
        wait_until(lambda: self.source_of(name) == source, f"{name} sends with {source}", 30)

    def wait_until_reached(self, name: str) -> None:
        wait_until(lambda: self.reached() == name, f"the floating IP leads to {name}", 30)

    def holders(self, address: str = FLOATING_IP) -> list[int]:
        """Return the nodes that answer for an address."""
        return [number for number, machine in self.nodes.items() if address in machine.ip("neigh", "show", "proxy")]

    def fleet(self, folder: Path, **variables: Any) -> DrivenFleet:
        """Return an inventory without an export, and ``site.yml``."""
        fleet = DrivenFleet(folder, {f"node{number}": machine for number, machine in self.nodes.items()},
                            **{"node_prerequisites": False, "persistence_units": "never", "ansible_become": False,
                               **ENTRIES, **variables})
        fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
        return fleet


def _connects(client: Node, address: str) -> bool:
    with client.new_socket(socket.AF_INET, socket.SOCK_STREAM) as opened:
        opened.settimeout(1.5)
        return opened.connect_ex((address, PORT)) == 0


@contextlib.contextmanager
def own_pods(count: int = 2) -> Iterator[OwnPods]:
    with contextlib.ExitStack() as stack:
        yield OwnPods(stack.enter_context(segment(count)), stack)
