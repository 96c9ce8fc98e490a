# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The field ``traffic`` of a module's result: which connections a plan treats differently."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.classes import Outcome, PacketClass, Shares
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.deciding_chains import chains_by_receiver
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.difference import (
    MOST_DESTINATIONS,
    TrafficChange,
    compare_traffic,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.effects import (
    EFFECTS,
    MASQUERADED,
    UNKNOWN,
    UNMASQUERADED,
    UNTRANSLATED,
    effects,
    result_of,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.describe import (
    LOCALHOST,
    THIS_NODE,
    describe_endpoint,
    describe_protocol,
    describe_sources,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import ANY, Ranges, intersect, union

#: Of longer lists, only the endpoints that change are named.
_MAX_ENDPOINTS = 4
_MAX_CHANGES = 100
_RESULT_TEXTS = {UNTRANSLATED: "not translated", UNKNOWN: "unknown"}


class KnownAddresses(NamedTuple):
    """What rules do not tell about the addresses of one family."""

    #: The addresses of pods; empty if they are unknown.
    pods: Ranges = ()
    #: Addresses that no host has, such as cluster IPs. Connections to them arrive only if they are translated.
    virtual: Ranges = ()
    #: The endpoints on this node. Others do not connect to themselves through it.
    local_endpoints: Ranges = ANY


class RulesChange(NamedTuple):
    """All rules of one address family before and after a change."""

    before: RuleSet
    after: RuleSet
    #: The names of ipsets that differ.
    changed_sets: Collection[str] = ()
    addresses: KnownAddresses = KnownAddresses()


class _Row(NamedTuple):
    """Connections to one destination that change in the same way."""

    service: str
    protocol: str
    destination: str
    effects: tuple[str, ...]
    before: str
    after: str


def traffic_of(changes: Iterable[RulesChange], service_of: Callable[[str], str],
               limit: int = MOST_DESTINATIONS) -> dict[str, Any]:
    """Return the field.

    ``service_of`` returns the service that a rule names; empty if it names none. ``limit``: how many destinations are
    compared in each address family.
    """
    rows: dict[_Row, tuple[RulesChange, Sequence[TrafficChange]]] = {}
    complete = True
    for one in changes:
        difference = compare_traffic(one.before, one.after, limit, one.changed_sets)
        complete = complete and difference.complete
        rows.update((row, (one, found)) for row, found in _rows(one, difference.changes, service_of).items())
    ordered = sorted(rows, key=lambda row: (EFFECTS.index(row.effects[0]), row.service, row.destination))
    return {"count": len(rows), "complete": complete, "effects": dict(Counter(chain(*(row.effects for row in rows)))),
            "changes": [_change(row, *rows[row]) for row in ordered[:_MAX_CHANGES]]}


def _rows(one: RulesChange, changes: Iterable[TrafficChange],
          service_of: Callable[[str], str]) -> dict[_Row, list[TrafficChange]]:
    """Return the changes by their texts. Those in one row differ only in the sources of the connections."""
    found: dict[_Row, list[TrafficChange]] = {}
    for change, service in _merge_unnamed(_named(one, changes, service_of)):
        packets, effects_of_change = change.who.packets, effects(change.before, change.after)
        before, after = _outcomes(one.before, change.before), _outcomes(one.after, change.after)
        row = _Row(service, describe_protocol(packets.protocol),
                   describe_endpoint(one.before, packets.destination, packets.destination_port), effects_of_change,
                   _text(before, after, effects_of_change), _text(after, before, effects_of_change))
        found.setdefault(row, []).append(change)
    for row in [one for one in found if one.destination.startswith(LOCALHOST)]:
        # Usually, nothing is different there.
        same = row._replace(destination=row.destination.replace(LOCALHOST, THIS_NODE, 1))
        if same in found:
            found[same] += found.pop(row)
    return found


def _named(one: RulesChange, changes: Iterable[TrafficChange],
           service_of: Callable[[str], str]) -> Iterator[tuple[TrafficChange, str]]:
    """Yield the changes that somebody can notice, each with the service that it is about."""
    for change in changes:
        change = change._replace(before=_without_remote(change.before, one.addresses.local_endpoints),
                                 after=_without_remote(change.after, one.addresses.local_endpoints))
        if change.before == change.after:
            continue
        service = service_of(change.rule) or _service_on_path(one, change, service_of)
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


def _service_on_path(one: RulesChange, change: TrafficChange, service_of: Callable[[str], str]) -> str:
    """Return the service whose rules the connections match, if it is the same for all of them."""
    for rules in (one.after, one.before):
        found = {next(filter(None, (service_of(step.rule) for step in branch.all_steps() if not step.mismatch)), "")
                 for _verdict, branch in trace(rules, change.who.packets, change.from_node, record=True)}
        if len(found) == 1 and found != {""}:
            return found.pop()
    return ""


def _merge_unnamed(changes: Iterable[tuple[TrafficChange, str]]) -> Iterator[tuple[TrafficChange, str]]:
    """Merge equal changes for destinations that no rule names. Protocols and ports, which other rules use, are dropped.
    """
    merged: dict[object, TrafficChange] = {}
    for change, service in changes:
        if change.rule or service:
            yield change, service
            continue
        packets = change.who.packets
        key = (change.from_node, packets.source, *map(frozenset, (change.before.items(), change.after.items())))
        known = merged[key].who.packets.destination if key in merged else ()
        merged[key] = change._replace(who=PacketClass(Packets(
            source=packets.source, destination=union([known, packets.destination]), state=packets.state)))
    yield from ((change, "") for change in merged.values())


def _change(row: _Row, one: RulesChange, changes: Sequence[TrafficChange]) -> dict[str, Any]:
    remote = union(change.who.packets.source for change in changes if not change.from_node)
    source = describe_sources(one.before, remote, any(change.from_node for change in changes), one.addresses.pods)
    first = changes[0]
    before, after = (_outcomes(rules, shares, chains_by_receiver(rules, first.who.packets, first.from_node))
                     for rules, shares in ((one.before, first.before), (one.after, first.after)))
    protocol = "" if row.protocol in ("", "tcp") else f"/{row.protocol}"
    text = f"{row.service} {row.destination}{protocol} from {source}: {row.before} → {row.after}".strip()
    return {"service": row.service, "protocol": row.protocol, "destination": row.destination, "source": source,
            "effects": list(row.effects), "before": before, "after": after, "text": text}


def _outcomes(rules: RuleSet, shares: Shares,
              chains: Mapping[tuple[Ranges, Ranges], Sequence[str]] | None = None) -> list[dict[str, Any]]:
    """Return what happens to the connections, the most frequent first."""
    found = [{"result": result_of(one),
              "endpoint": describe_endpoint(rules, one.address, one.port) if one.address else "",
              "percent": round(100 * share, 1), "masqueraded": bool(one.new_source),
              **({} if chains is None else {"chains": chains.get((one.address, one.port), ())})}
             for one, share in shares.items()]
    return sorted(found, key=lambda one: (-one["percent"], one["endpoint"]))


def _text(outcomes: Sequence[Mapping[str, Any]], others: Sequence[Mapping[str, Any]], found: Sequence[str]) -> str:
    """Return what happens on one side of a change. ``others``: on its other side."""
    percents: dict[str, float] = {}
    for one in outcomes:
        name = one["endpoint"] or _RESULT_TEXTS.get(one["result"], one["result"])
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
