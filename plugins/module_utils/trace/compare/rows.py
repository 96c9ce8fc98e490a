# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the rules before and after a plan, and groups the connections that change into rows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from ...netfilter.errors import NetfilterError
from ..evaluate.path import End, trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.limits import MOST_STEPS, Budget
from ..model.packets import SOURCE, Packets
from ..model.ranges import ANY, Ranges, intersect, only, subtract, union
from .claims import SharedFrontends, TakenFrontend, is_proxied
from .classes import Outcome, Shares, differs_for_others
from .destinations import Destinations, Place, is_translated
from .difference import TrafficChange, compare_traffic
from .effects import Effect, effects, result_of
from .entries import ChangedEntries
from .foreign_ports import ForeignPorts, TakenPort
from .host_ports import displaced_parts
from .interface_filter import FilterChange, on_exits
from .kinds import Failure
from .losses import LossJudge, Part
from .other_networks import OtherNetworks
from .other_programs import OtherPrograms
from .outcomes import Side, as_masquerading
from .reasons import LossReasons
from .remote_pods import RemotePods
from .restrictions import LiftJudge
from .service_names import ServiceNames
from .traffic import PORT_CLOSES, TO_BALANCER, RulesChange


class Row(NamedTuple):
    """Connections to one destination that change in the same way."""

    family: str
    service: str
    protocol: Ranges
    place: Place
    effects: tuple[Effect, ...]
    #: What the outcomes have that the effects are about.
    before: frozenset[object]
    after: frozenset[object]
    #: The interfaces that the effects are limited to; usually empty.
    interfaces: str = ""


class RowContent(NamedTuple):
    """The connections of a row."""

    comparison: FamilyComparison
    changes: Sequence[TrafficChange]
    #: Those that fail after the change, each with whether this node opens them. Only the lost ones, if there are any.
    failing: Sequence[tuple[Part, bool]]

    @property
    def is_loss(self) -> bool:
        """Whether connections fail that could work before."""
        return any(part.is_loss for part, _from_node in self.failing)

    @property
    def needs_use(self) -> bool:
        """Whether a reviewer must know who has these connections."""
        return self.is_loss or any(map(self.comparison.judge.new_sources, self.changes))

    @property
    def floating_ip(self) -> str:
        """The floating IP that the connections go to; usually empty."""
        addresses = union(change.who.packets.destination for change in self.changes)
        number = only(addresses)
        if number is None or not intersect(addresses, self.comparison.destinations.floating_ips):
            return ""
        return self.comparison.rules.before.address_text(number)

    def warning_fields(self, service: str) -> dict[str, Any]:
        """Return the fields of a change that the summary makes warnings of. Their values are usually empty."""
        lifted = self.comparison.lifts.lifted(self.changes, service)
        return {"other_networks": self.comparison.other_networks.reached_by(self.changes),
                "lifts": lifted.value if lifted else ""}


