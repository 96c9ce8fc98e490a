# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the other nodes in the routes of a node, for a run that has no Nodes and only some hosts.

A route to a part of a network of pods leads to the node that has these pods. Its address is the gateway, or the other
end of the tunnel. A gateway that also has a default route is a router, and so shows only that some node exists.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from ipaddress import ip_address, ip_interface, ip_network
from typing import NamedTuple

from ..netfilter.kernel.routes import BIRD_PROTOCOL, FELIX_PROTOCOL, OVERLAYS, Route
from ..node_state.parts.neighbours import FDB, NEIGHBOURS
from ..node_state.parts.network import NETWORK
from ..node_state.parts.wireguard import WIREGUARD_DEVICES
from ..node_state.state import NodeState
from .links import POD_LINKS
from .networks import BLOCK_SIZES, covers

#: The networks of the nodes of a cluster lie so close together, as the /24 of each node in a /16.
_NODE_BITS = 8
_OF_CALICO = (BIRD_PROTOCOL, FELIX_PROTOCOL)


class PodNetworks(NamedTuple):
    """The known networks of pods."""

    networks: Sequence[str]
    #: The subnets of nodes that lie in them, as most home networks do in Calico's default pool.
    subnets: Sequence[str]

    def has(self, text: str) -> bool:
        """Return whether an address or a network is one of pods."""
        return covers(self.networks, text) and not covers(self.subnets, text)

    def is_for_pods(self, route: Route) -> bool:
        """Return whether a route leads to pods. In a network that has subnets, a static one can lead to a further."""
        if route.protocol in _OF_CALICO or route.network.endswith(BLOCK_SIZES):
            return self.has(route.network)
        return covers([network for network in self.networks
                       if not any(covers([network], subnet) for subnet in self.subnets)], route.network)


class Peers(NamedTuple):
    """What the routes of one family show."""

    #: The addresses of other nodes.
    addresses: Collection[str] = ()
    #: For each node whose address is hidden, a network that is routed to it.
    hidden: Sequence[str] = ()
    #: The routes that look like those to the pods of another node, but lead to no known network of pods.
    unlisted: Sequence[Route] = ()


class PeerRoutes:
    """The routes of one node in one family. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, family: str) -> None:
        self._node, self._links = node, node.read(NETWORK).links
        routes = [route for route in node.read(NETWORK).routes.get(family, ()) if route.type == "unicast"]
        self._routers = {gateway for route in routes if route.network.endswith("/0") for gateway, _ in route.next_hops}
        #: The networks of the node's own pods.
        self._own = [address.network for name, link in self._links.items() if name.startswith(POD_LINKS)
                     for address in map(ip_interface, link.addresses) if not address.is_link_local]
        self._routes = [route for route in routes if not route.network.endswith("/0") and self._leaves_node(route)]

    def peers(self, pods: PodNetworks) -> Peers:
        """Return the nodes to which the routes into some networks lead."""
        addresses: set[str] = set()
        hidden: set[str] = set()
        of_calico: set[str] = set()
        unlisted: list[Route] = []
        for route in self._routes:
            if not pods.is_for_pods(route):
                if route.gateway and self._is_beside_own(route):
                    unlisted.append(route)
            elif ends := set(self._ends(route, pods)):
                addresses |= ends
            else:
                (of_calico if route.protocol in _OF_CALICO else hidden).add(route.network)
        # Calico gives a node any number of blocks.
        return Peers(addresses, [*sorted(hidden), *sorted(of_calico)[:1]], unlisted)

    def _leaves_node(self, route: Route) -> bool:
        """A route that includes the node's own pods is one for the whole cluster."""
        network = ip_network(route.network, strict=False)
        has_tunnel = any(self._kind(name) in OVERLAYS for name in route.interfaces)
        return bool(route.gateway or has_tunnel) and not any(map(network.overlaps, self._own))

    def _kind(self, link: str) -> str:
        return self._links[link].kind if link in self._links else ""

    def _is_beside_own(self, route: Route) -> bool:
        network = ip_network(route.network, strict=False)
        return any(own.prefixlen == network.prefixlen > _NODE_BITS and own.num_addresses > 1
                   and own.supernet(_NODE_BITS).overlaps(network) for own in self._own)

    def _ends(self, route: Route, pods: PodNetworks) -> Iterator[str]:
        for gateway, link in route.next_hops:
            address = gateway
            if self._kind(link) == "vxlan":
                address = self._vxlan_ends.get((link, gateway), "")
            elif self._kind(link) == "wireguard":
                device = self._node.read(WIREGUARD_DEVICES).get(link)
                peer = device.peer_for(route.network.partition("/")[0]) if device else None
                address = peer.address if peer else ""
            elif gateway in self._routers:
                continue
            if address and not (ip_address(address).is_link_local or pods.has(address)):
                yield address

    @cached_property
    def _vxlan_ends(self) -> dict[tuple[str, str], str]:
        """The outer address for each link and gateway."""
        by_mac = {(entry.interface, entry.mac): entry.destination for entry in self._node.read(FDB)}
        return {(entry.interface, entry.address): by_mac.get((entry.interface, entry.mac), "")
                for entry in self._node.read(NEIGHBOURS)}
