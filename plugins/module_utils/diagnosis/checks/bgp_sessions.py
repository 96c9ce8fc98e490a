# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that the node can announce its pods by BGP. ``peers.py`` checks the routes that it learns."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import Finding
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import intersect
from ..cause import Cause
from ..check import Check, Hop
from ..pod_network.bgp import sessions_of
from ..pod_network.facts import BGP_AT_RISK, BGP_FAULTS, WRONG_NODE_ADDRESS, Fault
from ..pod_network.network import has_routes
from ..summary import Fact
from ..view import NodeView


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    network = view.network
    sessions = sessions_of(network)
    if sessions is None or not network.has_started:
        return
    faults = list(sessions.faults())
    own = sessions.own_causes()
    yield Fact(BGP_FAULTS, [Fault(node, cause.code.name, cause.evidence) for node, cause in own.items()])
    if sessions.unannounced and network.pods:
        yield sessions.unannounced.finding(network.services_at(network.local_endpoints))
    elif faults and not any(to_peer.awaits_bgp and to_peer.endpoints for to_peer in view.peers.all):
        # Routes outlast their session for a while, and other sessions can carry them.
        cause = faults[0][1].cause
        yield cause._replace(code=BGP_AT_RISK, fix=cause.fix or cause.code.fix).finding()


def _of_hop(hop: Hop) -> Iterator[Cause]:
    network, leaving = hop.view.network, hop.exchange.request.branch.packets
    sessions = sessions_of(network)
    is_for_pod = hop.source_node != network.node and intersect(hop.sent.destination, network.pods)
    is_from_pod = hop.destination_node != network.node and intersect(leaving.source, network.pods)
    if sessions and hop.exchange.works and (is_for_pod or is_from_pod) and sessions.unannounced:
        yield sessions.unannounced._replace(in_reply=not is_for_pod)


CHECK = Check("BGP sessions", [NETWORK], of_family=_of_family, of_hop=_of_hop, applies=has_routes,
              needs_pod_routes=False, needs_services=False, replaced_by=[WRONG_NODE_ADDRESS])
