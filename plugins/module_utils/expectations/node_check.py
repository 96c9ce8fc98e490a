# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the part that one node has in each expectation. The controller joins the parts, and judges them.

That part is the connections that begin on the node, what any sender can bring to its own endpoints, and the outer
packets of its tunnels. Endpoints and senders that no rule tells apart share one trace.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

from ..felix.address_names import shown_entries
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.parts.network import NETWORK
from ..reconcile.family_rules import FamilyRules
from ..reconcile.outlook_fields import FLOATING_IPS
from ..reconcile.traffic import RELEASED
from ..reconcile.whole_run import JointChange
from ..trace.compare.frontends import has_proxy_rules
from ..trace.compare.surroundings import Surroundings
from ..trace.evaluate.rule_set import RuleSet
from .bridges import typical_client
from .connections import ConnectionFinder, ExpectedConnection, NotExposed, Unresolved
from .expectation import CLUSTER_IP, NODES, OUTSIDE, PODS, Expectation, as_address, unknown_via
from .layout import ClusterLayout, RunObjects, of_family
from .names import NameLookup
from .reasons import NO_ENDPOINTS, NO_LOCAL_ENDPOINTS
from .results import (
    BothSides,
    EntryPaths,
    EntryProblem,
    ExpectationRequest,
    Fate,
    NodePaths,
    RequestedEntry,
    Start,
    Target,
    Way,
)
from .tracing import FamilyTracer
from .tunnels import describe_links
from .viewpoint import viewpoint_of, with_node_ports, with_own_pods
from .written_services import WrittenServices

#: If each node is a sender, each follows its connections only to so many others, which come next by name.
_MOST_PEERS = 32
_NO_SLICE = f"{NO_ENDPOINTS}, because the input has no EndpointSlice with this port"
#: Connections that differ only in their address.
_Group = list[ExpectedConnection]


class _Resolved(NamedTuple):
    """The connections of an entry for one set of objects."""

    groups: dict[object, _Group]
    problem: Unresolved | None = None
    is_unexposed: bool = False


def has_no_rules(families: Sequence[RuleSet]) -> bool:
    """Return whether a node has neither Services nor entries of Calico."""
    return not any(has_proxy_rules(rules) or any(shown_entries(rules).values()) for rules in families)


