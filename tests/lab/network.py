# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The network namespaces of the lab and their links. No link leads out of them.

    ctl 192.0.2.1, client 192.0.2.50 and nodeN 192.0.2.1N share a switch.
    The pods serverN 10.244.N.10 and podN 10.244.N.20 are on the bridge cni0 of nodeN.
"""

from __future__ import annotations

from contextlib import ExitStack

from support.node import Node, node

NUMBERS = (1, 2, 3)
CONTROLLER_ADDRESS = "192.0.2.1"
_GATEWAY = "192.0.2.254"
_BRIDGE = "cni0"


def node_address(number: int) -> str:
    """Return the address of a node."""
    return f"192.0.2.1{number}"


def server_address(number: int) -> str:
    """Return the address of the pod that answers requests on a node."""
    return f"10.244.{number}.10"


def create_network(cleanup: ExitStack) -> dict[str, Node]:
    """Create the namespaces, and return them by their names in the lab."""
    hosts = {}

    def connect(name: str, bridge: Node, address: str, gateway: str, backend: str = "nft") -> Node:
        one = hosts[name] = cleanup.enter_context(node(backend))
        one.ip("link", "add", "eth0", "type", "veth", "peer", "name", f"v{name}", "netns", bridge.name)
        bridge.ip("link", "set", f"v{name}", "master", _BRIDGE, "up")
        one.ip("address", "add", f"{address}/24", "dev", "eth0")
        one.ip("link", "set", "eth0", "up")
        one.ip("route", "add", "default", "via", gateway)
        return one

    switch = cleanup.enter_context(node())
    switch.exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
    _add_bridge(switch, _GATEWAY)
    connect("ctl", switch, CONTROLLER_ADDRESS, _GATEWAY)
    connect("client", switch, "192.0.2.50", _GATEWAY)
    for number in NUMBERS:
        one = connect(f"node{number}", switch, node_address(number), _GATEWAY, "legacy" if number == 2 else "nft")
        gateway = f"10.244.{number}.1"
        _add_bridge(one, gateway)
        one.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.bridge.bridge-nf-call-iptables=1")
        connect(f"server{number}", one, server_address(number), gateway)
        connect(f"pod{number}", one, f"10.244.{number}.20", gateway)
        for other in set(NUMBERS) - {number}:
            one.ip("route", "add", f"10.244.{other}.0/24", "via", node_address(other))
    return hosts


def _add_bridge(one: Node, address: str) -> None:
    one.ip("link", "add", _BRIDGE, "up", "type", "bridge")
    one.ip("address", "add", f"{address}/24", "dev", _BRIDGE)
