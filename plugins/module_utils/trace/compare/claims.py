# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the connections that one Service or floating IP takes from another, which still claims their destination.

For example, shop/db has the load balancer 203.0.113.53:5432, and a change adds the floating IP 203.0.113.53. An
endpoint gets the connections before and after the change, but the clients of shop/db now reach the wrong pod. That is
no loss if shop/db gives up the address in the same change, or if both lead to the same pod and port.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from ...netfilter.nftables.own_table import FIP_DNAT
from ..evaluate.path import End
from ..evaluate.rule_set import RuleSet
from ..model.packets import Branch, Packets
from ..model.ranges import ANY, Ranges, contains, intersect, intervals, only, single, union
from ..model.rules import ACCEPT, DNAT
from .affected import Destination
from .classes import Shares
from .difference import TrafficChange, by_port, compare_traffic, has_few_ports
from .other_networks import service_on
from .other_programs import is_own_chain
from .traffic import Claim, RulesChange

#: A change for more addresses than this is about a range, and only its floating IPs are checked.
_MOST_ADDRESSES = 1024


class TakenFrontend(NamedTuple):
    """Connections that no longer reach a Service or a floating IP."""

    clients: Ranges
    addresses: Ranges
    #: The Service as ``namespace/name``; empty for the floating IP with these addresses.
    service: str


def floating_ips_in(rules: RuleSet) -> Ranges:
    """Return the addresses that the rules of floating IPs lead to pods."""
    addresses = {model.destination(rule) for model in rules.models.values() for chain, texts in model.chains.items()
                 if chain.endswith(FIP_DNAT) for rule in texts}
    return union(single(address) for address in addresses if address is not None)


def is_proxied(rules: RulesChange, packets: Packets) -> bool:
    """Return whether packets go to a load balancer outside the node, which passes them on to a node port."""
    if rules.addresses.claims is None or intersect(packets.destination, rules.before.local):
        return False
    by_address = (_claims_at(rules, packets, address) for address in _each(packets.destination))
    return all(claims and all(claim.is_proxied for claim in claims) for claims in by_address)


def _each(addresses: Ranges) -> Iterator[int]:
    return (address for first, end in intervals(addresses) for address in range(first, end))


def _claims_at(rules: RulesChange, packets: Packets, address: int) -> Sequence[Claim]:
    protocol, port, claims = only(packets.protocol), only(packets.destination_port), rules.addresses.claims
    if claims is None or protocol is None or port is None:
        return ()
    family = rules.before.family
    node_ports = claims(family, protocol, port, None) if contains(rules.before.local, address) else ()
    return [*claims(family, protocol, port, address), *node_ports]


class SharedFrontends:
    """One address family. ``trace`` returns the ends of connections with their steps."""

    def __init__(self, rules: RulesChange, trace: Callable[[RuleSet, Packets, bool], list[End]]) -> None:
        self._rules, self._trace = rules, trace
        self._taken: dict[object, list[TakenFrontend]] = {}

    @cached_property
    def _floating_ips(self) -> Ranges:
        """Those after the change."""
        return floating_ips_in(self._rules.after)

    def taken_by(self, change: TrafficChange) -> list[TakenFrontend]:
        """Return what a change takes over."""
        old, new = _receivers(change.before, change), _receivers(change.after, change)
        if not (old and new and has_few_ports(change)) or old & new:
            return []
        key = change.who, change.from_node
        if key not in self._taken:
            self._taken[key] = [taken for part in by_port(change) for address in self._contested(part.who.packets)
                                for taken in self._taken_at(part, address)]
        return self._taken[key]

    def _contested(self, packets: Packets) -> Iterator[int]:
        """Yield the destinations that can have two claims after the change. Only these need a trace."""
        addresses = packets.destination
        if sum(end - first for first, end in intervals(addresses)) > _MOST_ADDRESSES:
            addresses = intersect(addresses, self._floating_ips)
        for address in _each(addresses):
            services = {claim.service for claim in _claims_at(self._rules, packets, address)}
            if len(services) > 1 or contains(self._floating_ips, address):
                yield address

    def _taken_at(self, change: TrafficChange, address: int) -> Iterator[TakenFrontend]:
        packets = change.who.packets._replace(destination=single(address))
        old, new = (self._owners(self._trace(rules, packets, change.from_node), _receivers(shares, change))
                    for rules, shares in ((self._rules.before, change.before), (self._rules.after, change.after)))
        for service in sorted(old - new) if new else ():
            if self._still_claims(service, packets) and not self._is_repair(change, packets):
                yield TakenFrontend(packets.source, packets.destination, service)

    @staticmethod
    def _owners(ends: Iterable[End], receivers: set[tuple[Ranges, Ranges]]) -> set[str]:
        """Return whose rules lead to these receivers, as in ``TakenFrontend.service``.

        Of two tables with the same priority, either can come first. So a trace can also have other receivers.
        """
        addresses = union(address for address, _port in receivers)
        owners = (_owner(branch) for verdict, branch in ends
                  if verdict == ACCEPT and intersect(branch.packets.destination, addresses))
        return {owner for owner in owners if owner is not None}

    def _still_claims(self, service: str, packets: Packets) -> bool:
        rules, address = self._rules, packets.destination[0]
        if not service:
            return contains(self._floating_ips, address)
        if rules.addresses.claims:
            return any(claim.service == service and not claim.is_proxied
                       for claim in _claims_at(rules, packets, address))
        # Without objects, the rules of Services either stay as they are, or are all removed.
        return any(service in rule for model in rules.after.models.values()
                   for texts in model.expanded().values() for rule in texts)

    def _is_repair(self, change: TrafficChange, packets: Packets) -> bool:
        """Return whether the old owner has the connections only because the rules of the last run are gone."""
        rules, receivers = self._rules, _receivers(change.after, change)
        destination = Destination(packets.destination, packets.protocol, packets.destination_port)
        return any(receivers & (_receivers(restored.after, change) - _receivers(restored.before, change))
                   for read in rules.last_rules for last in read() if last.family == rules.before.family
                   for restored in compare_traffic(rules.before, last, destinations=[destination]).changes)


def _receivers(shares: Shares, change: TrafficChange) -> set[tuple[Ranges, Ranges]]:
    """Return address and port of each endpoint. A floating IP keeps the port."""
    own_port = change.who.packets.destination_port
    return {(outcome.address, own_port if outcome.port == ANY else outcome.port) for outcome in shares
            if outcome.address and outcome.verdict == ACCEPT}


def _owner(branch: Branch) -> str | None:
    """Return the Service that has translated packets; empty for a floating IP, and None for anything else."""
    translation = next((step for step in branch.all_steps() if step.effect == DNAT), None)
    if translation is None or not is_own_chain(translation.table, translation.chain):
        return None
    return "" if translation.chain.endswith(FIP_DNAT) else service_on(branch) or None
