# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the rules before and after a plan, and describes the connections that change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

from ...netfilter.errors import NetfilterError
from ..evaluate.path import End, trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.describe import LOCALHOST, THIS_NODE, describe_endpoint, describe_protocol, describe_sources
from ..model.limits import MOST_DESTINATIONS, MOST_STEPS, Budget
from ..model.packets import Packets
from ..model.ranges import ANY, Ranges, complement, intersect, subtract, union
from .address_names import AddressName, containing, describe_by_names
from .classes import Outcome, PacketClass, Shares
from .deciding_chains import chains_by_receiver
from .difference import TrafficChange, compare_traffic
from .effects import DELIVERED, EFFECTS, MASQUERADED, UNKNOWN, UNMASQUERADED, UNTRANSLATED, effects, result_of
from .traffic import RulesChange, TrafficEffects

#: Of longer lists, only the endpoints that change are named.
_MAX_ENDPOINTS = 4
_MAX_CHANGES = 100
_RESULT_TEXTS = {UNTRANSLATED: "not translated", UNKNOWN: "unknown"}


class _Row(NamedTuple):
    """Connections to one destination that change in the same way."""

    service: str
    protocol: str
    destination: str
    #: Such as ``floating IP 192.0.2.7``; usually empty.
    title: str
    effects: tuple[str, ...]
    before: str
    after: str


class _Comparison:
    """Compares the rules of one address family. The traces that describe the changes count towards the budget."""

    def __init__(self, rules: RulesChange, limit: int, budget: Budget) -> None:
        self.rules, self._summaries = rules, Summaries(budget)
        self.changes, self.unfinished = compare_traffic(rules.before, rules.after, limit, rules.changed_sets,
                                                        self._summaries)

    def trace(self, rules: RuleSet, change: TrafficChange) -> list[End]:
        """Return the ends of the changed connections with their steps; none if that exceeds a limit."""
        try:
            return trace(rules, change.who.packets, change.from_node, record=True, summaries=self._summaries)
        except NetfilterError as error:
            self.unfinished = self.unfinished or str(error)
            return []


def traffic_of(changes: Iterable[RulesChange], service_of: Callable[[str], str], limit: int = MOST_DESTINATIONS,
               budget: Budget | None = None) -> TrafficEffects:
    """Return the field ``traffic``. An unfinished comparison has the changes that were found, and the reason.

    ``service_of`` returns the service that a rule names; empty if it names none. ``limit``: how many destinations are
    compared in each address family.
    """
    budget = budget or Budget(MOST_STEPS)
    try:
        comparisons = [_Comparison(rules, limit, budget) for rules in changes]
    except NetfilterError as error:
        return {"count": 0, "complete": False, "unfinished": str(error), "effects": {}, "changes": []}
    rows = {row: (comparison, found) for comparison in comparisons
            for row, found in _rows(comparison, service_of).items()}
    ordered = sorted(rows, key=lambda row: (EFFECTS.index(row.effects[0]), row.service, row.destination))
    described = [_change(row, *rows[row]) for row in ordered[:_MAX_CHANGES]]
    unfinished = next((comparison.unfinished for comparison in comparisons if comparison.unfinished), "")
    return {"count": len(rows), "complete": not unfinished, "unfinished": unfinished,
            "effects": dict(Counter(chain(*(row.effects for row in rows)))), "changes": described}


def _rows(comparison: _Comparison, service_of: Callable[[str], str]) -> dict[_Row, list[TrafficChange]]:
    """Return the changes by their texts. Those in one row differ only in the sources of the connections."""
    one, names = comparison.rules, comparison.rules.addresses.names
    found: dict[_Row, list[TrafficChange]] = {}
    other_names = [name for name in names if not name.is_service_range]
    service_addresses = union([one.addresses.virtual, *(name.addresses for name in names if name.is_service_range)])
    for change, service in _merge_unnamed(_named(comparison, service_of), names):
        packets = change.who.packets
        is_service_address = bool(service) or not subtract(packets.destination, service_addresses)
        is_unused = is_service_address and not intersect(packets.destination, one.before.local)
        effects_of_change = effects(change.before, change.after, is_unused)
        # A range of service addresses gives its name only to connections that no service gets.
        is_served = bool(service) or all(outcome.address for outcome in (*change.before, *change.after))
        is_of_range = is_service_address and not is_served
        destination, title = _destination(one.before, packets, names if is_of_range else other_names)
        before, after = (_outcomes(rules, shares, _label(title, change))
                         for rules, shares in ((one.before, change.before), (one.after, change.after)))
        row = _Row(service, describe_protocol(packets.protocol), destination, title, effects_of_change,
                   _text(before, after, effects_of_change), _text(after, before, effects_of_change))
        found.setdefault(row, []).append(change)
    for row in [one for one in found if one.destination.startswith(LOCALHOST)]:
        # Usually, nothing is different there.
        same = row._replace(destination=row.destination.replace(LOCALHOST, THIS_NODE, 1))
        if same in found:
            found[same] += found.pop(row)
    return found


