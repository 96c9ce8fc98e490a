# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks whether pods get through their node to hosts outside the cluster, and whether they are masqueraded.

Both can be switched off on purpose. So a node reports only what contradicts an IPPool, and leaves the rest to the
comparison with the other nodes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...finding import Finding
from ...netfilter.kernel.routes import OVERLAYS, PAIRS
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.connection import Exchange, connect
from ...trace.model.packets import Branch, Observer
from ...trace.model.ranges import Ranges, interface_names, intersect, only, single, subtract
from ...trace.model.routing import UNICAST, Routing
from ...trace.model.values import address_number, network_ranges
from ..cause import Cause
from ..check import Check, Hop
from ..clients import INTERNET, Client, host_in
from ..drops import BLOCKED
from ..frontends import OUTSIDE_HOST
from ..judge import judge
from ..masquerading import (
    MASQUERADE_MISSING,
    POD_ADDRESS_KEPT,
    POD_MASQUERADED,
    POD_OUTSIDE_POOLS,
    pool_of,
    source_cause,
    unrouted_pod,
)
from ..policies.denial import NETWORK_POLICY
from ..summary import Fact
from ..view import NodeView

TOPIC = "egress"
#: What a node does with the requests of its pods. ``DECIDED``: they pass, and an IPPool decides on the source.
MASQUERADED, KEPT, DECIDED, STOPPED = "masqueraded", "kept", "decided", "stopped"
_HTTPS = 443
#: How many pods of a bridge or of a pool are traced at most.
_MOST_PODS = 8


class Egress(NamedTuple):
    """The summary of a node."""

    state: str
    #: What decides, for people.
    evidence: str = ""
    #: The chain of the deciding rule; empty if there is none.
    chain: str = ""
    #: Whether a tunnel leads to the pods of other nodes, so that the network probably has no routes to pods.
    has_overlay: bool = False
    #: See ``Finding.culprit``.
    culprit: str = ""


class _Result(NamedTuple):
    """What happens to the requests of one pod."""

    pod: Client
    #: None if that depends on something unknown, or if the node has no route to the internet.
    cause: Cause | None


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    routing = view.rules.routing
    if routing is None:
        return
    results = [_trace(view, pod) for pod in _routed_pods(view, routing)]
    for network, bridge in _bridges(view, routing):
        results += _trace_bridge(view, network, bridge)
    causes = [result.cause for result in results if result.cause]
    yield from (cause.finding() for cause in causes if cause.code == POD_OUTSIDE_POOLS)
    if any(cause.code == NETWORK_POLICY for cause in causes):
        yield NETWORK_POLICY.finding("a NetworkPolicy keeps some pods from hosts outside the cluster",
                                     sorted({policy for cause in causes for policy in cause.policies}))
    # A rule that exempts single pods is intended.
    masquerading = {pool_of(view, pod.address) for pod, cause in results if cause and cause.code == POD_MASQUERADED}
    yield from (cause.finding() for pod, cause in results
                if cause and cause.code == MASQUERADE_MISSING and pool_of(view, pod.address) not in masquerading)
    yield from (cause.finding() for pod, cause in results if cause and cause.code == POD_ADDRESS_KEPT
                and (pool := pool_of(view, pod.address)) and not pool.nat_outgoing)
    if egress := _summary(view, routing, results):
        yield Fact(TOPIC, egress)


def _summary(view: NodeView, routing: Routing, results: Sequence[_Result]) -> Egress | None:
    by_code = {cause.code: cause for _pod, cause in reversed(results) if cause}
    if cause := by_code.get(POD_MASQUERADED):
        return Egress(MASQUERADED, chain=cause.step.chain if cause.step else "")
    if MASQUERADE_MISSING in by_code:
        return Egress(DECIDED)
    if cause := by_code.get(POD_ADDRESS_KEPT):
        if all(pool_of(view, pod.address) for pod, _cause in results):
            return Egress(DECIDED)
        has_overlay = any(routing.links[name].kind in OVERLAYS for route in view.pod_routes
                          for name in route.interfaces if name in routing.links)
        return Egress(KEPT, cause.evidence, cause.step.chain if cause.step else "", has_overlay, cause.culprit)
    if results and all(cause and cause.code == BLOCKED for _pod, cause in results):
        return Egress(STOPPED, by_code[BLOCKED].evidence, culprit=by_code[BLOCKED].culprit)
    return None


