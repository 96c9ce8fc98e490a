# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares two rule sets by their effect on traffic."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import NamedTuple

from ...netfilter.errors import NetfilterError
from ...netfilter.model import IPV4
from ..evaluate.path import trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.limits import MOST_DESTINATIONS, MOST_STEPS, Budget, BudgetError
from ..model.packets import DESTINATION_PORT, PROTOCOL, STATES, Packets
from ..model.ranges import ANY, Ranges, complement, intersect, intervals, single, subtract, union
from ..model.values import address_number, network_ranges
from .affected import AffectedDestinations, Destination
from .classes import Outcome, PacketClass, Shares, changed_classes
from .shapes import FEWEST_DESTINATIONS, MOST_SERVICE_PORTS, Shape, Shapes

#: The budget grows with each address that compared packets arrive at, because work in proportion to the number of
#: endpoints is expected.
_STEPS_PER_RECEIVER = 3_000
#: Each assumption doubles the classes of packets.
_MOST_ASSUMPTIONS = 8
#: Connections that no rule translates are told apart by Service if they go to no more ports than this.
_MOST_STOPPED_PORTS = 256
LINK_LOCAL = network_ranges("fe80::/10")
_NEW = single(STATES["NEW"])
#: The source of a node whose addresses are not known, as in saved rules. No rule names it.
_UNKNOWN_ADDRESS = single(ANY[1] - 1)


class TrafficChange(NamedTuple):
    """New connections that two rule sets treat differently."""

    #: The rule that names the destination of the connections; empty if there is none. Its comment may name a service.
    rule: str
    #: Whether processes on this node open the connections. Otherwise, they come from pods or from the network.
    from_node: bool
    who: PacketClass
    before: Shares
    after: Shares
    #: In a series of rule sets: the step that makes this change.
    step: int = 0

    def restrict(self, position: int, values: Ranges) -> TrafficChange:
        """Return the same change for connections with other values of one field."""
        return self._replace(who=self.who.restrict(position, values))


class TrafficDifference(NamedTuple):
    """What two rule sets treat differently."""

    changes: list[TrafficChange]
    #: Why there may be more changes; empty if all connections were compared.
    unfinished: str

    @property
    def complete(self) -> bool:
        """Whether all connections were compared."""
        return not self.unfinished


class SimilarDestinations:
    """Compares one destination of each shape, and gives the others its changes with their addresses and ports."""

    def __init__(self, states: Sequence[RuleSet], budget: Budget) -> None:
        self._shapes, self._budget, self._count = Shapes(states), budget, 0
        self._address_text = states[0].address_text
        #: The shape of the destination that was compared, its changes, and what it has added to the budget.
        self._known: dict[Hashable, tuple[Shape, list[TrafficChange], int]] = {}

    def changes(self, packets: Packets, rule: str, compare: Callable[[], list[TrafficChange]],
                from_node: bool | None = None) -> list[TrafficChange]:
        """Return the result of ``compare``, which traces these packets. ``from_node``: None for both senders."""
        self._count += 1
        shape = self._shapes.of(packets) if self._count > FEWEST_DESTINATIONS else None
        if shape is None:
            return compare()
        if known := self._known.get((shape.key, from_node)):
            compared, changes, steps = known
            self._budget.steps += steps
            new_borders = dict(zip(compared.borders, shape.borders))
            new_ports = dict(zip(compared.port_borders, shape.port_borders))
            return _moved(changes, new_borders, new_ports, rule, self._address_text)
        steps = self._budget.steps
        changes = compare()
        is_neutral = all(self._shapes.is_neutral(text, shape) for change in changes for text in _texts_in(change))
        if is_neutral and all(self._shapes.has_ports(change.who.packets.destination_port, shape) for change in changes):
            self._known[shape.key, from_node] = shape, changes, self._budget.steps - steps
        return changes


