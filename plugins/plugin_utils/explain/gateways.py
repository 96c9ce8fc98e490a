# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether it is known that packets for a pod get from one node to the next."""

from __future__ import annotations

from typing import NamedTuple

from ...module_utils.diagnosis.cause import UNKNOWN, Cause
from ...module_utils.diagnosis.checks.pod_routes import POD_ROUTE
from ...module_utils.diagnosis.view import NodeView
from ...module_utils.netfilter.kernel.routes import OVERLAYS, Route
from ...module_utils.trace.model.ranges import Ranges, intersect
from ...module_utils.trace.model.routing import UNICAST
from ...module_utils.trace.model.values import network_ranges


class Router(NamedTuple):
    """What is kept of a node to judge the routes between it and others."""

    name: str
    addresses: Ranges
    #: Whether it sends the packets for some pods straight to their node.
    has_direct_routes: bool


def router_of(view: NodeView) -> Router:
    """Return the summary of a node."""
    return Router(view.node_name, view.rules.local, any(
        route.type == UNICAST and _is_direct(view, route) for route in view.pod_routes))


def foreign_gateway(view: NodeView, route: Route | None, address: str) -> str:
    """Return the gateway of the route to a pod, unless that route leads to a node. Nodes need no such route."""
    if not route or not address or intersect(network_ranges(address), view.node_addresses) or _is_direct(view, route):
        return ""
    return route.gateway


def assumed_gateway(gateway: str, address: str, sender: Router, receiver: Router) -> Cause | None:
    """Return a cause if nothing shows that a gateway passes packets for an address on to their node.

    If neither node has a direct route to pods, the cluster leaves all of them to its routers.
    """
    if not gateway or intersect(network_ranges(gateway), receiver.addresses):
        return None
    if not (sender.has_direct_routes or receiver.has_direct_routes
            or intersect(network_ranges(gateway), sender.addresses)):
        return None
    return Cause(POD_ROUTE, f"the route to {address} has the gateway {gateway}, and nothing shows that it leads to "
                 f"{receiver.name}", outcome=UNKNOWN,
                 fix="Check the CNI on both nodes, or the routes of the gateway. nodenet_connect tries a connection")


def _is_direct(view: NodeView, route: Route) -> bool:
    links = view.rules.routing.links if view.rules.routing else {}
    return bool(intersect(view.addresses([route.gateway]), view.node_addresses)) or (
        not route.network.endswith("/0") and any(links[name].kind in OVERLAYS for name in route.interfaces
                                                 if name in links))
