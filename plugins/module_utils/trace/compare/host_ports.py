# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the processes of a node whose address and port a change takes over.

keepalived can move the address of a floating IP along with its pod. A process that listens on all addresses then gets
its connections until the rules follow, although no client means that process. The node knows such an address from the
mappings of its last run. Otherwise only all hosts together show that it moves: see ``is_incidental``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ...netfilter.rules.addresses import family_of
from ...netfilter.sockets import Listener
from ..evaluate.rule_set import RuleSet
from ..model.ranges import Ranges, contains, intersect, single, subtract, union
from ..model.rules import ACCEPT, UNKNOWN
from ..model.values import network_ranges, protocol_number
from .affected import Destination
from .claims import floating_ips_in
from .classes import Outcome, Shares
from .difference import TrafficChange, compare_traffic
from .effects import TOLERANCE
from .kinds import Failure
from .losses import Part
from .traffic import RulesChange

#: IPVS mode puts the addresses of Services on this interface. No client expects a process of the node there.
_IPVS_INTERFACE = "kube-ipvs0"
_ALL_ADDRESSES = ("0.0.0.0", "::")


def displaced_listeners(change: TrafficChange, rules: RulesChange) -> Iterator[tuple[Listener, Ranges]]:
    """Yield each listener that loses connections, with its addresses. One that is an endpoint keeps its share."""
    packets = change.who.packets
    if not intersect(packets.destination, rules.before.local):
        return
    if not _loses_share(change, rules):
        return
    for listener in rules.surroundings.listeners:
        if not contains(packets.destination_port, listener.port):
            continue
        own = _addresses_of(listener, rules.before)
        addresses = intersect(own, packets.destination)
        if listener.address in _ALL_ADDRESSES and rules.surroundings.expected:
            addresses = subtract(addresses, intersect(rules.surroundings.expected, floating_ips_in(rules.after)))
        is_endpoint = any(_leads_to(outcome, own, listener.port) for outcome in change.after)
        if not addresses or not contains(packets.protocol, protocol_number(listener.protocol)) or is_endpoint:
            continue
        if newly_taken := subtract(addresses, _taken_by_last_run(change, rules, listener, addresses)):
            yield listener, newly_taken


def displaced_parts(change: TrafficChange, rules: RulesChange) -> list[Part]:
    """Return the connections that a process of the node has got before a change, and no longer gets."""
    taken = {addresses for _listener, addresses in displaced_listeners(change, rules)}
    return [Part(change.who.packets.source, addresses, Failure.DISPLACED, True) for addresses in sorted(taken)]


def displaced_ports(changes: Iterable[TrafficChange], rules: RulesChange) -> list[str]:
    """Return the ports of those processes, such as ``22/tcp``."""
    ports = {(listener.port, listener.protocol) for change in changes
             for listener, _addresses in displaced_listeners(change, rules)}
    return [f"{port}/{protocol}" for port, protocol in sorted(ports)]


def is_incidental(changes: Iterable[TrafficChange], rules: RulesChange) -> bool:
    """Return whether processes lose connections, but only at added addresses on which none of them listens by name."""
    displaced = [pair for change in changes for pair in displaced_listeners(change, rules)]
    added = rules.surroundings.added
    return bool(displaced) and all(listener.address in _ALL_ADDRESSES and not subtract(addresses, added)
                                   for listener, addresses in displaced)


def _loses_share(change: TrafficChange, rules: RulesChange) -> bool:
    """Return whether fewer connections get to a process of the node."""
    local = rules.before.local if rules.follows_redirects else ()
    ports = {outcome.port for outcome in change.before if intersect(outcome.address, local)}

    def arriving(shares: Shares) -> float:
        # The address after a redirect depends on the interface, and each address has a share of its own.
        return min(1, sum(share for outcome, share in shares.items() if outcome.verdict in (ACCEPT, UNKNOWN)
                          and (not outcome.address or (outcome.port in ports and intersect(outcome.address, local)))))

    return arriving(change.after) <= arriving(change.before) - TOLERANCE


def _taken_by_last_run(change: TrafficChange, rules: RulesChange, listener: Listener, addresses: Ranges) -> Ranges:
    """Return the addresses at which a listener gets connections only because the rules of the last run are gone."""
    destination = Destination(addresses, single(protocol_number(listener.protocol)), single(listener.port))
    return union(restored.who.packets.destination for read in rules.last_rules for last in read()
                 if last.family == rules.before.family
                 for restored in compare_traffic(rules.before, last, destinations=[destination]).changes
                 if restored.from_node == change.from_node and _loses_share(restored, rules)
                 and not any(_leads_to(outcome, rules.before.local, listener.port) for outcome in restored.after))


def _leads_to(outcome: Outcome, addresses: Ranges, port: int) -> bool:
    return bool(intersect(outcome.address, addresses)) and (not outcome.port or contains(outcome.port, port))


def _addresses_of(listener: Listener, rules: RuleSet) -> Ranges:
    if not listener.is_dual_stack and family_of(listener.address) != rules.family:
        return ()
    if listener.address in _ALL_ADDRESSES:
        return subtract(rules.local, rules.interface_addresses(_IPVS_INTERFACE) or ())
    return intersect(rules.local, network_ranges(listener.address))
