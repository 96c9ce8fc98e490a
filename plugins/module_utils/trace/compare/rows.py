# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the rules before and after a plan, and describes the connections that change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from ...netfilter.errors import NetfilterError
from ..evaluate.path import End, trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.describe import LOCALHOST, THIS_NODE, describe_addresses, describe_protocol, describe_sources
from ..model.limits import MOST_DESTINATIONS, MOST_STEPS, Budget
from ..model.packets import SOURCE, Packets
from ..model.ranges import ANY, Ranges, complement, intersect, intervals, only, subtract, union
from ..model.values import LOOPBACK
from .address_names import describe_by_names
from .classes import Outcome, Shares, differs_for_others
from .deciding_chains import chains_by_receiver
from .destinations import Destinations, Place, is_translated
from .difference import TrafficChange, compare_traffic
from .effects import Effect, effects, result_of
from .entries import explaining_entries
from .frontends import FrontendChange, has_frontend
from .host_ports import displaced_parts, displaced_ports
from .interface_filter import FilterChange, on_exits
from .losses import Failure, LossJudge, Part
from .other_networks import OtherNetworks
from .other_programs import OtherPrograms
from .outcomes import Side, as_masquerading, node_port_addresses
from .reasons import LossReasons
from .remote_pods import RemotePods
from .restrictions import LiftJudge
from .service_names import ServiceNames
from .traffic import PORT_CLOSES, RulesChange, TrafficEffects

#: The number of rows in ``changes``, and that of the harmless rows of Services that a summary gets.
_MAX_CHANGES, _MAX_SUMMARISED = 100, 400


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

    comparison: _Comparison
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


class _Comparison:
    """Compares the rules of one address family. The traces that describe the changes count towards the budget."""

    def __init__(self, rules: RulesChange, service_of: Callable[[str], str], limit: int, budget: Budget) -> None:
        self.rules, self.service_of, self._summaries = rules, service_of, Summaries(budget)
        self.changes, self.unfinished = compare_traffic(rules.before, rules.after, limit, rules.changed_sets,
                                                        self._summaries, rules.destinations)
        self.others = OtherPrograms(rules)
        try:
            self.changes = list(on_exits(self.changes, rules, self._summaries))
            self.changes = [part for change in self.changes for part in self.others.corrected(change)]
        except NetfilterError as error:
            self.unfinished = self.unfinished or str(error)
        self.destinations = Destinations(rules)
        self.judge = LossJudge(rules, self.destinations)
        self.other_networks = OtherNetworks(rules, self.trace)
        self.lifts = LiftJudge(rules, self.destinations, service_of, self.trace)
        self.remote_pods = RemotePods(rules, self.destinations, self.trace)

    @cached_property
    def reasons(self) -> LossReasons:
        """The reasons of losses, which can be rules of any program."""
        return LossReasons(self.others.rules, self.service_of)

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
        return [*displaced_parts(change, self.rules), *self.judge.failing_parts(change, service)]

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
        if displaced_parts(change, self.rules):
            labels = ("a process of the node", "a process of the node")
        return Side(self.rules.before, change.before, labels[0]), Side(self.rules.after, change.after, labels[1])


def traffic_of(changes: Iterable[RulesChange], service_of: Callable[[str], str], limit: int = MOST_DESTINATIONS,
               budget: Budget | None = None) -> TrafficEffects:
    """Return the field ``traffic``. An unfinished comparison has the changes that were found, and the reason.

    ``service_of`` returns the service that a rule names; empty if it names none. ``limit``: how many destinations are
    compared in each address family.
    """
    return describe_rows(*compared_rows(changes, service_of, limit, budget))


def describe_rows(rows: Sequence[tuple[Row, RowContent]], comparisons: Sequence[_Comparison],
                  error: str) -> TrafficEffects:
    """Return the field ``traffic`` for the result of :func:`compared_rows`."""
    described = [describe_row(row, content) for row, content in rows[:_MAX_CHANGES]]
    unlisted = [describe_row(*pair, has_chains=False) for pair in listed_rows(rows)[_MAX_CHANGES:]]
    unfinished = next((comparison.unfinished for comparison in comparisons if comparison.unfinished), error)
    traffic: TrafficEffects = {
        "count": len(rows), "complete": not unfinished, "unfinished": unfinished,
        "losses": sum(content.is_loss for _row, content in rows),
        "effects": dict(Counter(effect.value for row, _content in rows for effect in row.effects)),
        "changes": described}
    if unlisted:
        traffic["unlisted"] = unlisted
    return traffic


