# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pods whose route is unlike that of the others. If all are left to the gateway, that is how the CNI works."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...finding import NOTE, WARNING, Code, Finding
from ...netfilter.kernel.routes import Route
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import contains, intersect, only, single
from ...trace.model.routing import UNICAST, Routing
from ..cause import Cause, Status
from ..check import Check, Hop
from ..clients import own_networks
from ..drops import LINK_DOWN
from ..networks.cni import IPIP, VXLAN
from ..pod_network.facts import BGP_DOWN, NO_PEER_ROUTE, TUNNEL_MISSING, WRONG_NODE_ADDRESS
from ..view import NodeView
from .address_conflicts import ADDRESS_CONFLICT

POD_ROUTE = Code("pod-route", WARNING, "the route to some pods is missing or leads to another node",
                 "Check the CNI on both nodes")
ROUTING_RULE = Code(
    "routing-rule", WARNING, "a routing rule, such as that of a VPN, sends packets for pods another way than their "
    "route in the main table", "Add an earlier routing rule that looks up the network of the pods in the main table")
DEFAULT_ROUTE = Code("default-route", NOTE, "only the default route leads to the pods of other nodes",
                     "Check that the gateway has routes to the pods")


class _UsualRoutes(NamedTuple):
    """What some of the node's routes to the pods of other nodes are like."""

    are_specific: bool
    lead_to_nodes: bool
    use_tunnel: bool


def _of_family(view: NodeView) -> Iterator[Finding]:
    routing = view.rules.routing
    if routing is None:
        return
    borders = view.network.borders
    # The pods of a block have the same route.
    blocks: dict[tuple[str, int], list[int]] = {}
    for address, node in view.pod_endpoints.items():
        if node in view.cluster.nodes and view.network.is_ready(node) is not False:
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
    network = view.network
    remote = (network.route_to(address) for node, address in pods if node != view.node_name)
    usual = _UsualRoutes(
        bool(view.pod_gateways) or any(route.type == UNICAST and not route.network.endswith("/0") for route in remote),
        bool(intersect(view.pod_gateways, view.node_addresses)),
        any(network.kind_of(name) in (VXLAN, IPIP) for route in view.pod_routes for name in route.interfaces))
    for node, address in pods:
        cause = _unusual(view, usual, node, address)
        if cause and (overridden := routing.overriding_rule(single(address))):
            cause = Cause(ROUTING_RULE, overridden, outcome=Status.UNKNOWN)
        # If the gateway is a node, explain follows the packets there.
        if cause and node != view.node_name and network.nodes_with(network.route_to(address).gateway):
            cause = cause._replace(outcome=Status.WORKS)
        yield cause


def _unusual(view: NodeView, usual: _UsualRoutes, node: str, address: int) -> Cause | None:
    route = view.network.route_to(address)
    if route.type != UNICAST:
        return None
    if node == view.node_name:
        if route.gateway or route.network.endswith("/0"):
            return Cause(POD_ROUTE, "the route to some pods of the node itself leads to a gateway",
                         outcome=Status.UNKNOWN)
        return None
    route = view.peers.route_of_pods(address)
    if route.network.endswith("/0"):
        if usual.are_specific:
            return Cause(POD_ROUTE, f"pods of {node} have only the default route, unlike those of other nodes",
                         outcome=Status.UNKNOWN)
        return Cause(DEFAULT_ROUTE, "pods of other nodes have only the default route", outcome=Status.WORKS)
    if view.pod_gateways and not route.gateway and any(map(view.network.is_closed_bridge, route.interfaces)):
        return Cause(ADDRESS_CONFLICT, f"the network {route.network} of the bridge {route.interfaces[0]} hides the "
                     "route to pods of other nodes", outcome=Status.UNKNOWN)
    must_lead_to_node = usual.lead_to_nodes or (usual.use_tunnel and _belongs_in_tunnel(view, address))
    if must_lead_to_node and _leads_to_other_neighbour(view, route, view.cluster.nodes[node].addresses):
        return Cause(POD_ROUTE, f"the route `{route.network} via {route.gateway}` does not lead to {node}",
                     outcome=Status.UNKNOWN)
    return None


def _belongs_in_tunnel(view: NodeView, address: int) -> bool:
    """Return False for a pod in a pool that routers carry, beside another pool with a tunnel."""
    pool = view.network.pool_of(address)
    return pool is None or bool(pool.tunnel)


def _leads_to_other_neighbour(view: NodeView, route: Route, node_addresses: Sequence[str]) -> bool:
    """Return whether a node is in this node's own network, and the gateway of a route is another host there."""
    return route.gateway not in ("", *node_addresses) and any(
        intersect(network, view.addresses(node_addresses)) and intersect(network, view.addresses([route.gateway]))
        for _name, network in own_networks(view))


CHECK = Check("routes to pods", [NETWORK], of_family=_of_family, of_hop=_of_hop,
              replaced_by=[NO_PEER_ROUTE, TUNNEL_MISSING, LINK_DOWN, BGP_DOWN, WRONG_NODE_ADDRESS])
