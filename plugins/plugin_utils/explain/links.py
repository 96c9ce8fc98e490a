# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks how packets get from one node to another: the routes to pods, and the outer packets of tunnels."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Link, Route
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import Routing
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.paths import UNKNOWN, Problem
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question

_IPIP = "4"


def missing_route(question: Question, node: str, state: NodeState, pod: str, owner: str) -> Problem | None:
    """Return a problem if only the default route leads to a pod on ``owner``, and that is unusual for this node."""
    network, family = state.network(), question.frontend.family
    if family not in network.get("routes", ()) or question.node_with(pod):
        return None
    route = Routing(network, family).route_to(network_ranges(pod))
    if not route.network.endswith("/0") or question.node_with(route.gateway):
        return None
    others = [one for one in question.nodes.values() if one.name != node]
    known = {text for one in others for text in (*one.addresses, *one.pod_cidrs)}
    routes = (Route(*one) for one in network["routes"][family])
    if node != owner and not any(one.gateway in known or one.network in known for one in routes):
        return None
    return Problem(UNKNOWN, node, f"there is no route to {pod} on {owner}, so packets take the default route",
                   "Check the network plugin on this node, which should add the route")


def outer_packets(question: Question, first: str, state: NodeState, interface: str,
                  second: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each node with each packet that must pass it, if this interface of the first node is a tunnel."""
    link = Link(*state.network().get("links", {}).get(interface, ("", [], {})))
    ends = [address for node in (first, second) for address in question.addresses_of(node)[:1]]
    if link.kind not in ("vxlan", "ipip") or len(ends) < 2:
        return
    protocol = {"protocol": "udp", "destination_port": link.port} if link.kind == "vxlan" else {"protocol": _IPIP}
    for source, destination in (ends, ends[::-1]):
        for node in (first, second):
            yield node, {"source": source, "destination": destination, **protocol}
