# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the first packet of all clients to one way in, through all rules of a node.

A client arrives on the interface through which the node's routes lead back to it. One without such a route can arrive
on each interface. A client gets in if any of its connections does, whichever endpoint the rules choose at random.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ..kube_proxy.nftables import names as nftables
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.ingress_rules import POD_LINKS
from ..trace.evaluate.balancer import IPVS_TABLE
from ..trace.evaluate.connection import Exchange, place_of, with_doubt
from ..trace.evaluate.path import End, NodePath
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import NEW, Branch, Packets, Step
from ..trace.model.ranges import (
    LOOPBACK_INTERFACE,
    NO_INTERFACE,
    Ranges,
    complement,
    contains,
    interface_names,
    intersect,
    only,
    single,
    subtract,
    union,
)
from ..trace.model.routing import NO_ROUTE, RECEIVED, UNICAST, Routing
from ..trace.model.rules import ACCEPT, UNKNOWN
from ..trace.model.values import CLIENT_PORT, protocol_number
from .model import SERVICE_KINDS, Row, Way, WayKind

_POD_LINKS = union(interface_names(name.replace("*", "+")) for name in POD_LINKS)
_NO_ENDPOINT_CHAINS = ("KUBE-EXTERNAL-SERVICES", nftables.REJECT, nftables.SERVICE_ENDPOINTS_CHECK,
                       nftables.NODEPORT_ENDPOINTS_CHECK)


class _Outcome(NamedTuple):
    """What happens to some connections."""

    clients: Ranges
    ports: Ranges
    #: None if it is unknown.
    gets_in: bool | None
    #: False if it depends on something that cannot be evaluated.
    is_certain: bool
    end: End


def without_machines(routing: Routing) -> Ranges:
    """Return the addresses whose routes lead to the node, to its pods, or to a dummy interface."""
    def is_inner(name: str) -> bool:
        is_dummy = name in routing.links and routing.links[name].kind == "dummy"
        return is_dummy or name == "lo" or bool(intersect(interface_names(name), _POD_LINKS))

    exits = {name for route in routing.routes if route.network.endswith("/0") for name in route.interfaces} - {"lo"}
    return union(clients for name, clients in _by_interface(routing, single(0)).items()
                 if name and name not in exits and is_inner(name))


def _by_interface(routing: Routing, own: Ranges) -> dict[str, Ranges]:
    """Return the addresses to which a reply from an own address leaves through each interface. ``""`` has no route."""
    none = single(0)
    parts: dict[str, list[Ranges]] = {}
    for reply in routing.look_up(Branch(Packets(own, protocol=none, source_port=none, destination_port=none,
                                                in_interface=NO_INTERFACE))):
        route = reply.route or NO_ROUTE
        names = route.interfaces if route.type == UNICAST else ["lo"] if route.type in RECEIVED else []
        for name in [""] if route == NO_ROUTE else names:
            parts.setdefault(name, []).append(reply.packets.destination)
    return {name: union(addresses) for name, addresses in parts.items()}


