# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks how packets get from one node to another: the routes to pods, and the outer packets of tunnels."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.checks.pod_routes import ROUTING_RULE
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Link
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import Routing
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import DNAT, SNAT
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.paths import (
    FAILS,
    UNKNOWN,
    Hop,
    Problem,
    describe_step,
    last_step,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question

_IPIP = "4"


def unusual_route(question: Question, node: str, state: NodeState, pod: str, owner: str) -> Problem | None:
    """Return a problem if the route to a pod on ``owner`` is unlike the node's routes to other pods."""
    routing = _routing(question, state)
    if not routing or question.node_with(pod):
        return None
    route = routing.route_to(network_ranges(pod))
    others = [one for one in question.nodes.values() if one.name != node]
    addresses = {text for one in others for text in one.addresses}
    cidrs = {text for one in others for text in one.pod_cidrs}
    direct = [one for one in routing.routes if one.gateway in addresses]
    if route.gateway in addresses:
        return None
    if route.network.endswith("/0") and (node == owner or direct or cidrs & {one.network for one in routing.routes}):
        text = f"there is no route to {pod} on {owner}, so packets take the default route"
    elif route.gateway and any(one.interfaces == route.interfaces for one in direct):
        text = f"the route {route.network} via {route.gateway} does not lead to {owner}, which has {pod}"
    else:
        return None
    if overridden := routing.overriding_rule(network_ranges(pod)):
        return Problem(UNKNOWN, node, overridden, ROUTING_RULE.fix)
    return Problem(UNKNOWN, node, text, "Check the network plugin on this node, which should set the route")


def lost_reply(question: Question, hop: Hop, state: NodeState, following: NodeState) -> Problem | None:
    """Return a problem if replies of the following node do not come back to the node that must translate them."""
    node, end = hop
    if end["masqueraded"] and end["source"] and state.addresses() and end["source"] not in state.addresses():
        return Problem(UNKNOWN, node, f"replies go to {end['source']}, which is not an address of the node",
                       "Exclude traffic to pods from this rule", describe_step(last_step(end, SNAT)), "reply")
    if end["masqueraded"] or node == question.source.node or not end["source"] or not last_step(end, DNAT):
        return None
    routing = _routing(question, following)
    if routing and routing.route_to(network_ranges(end["source"])).gateway in state.addresses():
        return None
    return Problem(FAILS if routing else UNKNOWN, node, "the request is not masqueraded, so replies bypass this node",
                   "Check kube-proxy's option clusterCIDR, and rules that change the mark or end POSTROUTING early. "
                   "metal.nodenet.verify names such rules", direction="reply")


def _routing(question: Question, state: NodeState) -> Routing | None:
    network, family = state.read(NETWORK), question.frontend.family
    return Routing(network, family) if family in network.routes else None


def outer_packets(question: Question, first: str, state: NodeState, interface: str,
                  second: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield each node with each packet that must pass it, if this interface of the first node is a tunnel."""
    link = state.read(NETWORK).links.get(interface, Link("", [], {}))
    ends = [address for node in (first, second) for address in question.addresses_of(node)[:1]]
    if link.kind not in ("vxlan", "ipip") or len(ends) < 2:
        return
    protocol = {"protocol": "udp", "destination_port": link.port} if link.kind == "vxlan" else {"protocol": _IPIP}
    for source, destination in (ends, ends[::-1]):
        for node in (first, second):
            yield node, {"source": source, "destination": destination, **protocol}