def compared_rows(changes: Iterable[RulesChange], service_of: Callable[[str], str], limit: int,
                  budget: Budget | None = None) -> tuple[list[tuple[Row, RowContent]], list[_Comparison], str]:
    """Return the rows, the most harmful first, their comparisons, and an error. See :func:`traffic_of`."""
    budget = budget or Budget(MOST_STEPS)
    try:
        comparisons = [_Comparison(rules, service_of, limit, budget) for rules in changes]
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


def listed_rows(rows: Sequence[tuple[Row, RowContent]]) -> list[tuple[Row, RowContent]]:
    """Return the first rows, the first ones without a Service, and all that a verdict or a warning needs."""
    forwarded = set([row for row, _content in rows if not row.service][:_MAX_CHANGES])
    return [*rows[:_MAX_SUMMARISED], *(
        (row, content) for row, content in rows[_MAX_SUMMARISED:]
        if row in forwarded or content.is_loss or content.floating_ip or Effect.UNKNOWN in row.effects
        or any(content.warning_fields(row.service).values()))]


def _rows(comparison: _Comparison) -> dict[Row, list[TrafficChange]]:
    """Return the changes by row. Those in one row differ only in the sources of the connections."""
    rows: dict[Row, list[TrafficChange]] = {}
    for change, service in comparison.destinations.merged(_named(comparison)):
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


def _named(comparison: _Comparison) -> Iterator[tuple[TrafficChange, str]]:
    """Yield the changes that somebody can notice, each with the service that it is about."""
    rules = comparison.rules
    names = ServiceNames(rules, comparison.destinations, comparison.service_of, comparison.trace)
    for change in names.by_frontend(comparison.changes):
        change = change._replace(before=_noticeable(change.before, rules), after=_noticeable(change.after, rules))
        if change.before == change.after or _stays_in_pod(change):
            continue
        for part, service in names.by_service(_narrowed_to_endpoints(change)):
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


def describe_row(row: Row, content: RowContent, has_chains: bool = True) -> dict[str, Any]:
    """Return an item of ``changes``."""
    comparison, changes, _failing = content
    rules, first = comparison.rules, changes[0]
    old, new = comparison.sides(first, row.place)
    packets = comparison.destinations.without_frontends(first, row.service).who.packets
    before, after = (side.outcomes(chains_by_receiver(comparison.trace(side.rules, packets, first.from_node))
                                   if has_chains else {}) for side in (old, new))
    if len(changes) > 1:
        _note_masqueraded_clients(rules, before, [(change, change.before) for change in changes])
        _note_masqueraded_clients(rules, after, [(change, change.after) for change in changes])
    subject, source, connections = _connections(row, content)
    lost = [part for part, _from_node in content.failing if part.is_loss]
    optional = {"unused": row.place.is_unused, "floating_ip": content.floating_ip,
                "only_from_node": all(change.from_node for change in changes),
                "entries": explaining_entries(changes, bool(row.service), lost, rules, comparison.judge),
                "foreign_sources": sorted(set(new.foreign_sources()) - set(old.foreign_sources())),
                "interfaces": row.interfaces, **_frontend(row, comparison, changes), **_failure(content),
                "reason": _reason(row, content), **content.warning_fields(row.service)}
    return {"subject": subject, "service": row.service, "family": row.family,
            "protocol": describe_protocol(row.protocol), "destination": row.place.text, "source": source,
            "effects": [effect.value for effect in row.effects], "before": before, "after": after,
            "text": f"{connections}: {old.text(new, row.effects)} → {new.text(old, row.effects)}{_condition(changes)}",
            "loss": content.is_loss, **{key: value for key, value in optional.items() if value}}


def _frontend(row: Row, comparison: _Comparison, changes: Sequence[TrafficChange]) -> dict[str, Any]:
    """Return addresses and port of a service's frontend, and whether it comes or goes. A node port has none."""
    rules, change, packets = comparison.rules, changes[0], changes[0].who.packets
    if not row.service or only(packets.destination_port) is None:
        return {}
    had, has = (any(outcome.address for outcome in shares)
                or has_frontend(side, row.service, packets, comparison.service_of)
                for side, shares in ((rules.before, change.before), (rules.after, change.after)))
    remote = intersect(subtract(packets.destination, rules.before.local), comparison.destinations.of_services)
    addresses = [rules.before.address_text(number) for first, end in intervals(remote) for number in range(first, end)]
    if row.place.wider and not subtract(packets.destination, LOOPBACK[row.family]):
        addresses = [LOCALHOST]
    frontend = FrontendChange.KEPT if had == has else FrontendChange.ADDED if has else FrontendChange.REMOVED
    fields = {"addresses": addresses, "port": packets.destination_port[0], "frontend": frontend.value}
    return fields if remote else {**fields, **node_port_addresses(rules.before, changes)}