def _destination(rules: RuleSet, packets: Packets, names: Sequence[AddressName]) -> tuple[str, str]:
    """Return the destination of packets, and a title such as ``floating IP 192.0.2.7``; empty if it has none."""
    name = containing(packets.destination, names)
    whole = describe_by_names(rules, packets.destination, [name] if name else names)
    text = whole
    if not whole or packets.destination_port != ANY:
        text = describe_endpoint(rules, packets.destination, packets.destination_port)
    if name is None:
        return text, ""
    return text, f"{name.kind} {text}" if whole else f"{text} in the {name.kind} {name.text}"


def _label(title: str, change: TrafficChange) -> str:
    """Return what connections are called that keep their destination; empty for the usual term."""
    return "forwarded" if title and not any(outcome.address for outcome in (*change.before, *change.after)) else ""


def _named(comparison: _Comparison, service_of: Callable[[str], str]) -> Iterator[tuple[TrafficChange, str]]:
    """Yield the changes that somebody can notice, each with the service that it is about."""
    one = comparison.rules
    has_services = any(service_of(rule) for rules in (one.after, one.before) for model in rules.models.values()
                       for texts in model.expanded().values() for rule in texts)
    for change in comparison.changes:
        change = change._replace(before=_without_remote(change.before, one.addresses.local_endpoints),
                                 after=_without_remote(change.after, one.addresses.local_endpoints))
        if change.before == change.after:
            continue
        service = service_of(change.rule) or (_service_on_path(comparison, change, service_of) if has_services else "")
        virtual = intersect(change.who.packets.destination, one.addresses.virtual) == change.who.packets.destination
        if service or not virtual or any(outcome.address for outcome in (*change.before, *change.after)):
            yield change, service


def _without_remote(shares: Shares, local_endpoints: Ranges) -> Shares:
    """Ignore whether endpoints on other nodes are masqueraded when they connect to themselves."""
    found: dict[Outcome, float] = {}
    for outcome, share in shares.items():
        if not intersect(outcome.address, local_endpoints):
            outcome = outcome._replace(new_source_of_itself=outcome.new_source)
        found[outcome] = found.get(outcome, 0) + share
    return found


def _service_on_path(comparison: _Comparison, change: TrafficChange, service_of: Callable[[str], str]) -> str:
    """Return the service whose rules the connections match, if it is the same for all of them."""
    for rules in (comparison.rules.after, comparison.rules.before):
        found = {next(filter(None, (service_of(step.rule) for step in branch.all_steps() if not step.mismatch)), "")
                 for _verdict, branch in comparison.trace(rules, change)}
        if len(found) == 1 and found != {""}:
            return found.pop()
    return ""


def _merge_unnamed(changes: Iterable[tuple[TrafficChange, str]],
                   names: Sequence[AddressName]) -> Iterator[tuple[TrafficChange, str]]:
    """Merge equal changes for destinations that no rule names, and for those with a title.

    Protocols and ports, which other rules use, are dropped.
    """
    merged: dict[object, TrafficChange] = {}
    for change, service in changes:
        packets = change.who.packets
        name = containing(packets.destination, names)
        if service or (change.rule and not name):
            yield change, service
            continue
        key = (name, change.from_node, packets.source,
               *map(frozenset, (change.before.items(), change.after.items())))
        known = merged[key].who.packets.destination if key in merged else ()
        merged[key] = change._replace(who=PacketClass(Packets(
            source=packets.source, destination=union([known, packets.destination]), state=packets.state)))
    yield from ((change, "") for change in merged.values())