class NodeCheck:
    """The expectations of one node."""

    def __init__(self, whole: JointChange, request: ExpectationRequest, objects: RunObjects) -> None:
        """``whole``: the run with all its plans."""
        self._whole, self._request, self._began = whole, request, time.monotonic()
        self._has_changes = any(change.after is not change.before for change in whole.changes)
        self._is_first_write = (self._has_changes and request.has_all_modules and not objects.has_earlier_run
                                and has_no_rules([change.before for change in whole.changes]))
        self._layout = self._both_layouts = ClusterLayout(objects.after, request.pods)
        self._node = request.node_among(self._layout.nodes, whole.node.hostname())
        self._view = with_node_ports(viewpoint_of(whole.node.read(NETWORK), self._layout, self._node, request),
                                     [side for change in whole.changes for side in (change.before, change.after)])
        self._view = with_own_pods(self._view, whole.node, request, self._layout.services)
        self._names = NameLookup(self._layout, self._view, request, objects.are_current)
        self._new = self._old = ConnectionFinder(self._layout, self._view)
        if (before := self._old_objects(objects)) is not None:
            old = ClusterLayout(before, request.pods)
            self._old = ConnectionFinder(old, self._view)
            self._both_layouts = ClusterLayout(objects.after, {**old.node_by_pod, **self._layout.node_by_pod})
        self._new_floating_ips = _floating_ips(change.after for change in whole.changes)
        self._floating_ips = self._new_floating_ips | _floating_ips(change.before for change in whole.changes)
        self._arriving = _targets(self._find_arriving())
        self._local_clients: set[str] = set()
        self._tracer = lru_cache(maxsize=None)(self._new_tracer)

    def _old_objects(self, objects: RunObjects) -> Iterable[Any] | None:
        if not (objects.lacks_old_objects and self._has_changes):
            return objects.before
        written = WrittenServices([change.before for change in self._whole.changes])
        return written.objects(self._layout, self._new.node_of)

    def paths(self) -> NodePaths:
        """Return the answer for the controller."""
        paths = NodePaths((), self._node, self._view.addresses, node_count=len(self._layout.nodes),
                          is_first_write=self._is_first_write, is_retired=self._request.is_retired,
                          released=sorted(self._whole.node.facts.get(RELEASED, ())),
                          own_pods=[(name, address) for name, own in self._view.own_pods.items() for address in own])
        try:
            return self._with_arrivals(paths._replace(entries=self._entries()))
        except NetfilterError as error:
            problem = EntryProblem(one_line(error), is_certain=False, is_broken=self._has_changes)
            return paths._replace(entries=[EntryPaths(entry.expectation, problems=[problem],
                                                      names=list(self._names.answers(entry)))
                                           for entry in self._request.entries])

    def _entries(self) -> list[EntryPaths]:
        resolved = [(entry, _resolve(self._old, entry), _resolve(self._new, entry))
                    for entry in self._request.all_entries]
        self._local_clients = {group[0].source for _entry, *sides in resolved for side in sides
                               for group in side.groups.values() if group[0].client == PODS}
        return [EntryPaths(entry.expectation, list(self._starts(entry.expectation, old, new)),
                           list(self._problems(entry, old, new)), bool(old.problem), self._served(entry),
                           list(self._names.answers(entry)), entry.expectation not in self._request.of_other_hosts)
                for entry, old, new in resolved]

    def _problems(self, entry: RequestedEntry, old: _Resolved, new: _Resolved) -> Iterator[EntryProblem]:
        if names := [name for name in entry.unknown_names if name not in self._layout.nodes]:
            yield EntryProblem(unknown_via(names))
        if error := new.problem:
            is_mistake = error.is_certain and not error.lacks_pods
            yield EntryProblem(str(error), error.is_certain, is_broken=is_mistake and self._is_first_write,
                               is_old=is_mistake and bool(old.problem))

    def _starts(self, expectation: Expectation, old: _Resolved, new: _Resolved) -> Iterator[Start]:
        if new.is_unexposed:
            yield Start("", BothSides([Way(Fate.BLOCKED)]))
        for key, group in new.groups.items():
            yield from self._start(expectation, group, old.groups.get(key, []))
        for key, group in old.groups.items():
            if expectation.works and key not in new.groups and group[0].frontend and not group[0].served_by:
                gone = Way(Fate.ASTRAY, f"the Service {group[0].frontend.service} no longer has this frontend")
                for start in self._start(expectation, group, group):
                    yield start._replace(sides=BothSides([gone], start.sides.ways(is_after=False)), has_vanished=True,
                                         missing_endpoints="", is_unready=False)

    def _start(self, expectation: Expectation, group: _Group, old: _Group) -> Iterator[Start]:
        """Yield a connection, unless it does not concern this node."""
        if expectation.source == PODS:
            group, old = self._from_typical_pod(group, old)
        first = group[0]
        before = self._trace(expectation, old or group).ways(is_after=False)
        after = self._trace(expectation, group).after
        was_translated = _is_translated(before) and len(group) == 1 and "/" not in first.address
        if not after or not self._concerns_node(first, [*before, *after]):
            return
        was_elsewhere = not old or old[0].served_by or (first.arrives_anywhere and not was_translated)
        missing, is_unready = self._missing_endpoints(first, old) if expectation.works else ("", False)
        yield Start(first.label, BothSides.of(before, after), first.address, first.protocol, first.client, first.source,
                    first.receivers, first.needs_translation, first.arrives_anywhere,
                    is_frontend=bool(first.frontend) or was_translated, is_new=bool(was_elsewhere),
                    served_by=first.served_by[:_MOST_PEERS], missing_endpoints=missing, is_unready=is_unready,
                    is_cluster_ip=first.frontend is not None and first.frontend.kind == CLUSTER_IP)

    def _concerns_node(self, connection: ExpectedConnection, ways: Sequence[Way]) -> bool:
        """A floating IP with ``ports`` drops other connections before it translates them."""
        return not connection.arrives_anywhere or _is_translated(ways) or connection.address in self._new_floating_ips

    def _from_typical_pod(self, *groups: _Group) -> Sequence[_Group]:
        first = groups[0][0]
        endpoints = {backend.address for group in groups for connection in group for backend in connection.backends}
        if first.source not in endpoints or not (rules := self._rules(first.family)):
            return groups
        client = typical_client(rules, first.source, endpoints)
        return [[connection._replace(source=client) for connection in group] for group in groups]

    def _missing_endpoints(self, connection: ExpectedConnection, old: _Group) -> tuple[str, bool]:
        """Return the fields ``missing_endpoints`` and ``is_unready``."""
        frontend, backends = connection.frontend, connection.backends
        if not frontend:
            return "", False
        if not any(backend.is_serving for backend in backends):
            is_unready = bool(backends) or self._layout.has_no_ready_pods(frontend)
            return NO_ENDPOINTS if is_unready else _NO_SLICE, is_unready
        local = [backend.is_serving for backend in backends if backend.node == self._node]
        if old and _needs_local_pod(connection) and _needs_local_pod(old[0]) and not any(local):
            return NO_LOCAL_ENDPOINTS, bool(local)
        return "", False

    def _trace(self, expectation: Expectation, group: _Group) -> BothSides:
        tracer = self._tracer(group[0].family)
        if tracer is None:
            return BothSides([Way(Fate.BLOCKED, f"the node has no {group[0].family}")])
        sides = tracer.start(group[0], [connection.address for connection in group], not expectation.works)
        has_many_senders = expectation.source in (PODS, NODES) or expectation.is_of_namespace
        if expectation.via or (not has_many_senders and group[0].client != OUTSIDE):
            return sides
        return BothSides.of(*(tuple(map(self._to_next_peers, sides.ways(is_after))) for is_after in (False, True)))

    def _to_next_peers(self, way: Way) -> Way:
        """Keep the work linear in a large cluster. Each receiver is still checked, by the nodes before it."""
        if not way.handover or len(way.receivers) <= _MOST_PEERS:
            return way
        peers = {*sorted({*way.handover.nodes}, key=lambda node: (node <= self._node, node))[:_MOST_PEERS]}
        receivers, nodes = zip(*(pair for pair in zip(way.receivers, way.handover.nodes) if pair[1] in peers))
        return way._replace(receivers=receivers, handover=way.handover._replace(nodes=nodes))

    def _served(self, entry: RequestedEntry) -> list[Target]:
        """Return the endpoints and addresses of this node to which other nodes certainly send an entry's packets."""
        expectation = entry.expectation
        if not expectation.works or (expectation.via and not entry.other_hosts):
            return []
        is_outside = not self._new.has_clients_elsewhere(expectation.source)
        if is_outside and not self._new.has_clients_outside(expectation.source):
            return []
        crossing = [connection for connection in _destinations(self._new, expectation, is_outside)
                    if not (connection.frontend.is_local if connection.frontend else is_outside)]
        return _targets(end for connection in crossing for end in self._ends_here(self._new, connection))

    def _ends_here(self, finder: ConnectionFinder, connection: ExpectedConnection) -> Iterator[tuple[str, str, int]]:
        ends = [(backend.address, backend.port) for backend in connection.backends if backend.is_serving]
        for address, port in ends if connection.frontend else [(connection.address, connection.port)]:
            if "/" not in address and finder.node_of(address) == self._node:
                yield address, connection.protocol, port

    def _find_arriving(self) -> Iterator[tuple[str, str, int]]:
        """Yield address, protocol and port of all that other nodes may send here, before or after the run."""
        for entry in (*(own.expectation for own in self._request.entries), *self._request.of_other_hosts):
            for finder in dict.fromkeys([self._old, self._new]):
                for connection in _destinations(finder, entry):
                    yield from self._ends_here(finder, connection)
                    is_own = connection.address in self._view.addresses or connection.address in self._floating_ips
                    if is_own and not entry.target.name:
                        yield connection.address, connection.protocol, connection.port

    def _with_arrivals(self, paths: NodePaths) -> NodePaths:
        arrivals = [arrival for target in self._arriving
                    if (tracer := self._tracer(str(family_of(target.addresses[0]))))
                    for arrival in tracer.arrivals(target)]
        addresses = [*(arrival.target.addresses[0] for arrival in arrivals),
                     *(start.address for entry in paths.entries for start in entry.starts)]
        links = [link for family in FAMILIES if of_family(addresses, family) and (rules := self._rules(family))
                 for link in describe_links(self._whole.node, rules, self._rules, list(self._layout.node_by_address))]
        return paths._replace(arrivals=arrivals, links=links)

    def _rules(self, family: str) -> FamilyRules | None:
        tracer = self._tracer(family)
        return tracer.rules if tracer else None

    def _new_tracer(self, family: str) -> FamilyTracer | None:
        node, layout = self._whole.node, self._both_layouts
        change = next((change for change in self._whole.changes if change.before.family == family), None)
        if change is None:
            return None
        pods = set(self._local_clients)
        if not Surroundings.of(node.read(NETWORK), family).own_pods:
            pods.update(filter(as_address, layout.pods_on(self._node)))
            arriving = {address for target in self._arriving for address in target.addresses}
            pods.update(arriving.difference(self._view.addresses, self._floating_ips))
        after = change.after.filtered()
        sides = after if change.before is change.after else change.before.filtered(), after
        rules = FamilyRules(node, sides, self._request.sysctls, of_family(sorted(pods), family),
                            layout.node_addresses(self._node))
        return FamilyTracer(rules, layout, self._node, node.read(NODE_LISTENERS), self._began,
                            self._request.without_pods, self._request.ended_pods)


