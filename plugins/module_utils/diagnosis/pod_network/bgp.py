# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out why the BGP sessions of a node are down."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache, cached_property, lru_cache
from typing import NamedTuple

from ...trace.evaluate.connection import connect, sender
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, intersect
from ...trace.model.values import network_ranges
from ..cause import Cause, Status
from ..clients import Client
from ..drops import BLOCKED, drop_of
from ..networks.all_cnis import AGENTS
from ..networks.cni import BgpSetup
from .agents import DAEMON_CONNECTIONS
from .facts import BGP_DOWN, MOST, NO_PEER_ROUTE, POD_NETWORK_RISK
from .network import PodNetwork
from .node_address import address_cause
from .peer_route import PeerRoute


class SessionFault(NamedTuple):
    """Why a session is down, or may be."""

    cause: Cause
    #: Whether the cause is on this node. Otherwise, it can also be on the neighbour.
    is_own: bool
    #: Whether it stops all sessions.
    is_general: bool = False
    #: False if the session can be up in spite of it.
    is_down: bool = True


class BgpSessions:
    """The sessions of a node whose routes to pods depend on them."""

    def __init__(self, network: PodNetwork, setup: BgpSetup) -> None:
        self._network, self._setup, self._state = network, setup, network.view.state
        self.fault_of = cache(self._fault_of)

    def explained(self, to_peer: PeerRoute) -> PeerRoute:
        """Return a missing route with the reason why BGP has not given it."""
        if not to_peer.awaits_bgp or to_peer.cause is None:
            return to_peer
        address = self._network.published(to_peer.peer).address
        fault = self.fault_of(address) if address in self._setup.neighbours else self.isolation
        is_required = to_peer.cause.outcome == Status.FAILS or (fault is not None and self._has_no_other_session)
        if not is_required and not self._setup.is_certain:
            # Objects that were not read may leave the pods to a router.
            return to_peer._replace(cause=None)
        if fault is None:
            text = f"{to_peer.cause.text}. {self._setup.daemon} should learn this route by BGP"
            return to_peer._replace(cause=to_peer.cause._replace(text=text, fix=BGP_DOWN.fix))
        if fault.is_general:
            return to_peer._replace(cause=fault.cause, is_general=True)
        cause = fault.cause._replace(text=f"there is no route to {self._network.describe(to_peer)}: "
                                     f"{fault.cause.text}", fix=fault.cause.fix or BGP_DOWN.fix)
        if not is_required:
            return to_peer._replace(cause=cause._replace(code=POD_NETWORK_RISK, outcome=Status.UNKNOWN))
        return to_peer._replace(cause=cause if fault.is_own else cause._replace(code=NO_PEER_ROUTE))

    @cached_property
    def _has_no_other_session(self) -> bool:
        """Whether no router can have learned the routes instead."""
        if self._state.has(DAEMON_CONNECTIONS):
            return all(map(self._network.nodes_with, self._state.read(DAEMON_CONNECTIONS)))
        return all(self._setup.neighbours.values())

    @cached_property
    def isolation(self) -> SessionFault | None:
        """Why the node has no session at all; None if it may have one."""
        if self._general_fault:
            return self._general_fault
        if self._state.read(DAEMON_CONNECTIONS):
            return None
        fault = None
        for address in self._setup.neighbours:
            fault = self.fault_of(address)
            if fault is None or not fault.is_down:
                return None
        return fault

    @cached_property
    def unannounced(self) -> Cause | None:
        """Why no router knows the node's pods, if only routers could, and nothing else routes them."""
        neighbours = self._setup.neighbours
        if not neighbours or any(neighbours.values()) or self.isolation is None:
            return None
        cause = self.isolation.cause
        if self.isolation.is_general:
            return cause
        return cause._replace(text=f"no router learns the routes to this node's pods: {cause.text}")

    def faults(self) -> Iterator[tuple[str, SessionFault]]:
        """Yield the sessions that are down, each with its Node. That is empty for a router and for all sessions."""
        if self._general_fault:
            yield "", self._general_fault
            return
        if not self._setup.is_certain and not self._has_no_other_session:
            return
        neighbours = [(node, address) for address, node in self._setup.neighbours.items()
                      if address not in self._state.read(DAEMON_CONNECTIONS)
                      and self._network.is_ready(node) is not False]
        for node, address in sorted(neighbours)[:MOST]:
            fault = self.fault_of(address)
            if fault and fault.is_down:
                yield node, fault

    def own_causes(self) -> dict[str, Cause]:
        """Return why other Nodes cannot learn the routes to this node's pods. An empty name stands for all."""
        return {node: fault.cause for node, fault in self.faults() if fault.is_own and (node or fault.is_general)}

    @cached_property
    def _general_fault(self) -> SessionFault | None:
        cause, daemon = address_cause(self._network), self._setup.daemon
        if cause and cause.outcome == Status.FAILS:
            return SessionFault(cause, is_own=True, is_general=True)
        if self._state.has(AGENTS):
            if self._state.read(AGENTS).intersection(self._network.cni.routing_daemons):
                return None
            text = f"{daemon} does not run, so the node exchanges no routes to pods by BGP"
        elif self._setup.lacks_own_route:
            text = f"{daemon} has added no route, not even for the node's own pods, so BGP does not work"
        else:
            return None
        fix = f"Restart {self._network.cni.title}'s pod on this node, and check that BGP is enabled in its settings"
        return SessionFault(Cause(BGP_DOWN, text, fix=fix), is_own=True, is_general=True)

    def _fault_of(self, address: str) -> SessionFault | None:
        if self._general_fault:
            return self._general_fault
        if address in self._state.read(DAEMON_CONNECTIONS):
            return None
        is_known_down, port = self._state.has(DAEMON_CONNECTIONS), self._setup.port
        neighbour = f"{self._setup.neighbours[address] or 'the router'} ({address})"
        incoming, outgoing = self._drop(address, False), self._drop(address, True)
        if drop := incoming or outgoing:
            cause = Cause(BGP_DOWN, f"BGP with {neighbour} needs TCP port {port}, but its {drop.text}", drop.step,
                          drop.preposition, fix=f"Allow TCP port {port} between the node and its BGP neighbours")
            # Either end can open the session.
            is_closed = bool(incoming and outgoing)
            return SessionFault(cause, is_own=is_closed, is_down=is_closed or is_known_down)
        if is_known_down:
            return SessionFault(Cause(BGP_DOWN, f"{self._setup.daemon} has no BGP session with {neighbour}"), False)
        return None

    def _drop(self, address: str, is_outgoing: bool) -> Cause | None:
        """Return the rule that stops a connection which this node opens, or one that the neighbour opens."""
        view, neighbour = self._network.view, network_ranges(address)
        published = view.addresses([self._network.published(view.node_name).address])
        own = intersect(published, view.rules.local) or sender(view.rules, neighbour)
        if not own:
            return None
        if is_outgoing:
            packets = Client(own, ANY).packets("tcp", neighbour[0], self._setup.port)
        else:
            packets = Client(neighbour, self._network.link_from_node(neighbour)).packets("tcp", own[0],
                                                                                         self._setup.port)
        exchanges = connect(view.rules, Branch(packets), is_outgoing)
        if any(exchange.works for exchange in exchanges):
            return None
        drops = [drop_of(exchange) for exchange in exchanges]
        return drops[0] if drops and all(drop.code == BLOCKED for drop in drops) else None


@lru_cache(maxsize=1)
def sessions_of(network: PodNetwork) -> BgpSessions | None:
    """Return the sessions of a node, which several checks share; None if it needs none."""
    return BgpSessions(network, network.bgp) if network.bgp else None
