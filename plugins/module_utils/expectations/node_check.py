# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides on one node which expectations a run meets, which it breaks, and which have failed before it."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from ipaddress import ip_interface
from typing import Any

from ..felix.address_names import shown_entries
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..node_state.parts.network import NETWORK, Network
from ..reconcile.whole_run import WholeRun
from ..trace.compare.frontends import has_proxy_rules
from ..trace.compare.surroundings import PodPlace, Surroundings
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import intersect, only
from ..trace.model.routing import UNICAST, Routing
from ..trace.model.values import INTERNET, network_ranges
from .connections import ConnectionFinder, ExpectedConnection, Unresolved, Viewpoint
from .expectation import PODS, Expectation
from .layout import ClusterLayout, of_family
from .results import ExpectationRequest, ExpectationResult, Grade
from .tracing import FamilyTracer, Graded

#: No further trace begins after so many seconds.
_TIME_LIMIT = 60


def has_no_rules(families: Sequence[RuleSet]) -> bool:
    """Return whether a node has neither Services nor entries of Calico."""
    return not any(has_proxy_rules(rules) or any(shown_entries(rules).values()) for rules in families)


class NodeCheck:
    """The expectations of one node."""

    def __init__(self, whole: WholeRun, request: ExpectationRequest, items: Sequence[Any]) -> None:
        """``whole``: the run with all its plans. ``items``: the objects of the cluster."""
        self._whole, self._request, self._end = whole, request, time.monotonic() + _TIME_LIMIT
        self._has_changes = any(change.after is not change.before for change in whole.changes)
        self._is_first_write = (self._has_changes and request.has_all_modules
                                and has_no_rules([change.before for change in whole.changes]))
        layout = ClusterLayout(items, request.pods)
        names = [*request.node_names, whole.node.hostname()]
        node = next((name for name in names if name in layout.nodes), None) or request.options.get("node_name")
        self._finder = ConnectionFinder(layout, _viewpoint(whole.node.read(NETWORK), layout, node or names[0], request))
        self._tracers: dict[str, FamilyTracer] = {}
        self._local_clients: set[str] = set()

    def results(self) -> list[ExpectationResult]:
        """Return at least one result for each expectation."""
        results: list[ExpectationResult] = []
        connections: list[tuple[Expectation, ExpectedConnection]] = []
        for fields, is_selected in self._request.entries:
            expectation = Expectation(*fields)
            results.append(ExpectationResult(expectation.text, expectation.subject))
            if is_selected:
                connections += ((expectation, connection) for connection in self._resolve(expectation, results))
        self._local_clients = {connection.source for _entry, connection in connections if connection.client == PODS}
        results += (self._check(*pair) for pair in connections)
        if self._request.is_retired:
            results = [result for result in results if result.is_broken]
        return list(dict.fromkeys(results))

    def _resolve(self, expectation: Expectation, results: list[ExpectationResult]) -> list[ExpectedConnection]:
        """Return the connections of an expectation. Add a result if it names something that is missing."""
        try:
            return self._finder.connections(expectation)
        except Unresolved as error:
            results.append(ExpectationResult(
                expectation.text, expectation.subject, int(Grade.FAILED if error.is_certain else Grade.UNKNOWN),
                error.is_certain and self._is_first_write, reason=str(error),
                missing_service=expectation.target.name if expectation.works else ""))
            # The receiver may exist, and a run must not stop its connections.
            if not error.is_certain:
                with suppress(Unresolved):
                    return self._finder.connections(expectation._replace(reaches=""))
        return []

    def _check(self, expectation: Expectation, connection: ExpectedConnection) -> ExpectationResult:
        result = ExpectationResult(expectation.text, expectation.subject)
        try:
            before, after = self._trace(expectation, connection)
        except NetfilterError as error:
            return result._replace(grade=int(Grade.UNKNOWN), is_broken=self._has_changes, reason=one_line(error))
        if connection.arrives_anywhere and not (before.translations or after.translations):
            return result
        if after.grade == Grade.MET:
            return result._replace(grade=int(Grade.MET))
        is_broken = after.grade > before.grade or (self._is_first_write and after.grade > Grade.UNKNOWN)
        may_move = connection.arrives_anywhere or not connection.needs_translation
        is_released = may_move and before.translations and not after.translations
        return result._replace(grade=int(after.grade), is_broken=is_broken, label=connection.label, reason=after.reason,
                               released_address=connection.address if is_released else "")

    def _trace(self, expectation: Expectation, connection: ExpectedConnection) -> tuple[Graded, Graded]:
        """Return the grades before and after the run. Raises ``NetfilterError``."""
        if time.monotonic() > self._end:
            raise NetfilterError(f"the traces have taken more than {_TIME_LIMIT} seconds")
        tracer = self._tracer(connection.family)
        if tracer is None:
            disabled = Graded(Grade.FAILED if expectation.works else Grade.MET, f"the node has no {connection.family}")
            return disabled, disabled
        before = tracer.grade(tracer.before, expectation, connection)
        if tracer.after is tracer.before:
            return before, before
        if before.translations:
            # The address is that of a Service or a floating IP, so no host answers there.
            connection = connection._replace(needs_translation=True)
        after = tracer.grade(tracer.after, expectation, connection)
        if expectation.works and _has_lost_its_pods(connection, before, tracer.surroundings):
            before = before._replace(grade=Grade.FAILED)
        return before, after

    def _tracer(self, family: str) -> FamilyTracer | None:
        for change in self._whole.changes:
            if change.before.family == family and family not in self._tracers:
                self._tracers[family] = FamilyTracer(self._whole.node, (change.before, change.after),
                                                     self._request.sysctls, of_family(self._local_clients, family))
        return self._tracers.get(family)


