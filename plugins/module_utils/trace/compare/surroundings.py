# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the routes of a node tell about the hosts around it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...netfilter.kernel.routes import MAIN_TABLE, OVERLAYS, Route
from ...netfilter.sockets import Listener
from ...node_state.parts.network import Network
from ..model.ranges import ANY, Ranges, interface_names, intersect, only, subtract, union
from ..model.routing import UNICAST
from ..model.values import network_ranges
from .kinds import PodPlace

#: How the names of Calico's interfaces to pods begin.
_POD_INTERFACES = "cali"
#: Links of these kinds lead to pods or containers, unless they have the default route.
_INNER_KINDS = ("bridge", "dummy", "tun", *OVERLAYS)
_LINK_LOCAL = union(map(network_ranges, ("fe80::/10", "169.254.0.0/16")))
_DEAD_ENDS = ("blackhole", "unreachable", "prohibit")


class Surroundings(NamedTuple):
    """What is known about one family. Each field is empty if it is unknown."""

    #: The networks that the node shares with other hosts.
    networks: Ranges = ()
    #: The pods on this node.
    own_pods: Ranges = ()
    #: Network and gateway of each route that has a gateway, except default routes.
    routes: Sequence[tuple[Ranges, Ranges]] = ()
    #: The addresses that only these routes lead to.
    remote: Ranges = ()
    #: The names of the interfaces on which routes lead to other hosts.
    exits: Ranges = ()
    #: Pools that end, and in which the cluster has no pod. Only a preview knows these.
    empty_pools: Ranges = ()
    #: The addresses that no route leads to, if each pod has a route. Otherwise those in a block that a route discards.
    without_pods: Ranges = ()
    #: The routes of all tables.
    all_routes: Sequence[Route] = ()
    #: The sockets of the node's own processes, in both families.
    listeners: Sequence[Listener] = ()
    #: The floating IPs whose old rules lead to an address that their pod has left.
    released: Ranges = ()
    #: The node's addresses that a program such as keepalived may have added, and those of them for which the last run
    #: had a mapping, although its pod may have been elsewhere.
    added: Ranges = ()
    expected: Ranges = ()

    @classmethod
    def of(cls, network: Network, family: str) -> Surroundings:
        """Return what the routes of a family show."""
        routes = [route for route in network.routes.get(family, ())
                  if route.table == MAIN_TABLE and route.type == UNICAST]
        uplinks = _uplinks(network, routes)
        direct, routed = _by_gateway(route for route in routes if not route.network.endswith("/0"))
        own_pods = union(addresses for addresses, name in direct if name.startswith(_POD_INTERFACES))
        on_links, behind_gateways = (union(addresses for addresses, _hop in hops) for hops in (direct, routed))
        return cls(union(addresses for addresses, name in direct if name in uplinks and only(addresses) is None),
                   own_pods, routed, subtract(behind_gateways, on_links),
                   union(map(interface_names, uplinks & _in_use(routes))),
                   without_pods=subtract(ANY if own_pods else _discarded(network, family),
                                         union([on_links, behind_gateways])),
                   all_routes=network.routes.get(family, ()))

    def links_to(self, address: Ranges) -> Ranges:
        """Return the interfaces on which the best routes of any table lead to an address; empty if that is unknown."""
        by_table: dict[object, list[Route]] = {}
        for route in self.all_routes:
            if not subtract(address, network_ranges(route.network)):
                by_table.setdefault(route.table, []).append(route)
        best = [route for routes in by_table.values() for route in routes if not any(
            subtract(network_ranges(route.network), network_ranges(other.network)) for other in routes)]
        if any(route.type != UNICAST or not all(route.interfaces) or not route.interfaces for route in best):
            return ()
        return union(interface_names(name) for route in best for name in route.interfaces)

    def behind(self, interfaces: Ranges) -> Ranges:
        """Return the addresses whose best route in the main table has one of these interfaces."""
        addresses: Ranges = ()
        routes = [(network_ranges(route.network), route) for route in self.all_routes if route.table == MAIN_TABLE]
        for network, route in sorted(routes, key=lambda pair: (pair[0][0] - pair[0][1], -pair[1].metric)):
            is_behind = any(intersect(interface_names(name), interfaces) for name in route.interfaces)
            addresses = union([addresses, network]) if is_behind else subtract(addresses, network)
        return addresses

    def on_links(self, local: Ranges) -> Ranges:
        """Return the addresses that the node reaches without another host. ``local``: its own addresses."""
        return union(network_ranges(route.network) for route in self.all_routes
                     if route.type == UNICAST and not route.network.endswith("/0")
                     and any(not gateway or intersect(network_ranges(gateway), local)
                             for gateway, _interface in route.next_hops))

    def place_of(self, pod: Ranges) -> PodPlace:
        """Return where the routes place the pod with an address."""
        if intersect(pod, self.own_pods):
            return PodPlace.HERE
        if intersect(pod, self.remote):
            return PodPlace.REMOTE
        return PodPlace.ABSENT if intersect(pod, self.without_pods) else PodPlace.UNKNOWN

    def peers(self, pods: Ranges) -> Ranges:
        """Return the other nodes, as far as they are the gateways to some of these pods."""
        return union(gateway for addresses, gateway in self.routes if intersect(addresses, pods) == addresses)


def _discarded(network: Network, family: str) -> Ranges:
    return union(network_ranges(route.network) for route in network.routes.get(family, ())
                 if route.table == MAIN_TABLE and route.type in _DEAD_ENDS and not route.network.endswith("/0"))


def _uplinks(network: Network, routes: Iterable[Route]) -> set[str]:
    """Return the links that lead to other hosts."""
    names = {name for name, link in network.links.items()
             if link.kind not in _INNER_KINDS and not name.startswith(_POD_INTERFACES)}
    return names.union(name for route in routes if route.network.endswith("/0") for name in route.interfaces)


def _in_use(routes: Iterable[Route]) -> set[str]:
    # An announced floating IP has a route to the loopback interface.
    return {name for route in routes if subtract(network_ranges(route.network), _LINK_LOCAL)
            for name in route.interfaces} - {"lo"}


def _by_gateway(routes: Iterable[Route]) -> tuple[list[tuple[Ranges, str]], list[tuple[Ranges, Ranges]]]:
    """Return network and link of the routes without a gateway, and network and gateway of the others."""
    hops = [(network_ranges(route.network), gateway, name) for route in routes for gateway, name in route.next_hops]
    return ([(subtract(addresses, _LINK_LOCAL), name) for addresses, gateway, name in hops if not gateway],
            [(addresses, network_ranges(gateway)) for addresses, gateway, _name in hops if gateway])
