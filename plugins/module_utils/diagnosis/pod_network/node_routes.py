# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The links and routes of a node, as far as they can be understood without knowing its CNI."""

from __future__ import annotations

from bisect import bisect_right
from functools import cached_property

from ...netfilter.kernel.routes import PAIRS, Neighbour, Route
from ...node_state.parts.neighbours import NEIGHBOURS
from ...node_state.parts.network import NETWORK, Network
from ...node_state.parts.wireguard import WIREGUARD_DEVICES
from ...trace.evaluate.connection import arrival_interface, sender
from ...trace.evaluate.forwarding import LACKS_ROUTE
from ...trace.evaluate.path import NodePath
from ...trace.model.packets import NEW, Branch, Packets
from ...trace.model.ranges import Ranges, interface_names, single
from ...trace.model.routing import UNICAST, Routing
from ...trace.model.values import CLIENT_PORTS, network_ranges, protocol_number
from ..cause import Cause
from ..drops import LINK_DOWN
from ..family_view import FamilyView


class NodeRoutes:
    """One node in one address family. If its routes are unknown, it has no links."""

    def __init__(self, view: FamilyView) -> None:
        self.view, self.node = view, view.node_name
        self.routing = view.rules.routing or Routing(Network({}, {view.family: []}, {view.family: []}), view.family)
        self.links = self.routing.links
        self._routes: dict[int, Route] = {}

    @cached_property
    def borders(self) -> list[int]:
        """The addresses at which another route can begin, in order."""
        rules = self.view.state.read(NETWORK).rules.get(self.view.family, ())
        networks = {*(route.network for route in self.routing.routes), *(rule["to"] for rule in rules if "to" in rule)}
        return sorted({border for text in networks for border in network_ranges(text)})

    def route_to(self, address: int) -> Route:
        """Return the route that a process on this node gets. Most other nodes have the same, so it is kept."""
        position = bisect_right(self.borders, address)
        if position not in self._routes:
            self._routes[position] = self.routing.route_to(single(address))
        return self._routes[position]

    def traced_routes(self, packets: Packets, from_node: bool, mark: int = 0) -> set[Route]:
        """Return the routes that routing rules select for packets, after the node's rules have marked them."""
        ends = NodePath(self.view.rules, False).follow(Branch(packets, mark=mark, steps=()), from_node)
        return {end.branch.route for end in ends if end.branch.route}

    def link_from_node(self, address: Ranges) -> Ranges:
        """Return the link on which the packets of another node arrive: that on which this node's own leave for it."""
        rules = self.view.rules
        if self.routing.has_selectors:
            routes = self.traced_routes(Packets(sender(rules, address), address, single(protocol_number("tcp")),
                                                CLIENT_PORTS, CLIENT_PORTS, state=NEW), True)
            names = {name for route in routes for name in route.interfaces}
            if len(names) == 1:
                return interface_names(names.pop())
        return arrival_interface(rules, address)

    def leads_into_pair(self, route: Route) -> bool:
        """Return whether a route is for the one address at the other end of a veth or netkit link."""
        if route.type != UNICAST or route.gateway or not route.network.endswith(("/32", "/128")):
            return False
        return any(self.links[name].kind in PAIRS for name in route.interfaces if name in self.links)

    def kind_of(self, name: str) -> str:
        """Return the kind of a link. WireGuard in user space has a tun device."""
        kind = self.links[name].kind if name in self.links else ""
        return "wireguard" if kind == "tun" and name in self.view.state.read(WIREGUARD_DEVICES) else kind

    @cached_property
    def has_one_uplink(self) -> bool:
        """Whether all hosts other than pods are behind the same link."""
        routes = set(self.routing.routes) - set(self.view.pod_routes)
        return len({route.interfaces for route in routes
                    if route.type == UNICAST and not route.network.startswith("fe80:")}) == 1

    def subnets(self, name: str) -> Ranges:
        """Return the networks of a link's addresses."""
        return self.view.addresses(self.routing.networks(name))

    def link_with(self, address: str) -> str:
        """Return the link that has an address of either family; empty if none has."""
        return self.links_by_address.get(address, "")

    @cached_property
    def links_by_address(self) -> dict[str, str]:
        """The first link that has each of the node's addresses."""
        return {text.partition("/")[0]: name for name, link in reversed(list(self.links.items()))
                for text in link.addresses}

    @cached_property
    def neighbours(self) -> dict[tuple[str, str], Neighbour]:
        """The neighbour entries of both families, by link and address."""
        return {(entry.interface, entry.address): entry for entry in self.view.state.read(NEIGHBOURS)}

    def down_text(self, name: str) -> str:
        """Return why a link passes no packets."""
        return f"the link {name} is down" + ("" if self.links[name].up is False else " (no carrier)")

    def with_root_cause(self, cause: Cause) -> Cause:
        """Blame a missing route on the node's uplink if that is switched off. The kernel then deletes its routes."""
        if cause.setting != LACKS_ROUTE:
            return cause
        for name in filter(None, map(self.link_with, self.view.options.node_ips.values())):
            if self.links[name].up is False:
                down = self.down_text(name)
                return cause._replace(code=LINK_DOWN, text=f"the node has no route to other hosts, because {down}",
                                      setting=down)
        return cause