def _resolve(finder: ConnectionFinder, entry: RequestedEntry) -> _Resolved:
    groups: dict[object, _Group] = {}
    if not entry.is_selected:
        return _Resolved(groups)
    expectation = entry.expectation
    try:
        connections = finder.connections(expectation, entry.other_hosts)
    except NotExposed:
        return _Resolved(groups, is_unexposed=True)
    except Unresolved as error:
        if expectation.reaches and not error.is_certain:
            # The receiver may exist, and a run must not stop its connections.
            groups = _resolve(finder, entry._replace(expectation=expectation._replace(reaches=""))).groups
        return _Resolved(groups, error)
    for connection in connections:
        # An address that the entry names stays the same destination, whichever Service has it.
        title = "" if as_address(expectation.target.address) else connection.title
        key = connection.source, title, connection.port, connection.protocol, "/" in connection.address
        groups.setdefault(key, []).append(connection)
    return _Resolved(groups)


def _destinations(finder: ConnectionFinder, entry: Expectation, is_outside: bool = False) -> list[ExpectedConnection]:
    # The nodes on which the connections begin report what is missing.
    with suppress(Unresolved, NotExposed):
        return finder.destinations(entry, is_outside)
    return []


def _targets(ends: Iterable[tuple[str, str, int]]) -> list[Target]:
    by_port = defaultdict(list)
    for address, protocol, port in sorted(set(ends)):
        by_port[family_of(address), protocol, port].append(address)
    return [Target(addresses, protocol, port) for (_family, protocol, port), addresses in by_port.items()]


def _floating_ips(families: Iterable[RuleSet]) -> set[str]:
    return {address for rules in families for address in shown_entries(rules)[FLOATING_IPS]}


def _is_translated(ways: Iterable[Way]) -> bool:
    return any(way.translated_by for way in ways)


def _needs_local_pod(connection: ExpectedConnection) -> bool:
    frontend = connection.frontend
    return bool(frontend and frontend.is_local and (connection.client == OUTSIDE or not frontend.is_external))