class Reach:
    """The traces of some clients on one node, in one family."""

    def __init__(self, rules: RuleSet, clients: Ranges, needs_endpoints: bool = False) -> None:
        """``needs_endpoints``: trace each endpoint, even if the first one lets all clients in."""
        self._rules, self.clients, self._needs_endpoints = rules, clients, needs_endpoints
        self._arrivals: dict[Ranges, list[tuple[Ranges, Ranges]]] = {}

    def arrivals(self, address: Ranges) -> list[tuple[Ranges, Ranges]]:
        """Return each interface on which clients of an address arrive, with these clients."""
        routing = self._rules.routing
        if not routing:
            return [(complement(LOOPBACK_INTERFACE), self.clients)]
        is_own = routing.has_selectors and only(address) is not None and contains(self._rules.local, address[0])
        own = address if is_own else single(0)
        if own not in self._arrivals:
            routed = {name: some for name, addresses in _by_interface(routing, own).items()
                      if (some := intersect(addresses, self.clients))}
            anywhere = routed.pop("", ())
            if anywhere:
                routed.update({name: routed.get(name, ()) for name in routing.links if routing.networks(name)
                               and name != "lo" and routing.links[name].kind != "dummy"
                               and not intersect(interface_names(name), _POD_LINKS)})
            self._arrivals[own] = [(interface_names(name), union([clients, anywhere]))
                                   for name, clients in routed.items()]
        return self._arrivals[own]

    def rows(self, way: Way, has_listener: bool = False) -> list[Row]:
        """Return one row, or one for each group of the way's ports that is open to other clients.

        ``has_listener``: a process gets the connections that the rules do not translate.
        """
        try:
            outcomes = self._outcomes(way, has_listener, Branch(Packets(), is_sample=not self._needs_endpoints))
            if any(map(_depends_on_choice, outcomes)):
                outcomes = self._outcomes(way, has_listener, Branch(Packets()))
            rows = self._rows(way, outcomes)
            if any(row.open_to is None or (way.kind in SERVICE_KINDS and not row.endpoints) for row in rows):
                # Only the steps tell the reason.
                rows = self._rows(way, self._outcomes(way, has_listener, Branch(Packets(), steps=())))
        except NetfilterError as error:
            return [Row(self._rules.family, way, None, doubt=str(error), possible=self.clients)]
        return rows

    def _outcomes(self, way: Way, has_listener: bool, first: Branch) -> list[_Outcome]:
        """``first``: how to trace. Its packets are replaced."""
        rules, outcomes = self._rules, []
        for interface, clients in self.arrivals(way.addresses):
            packets = Packets(clients, way.addresses, single(protocol_number(way.protocol)), single(CLIENT_PORT),
                              way.ports, in_interface=interface, state=NEW)
            for end in NodePath(rules, False).follow(first._replace(packets=packets), from_node=False):
                sent = end.branch.with_original_source().entered
                gets_in: bool | None = end.verdict == ACCEPT and _arrives(way.kind, end, has_listener)
                if gets_in:
                    end = with_doubt(rules, Exchange(end)).last
                gets_in = None if end.verdict == UNKNOWN else gets_in
                outcomes.append(_Outcome(sent.source, sent.destination_port, gets_in,
                                         bool(rules.routing) and not end.branch.assumptions, end))
        return outcomes

    def _rows(self, way: Way, outcomes: Sequence[_Outcome]) -> list[Row]:
        if all(outcome.ports == way.ports for outcome in outcomes):
            return [self._row(way, outcomes)]
        borders = sorted({border for outcome in outcomes for border in outcome.ports})
        groups: dict[Row, list[Row]] = {}
        for ports in zip(borders, borders[1:]):
            if of_ports := [outcome for outcome in outcomes if contains(outcome.ports, ports[0])]:
                row = self._row(way._replace(ports=ports), of_ports)
                groups.setdefault(row._replace(way=way, endpoints=frozenset()), []).append(row)
        return [common._replace(way=way._replace(ports=union(row.way.ports for row in rows)),
                                endpoints=frozenset().union(*(row.endpoints for row in rows)))
                for common, rows in groups.items()]

    def _row(self, way: Way, outcomes: Sequence[_Outcome]) -> Row:
        """Return the row for ports about which the outcomes agree."""
        admitted = [outcome for outcome in outcomes if outcome.gets_in is not False]
        possible = _clients(admitted)
        doubtful = [outcome for outcome in outcomes if outcome.gets_in is None or not (
            outcome.gets_in or outcome.is_certain)]
        endpoints = frozenset(_endpoint(outcome.end.branch, way) for outcome in admitted if outcome.end.branch.original)
        row = Row(self._rules.family, way, possible, endpoints, _clients(filter(_lacks_endpoint, outcomes)))
        if doubtful:
            open_question = subtract(possible, _clients(outcome for outcome in admitted
                                                        if outcome.gets_in and outcome.is_certain))
            for outcome in doubtful:
                if intersect(outcome.clients, open_question):
                    return row._replace(open_to=None, doubt=_doubt(outcome), possible=possible)
        return row


def _arrives(kind: WayKind, end: End, has_listener: bool) -> bool:
    """Return whether packets that pass all rules get to what a way leads to."""
    if kind == WayKind.LISTENER:
        return end.is_local
    return kind == WayKind.UNUSED or bool(end.branch.original) or (has_listener and end.is_local)


def _depends_on_choice(outcome: _Outcome) -> bool:
    """Return whether a random choice that a sample has left out could let these clients in."""
    return outcome.end.branch.is_sample and outcome.end.branch.share < 1 and not (
        outcome.gets_in and outcome.is_certain)


def _clients(outcomes: Iterable[_Outcome]) -> Ranges:
    distinct = {outcome.clients for outcome in outcomes}
    return distinct.pop() if len(distinct) == 1 else union(distinct)


def _endpoint(branch: Branch, way: Way) -> tuple[Ranges, Ranges]:
    keeps_port = not (branch.original and branch.original[1])
    ports = branch.packets.destination_port
    return branch.packets.destination, intersect(ports, way.ports) if keeps_port else ports


def _last_step(outcome: _Outcome) -> Iterator[Step]:
    if outcome.end.branch.steps:
        yield outcome.end.branch.steps[0]


def _lacks_endpoint(outcome: _Outcome) -> bool:
    return outcome.gets_in is False and any(
        step.chain in _NO_ENDPOINT_CHAINS or step.table == IPVS_TABLE for step in _last_step(outcome))


def _doubt(outcome: _Outcome) -> str:
    if outcome.gets_in is None:
        return next((place_of(step) + (" is not evaluated" if step.table else "") for step in _last_step(outcome)), "")
    conditions = [condition.subject or f"`{condition.text}`" for condition, _answer in outcome.end.branch.assumptions]
    return f"it depends on {conditions[0] if conditions else 'the routes, which are not evaluated'}"
