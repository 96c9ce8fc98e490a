# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks whether pods get through their node to hosts outside the cluster, and whether they are masqueraded.

Both can be switched off on purpose. So a node reports only what contradicts an IPPool, and leaves the rest to the
comparison with the other nodes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...cluster.workloads import Pod
from ...finding import Code, Finding
from ...netfilter.kernel.routes import OVERLAYS
from ...node_state.parts.network import NETWORK
from ...text_enum import TextEnum
from ...trace.evaluate.connection import Exchange, connect
from ...trace.model.packets import Branch, Observer
from ...trace.model.ranges import Ranges, interface_names, intersect, single, subtract
from ...trace.model.routing import Routing
from ...trace.model.values import INTERNET, address_number
from ..cause import UNCERTAIN, Cause, Status
from ..check import Check, Hop
from ..clients import Client, host_in
from ..drops import BLOCKED, REPLY_NOT_TRANSLATED
from ..entry_sources import entry_source_cause
from ..frontends import OUTSIDE_HOST
from ..judge import judge
from ..masquerading import (
    KEPT_TEXT,
    MASQUERADE_MISSING,
    POD_ADDRESS_KEPT,
    POD_MASQUERADED,
    POD_OUTSIDE_POOLS,
    PRIVATE,
    exempting_step,
    masquerading_step,
)
from ..networks.cni import PodPool
from ..pod_network.network import PodNetwork
from ..policies.denial import NETWORK_POLICY
from ..summary import Fact
from ..view import NodeView
from ..way_back import unreturned_replies

TOPIC = "egress"
_HTTPS = 443
#: How many pods of a bridge or of a pool are traced at most.
_MOST_PODS = 8


class EgressState(TextEnum):
    """What a node does with the requests of its pods."""

    MASQUERADED = "masqueraded"
    KEPT = "kept"
    #: They pass, and an IPPool decides on the source.
    DECIDED = "decided"
    STOPPED = "stopped"


class Egress(NamedTuple):
    """The summary of a node."""

    state: EgressState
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


def egress_of(view: NodeView) -> Egress | None:
    """Return what a node does with the requests of its pods; None if that is unknown."""
    return _summary(view, view.network.routing, _results(view)) if view.rules.routing else None


def _results(view: NodeView) -> list[_Result]:
    network = view.network
    results = [_trace(view, pod) for pod in _routed_pods(network)]
    for bridge in network.bridges:
        results += _trace_bridge(view, network.subnets(bridge), bridge)
    return results


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    network, results = view.network, _results(view)
    yield from _findings([(network.pool_of(pod.address[0]), cause) for pod, cause in results if cause])
    if egress := _summary(view, network.routing, results):
        # The result of a module cannot hold an enum.
        yield Fact(TOPIC, (egress.state.value, *egress[1:]))


def _findings(causes: Sequence[tuple[PodPool | None, Cause]]) -> Iterator[Finding]:
    """Yield what this node can judge alone. Each cause comes with the pool of its pod."""
    masquerading = {pool for pool, cause in causes if cause.code == POD_MASQUERADED}
    for pool, cause in causes:
        if cause.code == NETWORK_POLICY:
            yield NETWORK_POLICY.finding("a NetworkPolicy keeps some pods from hosts outside the cluster",
                                         sorted(cause.policies))
        # A rule that exempts single pods is intended.
        contradicts_pool = cause.code == MASQUERADE_MISSING and pool not in masquerading
        follows_pool = cause.code == POD_ADDRESS_KEPT and pool is not None and not pool.nat_outgoing
        if _concerns_replies(cause) or contradicts_pool or follows_pool or cause.code == POD_OUTSIDE_POOLS:
            yield cause.finding()


def _concerns_replies(cause: Cause) -> bool:
    """Return whether a pod is masqueraded, but with an address that may not lead back."""
    return cause.in_reply and cause.code in (UNCERTAIN, REPLY_NOT_TRANSLATED)


def _by_code(results: Sequence[_Result]) -> dict[Code, Cause]:
    return {POD_MASQUERADED if _concerns_replies(cause) else cause.code: cause
            for _pod, cause in reversed(results) if cause}


def _summary(view: NodeView, routing: Routing, results: Sequence[_Result]) -> Egress | None:
    by_code = _by_code(results)
    if cause := by_code.get(POD_MASQUERADED):
        return Egress(EgressState.MASQUERADED, chain=cause.step.chain if cause.step else "")
    if MASQUERADE_MISSING in by_code:
        return Egress(EgressState.DECIDED)
    if cause := by_code.get(POD_ADDRESS_KEPT):
        if all(view.network.pool_of(pod.address[0]) for pod, _cause in results):
            return Egress(EgressState.DECIDED)
        has_overlay = any(routing.links[name].kind in OVERLAYS for route in view.pod_routes
                          for name in route.interfaces if name in routing.links)
        return Egress(EgressState.KEPT, cause.evidence, cause.step.chain if cause.step else "", has_overlay,
                      cause.culprit)
    if results and all(cause and cause.code == BLOCKED for _pod, cause in results):
        return Egress(EgressState.STOPPED, by_code[BLOCKED].evidence, culprit=by_code[BLOCKED].culprit)
    return None


