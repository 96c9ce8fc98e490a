# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node with an agent, real pods and a router, for floating IPs with all keys and for egress entries."""

from __future__ import annotations

import json
import re
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import ModuleType
from typing import Any

from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip

from support.fakes.kubelet import shown_name
from support.harness.agent import Agent
from support.harness.node import Node, Result, node
from support.networks.tried_site import routed_pod
from support.samples.builders import kubernetes_node, running_pod

ROUTER, OWN, PARTNER, FLOATING = "198.51.100.1", "198.51.100.11", "198.51.100.50", "198.51.100.25"
MAIL, BILLING = "10.244.1.25", "10.244.1.7"
MAPPING = {"external": FLOATING, "endpoint": "mail/smtp-0", "announce": True, "outgoing": True, "ports": [25]}
ENTRY = {"from": "billing/*", "address": PARTNER}


def cluster_node(number: int, address: str) -> dict[str, Any]:
    """Return a Node with a network of pods."""
    return {**kubernetes_node(f"node{number}", addresses=[{"type": "InternalIP", "address": address}], ready="True"),
            "spec": {"podCIDRs": [f"10.244.{number}.0/24"]}}


class AddressedNode:
    """The node ``node1``. Its link ``up0`` leads to the router. Without an entry, a pod is masqueraded."""

    def __init__(self, agent: Agent, stack: ExitStack, shows_names: bool) -> None:
        self.agent, self.node, self._stack, self._shows_names = agent, agent.node, stack, shows_names
        self.router = stack.enter_context(node())
        self.objects = {"node1": cluster_node(1, OWN)}
        self._pods: dict[str, tuple[Node, ExitStack]] = {}
        self._server = stack.enter_context(self.router.listen("0.0.0.0", 443))
        self.connect()

    def connect(self) -> None:
        """Give the node its link to the router."""
        self.node.forward()
        self.node.exec("ip", "-batch", "-", text=f"link add up0 up type veth peer name eth0 netns {self.router.name}\n"
                                                 f"addr add {OWN}/24 dev up0\naddr add {PARTNER}/24 dev up0")
        self.router.exec("ip", "-batch", "-", text=f"link set eth0 up\naddr add {ROUTER}/24 dev eth0")
        self.masquerade()

    def masquerade(self) -> None:
        """Write the rule of a CNI."""
        self.node.exec("nft", "table ip cni { chain out { type nat hook postrouting priority 100; masquerade; }; }")

    def start_pod(self, name: str, address: str) -> dict[str, Any]:
        """Start a pod that listens on two ports, and return its object."""
        own = self._stack.enter_context(ExitStack())
        pod = own.enter_context(routed_pod(self.node, address))
        if self._shows_names:
            own.enter_context(shown_name(pod, name, [address]))
        for port in (25, 8080):
            own.enter_context(pod.listen("0.0.0.0", port))
        self._pods[name], self.objects[name] = (pod, own), running_pod(name, "node1", address)
        return self.objects[name]

    def end_pod(self, name: str) -> None:
        """End a pod."""
        self._pods.pop(name)[1].close()
        del self.objects[name]

    def run(self, module: ModuleType, **options: Any) -> Result:
        """Run a module with the present objects. It must succeed."""
        path = self.agent.folder.parent / "cluster.json"
        path.write_text("\n".join(map(json.dumps, [*self.objects.values(), {"kind": "PodList", "items": []}])))
        if module is floating_ip:
            options = {"backend": self.node.backend, "enabled": True, **options}
        result = self.node.module(module=module, cluster=str(path), remote_src=True, node_name="node1",
                                  **{**self.agent.options, **options})
        assert not result.get("failed"), result["msg"]
        return result

    def write_all(self, **options: Any) -> None:
        """Write the complete floating IP and the egress entry."""
        self.run(floating_ip, mappings=[MAPPING], **options)
        self.run(egress_nat, entries=[ENTRY], **options)

    def seen_as(self, name: str) -> str:
        """Return the source with which the router sees a pod."""
        with self._pods[name][0].connect(ROUTER, 443):
            connection, (source, _port) = self._server.accept()
            connection.close()
        return str(source)

    def is_open(self, port: int) -> bool:
        """Return whether the router reaches a port of the floating IP, after asking for the address anew."""
        self.router.ip("neigh", "flush", "all")
        with self.router.new_socket(socket.AF_INET, socket.SOCK_STREAM) as client:
            client.settimeout(5 if port == 25 else 0.2)
            return client.connect_ex((FLOATING, port)) == 0

    def works(self) -> bool:
        """Return whether the entries of :meth:`write_all` have their effect."""
        sources = self.seen_as("mail/smtp-0"), self.seen_as("billing/api")
        return sources == (FLOATING, PARTNER) and self.is_open(25) and not self.is_open(8080)

    def tables(self) -> str:
        """Return the collection's own table; an empty text if it does not exist."""
        # One command, because the follower can delete the table at any time.
        return "".join(re.findall(r"(?ms)^table ip6? nodenet .*?^}", self.node.exec("nft", "list", "ruleset")))

    def announcements(self) -> list[str]:
        """Return the proxy entries, the routes and the sysctl that belong to announcements."""
        routes = self.node.ip("route", "show", "table", "all", "exact", FLOATING).splitlines()
        delay = self.node.exec("sysctl", "-n", "net.ipv4.neigh.up0.proxy_delay").strip()
        return [*self.node.ip("neigh", "show", "proxy").splitlines(), *routes, *(["no delay"] if delay == "0" else [])]


@contextmanager
def addressed_node(agent: Agent, shows_names: bool = False) -> Iterator[AddressedNode]:
    """Yield a node with the pods ``mail/smtp-0`` and ``billing/api``."""
    with ExitStack() as stack:
        site = AddressedNode(agent, stack, shows_names)
        site.start_pod("mail/smtp-0", MAIL)
        site.start_pod("billing/api", BILLING)
        yield site