def _texts_in(change: TrafficChange) -> Iterator[str]:
    yield from (assumption.text for assumption, _answer in change.who.assumptions)
    for outcome in (*change.before, *change.after):
        yield from (source for source in (outcome.new_source, outcome.new_source_of_itself) if not _address_of(source))


def _address_of(new_source: str) -> Ranges:
    """Return the address if a new source is nothing else, as that of a pod which reaches its own floating IP."""
    try:
        return single(address_number(new_source))
    except OSError:
        return ()


def _moved(changes: Sequence[TrafficChange], new_borders: Mapping[int, int], new_ports: Mapping[int, int], rule: str,
           address_text: Callable[[int], str]) -> list[TrafficChange]:
    """Return the same changes with other addresses and ports."""
    def moved(addresses: Ranges) -> Ranges:
        return tuple(new_borders.get(border, border) for border in addresses)

    def moved_ports(ports: Ranges) -> Ranges:
        return tuple(new_ports.get(border, border) for border in ports)

    def moved_source(text: str) -> str:
        address = _address_of(text) if text else ()
        return text if moved(address) == address else address_text(moved(address)[0])

    def moved_outcome(outcome: Outcome) -> Outcome:
        return outcome._replace(address=moved(outcome.address), port=moved_ports(outcome.port),
                                new_source=moved_source(outcome.new_source),
                                new_source_of_itself=moved_source(outcome.new_source_of_itself))

    def moved_change(change: TrafficChange) -> TrafficChange:
        packets = change.who.packets
        packets = packets._replace(source=moved(packets.source), destination=moved(packets.destination),
                                   destination_port=moved_ports(packets.destination_port))
        before, after = ({outcomes[outcome]: share for outcome, share in shares.items()}
                         for shares in (change.before, change.after))
        return change._replace(rule=rule, who=change.who._replace(packets=packets), before=before, after=after)

    distinct = {outcome for change in changes for outcome in (*change.before, *change.after)}
    outcomes = {outcome: moved_outcome(outcome) for outcome in distinct}
    return list(map(moved_change, changes))


def compare_traffic(before: RuleSet, after: RuleSet, limit: int = MOST_DESTINATIONS,
                    changed_sets: Collection[str] = (), summaries: Summaries | None = None,
                    destinations: Iterable[Destination] | None = None) -> TrafficDifference:
    """Return all new connections that are treated differently, or those that were found within the limits.

    ``limit``: how many destinations are compared at most. ``changed_sets``: names of ipsets that differ. ``summaries``
    has the budget. ``destinations``: the only ones to compare.
    """
    summaries = summaries or Summaries(Budget(MOST_STEPS))
    affected = AffectedDestinations(before, after, limit, changed_sets)
    if destinations is None:
        destinations = affected.find()
    changes: list[TrafficChange] = []
    unfinished = "" if affected.complete else f"more than {limit} destinations are affected"
    similar = SimilarDestinations([before, after], summaries.budget)
    for destination in destinations:
        compare = partial(compare_destination, before, after, destination, summaries)
        try:
            # A client of a link-local address has such an address itself, so no node forwards its packets to a pod.
            changes += [change for change in similar.changes(destination.packets, destination.rule, compare)
                        if subtract(change.who.packets.destination, intersect(before.local, LINK_LOCAL))]
        except BudgetError as error:
            return TrafficDifference(changes, str(error))
        except NetfilterError as error:
            unfinished = str(error)
    return TrafficDifference(changes, unfinished)


def compare_destination(before: RuleSet, after: RuleSet, destination: Destination,
                        summaries: Summaries | None = None) -> list[TrafficChange]:
    """Return the new connections to one destination that are treated differently.

    Raises ``NetfilterError`` if a chain leads back to itself, if there are too many unknown conditions, and if the
    budget is used up.
    """
    summaries = summaries or Summaries(Budget(MOST_STEPS))
    return [change for from_node in (False, True)
            for change in _merge(_compare(before, after, destination, from_node, summaries))]