class FamilyComparison:
    """Compares the rules of one address family. The traces that describe the changes count towards the budget."""

    def __init__(self, rules: RulesChange, service_of: Callable[[str], str], limit: int, budget: Budget) -> None:
        self.rules, self.service_of, self._summaries = rules, service_of, Summaries(budget)
        self.changes, self.unfinished = compare_traffic(rules.before, rules.after, limit, rules.changed_sets,
                                                        self._summaries, rules.destinations)
        self.others, self.destinations = OtherPrograms(rules), Destinations(rules)
        try:
            self.changes = list(on_exits(self.changes, rules, self._summaries))
            self.changes = [part for change in self.changes for part in self.others.corrected(change)]
            self.unfinished = self.unfinished or self.others.unfinished
            self.destinations.read_tracked_hosts()
        except NetfilterError as error:
            self.unfinished = self.unfinished or str(error)
        self.judge = LossJudge(rules, self.destinations)
        self.other_networks = OtherNetworks(rules, self.trace)
        self.lifts = LiftJudge(rules, self.destinations, service_of, self.trace)
        self.remote_pods = RemotePods(rules, self.destinations, self.trace)
        self._foreign_ports = ForeignPorts(self.others, self.trace)
        self._shared_frontends = SharedFrontends(rules, self.trace)

    @cached_property
    def reasons(self) -> LossReasons:
        """The reasons of losses, which can be rules of any program."""
        return LossReasons(self.others.rules, self.service_of)

    @cached_property
    def changed_entries(self) -> ChangedEntries:
        """The floating IPs, pools and blocked ranges that change."""
        return ChangedEntries.of(self.rules.addresses.names)

    @cached_property
    def _filter(self) -> FilterChange:
        return FilterChange(self.rules, self._summaries)

    def by_interfaces(self, change: TrafficChange, its_effects: Sequence[Effect]) -> list[tuple[TrafficChange, str]]:
        """See ``FilterChange.divided``. The change stays whole if that exceeds a limit."""
        try:
            return self._filter.divided(change, its_effects)
        except NetfilterError as error:
            self.unfinished = self.unfinished or str(error)
            return [(change, "")]

    def hosts_behind(self, row: Row) -> Ranges:
        """Return the addresses to which the interfaces of a row lead; all if it is not limited to some."""
        return self.rules.surroundings.behind(self._filter.interfaces[row.effects[0]]) if row.interfaces else ANY

    def failing_parts(self, change: TrafficChange, service: str) -> list[Part]:
        """Return the connections that fail after a change."""
        taken = [Part(port.clients, port.addresses, Failure.DISPLACED, True) for port in self.taken_ports(change)]
        taken += [Part(frontend.clients, frontend.addresses, Failure.DISPLACED, True)
                  for frontend in self.taken_frontends(change)]
        return [*displaced_parts(change, self.rules), *taken, *self.judge.failing_parts(change, service)]

    def taken_frontends(self, change: TrafficChange) -> list[TakenFrontend]:
        """Return the connections that a Service or a floating IP loses to another one."""
        # The search for a lockout is only about the processes of the node.
        return [] if self.rules.follows_redirects else self._shared_frontends.taken_by(change)

    def taken_ports(self, change: TrafficChange) -> list[TakenPort]:
        """Return the connections that another program has led to a container before a change, and no longer does."""
        # The search for a lockout follows such rules itself.
        if self.rules.follows_redirects:
            return []
        return list(self._foreign_ports.taken_by(change, self.rules.before.local))

    def content(self, row: Row, changes: Sequence[TrafficChange]) -> RowContent:
        """Return the changes of a row with their failures."""
        failing = [(part, change.from_node) for change in changes
                   for part in self.failing_parts(change, row.service)]
        return RowContent(self, changes, [pair for pair in failing if pair[0].is_loss] or failing)

    def trace(self, rules: RuleSet, packets: Packets, from_node: bool = False) -> list[End]:
        """Return the ends of connections with their steps; none if that exceeds a limit."""
        try:
            return trace(rules, packets, from_node, record=True, summaries=self._summaries)
        except NetfilterError as error:
            self.unfinished = self.unfinished or str(error)
            return []

    def sides(self, change: TrafficChange, place: Place) -> tuple[Side, Side]:
        """Return what happens before and after."""
        packets, labels = change.who.packets, ("", "")
        if place.title and not is_translated(change):
            labels = ("forwarded", "forwarded")
        elif only(packets.destination_port) is not None and not subtract(packets.destination, self.rules.before.local):
            labels = ("the port is closed", PORT_CLOSES) if is_translated(change) else labels
        elif is_translated(change) and is_proxied(self.rules, packets):
            labels = (TO_BALANCER, TO_BALANCER)
        if displaced_parts(change, self.rules):
            labels = ("a process of the node", "a process of the node")
        return Side(self.rules.before, change.before, labels[0]), Side(self.rules.after, change.after, labels[1])


#: The rows, the most harmful first, their comparisons, and an error.
ComparedRows = tuple[list[tuple[Row, RowContent]], list[FamilyComparison], str]


def compared_rows(changes: Iterable[RulesChange], service_of: Callable[[str], str], limit: int,
                  budget: Budget | None = None) -> ComparedRows:
    """Compare the rules of each family. See ``traffic_of``."""
    budget = budget or Budget(MOST_STEPS)
    try:
        comparisons = [FamilyComparison(rules, service_of, limit, budget) for rules in changes]
    except NetfilterError as error:
        return [], [], str(error)
    rows = [(row, comparison.content(row, its_changes)) for comparison in comparisons
            for row, its_changes in _rows(comparison).items()]
    rows = [pair for pair in rows if _can_occur(*pair)]
    rows.sort(key=lambda pair: (not pair[1].is_loss, list(Effect).index(pair[0].effects[0]), pair[0].service,
                                pair[0].place.text))
    return rows, comparisons, ""


def _can_occur(row: Row, content: RowContent) -> bool:
    return not (row.service and all(map(content.comparison.remote_pods.cannot_occur, content.changes)))