def _routed_pods(view: NodeView, routing: Routing) -> Iterator[Client]:
    """Yield some pods of each pool that have an interface of their own, also those outside all networks of pods."""
    counts: dict[object, int] = {}
    known = set(view.pod_routes)
    for route in routing.routes:
        if route.type != UNICAST or route.gateway or not route.interfaces:
            continue
        name, address = route.interfaces[0], network_ranges(route.network)
        is_pod = name.startswith("cali") or (
            route in known and name in routing.links and routing.links[name].kind in PAIRS)
        if is_pod and only(address) is not None and not intersect(address, view.hosts):
            pool = pool_of(view, address)
            counts[pool] = counts.get(pool, 0) + 1
            if counts[pool] <= _MOST_PODS:
                yield Client(address, interface_names(name))


def _bridges(view: NodeView, routing: Routing) -> Iterator[tuple[Ranges, str]]:
    """Yield the bridges that have pods. The plugin bridge writes its rules for each pod, so an empty one has none."""
    in_use = {link.master for link in routing.links.values() if link.kind == "veth"}
    for route in view.pod_routes:
        if route.type == UNICAST and not route.gateway and route.interfaces and route.interfaces[0] in in_use:
            network = network_ranges(route.network)
            if routing.is_bridge(route.interfaces[0]) and not intersect(network, view.node_addresses):
                yield network, route.interfaces[0]


def _trace_bridge(view: NodeView, network: Ranges, bridge: str) -> Iterator[_Result]:
    """Yield the result for any address on a bridge, and for those that the rules on its way single out."""
    observer = Observer(view.is_own, [])
    for typical in host_in(view, network):
        yield _trace(view, Client(typical, interface_names(bridge)), observer)
        pods = subtract(network, view.rules.received)
        named = {addresses[0] for value, values in observer.comparisons
                 if value == typical and not intersect(values, typical) and (addresses := intersect(values, pods))}
        yield from (_trace(view, Client(single(address), interface_names(bridge)))
                    for address in sorted(named - {network[0]})[:_MOST_PODS])


def _trace(view: NodeView, pod: Client, observer: Observer | None = None) -> _Result:
    packets = pod.packets("tcp", address_number(INTERNET[view.family]), _HTTPS)
    exchanges = connect(view.rules, Branch(packets, observer=observer), False)
    if all(exchange.works and not exchange.request.branch.new_source for exchange in exchanges):
        # The reason is in the rules that do not match.
        exchanges = connect(view.rules, Branch(packets), False, all_steps=True)
    causes = [_cause(view, exchange) for exchange in exchanges]
    return _Result(pod, causes[0] if len({cause and cause.code for cause in causes}) == 1 else None)


def _cause(view: NodeView, exchange: Exchange) -> Cause | None:
    if exchange.works:
        # A proxy may take the requests.
        return None if exchange.request.is_local else source_cause(view, exchange.request.branch)
    cause = judge(exchange, view=view)
    return cause if cause and cause.code in (BLOCKED, NETWORK_POLICY) else None


def _of_hop(hop: Hop) -> Iterator[Cause]:
    view, request = hop.view, hop.exchange.request
    is_from_pod = hop.source_node == view.node_name and not intersect(hop.sent.source, view.hosts)
    is_for_outside = not (request.is_local or hop.destination_node
                          or intersect(request.branch.packets.destination, view.pod_networks))
    if is_from_pod and is_for_outside and hop.exchange.works and (
            request.branch.original or hop.intent.frontend_kind == OUTSIDE_HOST):
        yield source_cause(view, request.branch)
    for node, address, pod in ((hop.source_node, hop.sent.source, hop.source_pod),
                               (hop.destination_node, request.branch.packets.destination, hop.destination_pod)):
        if pod and node not in ("", view.node_name) and (cause := unrouted_pod(view, address, pod)):
            yield cause._replace(in_reply=pod is hop.source_pod)


CHECK = Check("pods to the outside", [NETWORK], of_family=_of_family, of_hop=_of_hop, needs_services=False)
