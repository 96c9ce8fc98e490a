# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the route to the pods of each other node, and returns the facts that nodes are compared by."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...finding import Code, Finding
from ...messages import first_names
from ...node_state.parts.network import NETWORK
from ...trace.model.packets import Step
from ...trace.model.ranges import intersect, single
from ...trace.model.values import address_number
from ..cause import Cause, Status
from ..check import Check, Hop
from ..networks.cni import WIREGUARD
from ..pod_network.agents import agent_fault
from ..pod_network.bgp import sessions_of
from ..pod_network.evidence import lacking_input
from ..pod_network.facts import (
    ALLOWED_IPS,
    MOST,
    NO_PEER_ROUTE,
    PEER_FAULTS,
    POD_NETWORK_RISK,
    SIZES,
    TUNNEL_ENDS,
    TUNNEL_ENTRY,
    TUNNEL_MISSING,
    UNVERIFIED_PATHS,
    Fault,
)
from ..pod_network.network import PodNetwork, has_routes
from ..pod_network.node_address import address_cause
from ..pod_network.peer_route import PeerRoute
from ..pod_network.summaries import sizes, tunnel_ends, unverified_paths
from ..summary import Fact
from ..view import NodeView

#: So many peers with the same kind of fault get a finding of their own. The others share one.
_NAMED = 3
#: The faults that the agent of the CNI repairs.
_OF_AGENT = (TUNNEL_MISSING, TUNNEL_ENTRY, NO_PEER_ROUTE)
_START_AGENT = ("Find out with `kubectl describe pod` why the CNI's pod does not run on this node. It must be able to "
                "start without the pod network and the cluster's DNS")


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    network = view.network
    if not network.has_started:
        return
    routes = [_explained(network, to_peer) for to_peer in view.peers.all]
    # The CNI removes what leads to a node that is down. That node gets its own warning.
    routes = [to_peer for to_peer in routes if to_peer.is_general or network.is_ready(to_peer.peer) is not False]
    reported: dict[Cause, list[PeerRoute]] = {}
    for to_peer in routes:
        if to_peer.cause and _has_pods(view, to_peer):
            reported.setdefault(to_peer.cause, []).append(to_peer)
    for cause, to_node in view.peers.faults_to_nodes():
        reported.setdefault(cause, []).append(to_node)
    yield from _findings(network, reported)
    own = list(filter(None, [address_cause(network)]))
    yield from (cause.finding(network.services_at(network.local_endpoints)) for cause in own)
    yield from (cause.finding() for cause in _unaddressed_tunnels(network, routes))
    lacking = (lacking_input(network, layer) for to_peer in routes for layer in to_peer.layers)
    yield from (cause.finding() for cause in dict.fromkeys(filter(None, lacking)))
    yield Fact(PEER_FAULTS, list(dict.fromkeys(_faults(network, own, routes, reported)))[:MOST])
    yield from _facts(view, routes)


def _facts(view: NodeView, routes: Sequence[PeerRoute]) -> Iterator[Fact]:
    yield Fact(TUNNEL_ENDS, tunnel_ends(view.network, routes))
    if mtus := sizes(view, routes):
        yield Fact(SIZES, mtus)
    paths = unverified_paths(view, routes)
    if paths.total:
        yield Fact(UNVERIFIED_PATHS, paths)


def _explained(network: PodNetwork, to_peer: PeerRoute) -> PeerRoute:
    """Add why the CNI has not done its part."""
    if sessions := sessions_of(network):
        to_peer = sessions.explained(to_peer)
    cause = to_peer.cause
    if cause and cause.code in _OF_AGENT and (fault := agent_fault(network)):
        return to_peer._replace(cause=cause._replace(text=f"{cause.text}. {fault}", fix=_START_AGENT))
    return to_peer


def _has_pods(view: NodeView, to_peer: PeerRoute) -> bool:
    """Return whether pods are known to be at the end of a route. Without service rules for them, they may be gone."""
    if not view.has_services:
        return bool(to_peer.endpoints)
    return any(view.is_programmed(address_number(address)) for address in to_peer.endpoints)


