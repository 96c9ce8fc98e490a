# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces an intended connection, and grades each of its ways against its aim."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from itertools import chain
from typing import NamedTuple, TypeVar

from ...netfilter.nftables.own_table import FIP_DNAT, FIP_SNAT
from ...trace.compare.open_ports import OpenPorts
from ...trace.evaluate.address_sets import SetConnector
from ...trace.evaluate.connection import Exchange, sender
from ...trace.evaluate.path import NodePath
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import NEW, Branch, Observer, Packets
from ...trace.model.ranges import NO_INTERFACE, Ranges, interface_names, intersect, only, single, subtract
from ...trace.model.routing import NO_ROUTE
from ...trace.model.rules import ACCEPT, UNKNOWN
from ...trace.model.values import CLIENT_PORTS, protocol_number
from .intended import Aim, ClientKind, IntendedConnection
from .records import EffectKind
from .traced_node import TracedNode

ALL_PORTS = (1, 65536)
_PROTOCOLS = _TCP, _UDP = tuple(single(protocol_number(name)) for name in ("tcp", "udp"))
#: Those of VXLAN and Geneve.
_TUNNEL_PORTS = (4789, 8472, 6081)
_Answer = TypeVar("_Answer")


class WayGrade(Enum):
    """How one way of a connection relates to its aim."""

    HIT = "hit"
    MISS = "miss"
    #: The entry does not concern these packets. For example, a firewall drops them before they would get a source.
    ASIDE = "aside"
    UNKNOWN = "unknown"


class GradedWay(NamedTuple):
    """Packets of an intended connection that the node treats alike."""

    connection: IntendedConnection
    #: As they enter the node.
    packets: Packets
    grade: WayGrade
    exchange: Exchange

    @property
    def branch(self) -> Branch:
        """The first packet at its end."""
        return self.exchange.request.branch

    @property
    def result(self) -> object:
        """What is equal for two ways if their receiver cannot tell them apart."""
        verdict, branch = self.exchange.request
        if verdict != ACCEPT:
            return verdict == UNKNOWN
        ports = self.connection.ports
        # Any new source lets a pod reach itself.
        source = branch.new_source and (self.connection.client == ClientKind.ITSELF or branch.packets.source)
        return (source, branch.original and branch.packets.destination,
                ports and not subtract(branch.packets.source_port, ports))

    def shares_packets(self, other: GradedWay) -> bool:
        """Return whether both have some packets, under any assumptions."""
        return all(map(intersect, self.packets[:5], other.packets[:5]))

    def meets(self, other: GradedWay) -> bool:
        """Return whether the same packet can take this way with one set of rules, and the other way with another."""
        return self.shares_packets(other) and not any(
            (assumption, not holds) in other.branch.assumptions for assumption, holds in self.branch.assumptions)


def graded_ways(node: TracedNode, rules: RuleSet, connection: IntendedConnection, observer: Observer | None = None,
                with_replies: bool = False) -> Iterator[GradedWay]:
    """Yield the ways of TCP and UDP to all ports, or to those that the aim is about. Raises ``NetfilterError``."""
    from_node = connection.client == ClientKind.NODE
    sources = sender(rules, connection.destinations) if from_node else connection.sources
    for protocol, ports in _traced_ports(connection):
        node.check_time()
        packets = Packets(sources, connection.destinations, protocol, CLIENT_PORTS, ports, state=NEW,
                          in_interface=NO_INTERFACE if from_node else interface_names(connection.link))
        for request in NodePath(rules, False).follow(Branch(packets, steps=(), observer=observer), from_node):
            exchanges: Iterable[Exchange] = [Exchange(request)]
            if with_replies and request.verdict == ACCEPT:
                exchanges = SetConnector(rules, node.rules.outer_links).answer(request, from_node)
            for exchange in exchanges:
                yield GradedWay(connection, exchange.request.branch.with_original_source().entered,
                                grade(node, connection, exchange), exchange)


def _traced_ports(connection: IntendedConnection) -> OpenPorts:
    if connection.aim == Aim.REACHES_POD and connection.open_ports:
        return connection.open_ports
    listed = dict(connection.open_ports)
    return tuple((protocol, ports) for protocol in _PROTOCOLS
                 if (ports := subtract(ALL_PORTS, listed.get(protocol, ()))))


def certain_misses(ways: list[GradedWay]) -> list[GradedWay]:
    """Return the misses that do not depend on a condition which cannot be evaluated."""
    others = [way for way in ways if way.grade in (WayGrade.HIT, WayGrade.UNKNOWN) and way.branch.assumptions]
    return [way for way in ways if way.grade == WayGrade.MISS
            and not (way.branch.assumptions and any(map(way.shares_packets, others)))]


def leaves_node(node: TracedNode, exchange: Exchange) -> bool:
    """Return whether the first packet goes on to another host."""
    verdict, branch = exchange.request
    return verdict == ACCEPT and any(link in node.links.to_hosts for link in (branch.route or NO_ROUTE).interfaces)


def masquerading_address(node: TracedNode, branch: Branch) -> Ranges:
    """Return the source that masquerading gives to packets."""
    return node.rules.routing.own_address(branch.route or NO_ROUTE, branch.packets.destination)


