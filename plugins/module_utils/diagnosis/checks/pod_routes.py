# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pods whose route is unlike that of the others. If all are left to the gateway, that is how the CNI works."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence

from ...finding import NOTE, WARNING, Code, Finding
from ...netfilter.kernel.routes import Route
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import contains, intersect, only, single
from ...trace.model.routing import UNICAST, Routing
from ...trace.model.values import network_ranges
from ..cause import UNKNOWN, WORKS, Cause
from ..check import Check, Hop
from ..clients import own_networks
from ..drops import LINK_DOWN
from ..pod_network.facts import NO_PEER_ROUTE, TUNNEL_MISSING
from ..pod_network.objects import IPIP, VXLAN
from ..view import NodeView
from .address_conflicts import ADDRESS_CONFLICT

POD_ROUTE = Code("pod-route", WARNING, "the route to some pods is missing or leads to another node",
                 "Check the CNI on both nodes")
ROUTING_RULE = Code(
    "routing-rule", WARNING, "a routing rule, such as that of a VPN, sends packets for pods another way than their "
    "route in the main table", "Add an earlier routing rule that looks up the network of the pods in the main table")
DEFAULT_ROUTE = Code("default-route", NOTE, "only the default route leads to the pods of other nodes",
                     "Check that the gateway has routes to the pods")


def _of_family(view: NodeView) -> Iterator[Finding]:
    routing = view.rules.routing
    if routing is None:
        return
    borders = sorted({border for route in routing.routes for border in network_ranges(route.network)})
    # The pods of a block have the same route.
    blocks: dict[tuple[str, int], list[int]] = {}
    for address, node in view.pod_endpoints.items():
        if node in view.cluster.nodes:
            blocks.setdefault((node, bisect_right(borders, address)), []).append(address)
    samples = [(node, addresses[0]) for (node, _position), addresses in blocks.items()]
    causes = {address: cause for addresses, cause in zip(blocks.values(), _causes(view, routing, samples)) if cause
              for address in addresses}
    services: dict[Cause, set[str]] = {}
    for delivery in view.deliveries if causes else ():
        cause = causes.get(delivery.values[2])
        if cause and cause.code == DEFAULT_ROUTE:
            services[cause] = set()
        elif cause and view.is_programmed(delivery.values[2]):
            services.setdefault(cause, set()).add(delivery.port.name)
    yield from (cause.finding(sorted(names)) for cause, names in services.items())


def _of_hop(hop: Hop) -> Iterator[Cause]:
    view, routing = hop.view, hop.view.rules.routing
    if routing is None or not hop.exchange.works:
        return
    for node, addresses, in_reply in ((hop.source_node, hop.sent.source, True),
                                      (hop.destination_node, hop.exchange.request.branch.packets.destination, False)):
        pod = only(addresses)
        if pod is not None and node in view.cluster.nodes and not contains(view.hosts, pod):
            yield from (cause._replace(in_reply=in_reply) for cause in _causes(view, routing, [(node, pod)]) if cause)


def _causes(view: NodeView, routing: Routing, pods: Sequence[tuple[str, int]]) -> Iterator[Cause | None]:
    """Yield what is unusual about the route to each pod, which is given by its node and its address."""
    routes = [routing.route_to(single(address)) for _node, address in pods]
    gateways = view.pod_gateways
    has_specific_routes = bool(gateways) or any(
        node != view.node_name and route.type == UNICAST and not route.network.endswith("/0")
        for (node, _address), route in zip(pods, routes))
    has_direct_routes = bool(intersect(gateways, view.node_addresses))
    has_tunnel = any(routing.links[name].kind in (VXLAN, IPIP) for route in view.pod_routes
                     for name in route.interfaces)
    for (node, address), route in zip(pods, routes):
        is_default, is_own = route.network.endswith("/0"), node == view.node_name
        if route.type != UNICAST:
            yield None
            continue
        if is_own and (route.gateway or is_default):
            cause = Cause(POD_ROUTE, "the route to some pods of the node itself leads to a gateway")
        elif is_default and has_specific_routes:
            cause = Cause(POD_ROUTE, f"pods of {node} have only the default route, unlike those of other nodes")
        elif is_default:
            cause = Cause(DEFAULT_ROUTE, "pods of other nodes have only the default route")
        elif not is_own and gateways and _is_closed_bridge(routing, route) and contains(view.assigned, address):
            cause = Cause(ADDRESS_CONFLICT, f"the network {route.network} of the bridge {route.interfaces[0]} hides "
                                            "the route to pods of other nodes")
        elif (has_direct_routes or (has_tunnel and _belongs_in_tunnel(view, address))) and _leads_to_other_neighbour(
                view, route, view.cluster.nodes[node].addresses):
            cause = Cause(POD_ROUTE, f"the route `{route.network} via {route.gateway}` does not lead to {node}")
        else:
            yield None
            continue
        if overridden := routing.overriding_rule(single(address)):
            cause = Cause(ROUTING_RULE, overridden)
        # If the gateway is a node, explain follows the packets there.
        is_followed = not is_own and intersect(view.addresses([route.gateway]), view.node_addresses)
        yield cause._replace(outcome=WORKS if is_followed or cause.code == DEFAULT_ROUTE else UNKNOWN)


def _belongs_in_tunnel(view: NodeView, address: int) -> bool:
    """Return False for a pod in a pool of Calico that routers carry, beside another pool with a tunnel."""
    pool = view.cni.pool_of(address)
    return pool is None or bool(pool.tunnel)


def _is_closed_bridge(routing: Routing, route: Route) -> bool:
    """Return whether a route ends on a bridge that connects only containers, as those of Docker do."""
    return not route.gateway and any(routing.is_bridge(name) and all(
        link.kind == "veth" for link in routing.links.values() if link.master == name) for name in route.interfaces)


def _leads_to_other_neighbour(view: NodeView, route: Route, node_addresses: Sequence[str]) -> bool:
    """Return whether a node is in this node's own network, and the gateway of a route is another host there."""
    return route.gateway not in ("", *node_addresses) and any(
        intersect(network, view.addresses(node_addresses)) and intersect(network, view.addresses([route.gateway]))
        for _name, network in own_networks(view))


CHECK = Check("routes to pods", [NETWORK], of_family=_of_family, of_hop=_of_hop,
              replaced_by=[NO_PEER_ROUTE, TUNNEL_MISSING, LINK_DOWN])
