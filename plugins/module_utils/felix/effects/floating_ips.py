# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the clients of a node's floating IPs reach their pods.

A firewall may admit only some ports and clients. So one connection that works is enough for each kind of client.
With the key ``ports``, that holds for each listed port, and no other one may be open.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ...node_state.local_pods import absent_pods
from ...node_state.state import NodeState
from ...trace.compare.open_ports import OpenPorts
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.describe import describe_ports, describe_protocol
from ...trace.model.packets import Observer
from ...trace.model.ranges import Ranges, intersect, intervals, subtract, union
from ...trace.model.values import INTERNET, network_ranges
from . import reasons
from .intended import Aim, CalicoEntries, ClientKind, IntendedConnection, intended_connections
from .outcomes import GradedWay, WayGrade, answers_by_class, certain_misses, graded_ways
from .programs import is_of_policy
from .records import EffectKind, EffectState, EntryEffect
from .traced_node import TracedNode

_NO_LINKS = "the node has no link on which clients outside could arrive"
_NO_POD = "the node has no pod at the address that it leads to"
#: A reason names the first kind of clients that fails.
_CLIENTS = (ClientKind.OUTSIDE, ClientKind.PODS, ClientKind.ITSELF)


class _Reach(NamedTuple):
    """Whether some clients get to the pod."""

    state: EffectState
    reason: str = ""
    #: Whether the node certainly drops all their connections.
    is_stopped: bool = False


_REACHED = _Reach(EffectState.IN_EFFECT)


def floating_ip_effects(node: NodeState, traced: TracedNode, entries: CalicoEntries,
                        old_entries: CalicoEntries | None) -> Iterator[EntryEffect]:
    """Yield the effect of each floating IP. ``old_entries``: None without a change. Raises ``NetfilterError``."""
    rules = traced.rules
    bridged = union(behind for link, behind in traced.links.to_pods.items() if rules.routing.is_bridge(link))
    pods = {*entries.floating_ips.values(), *(old_entries.floating_ips.values() if old_entries else ())}
    absent = set(absent_pods(node, [pod for pod in sorted(pods) if intersect(network_ranges(pod), bridged)], True))
    after = _reaches(traced, rules.after, entries, absent)
    before = _reaches(traced, rules.before, old_entries, absent) if old_entries else after
    for external in entries.floating_ips:
        new, old = after[external], before.get(external, {})
        worst = _worst(new[client] for client in _CLIENTS if client in new)
        moves = {(old[client].state, reach.state) for client, reach in new.items() if client in old}
        if _has_other_ports(network_ranges(external), old_entries, entries):
            # The answers are about other ports. The comparison of traffic has those that close.
            moves = set()
        is_same = bool(old_entries and old_entries.floating_ips.get(external) == entries.floating_ips[external])
        yield EntryEffect(EffectKind.FLOATING_IP, external, rules.family, worst.state, worst.reason,
                          stops_all_clients=new[ClientKind.OUTSIDE].is_stopped,
                          is_lost=(EffectState.IN_EFFECT, EffectState.WITHOUT_EFFECT) in moves,
                          is_gained=is_same and (EffectState.WITHOUT_EFFECT, EffectState.IN_EFFECT) in moves)


def _has_other_ports(address: Ranges, old: CalicoEntries | None, new: CalicoEntries) -> bool:
    return old is not None and old.open_ports.get(address) != new.open_ports.get(address)


def _reaches(traced: TracedNode, rules: RuleSet, entries: CalicoEntries,
             absent: set[str]) -> Mapping[str, Mapping[ClientKind, _Reach]]:
    """Return the answer for each floating IP and kind of clients."""
    connections = [connection for connection in intended_connections(entries, traced.links)
                   if connection.kind == EffectKind.FLOATING_IP and connection.client in _CLIENTS]
    if not traced.links.to_hosts:
        connections = []
    by_client: dict[tuple[str, ClientKind], list[tuple[IntendedConnection, _Reach]]] = defaultdict(list)
    for connection, reach in answers_by_class(connections, partial(_reach, traced, rules, entries)):
        if reach == _REACHED and entries.floating_ips[connection.entry] in absent:
            reach = _Reach(EffectState.WITHOUT_EFFECT, _NO_POD)
        by_client[connection.entry, connection.client].append((connection, reach))
    answers = {external: {ClientKind.OUTSIDE: _Reach(EffectState.UNKNOWN, _NO_LINKS)}
               for external in entries.floating_ips}
    for (external, client), reaches in by_client.items():
        answers[external][client] = _of_client(reaches)
    return answers


def _of_client(reaches: Sequence[tuple[IntendedConnection, _Reach]]) -> _Reach:
    """Return the worst answer for the ports. An open one needs only one link, and a closed one all."""
    by_link: dict[OpenPorts, list[_Reach]] = defaultdict(list)
    for connection, reach in reaches:
        if connection.aim == Aim.REACHES_POD:
            by_link[connection.open_ports].append(reach)
    is_stopped = all(reach.is_stopped for of_port in by_link.values() for reach in of_port)
    best = [_at_port(ports, min(of_port, key=lambda reach: (reach != _REACHED, reach.state != EffectState.UNKNOWN)))
            for ports, of_port in by_link.items()]
    closed = [reach for connection, reach in reaches if connection.aim == Aim.ONLY_OPEN_PORTS]
    return _worst([*best, *closed])._replace(is_stopped=is_stopped)