def _has_lost_its_pods(connection: ExpectedConnection, before: Graded, surroundings: Surroundings) -> bool:
    """Return whether the old rules lead only to pods that are gone or not ready, so that the run breaks nothing."""
    if not connection.frontend or any(backend.is_serving for backend in connection.backends):
        return False
    unlisted = before.translations.difference(backend.address for backend in connection.backends)
    return not any(surroundings.place_of(network_ranges(pod)) == PodPlace.HERE for pod in unlisted)


def _viewpoint(network: Network, layout: ClusterLayout, node: str, request: ExpectationRequest) -> Viewpoint:
    """Return what routes and objects say about a node. Its routes to pods are newer than any export."""
    addresses, pods, outside = layout.node_addresses(node), [], []
    for family in FAMILIES:
        surroundings = Surroundings.of(network, family)
        routed = [route.network.partition("/")[0] for route in network.routes.get(family, ())
                  if route.type == UNICAST and only(network_ranges(route.network)) is not None
                  and intersect(network_ranges(route.network), surroundings.own_pods)]
        pods += routed or of_family(layout.possible_pods_on(node), family)
        own = list(_own_networks(network, family, surroundings))
        addresses += [text.partition("/")[0] for text in own]
        outside.append(_outside(network, family, own))
    return Viewpoint(node, addresses, pods, outside, request.named_pods, request.has_all_pods)


def _own_networks(network: Network, family: str, surroundings: Surroundings) -> Iterator[str]:
    """Yield the node's addresses in networks with other hosts, with their prefix lengths."""
    for link in network.links.values():
        yield from (text for text in of_family(link.addresses, family)
                    if intersect(network_ranges(text), surroundings.networks))


def _outside(network: Network, family: str, own_networks: Sequence[str]) -> str:
    """Return an address of the internet. For a node without a route there, return that of a neighbour."""
    if not own_networks or Routing(network, family).route_to(network_ranges(INTERNET[family])).type == UNICAST:
        return INTERNET[family]
    own = ip_interface(own_networks[0])
    return str(next((host for host in own.network.hosts() if host != own.ip), INTERNET[family]))