def _change(row: _Row, comparison: _Comparison, changes: Sequence[TrafficChange]) -> dict[str, Any]:
    one, first = comparison.rules, changes[0]
    remote, from_node = _senders(changes)
    source = describe_sources(one.before, remote, from_node, one.addresses.pods)
    names = [name for name in one.addresses.names if not name.is_service_range]
    senders = describe_by_names(one.before, remote, names) if remote != complement(one.before.local) else ""
    if senders:
        source = f"{senders}, {THIS_NODE}" if from_node else senders
    before, after = (_outcomes(rules, shares, _label(row.title, first),
                               chains_by_receiver(comparison.trace(rules, first)))
                     for rules, shares in ((one.before, first.before), (one.after, first.after)))
    if len(changes) > 1:
        _note_masqueraded_clients(one, before, [(change, change.before) for change in changes])
        _note_masqueraded_clients(one, after, [(change, change.after) for change in changes])
    protocol = "" if row.protocol in ("", "tcp") else f"/{row.protocol}"
    subject = row.service or row.title or row.destination
    connections = f"{row.service} {row.title or row.destination}{protocol} from {source}".strip()
    if senders and not (row.service or row.title):
        subject = f"{senders} to {row.destination}"
        connections = f"{senders}{f' and {THIS_NODE}' if from_node else ''} to {row.destination}{protocol}"
    return {"subject": subject, "service": row.service, "protocol": row.protocol, "destination": row.destination,
            "source": source, "effects": list(row.effects), "before": before, "after": after,
            "text": f"{connections}: {row.before} → {row.after}"}


def _note_masqueraded_clients(rules: RulesChange, outcomes: Sequence[dict[str, Any]],
                              parts: Sequence[tuple[TrafficChange, Shares]]) -> None:
    """Correct the outcomes of a row, which are those of its first part, where the parts differ in masquerading."""
    clients: dict[tuple[str, bool], list[TrafficChange]] = {}
    for change, shares in parts:
        for outcome in _outcomes(rules.before, shares, ""):
            if outcome["result"] in (DELIVERED, UNTRANSLATED):
                clients.setdefault((outcome["endpoint"], outcome["masqueraded"]), []).append(change)
    for outcome in outcomes:
        masqueraded, kept = (clients.get((outcome["endpoint"], answer)) for answer in (True, False))
        if not masqueraded or not kept or outcome["result"] not in (DELIVERED, UNTRANSLATED):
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


def _outcomes(rules: RuleSet, shares: Shares, label: str,
              chains: Mapping[tuple[Ranges, Ranges], Sequence[str]] | None = None) -> list[dict[str, Any]]:
    """Return what happens to the connections, the most frequent first."""
    found = [{"result": result_of(one),
              "endpoint": describe_endpoint(rules, one.address, one.port) if one.address else "",
              "percent": round(100 * share, 1), "masqueraded": bool(one.new_source),
              **({"label": label} if label and result_of(one) == UNTRANSLATED else {}),
              **({} if chains is None else {"chains": chains.get((one.address, one.port), ())})}
             for one, share in shares.items()]
    return sorted(found, key=lambda one: (-one["percent"], one["endpoint"]))


def _text(outcomes: Sequence[Mapping[str, Any]], others: Sequence[Mapping[str, Any]], found: Sequence[str]) -> str:
    """Return what happens on one side of a change. ``others``: on its other side."""
    percents: dict[str, float] = {}
    for one in outcomes:
        name = one["endpoint"] or one.get("label") or _RESULT_TEXTS.get(one["result"], one["result"])
        percents[name] = percents.get(name, 0) + one["percent"]
    if len(percents) > _MAX_ENDPOINTS:
        known = {one["endpoint"] for one in others}
        changed = [name for name in percents if name not in known][:_MAX_ENDPOINTS]
        rest = len(percents) - len(changed)
        text = ", ".join([*changed, f"{rest} {'other ' if changed else ''}endpoints"])
    elif len(percents) == 1 and not outcomes[0]["endpoint"]:
        text = next(iter(percents)) if found[0] not in (MASQUERADED, UNMASQUERADED) else ""
    else:
        text = ", ".join(f"{name} {percent:.0f} %" for name, percent in percents.items())
    if MASQUERADED in found or UNMASQUERADED in found:
        text += ", masqueraded" if any(one["masqueraded"] for one in outcomes) else ", source kept"
    return text.lstrip(", ")