def grade(node: TracedNode, connection: IntendedConnection, exchange: Exchange) -> WayGrade:
    """Return how one way of a connection relates to its aim."""
    branch = exchange.request.branch
    if exchange.last.verdict == UNKNOWN:
        return WayGrade.UNKNOWN
    if connection.aim == Aim.KEPT_OUT:
        return WayGrade.MISS if exchange.works else WayGrade.HIT
    if connection.aim == Aim.ONLY_OPEN_PORTS:
        # Untracked packets pass all NAT chains, so they never get to the pod.
        is_passed_on = leaves_node(node, exchange) and not branch.original
        return WayGrade.MISS if exchange.works and not is_passed_on else WayGrade.HIT
    if is_of_tunnel(branch) and not (connection.aim == Aim.REACHES_POD and connection.open_ports):
        return WayGrade.ASIDE
    if connection.aim == Aim.REACHES_POD:
        return _grade_at_pod(node, connection, exchange)
    return _grade_towards_hosts(node, connection, exchange)


def _grade_towards_hosts(node: TracedNode, connection: IntendedConnection, exchange: Exchange) -> WayGrade:
    branch = exchange.request.branch
    if connection.aim == Aim.ENDS and not exchange.works:
        return WayGrade.HIT
    if branch.original or not leaves_node(node, exchange):
        return WayGrade.ASIDE
    if connection.aim == Aim.GETS_SOURCE:
        is_hit = bool(branch.new_source) and _has_source(node, connection, branch)
    else:
        is_hit = connection.aim == Aim.KEEPS_SOURCE and not branch.new_source
    return WayGrade.HIT if is_hit else WayGrade.MISS


def is_of_tunnel(branch: Branch) -> bool:
    """Return whether a CNI keeps the packets from being tracked, because they have the port of its tunnel."""
    packets = branch.packets
    return not branch.is_tracked and packets.protocol == _UDP and only(packets.destination_port) in _TUNNEL_PORTS


def _has_source(node: TracedNode, connection: IntendedConnection, branch: Branch) -> bool:
    has_port = not (connection.ports and subtract(branch.packets.source_port, connection.ports))
    return has_port and branch.packets.source == (connection.target or masquerading_address(node, branch))


def _grade_at_pod(node: TracedNode, connection: IntendedConnection, exchange: Exchange) -> WayGrade:
    branch = exchange.request.branch
    if not exchange.works or branch.packets.destination != connection.target:
        return WayGrade.MISS
    if not leaves_node(node, exchange):
        # A pod does not accept packets from its own address.
        return WayGrade.MISS if connection.client == ClientKind.ITSELF and not branch.new_source else WayGrade.HIT
    route = branch.route or NO_ROUTE
    if route.network.endswith("/0"):
        return WayGrade.MISS
    if branch.new_source or connection.client != ClientKind.OUTSIDE:
        return WayGrade.HIT
    # A neighbour can have this node as its gateway. Another node sends the replies directly to the client.
    return WayGrade.MISS if route.gateway else WayGrade.UNKNOWN


class _Comparisons(list):  # type: ignore[type-arg]
    """Traces use packets as keys, and with them their observer."""

    __hash__ = object.__hash__  # type: ignore[assignment]


def _is_of_floating_ips(_table: str, name: str) -> bool:
    return name.endswith((FIP_DNAT, FIP_SNAT))


class _Test(NamedTuple):
    """A comparison that the trace of a floating IP has made."""

    #: Of the external address (0), the pod (1) or the ports of a protocol.
    position: int
    values: Ranges
    #: See ``_compared``.
    result: bool | Ranges


def _compared(own: Ranges, values: Ranges) -> bool | Ranges:
    """Return whether a set has some addresses or ports. If it has only a part of them, return these themselves."""
    common = intersect(own, values)
    return bool(common) if common in ((), own) else own


def _only_member(tests: Iterable[_Test]) -> Ranges:
    """Return the address or the ports that each member of a class must have; empty if there are none."""
    for _position, values, result in tests:
        if isinstance(result, tuple):
            return result
        if result and only(values) is not None:
            return values
    return ()


def _class_of(connection: IntendedConnection) -> tuple[object, tuple[Ranges, ...]]:
    """Return what the connections of a class have in common, and the values in which they can differ."""
    traced = _traced_ports(connection) if connection.open_ports else ()
    protocols = tuple((protocol, only(ports) is None) for protocol, ports in traced)
    return ((connection.client, connection.link, connection.aim, protocols),
            (connection.destinations, connection.target, *(ports for _protocol, ports in traced)))


def answers_by_class(connections: Iterable[IntendedConnection],
                     answer: Callable[[IntendedConnection, Observer | None], _Answer],
                     ) -> Iterator[tuple[IntendedConnection, _Answer]]:
    """Yield each connection with its answer. Floating IPs that no other rule and no route tells apart share one.

    ``answer`` must pass the observer to its traces, and must not name the addresses of a floating IP. If it names
    ports, it must tell the observer that it has compared the external address with itself.
    """
    #: A class that can have only one pod, external address or port is listed under that.
    classes: dict[object, list[tuple[list[_Test], _Answer]]] = defaultdict(list)
    for connection in connections:
        if connection.kind != EffectKind.FLOATING_IP:
            yield connection, answer(connection, None)
            continue
        origin, fields = _class_of(connection)
        for tests, shared in chain.from_iterable(classes.get((origin, member), ()) for member in (*fields, ())):
            if all(_compared(fields[position], values) == result for position, values, result in tests):
                yield connection, shared
                break
        else:
            observer = Observer(_is_of_floating_ips, _Comparisons(), needs_each_rule=False)
            own = answer(connection, observer)
            tests = [_Test(position, values, _compared(field, values)) for compared, values in set(observer.comparisons)
                     for position, field in enumerate(fields) if compared == field]
            classes[origin, _only_member(tests)].append((tests, own))
            yield connection, own