def _rows(comparison: FamilyComparison) -> dict[Row, list[TrafficChange]]:
    """Return the changes by row. Those in one row differ only in the sources of the connections."""
    rows: dict[Row, list[TrafficChange]] = {}
    for change, service in comparison.destinations.merged(_named(comparison)):
        if comparison.destinations.is_at_closed_ports(change) and not displaced_parts(change, comparison.rules):
            continue
        packets = change.who.packets
        is_service_address = bool(service) or comparison.destinations.are_service_addresses(packets.destination)
        has_no_host = is_service_address and not intersect(packets.destination, comparison.rules.before.local)
        its_effects = effects(change.before, change.after, has_no_host)
        protocol = packets.protocol if only(packets.protocol) is not None else ()
        row = Row(comparison.rules.before.family, service, protocol, comparison.destinations.place(change, service),
                  its_effects, _concerned(change.before, its_effects), _concerned(change.after, its_effects))
        for part, interfaces in comparison.by_interfaces(change, its_effects):
            rows.setdefault(row._replace(interfaces=interfaces), []).append(part)
    _join_parts(rows, comparison.destinations)
    return rows


def _concerned(shares: Shares, its_effects: Sequence[Effect]) -> frozenset[object]:
    """Return the receivers with their shares in percent, and the new sources if an effect is about them."""
    has_sources = Effect.MASQUERADED in its_effects or Effect.UNMASQUERADED in its_effects
    percents: dict[object, float] = {}
    for outcome, share in shares.items():
        key = result_of(outcome), outcome.address, outcome.port, outcome.new_source if has_sources else ""
        percents[key] = percents.get(key, 0) + 100 * share
    return frozenset((key, round(percent)) for key, percent in percents.items())


def _join_parts(rows: dict[Row, list[TrafficChange]], destinations: Destinations) -> None:
    """Replace rows by one for a wider destination, if that changes in the same way, or if they make it up."""
    parts: dict[Row, list[Row]] = {}
    for row in rows:
        if row.place.wider:
            parts.setdefault(row._replace(place=row.place.wider), []).append(row)
    for whole, its_parts in parts.items():
        changes = [change for row in its_parts for change in rows[row]]
        if whole in rows or destinations.place_of_all(changes, whole.service) == whole.place:
            rows.setdefault(whole, []).extend(changes)
            for row in its_parts:
                del rows[row]


def _named(comparison: FamilyComparison) -> Iterator[tuple[TrafficChange, str]]:
    """Yield the changes that somebody can notice, each with the service that it is about."""
    rules = comparison.rules
    names = ServiceNames(rules, comparison.destinations, comparison.service_of, comparison.trace)
    for change in names.by_frontend(comparison.changes):
        change = change._replace(before=_noticeable(change.before, rules), after=_noticeable(change.after, rules))
        if change.before == change.after or _stays_in_pod(change):
            continue
        for part, service in names.by_service(_narrowed_to_endpoints(change)):
            # A change of Calico's rules alone has no names of Services.
            service = service or next((taken.service for taken in comparison.taken_frontends(part)), "")
            if service or subtract(part.who.packets.destination, rules.addresses.virtual) or is_translated(part):
                yield part, service


def _noticeable(shares: Shares, rules: RulesChange) -> Shares:
    """Ignore how a new source is written, and that of endpoints on other nodes when they connect to themselves."""
    noticeable: dict[Outcome, float] = {}
    for outcome, share in shares.items():
        is_local = intersect(outcome.address, rules.addresses.local_endpoints)
        outcome = outcome._replace(
            new_source=as_masquerading(rules.before, outcome.new_source), new_source_of_itself=as_masquerading(
                rules.before, outcome.new_source_of_itself if is_local else outcome.new_source))
        noticeable[outcome] = noticeable.get(outcome, 0) + share
    return noticeable


def _narrowed_to_endpoints(change: TrafficChange) -> TrafficChange:
    """Return a change with only the endpoints as its sources, if only their connections to themselves differ."""
    senders = intersect(change.who.packets.source, union(outcome.address for outcome in change.before))
    if differs_for_others(change.before, change.after) or not senders:
        return change
    if len(change.before) == len(change.after) == 1:
        old, new = ({outcome._replace(new_source=outcome.new_source_of_itself): share
                     for outcome, share in shares.items()} for shares in (change.before, change.after))
        change = change._replace(before=old, after=new)
    return change.restrict(SOURCE, senders)


def _stays_in_pod(change: TrafficChange) -> bool:
    """Return whether a pod sends the packets to its own address. Such packets never reach the node."""
    packets = change.who.packets
    return not change.from_node and packets.source == packets.destination and only(packets.source) is not None
