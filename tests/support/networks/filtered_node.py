# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A dual-stack node with a pod, a node port and a server, and clients on its link."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.modules import ingress_filter

from support.harness.agent import Agent
from support.harness.node import Result, node
from support.networks.tried_site import routed_pod
from support.samples.builders import endpoint_slice, service

NODE, NODE6, POD = "198.51.100.11", "2001:db8::11", "10.244.1.25"
#: The addresses of one machine, which can be each of these clients.
OFFICE, OFFICE6, NEIGHBOUR, NEIGHBOUR6 = "198.51.100.1", "2001:db8::1", "198.51.100.50", "2001:db8::50"
SERVER_PORT, NODE_PORT = 10250, 30080
SERVICES = {"services": [service(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": NODE_PORT}])],
            "endpoint_slices": [endpoint_slice(POD)]}


class FilteredNode:
    """The node has no ingress entries yet."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self.node, self.clients = stack.enter_context(node()), stack.enter_context(node())
        self.agent = Agent(self.node, folder)
        stack.callback(self.agent.kill_timer)
        self.node.forward()
        self.node.ip("link", "add", "eth0", "up", "type", "veth", "peer", "name", "eth0", "netns", self.clients.name)
        for host, addresses in ((self.node, (NODE, NODE6)), (self.clients, (OFFICE, OFFICE6, NEIGHBOUR, NEIGHBOUR6))):
            host.exec("ip", "-batch", "-", text="link set eth0 up\n" + "\n".join(
                f"addr add {address}/{'64 nodad' if ':' in address else 24} dev eth0" for address in addresses))
        self.pod = stack.enter_context(routed_pod(self.node, POD))
        stack.enter_context(self.pod.listen("0.0.0.0", 8080))
        self.server = stack.enter_context(self.node.new_socket(socket.AF_INET6, socket.SOCK_STREAM))
        self.server.bind(("::", SERVER_PORT))
        self.server.listen()
        assert self.node.module(**SERVICES)["changed"]

    def arguments(self, entries: Any, **more: Any) -> dict[str, Any]:
        return {"module": ingress_filter, "entries": entries, "pod_networks": ["10.244.0.0/16"],
                "state_dir": str(self.agent.folder), **more}

    def run(self, entries: Any, check: bool = False, **more: Any) -> Result:
        return self.node.module(check, **self.arguments(entries, **more))

    def write(self, entries: Any, **more: Any) -> None:
        result = self.run(entries, **more)
        assert not result.get("failed"), result["msg"]

    def tables(self) -> list[str]:
        own = [line for line in self.node.exec("nft", "list", "tables").splitlines() if line.endswith(" nodenet")]
        return [self.node.exec("nft", "list", line) for line in sorted(own)]

    def connection(self, client: str, port: int, seconds: float = 10) -> socket.socket:
        """Return a connection to the node. Raises ``TimeoutError`` if it is dropped."""
        opened = self.clients.new_socket(socket.AF_INET6 if ":" in client else socket.AF_INET, socket.SOCK_STREAM)
        with ExitStack() as cleanup:
            cleanup.enter_context(opened)
            opened.settimeout(seconds)
            opened.bind((client, 0))
            opened.connect((NODE6 if ":" in client else NODE, port))
            cleanup.pop_all()
        return opened

    def assert_clients(self, port: int, let_in: list[str], kept_out: list[str]) -> None:
        """Those that get in come first, so that a later time-out is no wait for a neighbour."""
        for client in let_in:
            self.connection(client, port).close()
        for client in kept_out:
            try:
                self.connection(client, port, 0.2).close()
            except TimeoutError:
                continue
            raise AssertionError(f"{client} gets to port {port}")


@contextmanager
def filtered_node(folder: Path) -> Iterator[FilteredNode]:
    with ExitStack() as stack:
        yield FilteredNode(stack, folder)
