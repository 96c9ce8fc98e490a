# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the node itself whether one of its pods has an address."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from ipaddress import ip_address, ip_network

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.pod_namespaces import find_namespaces
from ..netfilter.kernel.routes import PAIRS, Route
from .parts.network import NETWORK, Network
from .state import NodeState


def may_have_pod(node: NodeState, address: str) -> bool:
    """Return False only if the node shows that none of its pods has an address."""
    return not absent_pods(node, [address])


def absent_pods(node: NodeState, addresses: Sequence[str], needs_all: bool = False) -> list[str]:
    """Return those addresses of which the node shows that none of its pods has them.

    The network namespaces of the pods tell that best. A pod with a virtual machine has its address only in a route. If
    no namespace is visible, a pod on a bridge can have any address of that bridge. ``needs_all``: that also holds if
    the bridges have more pods than are visible, and without any namespace only routes to single pods are evidence.
    Cilium and Open vSwitch have one route to all pods of the node.
    """
    try:
        with ExitStack() as cleanup:
            namespaces = find_namespaces(bool, {}, cleanup) if node.is_live and addresses else {}
    except NetfilterError:
        return []
    visible = len(set(namespaces.values()))
    if needs_all and not visible:
        addresses = [address for address in addresses if _would_have_route(node.read(NETWORK), address)]
    counts_bridges = not visible or (needs_all and visible < _bridged_pods(node.read(NETWORK)))
    return [address for address in addresses if (
        namespaces[address].is_abandoned if address in namespaces
        else not _is_behind_link(node.read(NETWORK), address, counts_bridges))]


def _would_have_route(network: Network, address: str) -> bool:
    """Return whether a pod with this address would have a host route, as far as the other routes show that."""
    wanted = ip_address(address)
    routes = [(ip_network(route.network, strict=False), route)
              for route in network.routes.get(f"ipv{wanted.version}", ())]
    wider = [route for destination, route in sorted(routes, key=lambda pair: -pair[0].prefixlen)
             if wanted in destination and destination.num_addresses > 1]
    # Calico has such a route for each block of the node.
    if wider and wider[0].type == "blackhole":
        return True
    # Cilium has a host route to its own gateway, on the link that leads to all pods.
    shared_links = {name for route in wider for _gateway, name in route.next_hops}
    pod_links = {name for name, link in network.links.items() if link.kind in PAIRS} - shared_links
    return any(_leads_into(route, pod_links) for destination, route in routes if destination.num_addresses == 1)


def _leads_into(route: Route, links: set[str]) -> bool:
    return route.type == "unicast" and any(name in links and not gateway for gateway, name in route.next_hops)


def _bridged_pods(network: Network) -> int:
    return sum(link.kind == "veth" and bool(link.master) for link in network.links.values())


def _is_behind_link(network: Network, address: str, counts_bridges: bool) -> bool:
    wanted = ip_address(address)
    bridges = {link.master for link in network.links.values() if link.kind == "veth"} if counts_bridges else set()
    for route in network.routes.get(f"ipv{wanted.version}", ()):
        destination = ip_network(route.network, strict=False)
        links = {name for gateway, name in route.next_hops if not gateway}
        if links and wanted in destination and (destination.num_addresses == 1 or links & bridges):
            return True
    return False
