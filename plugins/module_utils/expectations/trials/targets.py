# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides where the real connections of expectations go. Only what an entry names becomes a target."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from ...netfilter.errors import NetfilterError
from ...netfilter.model import FAMILIES
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...reconcile.all_rules import read_all_rules
from ...sender.attempts import TCP, UDP
from ...sender.limits import SENSITIVE_PORTS, NetworkAddresses, is_forbidden
from ..connections import ConnectionFinder, ExpectedConnection, Unresolved
from ..expectation import CLUSTER_IP, NODE_PORT, NODES, OUTSIDE, PODS, Expectation, as_address, as_network
from ..layout import ClusterLayout, RunObjects, is_within, of_family
from ..results import ExpectationRequest, RequestedEntry
from ..viewpoint import viewpoint_of, with_node_ports, with_own_pods
from .records import EntryTargets, TrialSet, TrialTarget

#: Of all nodes, or all pods of a headless Service, a node tries so many: its own, then those of the next nodes by name.
_MOST_ADDRESSES = 4
_MOST_PEERS = 8
API_SERVICE = "default/kubernetes"


class TargetFinder:
    """The targets that one node must try, or have others try, when its rules change."""

    def __init__(self, node: NodeState, request: ExpectationRequest, objects: RunObjects, order: TrialSet) -> None:
        """``order``: what only the controller knows."""
        self._request, self._order, self._is_followed = request, order, objects.is_followed
        self._layout = ClusterLayout(objects.after, request.pods)
        self._node = request.node_among(self._layout.nodes, node.hostname())
        self._view = viewpoint_of(node.read(NETWORK), self._layout, self._node, request)
        has_node_ports = any(entry.expectation.frontend != CLUSTER_IP for entry in request.all_entries)
        families = [family for family in FAMILIES if has_node_ports and of_family(self._view.addresses, family)[1:]]
        # Without readable rules, the first address is tried. The result says so if it does not work before the write.
        with suppress(NetfilterError):
            self._view = with_node_ports(self._view, [read_all_rules(node, family)[0] for family in families])
        self._view = with_own_pods(self._view, node, request, self._layout.services)
        self._new = self._old = ConnectionFinder(self._layout, self._view)
        if objects.before is not None:
            self._old = ConnectionFinder(ClusterLayout(objects.before, request.pods), self._view)

    def completed_order(self) -> TrialSet:
        """Return the order with the entries of the request, and with what the objects say about pods."""
        layout, order = self._layout, self._order
        pools, networks = sorted({*order.pools, *layout.pools}), [*order.pod_networks, *layout.wide_pod_networks]
        peers = sorted({*layout.node_by_pod.values()} - {self._node}, key=self._distance)[:_MOST_PEERS]
        known = NetworkAddresses([*pools, *networks])
        networks += [pod for pod, node in layout.node_by_pod.items()
                     if node in (self._node, *peers) and pod not in known]
        return order._replace(entries=[*order.entries, *map(self._entry, self._request.all_entries)], node=self._node,
                              peers=peers, pools=pools, pod_networks=list(dict.fromkeys(networks)))

    def _distance(self, node: str) -> tuple[bool, str]:
        return node < self._node, node

    def _entry(self, requested: RequestedEntry) -> EntryTargets:
        expectation = requested.expectation
        entry, is_outside = EntryTargets(expectation, requested.is_selected), expectation.source == OUTSIDE
        if reason := _why_unsendable(expectation):
            return entry._replace(gaps=[reason])
        try:
            entry = self._with_sources(entry)
            connections = self._new.destinations(expectation, is_outside)
        except Unresolved as error:
            return entry._replace(gaps=[str(error)])
        old: list[ExpectedConnection] = []
        with suppress(Unresolved):
            old = self._old.destinations(expectation, is_outside)
        targets: list[TrialTarget] = []
        gaps = list(entry.gaps)
        for connection in self._sample(connections):
            earlier = _counterpart(connection, old)
            if gap := self._why_left_out(expectation, connection, earlier):
                gaps.append(gap)
                continue
            target = self._with_source(self._target(expectation, connection, earlier), expectation)
            targets += self._from_outside(requested, target, connection, earlier) if is_outside else [target]
            if target.address in self._order.arriving:
                targets.append(target._replace(is_moving=False, is_at_new_node=True, passes_here=False, seen_as="",
                                               gets_source=False))
        return entry._replace(targets=targets, gaps=list(dict.fromkeys(gaps)))

    def _with_sources(self, entry: EntryTargets) -> EntryTargets:
        source = entry.expectation.source
        if source in (PODS, NODES, OUTSIDE):
            return entry
        if "/" not in source and not as_address(source):
            return entry._replace(source_node=source)
        sources = [source] if as_network(source) else self._new.addresses_of(source)
        if entry.expectation.is_of_namespace:
            return entry._replace(sources=[address for address in sources if address not in self._view.ended_pods],
                                  client_nodes=sorted({*map(self._new.node_of, sources)}))
        entry = entry._replace(sources=sources, source_node=self._new.node_of(sources[0]))
        if not entry.source_node and self._new.has_clients_outside(source) and not is_within(source, self._order.pools):
            return entry._replace(gaps=["the controller cannot use the address of a client outside"])
        return entry

    def _sample(self, connections: Iterable[ExpectedConnection]) -> Iterator[ExpectedConnection]:
        by_label = defaultdict(list)
        for connection in connections:
            by_label[connection.label].append(connection)
        for alike in by_label.values():
            alike.sort(key=lambda connection: self._distance(self._new.node_of(connection.address)))
            yield from alike[:_MOST_ADDRESSES]

    def _why_left_out(self, expectation: Expectation, new: ExpectedConnection, old: ExpectedConnection) -> str:
        if new.protocol not in (TCP, UDP):
            return f"{new.protocol.upper()} is not sent"
        for address in (new.address, old.address, *(backend.address for backend in (*new.backends, *old.backends))):
            if is_forbidden(address):
                return why_forbidden(address)
        if any(text == expectation.text and label in ("", new.label) for text, label in self._order.accepted):
            return "its break is accepted"
        if new.address in self._order.released:
            return f"the pod of the floating IP {new.address} has left its node, and no node of this run has it"
        if self._order.is_optional and self._is_emptied(new, old):
            return "the cluster has no ready endpoint for it"
        return ""

    def _is_emptied(self, new: ExpectedConnection, old: ExpectedConnection) -> bool:
        """Return whether the objects say that a Service has no pod for this node, although an old one may answer.

        A rollback would keep all other Services on their old endpoints. Missing EndpointSlices are no such statement.
        Neither are empty ones of the API server, from which the objects come.
        """
        frontend = new.frontend
        if not frontend or frontend.service == API_SERVICE:
            return False
        is_draining = new.backends and not self._layout.remaining_endpoints(frontend.service)
        if is_draining or self._layout.has_no_ready_pods(frontend):
            return True
        needs_local_pod = frontend.kind == CLUSTER_IP and frontend.is_local
        return needs_local_pod and bool(new.backends) and self._ends_here(old) and not self._ends_here(new)

    def _target(self, expectation: Expectation, new: ExpectedConnection, old: ExpectedConnection) -> TrialTarget:
        is_sensitive = not {*_ports(new), *_ports(old)}.isdisjoint([*SENSITIVE_PORTS, *self._order.login_ports])
        owner = self._new.node_of(new.address)
        ends_here = bool(new.frontend) and self._ends_here(new, old)
        if new.frontend:
            passes_here = ends_here or (owner == self._node and not new.frontend.is_local)
        else:
            # An address without an owner can be a floating IP of this node.
            passes_here = owner == self._node or not (owner or is_sensitive)
        target = TrialTarget(new.label, new.address, new.port, new.protocol,
                             max(1, len(_receivers(new)), len(_receivers(old))), is_sensitive, bool(new.frontend),
                             passes_here, service=self._followed_service(expectation, new),
                             needs_search=expectation.text not in self._order.unchanged or new.backends != old.backends,
                             is_moving=new.address in self._order.moving, ends_here=ends_here,
                             is_own_address=owner == self._node)
        if (old.address, old.port) == (new.address, new.port):
            return target
        return target._replace(old_address=old.address, old_port=old.port)

    def _with_source(self, target: TrialTarget, expectation: Expectation) -> TrialTarget:
        """Add ``seen_as``, unless the connection enters at another node, which can change its source again."""
        is_of_other_node = target.is_frontend and self._new.node_of(target.address) not in ("", self._node)
        if not expectation.seen_as or expectation.source == OUTSIDE or is_of_other_node:
            return target
        text, order = expectation.text, self._order
        return target._replace(seen_as=expectation.seen_as,
                               gets_source=text in order.with_new_source and text not in order.unmet)

    def _followed_service(self, expectation: Expectation, connection: ExpectedConnection) -> str:
        """Return the Service of a connection, if the follower can later show that its endpoints have ended."""
        service = connection.frontend.service if connection.frontend else expectation.target.name
        is_service = service in self._layout.services and expectation.target.kind != "Pod"
        return service if self._is_followed and is_service else ""

    def _ends_here(self, *connections: ExpectedConnection) -> bool:
        return any((backend.node or self._new.node_of(backend.address)) == self._node
                   for connection in connections for backend in connection.backends if backend.is_serving)

    def _from_outside(self, requested: RequestedEntry, target: TrialTarget, new: ExpectedConnection,
                      old: ExpectedConnection) -> Iterator[TrialTarget]:
        """Yield the targets of the controller. Only this node is known to have a new frontend after the write."""
        frontend, elsewhere = new.frontend, target._replace(old_address="", old_port=0)
        if not (frontend and frontend.kind == NODE_PORT and requested.expectation.target.name):
            if target.passes_here or not self._new.node_of(new.address):
                yield elsewhere
            return
        if requested.is_selected and target.passes_here:
            yield target
        if self._ends_here(new, old) and not frontend.is_local:
            yield from (elsewhere._replace(address=address) for address in self._next_node(requested, new.family))

    def _next_node(self, requested: RequestedEntry, family: str) -> list[str]:
        """Return the address of one other node whose node port an entry covers; none if there is no such node."""
        others = {*(requested.other_hosts if requested.expectation.via else self._layout.nodes)} - {self._node}
        addresses = [address for node in sorted(others, key=self._distance)
                     for address in self._layout.node_addresses(node) if not is_forbidden(address)]
        return of_family(addresses, family)[:1]


