# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A test node with pods and an external client, each in its own network namespace."""

from __future__ import annotations

from support.harness.node import Node


class PodNetwork:
    """Connects ``node`` to a client (192.0.2.99, on the other end of ``eth0``) and to pods (10.244.N.5)."""

    def __init__(self, node: Node, pods: int) -> None:
        self.node = node
        self.pods = [f"10.244.{number}.5" for number in range(1, pods + 1)]
        self.client = Node(node.backend)
        self.pod_nodes = [Node(node.backend) for _pod in self.pods]

    def __enter__(self) -> PodNetwork:
        self.node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        self.node.ip("link", "set", "eth0-far", "netns", self.client.name)
        self.client.ip("addr", "add", "192.0.2.99/24", "dev", "eth0-far")
        self.client.ip("link", "set", "eth0-far", "up")
        self.client.ip("route", "add", "default", "via", "192.0.2.11")
        for number, (pod, address) in enumerate(zip(self.pod_nodes, self.pods)):
            self.node.ip("link", "add", f"pod{number}", "type", "veth", "peer", "name", "eth0", "netns", pod.name)
            self.node.ip("addr", "add", "169.254.1.1/32", "dev", f"pod{number}")
            self.node.ip("link", "set", f"pod{number}", "up")
            self.node.ip("route", "add", address, "dev", f"pod{number}")
            pod.ip("addr", "add", f"{address}/32", "dev", "eth0")
            pod.ip("link", "set", "eth0", "up")
            pod.ip("route", "add", "169.254.1.1", "dev", "eth0", "scope", "link")
            pod.ip("route", "add", "default", "via", "169.254.1.1")
        return self

    def __exit__(self, *_exception: object) -> None:
        for one in (self.client, *self.pod_nodes):
            one.close()