def _at_port(ports: OpenPorts, reach: _Reach) -> _Reach:
    if not ports or reach.reason in ("", _NO_POD):
        return reach
    protocol, numbers = ports[0]
    return reach._replace(reason=f"at port {describe_ports(numbers)}/{describe_protocol(protocol)}, {reach.reason}")


def _worst(reaches: Iterable[_Reach]) -> _Reach:
    return min(reaches, key=lambda reach: (reach.state != EffectState.WITHOUT_EFFECT, reach == _REACHED))


def _of_closed_ports(ways: list[GradedWay]) -> _Reach:
    if misses := certain_misses(ways):
        # No other floating IP can share a reason that names these ports.
        address = misses[0].connection.destinations
        misses[0].branch.observe(address, address)
        return _Reach(EffectState.WITHOUT_EFFECT, reasons.of_open_port(misses[0]))
    unknown = next((way for way in ways if way.grade != WayGrade.HIT), None)
    return _Reach(EffectState.UNKNOWN, reasons.of_unknown(unknown)) if unknown else _REACHED


def _reach(traced: TracedNode, rules: RuleSet, entries: CalicoEntries, connection: IntendedConnection,
           observer: Observer | None) -> _Reach:
    """Return the answer for the clients on one link."""
    if connection.aim == Aim.ONLY_OPEN_PORTS:
        return _of_closed_ports(list(graded_ways(traced, rules, connection, observer)))
    ways: list[GradedWay] = []
    for way in graded_ways(traced, rules, connection, observer, with_replies=True):
        if way.grade == WayGrade.HIT and not way.branch.assumptions and _has_clients(traced, entries, [way]):
            return _on_bridge(traced, way)
        ways.append(way)
    return _of_all_ways(traced, entries, ways)


def _of_all_ways(traced: TracedNode, entries: CalicoEntries, ways: Sequence[GradedWay]) -> _Reach:
    hits, misses, unknown = ([way for way in ways if way.grade == grade]
                             for grade in (WayGrade.HIT, WayGrade.MISS, WayGrade.UNKNOWN))
    doubted = [way for way in hits if any(map(way.shares_packets, (*misses, *unknown)))]
    if _has_clients(traced, entries, [way for way in hits if way not in doubted]):
        return _on_bridge(traced, hits[0])
    if doubted and (reason := reasons.of_order(misses, lambda lost: reasons.of_floating_ip(lost[0], entries))):
        return _Reach(EffectState.WITHOUT_EFFECT, reason)
    if unknown or doubted or not misses:
        return _Reach(EffectState.UNKNOWN, reasons.of_unknown([*unknown, *doubted, *ways][0]))
    return _of_misses(misses, entries, traced.rules.family, not any(way.exchange.works for way in ways))


def _of_misses(misses: Sequence[GradedWay], entries: CalicoEntries, family: str, is_stopped: bool) -> _Reach:
    if misses[0].connection.client != ClientKind.OUTSIDE and any(
            not way.exchange.works and is_of_policy(way.exchange.deciding_step) for way in misses):
        # A network policy that isolates pods is no fault.
        return _REACHED
    # A rule that stops only a few connections says less than the one that stops the rest.
    internet = network_ranges(INTERNET[family])
    last = max(reversed(misses), key=lambda way: bool(intersect(way.packets.source, internet)))
    return _Reach(EffectState.WITHOUT_EFFECT, reasons.of_floating_ip(last, entries), is_stopped)


def _has_clients(traced: TracedNode, entries: CalicoEntries, hits: Sequence[GradedWay]) -> bool:
    """Return False if the rules admit from outside only the network around the pod, which is that of other pods."""
    if not hits or hits[0].connection.client != ClientKind.OUTSIDE or entries.pools:
        return bool(hits)
    sources, pod = union(way.packets.source for way in hits), hits[0].connection.target[0]
    around = union([sources, *traced.links.to_pods.values(), *map(traced.rules.subnets, traced.links.to_pods),
                    traced.rules.after.received])
    network: Ranges = next(((first, end) for first, end in intervals(around) if first <= pod < end), ())
    hosts = union([traced.rules.surroundings.networks, network_ranges(INTERNET[traced.rules.family])])
    return bool(subtract(sources, network) or intersect(sources, hosts))


def _on_bridge(traced: TracedNode, hit: GradedWay) -> _Reach:
    """A pod reaches itself only if its bridge sends packets back to the port from which they have come."""
    if hit.connection.client != ClientKind.ITSELF or not hit.branch.is_bridged:
        return _REACHED
    bridge, is_certain = hit.connection.link, traced.rules.lacks_hairpin(hit.connection.link)
    if is_certain:
        return _Reach(EffectState.WITHOUT_EFFECT,
                      f"its own pod does not reach it, because hairpin mode is off on the bridge {bridge}")
    if is_certain is None:
        return _Reach(EffectState.UNKNOWN, f"the port of its pod on the bridge {bridge} may lack hairpin mode")
    return _REACHED