def _compare(before: RuleSet, after: RuleSet, destination: Destination, from_node: bool,
             summaries: Summaries) -> Iterator[TrafficChange]:
    for packets in _sent_packets(before, destination, from_node):
        old, new = (trace(rules, packets, from_node, summaries=summaries) for rules in (before, after))
        receivers = {end.branch.packets.destination for end in (*old, *new)}
        summaries.budget.steps += _STEPS_PER_RECEIVER * len(receivers)
        most = max((end.branch.assumptions for end in (*old, *new)), key=len, default=())
        if len(most) > _MOST_ASSUMPTIONS:
            raise NetfilterError(f"packets meet more than {_MOST_ASSUMPTIONS} conditions that cannot be evaluated, "
                                 f"such as {min(most)[0].text}")
        for who, old_shares, new_shares in changed_classes(summaries.diagrams, packets, old, new):
            is_translated = any(outcome.address for outcome in (*old_shares, *new_shares))
            for part in _by_service_port(who) if is_translated else [who]:
                yield TrafficChange(destination.rule, from_node, part, old_shares, new_shares)


def has_few_ports(change: TrafficChange) -> bool:
    """Return whether a change has few enough ports to be about Services."""
    return sum(end - first for first, end in intervals(change.who.packets.destination_port)) <= _MOST_STOPPED_PORTS


def by_port(change: TrafficChange) -> list[TrafficChange]:
    """Divide a change by protocol and port, if it has few enough ports to be about Services."""
    if not has_few_ports(change):
        return [change]
    return [change._replace(who=part) for part in _by_service_port(change.who, _MOST_STOPPED_PORTS)]


def _by_service_port(who: PacketClass, most: int = MOST_SERVICE_PORTS) -> list[PacketClass]:
    """Divide a class by protocol and port, if it has few of them. Each may belong to another service port."""
    parts = [who]
    for position in (PROTOCOL, DESTINATION_PORT):
        numbers = [range(first, end) for first, end in intervals(who.packets[position])]
        if sum(part.stop - part.start for part in numbers) <= most:
            parts = [part.restrict(position, single(number)) for part in parts for number in chain(*numbers)]
    return parts


def _sent_packets(rules: RuleSet, destination: Destination, from_node: bool) -> Iterator[Packets]:
    """Yield the packets of connections to a destination. Addresses of several hosts have none."""
    # Packets to a loopback address have such an address as their source, too. All others have none.
    loopback = network_ranges("127.0.0.0/8" if rules.family == IPV4 else "::1")
    sources = {complement(loopback): complement(rules.local)}
    if from_node:
        sources = {loopback: loopback, complement(loopback): subtract(rules.local, loopback) or _UNKNOWN_ADDRESS}
    single_hosts = subtract(destination.addresses, subtract(rules.received, rules.local))
    for addresses, source in sources.items():
        found = intersect(single_hosts, addresses)
        if found:
            yield destination.packets._replace(destination=found, source=source, state=_NEW)


def _merge(changes: Iterable[TrafficChange]) -> Iterable[TrafficChange]:
    """Merge equal changes of packets that differ in one field only.

    Translated connections to different ports stay separate, because each belongs to a service port.
    """
    found = list(changes)
    for position in range(len(found[0].who.packets) if len(found) > 1 else 0):
        merged: dict[object, TrafficChange] = {}
        for one in found:
            is_separate = position in (PROTOCOL, DESTINATION_PORT) and any(
                outcome.address for outcome in (*one.before, *one.after))
            key = (one.who if is_separate else one.who.restrict(position, ()), frozenset(one.before.items()),
                   frozenset(one.after.items()))
            if key in merged:
                values = union([merged[key].who.packets[position], one.who.packets[position]])
                one = one.restrict(position, values)
            merged[key] = one
        found = list(merged.values())
    return found
