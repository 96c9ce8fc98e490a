# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The network namespaces of the lab and their links. No link leads out of them.

    ctl 192.0.2.1, client 192.0.2.50 and nodeN 192.0.2.1N share a switch.
    The pods serverN 10.244.N.10 and podN 10.244.N.20 are on the bridge cni0 of nodeN.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack

from support.harness.node import Node, node

NUMBERS = (1, 2, 3)
CONTROLLER_ADDRESS = "192.0.2.1"
#: The address of the host client, which is outside the cluster. It has no route to pods.
OUTSIDE = "192.0.2.50"
_GATEWAY = "192.0.2.254"
_BRIDGE = "cni0"


def node_address(number: int) -> str:
    """Return the address of a node."""
    return f"192.0.2.1{number}"


def server_address(number: int) -> str:
    """Return the address of the pod that answers requests on a node."""
    return f"10.244.{number}.10"


class Network:
    """A switch, and the hosts that are connected to it directly or through a node. ``cleanup`` deletes them."""

    def __init__(self, cleanup: ExitStack) -> None:
        self._cleanup = cleanup
        self.hosts: dict[str, Node] = {}
        self.switch = cleanup.enter_context(node())
        self.switch.exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
        _add_bridge(self.switch, _GATEWAY)

    def add_host(self, name: str, address: str, backend: str = "nft") -> Node:
        """Connect a new host to the switch."""
        return self._connect(name, self.switch, address, _GATEWAY, backend)

    def add_node(self, number: int, pod_networks: Mapping[int, str], backend: str = "nft") -> Node:
        """Connect a host that forwards packets. ``pod_networks`` has the pod CIDR of each node by its number."""
        host = self.add_host(f"node{number}", node_address(number), backend)
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.bridge.bridge-nf-call-iptables=1")
        for other, cidr in pod_networks.items():
            if other != number:
                host.ip("route", "add", cidr, "via", node_address(other))
        return host

    def add_pods(self, number: int) -> None:
        """Connect serverN and podN to a new bridge of nodeN, as a CNI plugin would."""
        host, gateway = self.hosts[f"node{number}"], f"10.244.{number}.1"
        _add_bridge(host, gateway)
        self._connect(f"server{number}", host, server_address(number), gateway)
        self._connect(f"pod{number}", host, f"10.244.{number}.20", gateway)

    def _connect(self, name: str, bridge: Node, address: str, gateway: str, backend: str = "nft") -> Node:
        host = self.hosts[name] = self._cleanup.enter_context(node(backend))
        _add_link(name, host, bridge, address, gateway)
        return host


def create_network(cleanup: ExitStack) -> dict[str, Node]:
    """Create the namespaces, and return them by their names in the lab."""
    network = Network(cleanup)
    network.add_host("ctl", CONTROLLER_ADDRESS)
    network.add_host("client", OUTSIDE)
    pod_networks = {number: f"10.244.{number}.0/24" for number in NUMBERS}
    for number in NUMBERS:
        network.add_node(number, pod_networks, "legacy" if number == 2 else "nft")
        network.add_pods(number)
    return network.hosts


def connect_pod(name: str, pod: Node, host: Node, address: str) -> None:
    """Connect a pod that has lost its link to the bridge of its node."""
    _add_link(name, pod, host, address, f"{address.rpartition('.')[0]}.1")


def _add_link(name: str, host: Node, bridge: Node, address: str, gateway: str) -> None:
    host.ip("link", "add", "eth0", "type", "veth", "peer", "name", f"v{name}", "netns", bridge.name)
    bridge.ip("link", "set", f"v{name}", "master", _BRIDGE, "up")
    host.ip("address", "add", f"{address}/24", "dev", "eth0")
    host.ip("link", "set", "eth0", "up")
    host.ip("route", "add", "default", "via", gateway)


def _add_bridge(one: Node, address: str) -> None:
    one.ip("link", "add", _BRIDGE, "up", "type", "bridge")
    one.ip("address", "add", f"{address}/24", "dev", _BRIDGE)