def _reason(row: Row, content: RowContent) -> str:
    comparison = content.comparison
    lost = [part for part, _from_node in content.failing if part.is_loss]
    if not lost:
        return ""
    change = next(change for change in content.changes if lost[0] in comparison.failing_parts(change, row.service))
    whole = lost[0]._replace(clients=union(part.clients for part in lost), hosts=union(part.hosts for part in lost))
    return comparison.reasons.reason(comparison.destinations.without_frontends(change, row.service), whole, row.service)


def _failure(content: RowContent) -> dict[str, Any]:
    """Return why connections fail after the change, which kinds of clients have them, and the hosts that they lose."""
    if not content.failing:
        return {}
    rules, failure = content.comparison.rules, content.failing[0][0].failure
    remote, pods = union(part.clients for part, from_node in content.failing if not from_node), rules.addresses.pods
    clients = {"pods": intersect(remote, pods) if pods else remote, "outside": subtract(remote, pods),
               THIS_NODE: any(from_node for _part, from_node in content.failing)}
    hosts = union(part.hosts for part, _from_node in content.failing)
    covered = intersect(rules.surroundings.networks, content.comparison.judge.pooled)
    hosts = covered if intersect(hosts, covered) else intersect(hosts, content.comparison.judge.pooled)
    return {"failure": failure.value, "failing_clients": [kind for kind, has_kind in clients.items() if has_kind],
            "host_ports": displaced_ports(content.changes, rules),
            "covered_hosts": describe_addresses(rules.before, hosts) if hosts and failure == Failure.UNMASQUERADED
            else ""}


def _connections(row: Row, content: RowContent) -> tuple[str, str, str]:
    """Return what a row is listed under, who opens its connections, and a text for these connections."""
    comparison, changes, failing = content
    rules, destination, title = comparison.rules, row.place.text, row.place.title
    remote, from_node = _senders(changes)
    source = describe_sources(rules.before, remote, from_node, rules.addresses.pods)
    senders = ""
    if remote != complement(rules.before.local):
        senders = describe_by_names(rules.before, remote, comparison.destinations.other_names)
    if senders:
        source = f"{senders}, {THIS_NODE}" if from_node else senders
    protocol = describe_protocol(row.protocol)
    protocol = "" if protocol in ("", "tcp") else f"/{protocol}"
    if senders and not (row.service or title):
        everybody = f"{senders} and {THIS_NODE}" if from_node else senders
        listed = everybody if any(part.is_loss and is_node for part, is_node in failing) else senders
        return f"{listed} to {destination}", source, f"{everybody} to {destination}{protocol}"
    return (row.service or title or destination, source,
            f"{row.service} {title or destination}{protocol} from {source}".strip())


def _condition(changes: Sequence[TrafficChange]) -> str:
    """Return what a change depends on, if it happens only with an answer that the rules do not give."""
    if not all(change.who.assumptions for change in changes):
        return ""
    assumption = min(changes[0].who.assumptions)[0]
    return f" (depends on {assumption.subject or assumption.text})"


def _note_masqueraded_clients(rules: RulesChange, outcomes: Sequence[dict[str, Any]],
                              parts: Sequence[tuple[TrafficChange, Shares]]) -> None:
    """Correct the outcomes of a row, which are those of its first part, where the parts differ in masquerading."""
    clients: dict[tuple[str, bool], list[TrafficChange]] = {}
    for change, shares in parts:
        for outcome in Side(rules.before, shares).outcomes():
            if outcome["result"] in (Effect.DELIVERED, Effect.UNTRANSLATED):
                clients.setdefault((outcome["endpoint"], outcome["masqueraded"]), []).append(change)
    for outcome in outcomes:
        masqueraded, kept = (clients.get((outcome["endpoint"], answer)) for answer in (True, False))
        if not masqueraded or not kept or outcome["result"] not in (Effect.DELIVERED, Effect.UNTRANSLATED):
            continue
        (remote, from_node), (kept_remote, kept_from_node) = _senders(masqueraded), _senders(kept)
        # A pod that reaches itself is always masqueraded. That is not worth a list of all other networks.
        itself = union(result.address for _change, shares in parts for result in shares if result.address)
        remote = subtract(remote, intersect(itself, rules.addresses.pods)) or remote
        # Rules can also tell clients by their interface, which classes of packets do not have.
        overlap = intersect(remote, kept_remote) or (from_node and kept_from_node)
        text = "some clients" if overlap else describe_sources(rules.before, remote, from_node, rules.addresses.pods)
        outcome.update(masqueraded=False, masqueraded_from=text)


def _senders(changes: Sequence[TrafficChange]) -> tuple[Ranges, bool]:
    """Return the addresses of the pods and other hosts that open these connections, and whether this node does."""
    return (union(change.who.packets.source for change in changes if not change.from_node),
            any(change.from_node for change in changes))