def why_forbidden(address: str) -> str:
    """Return the gap for an address to which nothing is ever sent."""
    return f"{address} is a link-local, loopback, multicast or metadata address"


def _why_unsendable(expectation: Expectation) -> str:
    target = expectation.target
    if not expectation.works:
        return "nothing is sent that must not work"
    if "/" in target.address or not (target.address or target.node or target.name):
        return "name an address and a port"
    return ""


def _counterpart(new: ExpectedConnection, old: Sequence[ExpectedConnection]) -> ExpectedConnection:
    """Return what an entry has used before the run. A Service can get another address or port."""
    alike = [other for other in old if (other.family, other.protocol) == (new.family, new.protocol)]
    same = [other for other in alike if (other.address, other.port) == (new.address, new.port)]
    replaced = [other for other in alike if new.frontend and other.frontend
                and (other.frontend.kind, other.frontend.port_name) == (new.frontend.kind, new.frontend.port_name)]
    return [*same, *replaced, new][0]


def _receivers(connection: ExpectedConnection) -> list[str]:
    if not connection.frontend:
        return [connection.address]
    return [backend.address for backend in connection.backends if backend.is_serving]


def _ports(connection: ExpectedConnection) -> set[int]:
    ports = {connection.port, *(backend.port for backend in connection.backends)}
    if connection.frontend:
        ports.add(connection.frontend.service_port)
    return ports