def _routed_pods(network: PodNetwork) -> Iterator[Client]:
    """Yield some pods of each pool that have a link of their own, also those outside all pools."""
    counts: Counter[PodPool | None] = Counter()
    for link, address in network.routed_pods.items():
        pool = network.pool_of(address[0])
        counts[pool] += 1
        if counts[pool] <= _MOST_PODS:
            yield Client(address, interface_names(link))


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
        return None if exchange.request.is_local else _source_cause(view, exchange.request.branch)
    cause = judge(exchange, view=view)
    return cause if cause and cause.code in (BLOCKED, NETWORK_POLICY) else None


def _source_cause(view: NodeView, branch: Branch) -> Cause:
    """Return what decides about the source of a request that leaves the cluster. The branch needs all its steps."""
    network = view.network
    if not branch.new_source and network.hiding_cni:
        return Cause(UNCERTAIN, f"{network.hiding_cni.title} may masquerade pods with {network.hiding_cni.hidden_in}, "
                     "which are not evaluated", outcome=Status.UNKNOWN)
    outcome = Status.WORKS if _is_routed(view, branch, branch.with_original_source().packets.source) else Status.UNKNOWN
    if decided := entry_source_cause(view, branch, outcome) or unreturned_replies(view, branch):
        return decided
    for cni in network.all_cnis:
        if cause := cni.source_cause(view, branch, outcome):
            return cause
    if branch.new_source:
        return Cause(POD_MASQUERADED, "requests that leave the cluster are masqueraded", masquerading_step(branch),
                     "by", Status.WORKS)
    if step := exempting_step(branch):
        return Cause(POD_ADDRESS_KEPT, KEPT_TEXT, step, "because of", outcome)
    return Cause(POD_ADDRESS_KEPT, f"{KEPT_TEXT}: no rule in POSTROUTING masquerades them", outcome=outcome)


def _is_routed(view: NodeView, branch: Branch, source: Ranges) -> bool:
    """Return whether the network outside is known to have routes to pods."""
    routing, route = view.rules.routing, branch.route
    if not intersect(view.addresses(PRIVATE[view.family]), source):
        return True
    if routing is None or route is None:
        return False
    if intersect(view.addresses(text for name in route.interfaces for text in routing.networks(name)), source):
        return True
    return view.network.is_announced_to_router


def _leaving_cause(hop: Hop) -> Cause | None:
    """Return what decides about the source of a request that passes the last known node."""
    view, branch = hop.view, hop.exchange.request.branch
    is_from_pod = hop.source_node == view.node_name and not intersect(hop.sent.source, view.hosts)
    if intersect(branch.packets.destination, view.pod_networks):
        return _covering_pool(view, branch) if is_from_pod and not hop.destination_pod else None
    if is_from_pod and (branch.original or hop.intent.frontend_kind == OUTSIDE_HOST):
        return _source_cause(view, branch)
    return entry_source_cause(view, branch, Status.WORKS) or unreturned_replies(view, branch)


def _covering_pool(view: NodeView, branch: Branch) -> Cause | None:
    """Return a cause if requests for a host within a range for pods are not masqueraded."""
    network, route = view.network, branch.route
    pool = network.pool_of(branch.packets.destination[0])
    if branch.new_source or route is None:
        return None
    if (link := network.uplink_with(branch)) and not (pool and pool.is_disabled):
        overlapping = f"IPPool {pool.name} ({pool.network})" if pool else "the range of pods"
        return Cause(
            MASQUERADE_MISSING, f"{overlapping} overlaps the node's network {route.network} on {link}, so pods are "
            "not masqueraded when they connect to its hosts",
            outcome=Status.WORKS if _is_routed(view, branch, branch.packets.source) else Status.UNKNOWN,
            fix="Give the pods a range that no other network uses. Until then, these hosts need routes to the pods")
    if pool is None or not network.is_missing(route):
        return None
    return Cause(POD_ADDRESS_KEPT, f"the destination is in IPPool {pool.name} ({pool.network}), so pods are not "
                 "masqueraded. A host outside the cluster needs a route to them", outcome=Status.WORKS)


def _of_hop(hop: Hop) -> Iterator[Cause]:
    view, request = hop.view, hop.exchange.request
    if hop.exchange.works and not request.is_local and not hop.destination_node:
        yield from filter(None, [_leaving_cause(hop)])
    elif hop.exchange.works:
        yield from filter(None, [entry_source_cause(view, request.branch, Status.WORKS)])
    for node, address, pod in ((hop.source_node, hop.sent.source, hop.source_pod),
                               (hop.destination_node, request.branch.packets.destination, hop.destination_pod)):
        if pod and node not in ("", view.node_name) and (cause := _unrouted_pod(view.network, address, pod)):
            yield cause._replace(in_reply=pod is hop.source_pod)


def _unrouted_pod(network: PodNetwork, address: Ranges, pod: Pod) -> Cause | None:
    """Return a cause if the CNI gives no route to a pod of another node, and no other program has."""
    route = network.route_to(address[0])
    has_route = not route.network.endswith("/0") and not any(map(network.is_closed_bridge, route.interfaces))
    if has_route or pod.is_host_network:
        return None
    return network.cni.foreign_pod_cause(network.view, pod.title, address[0])


CHECK = Check("pods to the outside", [NETWORK], of_family=_of_family, of_hop=_of_hop, needs_services=False,
              needs_all_rules=True)
