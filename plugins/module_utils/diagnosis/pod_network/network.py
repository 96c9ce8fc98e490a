# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The model of the pod network that all checks share: a node's CNI, its pools, its pods, and the other nodes."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from functools import cache, cached_property
from typing import TYPE_CHECKING

from ...netfilter.kernel.routes import PAIRS, Neighbour, Route
from ...node_state.parts.neighbours import NEIGHBOURS
from ...node_state.parts.network import NETWORK, Network
from ...node_state.parts.wireguard import WIREGUARD_DEVICES
from ...trace.evaluate.connection import arrival_interface, sender
from ...trace.evaluate.forwarding import LACKS_ROUTE
from ...trace.evaluate.path import NodePath
from ...trace.model.packets import NEW, Branch, Packets
from ...trace.model.ranges import Ranges, contains, interface_names, intersect, single, subtract, union
from ...trace.model.routing import UNICAST, Routing
from ...trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from ..cause import Cause
from ..drops import LINK_DOWN
from ..networks.all_cnis import hidden_dataplanes, read_cnis
from ..networks.cni import WIREGUARD, BgpSetup, CniSign, PodPool, field_of
from .peer_routes import PeerRoutes

if TYPE_CHECKING:
    from ..view import NodeView


class PodNetwork:
    """One node in one address family. If its routes are unknown, it has no links and no pods."""

    def __init__(self, view: NodeView) -> None:
        self.view, self.node = view, view.node_name
        self.routing = view.rules.routing or Routing(Network({}, {view.family: []}, {view.family: []}), view.family)
        self.links = self.routing.links
        self.all_cnis = read_cnis(view.objects, view.family)
        #: The one that connects this node to the others.
        self.cni = max(self.all_cnis, key=lambda cni: cni.sign(self.node, self.links))
        #: The CNI is known only by its links, so nothing tells which routes and MTUs it needs.
        self.has_own_routing = self.cni.sign(self.node, self.links) == CniSign.LINK
        self.hiding_cni = next(iter(hidden_dataplanes(view.state)), None)
        self.pools = [pool for cni in self.all_cnis for pool in cni.pools]
        self.published = cache(self.cni.published)
        self.peers = PeerRoutes(self)
        self._routes: dict[int, Route] = {}

    # --- the cluster ---

    def pool_of(self, address: int) -> PodPool | None:
        """Return the pool that has an address. If pools overlap, one that masquerades decides."""
        return max((pool for pool in self.pools if contains(pool.addresses, address)),
                   key=lambda pool: pool.nat_outgoing, default=None)

    def is_ready(self, node: str) -> bool | None:
        """Return whether a Node is ready; None if it has no such condition."""
        conditions = field_of(self.cni.nodes.get(node, {}), "status").get("conditions")
        if not isinstance(conditions, list):
            return None
        return next((condition.get("status") in ("True", True) for condition in conditions
                     if isinstance(condition, dict) and condition.get("type") == "Ready"), None)

    def networks_of(self, node: str) -> Sequence[str]:
        """Return the networks from which a node gives addresses to pods, as far as they are known."""
        if self.cni.blocks is not None:
            return self.cni.blocks.get(node, [])
        if node not in self.view.cluster.nodes:
            return []
        return [text for text in self.view.cluster.nodes[node].pod_cidrs if self.view.addresses([text])]

    def nodes_with(self, address: str) -> set[str]:
        """Return the Nodes that name an address."""
        return self._nodes_by_address.get(address, set())

    @cached_property
    def _nodes_by_address(self) -> dict[str, set[str]]:
        nodes: dict[str, set[str]] = {}
        for name, node in self.view.cluster.nodes.items():
            for address in filter(None, (*node.addresses, self.published(name).address)):
                nodes.setdefault(address, set()).add(name)
        return nodes

    @cached_property
    def endpoints(self) -> dict[str, str]:
        """The node of each ready endpoint that is a pod, by address. Its Service need not have this family."""
        view = self.view
        nodes = {endpoint.ip: endpoint.node_name for endpoints in view.cluster.endpoints[view.family].values()
                 for endpoint in endpoints if endpoint.ready and endpoint.node_name in view.cluster.nodes}
        pods = subtract(view.pod_networks, view.hosts)
        return {address: node for address, node in nodes.items() if contains(pods, address_number(address))}

    def services_at(self, addresses: Iterable[str]) -> list[str]:
        """Return the service ports that have a ready endpoint at one of these addresses."""
        wanted = set(addresses)
        if not wanted:
            return []
        return sorted({f"{key.namespace}/{key.service}" + (f":{key.port}" if key.port else "")
                       for key, endpoints in self.view.cluster.endpoints[self.view.family].items()
                       if any(endpoint.ip in wanted and endpoint.ready for endpoint in endpoints)})

    @cached_property
    def bgp(self) -> BgpSetup | None:
        """The node's BGP sessions, if routes to pods depend on them."""
        return self.cni.bgp(self)

    @property
    def is_announced_to_router(self) -> bool:
        """Whether the node is configured to tell a router about its pods."""
        if self.bgp is None or all(self.bgp.neighbours.values()):
            return False
        return all(pool.is_announced for pool in self.pools if intersect(pool.addresses, self.pods))

    # --- the pods of this node ---

    @cached_property
    def local_endpoints(self) -> list[str]:
        """The addresses of the ready endpoints among them."""
        return [address for address, node in self.endpoints.items() if node == self.node]

    @cached_property
    def bridges(self) -> dict[str, list[str]]:
        """The ports for pods of each bridge that has some, and an address among those of pods."""
        ports: dict[str, list[str]] = {}
        for name, link in self.links.items():
            if link.kind in PAIRS and self.routing.is_bridge(link.master):
                ports.setdefault(link.master, []).append(name)
        own = self.view.addresses([*self.networks_of(self.node), *self.local_endpoints])
        return {name: names for name, names in ports.items() if intersect(self.subnets(name), own)
                and not intersect(self.subnets(name), self.view.node_addresses)}

    @cached_property
    def routed_pods(self) -> dict[str, Ranges]:
        """The address of each pod that has a link and a route of its own, by the name of the link."""
        prefixes = tuple(prefix for cni in self.all_cnis for prefix in cni.pod_links)
        to_pods, pods = set(self.view.pod_routes), {}
        for route in self.routing.routes:
            if not self.leads_into_pair(route):
                continue
            link, address = route.interfaces[0], network_ranges(route.network)
            if (route in to_pods or link.startswith(prefixes)) and not intersect(address, self.view.hosts):
                pods[link] = address
        return pods

    @cached_property
    def pods(self) -> Ranges:
        """The addresses at which the node has pods. A bridge stands for its whole network."""
        return union([*self.routed_pods.values(), *map(self.subnets, self.bridges)])

    @property
    def has_started(self) -> bool:
        """Whether anything shows that the CNI has worked on this node."""
        if self.view.pod_routes or self.pods or self.local_endpoints:
            return True
        return self.cni.has_started(self.node) and bool(self.is_ready(self.node))

    # --- links and routes ---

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

    def is_closed_bridge(self, name: str) -> bool:
        """Return whether a link is a bridge that connects only containers, as those of Docker do."""
        if not self.routing.is_bridge(name):
            return False
        if any(port.kind not in PAIRS for port in self.links.values() if port.master == name):
            return False
        # The uplink of a node that is a container is a veth, too.
        if any(self.link_with(address) == name for address in self.view.options.node_ips.values()):
            return False
        # A bridge whose network overlaps that of the nodes also gets new routes to their gateways.
        elsewhere = union([self.subnets(link) for link in self.node_links - {name}])
        return all(intersect(elsewhere, self.view.addresses([route.gateway]))
                   for route in self.routing.routes if route.gateway and name in route.interfaces)

    @cached_property
    def node_links(self) -> set[str]:
        """The links with an address that the node's Node names."""
        return {link for address, link in self.links_by_address.items() if self.node in self.nodes_with(address)}

    def kind_of(self, name: str) -> str:
        """Return the kind of a link. WireGuard in user space has a tun device."""
        kind = self.links[name].kind if name in self.links else ""
        return WIREGUARD if kind == "tun" and name in self.view.state.read(WIREGUARD_DEVICES) else kind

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


def has_routes(view: NodeView) -> bool:
    """Return False for a node with too many routes to read. If they were not saved, the check names what it needs."""
    return view.rules.routing is not None or not view.state.has(NETWORK)