def _faults(network: PodNetwork, own: Sequence[Cause], routes: Sequence[PeerRoute],
            reported: Collection[Cause]) -> Iterator[Fault]:
    """Yield the certain faults, the reported ones first. Each node begins with the peer after it."""
    yield from (Fault("", cause.code.name, cause.evidence) for cause in own if cause.outcome == Status.FAILS)
    for to_peer in sorted(routes, key=lambda to: (to.cause not in reported, to.peer < network.node, to.peer)):
        cause = to_peer.cause
        if cause is None or cause.outcome != Status.FAILS:
            continue
        if cause in reported:
            yield Fault("" if to_peer.is_general else to_peer.peer, cause.code.name, cause.evidence)
        elif not any(other.code == cause.code for other in own):
            yield Fault(to_peer.peer, cause.code.name, cause.evidence, network.network_of(to_peer))


def _findings(network: PodNetwork, reported: Mapping[Cause, Sequence[PeerRoute]]) -> Iterator[Finding]:
    groups: dict[tuple[Code, Step | None], list[Cause]] = {}
    for cause in sorted(reported, key=lambda cause: cause.text):
        groups.setdefault((cause.code, cause.step), []).append(cause)
    for (_code, step), causes in groups.items():
        if step or len(causes) > _NAMED:
            yield _shared_finding(network, causes[0], [to_peer for cause in causes for to_peer in reported[cause]])
        else:
            yield from (_shared_finding(network, cause, reported[cause]) for cause in causes)


def _shared_finding(network: PodNetwork, cause: Cause, routes: Sequence[PeerRoute]) -> Finding:
    finding = cause.finding(network.services_at(address for to_peer in routes for address in to_peer.endpoints))
    others = sorted({to_peer.peer for to_peer in routes if to_peer.cause != cause} - {routes[0].peer})
    if not others:
        return finding
    return finding._replace(evidence=f"{finding.evidence}. The same is true for {first_names(others, _NAMED)}")


def _unaddressed_tunnels(network: PodNetwork, routes: Sequence[PeerRoute]) -> Iterator[Cause]:
    """Yield a cause if the CNI's WireGuard link has no address. Its peers accept only addresses of pods."""
    for to_peer in routes[:1]:
        expected = network.expected_route(to_peer)
        if expected is None or (expected.kind, expected.device) != (WIREGUARD, to_peer.link):
            continue
        source = network.routing.preferred_source(to_peer.route, single(to_peer.address))
        if source and not network.subnets(to_peer.link) and not intersect(source, network.view.pod_networks):
            yield Cause(ALLOWED_IPS, f"the WireGuard link {to_peer.link} has no address, so the node sends to other "
                        f"nodes' pods from {network.view.rules.address_text(source[0])}, which is not in their allowed "
                        "IPs", fix=TUNNEL_ENTRY.fix)


def _of_hop(hop: Hop) -> Iterator[Cause]:
    network = hop.view.network
    for to_peer, in_reply in hop.peer_routes():
        if cause := _explained(network, to_peer).cause or _detour(hop, to_peer, in_reply):
            yield cause._replace(in_reply=in_reply)
        if to_peer.tunnel or to_peer.route.gateway:
            yield from filter(None, [address_cause(network)])


def _detour(hop: Hop, to_peer: PeerRoute, in_reply: bool) -> Cause | None:
    """Return a cause if packets go to another node than the one on the traced path."""
    traced = hop.sender.node if in_reply and hop.sender else hop.next_node
    actual = hop.view.network.nodes_with(to_peer.outer if to_peer.tunnel else to_peer.route.gateway)
    if not traced or not actual or traced in actual:
        return None
    return Cause(POD_NETWORK_RISK, f"{'replies' if in_reply else 'requests'} go to {min(actual)}, not to {traced}. A "
                 "node that sees only one direction of a connection can drop it", outcome=Status.UNKNOWN)


CHECK = Check("paths to other nodes", [NETWORK], of_family=_of_family, of_hop=_of_hop, applies=has_routes,
              needs_pod_routes=False, needs_services=False)
