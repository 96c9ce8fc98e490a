# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes compared rows as the result ``traffic``."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ..model.describe import (
    FOR_KEYS,
    LOCALHOST,
    THIS_NODE,
    Wording,
    describe_addresses,
    describe_protocol,
    describe_sources,
)
from ..model.limits import MOST_DESTINATIONS, Budget
from ..model.ranges import Ranges, complement, intersect, intervals, only, subtract, union
from ..model.values import LOOPBACK
from .address_names import describe_by_names
from .classes import Shares
from .deciding_chains import chains_by_receiver
from .destinations import is_translated
from .difference import TrafficChange
from .effects import OF_SOURCES, Effect
from .entries import explaining_entries
from .frontends import has_frontend
from .host_ports import displaced_ports, is_incidental
from .kinds import Failure, FrontendChange
from .outcomes import Side, node_port_addresses
from .rows import FamilyComparison, Row, RowContent, compared_rows
from .traffic import KEY_TEXTS, RulesChange, TrafficEffects

#: The number of rows in ``changes``, and that of the harmless rows of Services that a summary gets.
_MAX_CHANGES, _MAX_SUMMARISED = 100, 400


def traffic_of(changes: Iterable[RulesChange], service_of: Callable[[str], str], limit: int = MOST_DESTINATIONS,
               budget: Budget | None = None) -> TrafficEffects:
    """Return the field ``traffic``. An unfinished comparison has the changes that were found, and the reason.

    ``service_of`` returns the service that a rule names; empty if it names none. ``limit``: how many destinations are
    compared in each address family.
    """
    return describe_rows(*compared_rows(changes, service_of, limit, budget))


def describe_rows(rows: Sequence[tuple[Row, RowContent]], comparisons: Sequence[FamilyComparison],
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


def listed_rows(rows: Sequence[tuple[Row, RowContent]]) -> list[tuple[Row, RowContent]]:
    """Return the first rows, the first ones without a Service, and all that a verdict or a warning needs."""
    forwarded = set([row for row, _content in rows if not row.service][:_MAX_CHANGES])
    return [*rows[:_MAX_SUMMARISED], *(
        (row, content) for row, content in rows[_MAX_SUMMARISED:]
        if row in forwarded or content.is_loss or content.floating_ip or Effect.UNKNOWN in row.effects
        or any(content.warning_fields(row.service).values()))]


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
    readable = row._replace(place=row.place.readable or row.place)
    texts, connections = _texts(readable, content, comparison.destinations.wording)
    key_texts = {name: text for name, text in _texts(row, content, FOR_KEYS)[0].items() if text != texts[name]}
    lost = [part for part, _from_node in content.failing if part.is_loss]
    # With the key outgoing, a floating IP among these is the source on purpose.
    entries = explaining_entries(changes, bool(row.service), lost, comparison.changed_entries, comparison.judge)
    optional = {"unused": row.place.is_unused, "floating_ip": content.floating_ip,
                "only_from_node": all(change.from_node for change in changes),
                "entries": entries,
                "foreign_sources": sorted({*new.foreign_sources()} - {*old.foreign_sources(), *entries}),
                "interfaces": row.interfaces, **_frontend(row, comparison, changes), **_failure(content),
                **_hosts_in_range(content),
                "reason": _reason(row, content), **content.warning_fields(row.service),
                "covered_hosts": texts["covered_hosts"], KEY_TEXTS: key_texts}
    return {"subject": texts["subject"], "service": row.service, "family": row.family,
            "protocol": describe_protocol(row.protocol), "destination": texts["destination"], "source": texts["source"],
            "effects": [effect.value for effect in row.effects], "before": before, "after": after,
            "text": f"{connections}: {old.text(new, row.effects)} → {new.text(old, row.effects)}{_condition(changes)}",
            "loss": content.is_loss, **{key: value for key, value in optional.items() if value}}


def _frontend(row: Row, comparison: FamilyComparison, changes: Sequence[TrafficChange]) -> dict[str, Any]:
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
    if lost[0].failure == Failure.DISPLACED:
        return _displaced(content)
    change = next(change for change in content.changes if lost[0] in comparison.failing_parts(change, row.service))
    whole = lost[0]._replace(clients=union(part.clients for part in lost), hosts=union(part.hosts for part in lost))
    return comparison.reasons.reason(comparison.destinations.without_frontends(change, row.service), whole, row.service)


def _displaced(content: RowContent) -> str:
    """Return who loses the connections to another rule; empty for a process of the node."""
    comparison, changes, _failing = content
    if targets := sorted({port.target for change in changes for port in comparison.taken_ports(change)}):
        return f"another program leads this port to {', '.join(targets)}"
    owners = sorted({f"the Service {taken.service}" if taken.service else "a floating IP"
                     for change in changes for taken in comparison.taken_frontends(change)})
    return f"this address and port belong to {' and '.join(owners)}" if owners else ""


def _failure(content: RowContent) -> dict[str, Any]:
    """Return why connections fail after the change, which kinds of clients have them, and the ports that they lose."""
    if not content.failing:
        return {}
    rules, failure = content.comparison.rules, content.failing[0][0].failure
    remote, pods = union(part.clients for part, from_node in content.failing if not from_node), rules.addresses.pods
    clients = {"pods": intersect(remote, pods) if pods else remote, "outside": subtract(remote, pods),
               THIS_NODE: any(from_node for _part, from_node in content.failing)}
    return {"failure": failure.value, "failing_clients": [kind for kind, has_kind in clients.items() if has_kind],
            "host_ports": displaced_ports(content.changes, rules),
            "at_added_address": is_incidental(content.changes, rules)}


def _hosts_in_range(content: RowContent) -> dict[str, Any]:
    """Return the hosts that a range of Services cuts off, and whether the loss is known only from connections."""
    destinations, rules = content.comparison.destinations, content.comparison.rules.before
    lost = union(part.hosts for part, _from_node in content.failing if part.is_loss and part.failure == Failure.STOPPED)
    if not lost or any(map(is_translated, content.changes)):
        return {}
    routed = union(network for network in intervals(destinations.routed_networks) if intersect(network, lost))
    tracked = intersect(destinations.tracked_hosts, lost)
    return {"routed_networks": describe_addresses(rules, routed) if routed else "",
            "tracked_hosts": describe_addresses(rules, tracked) if tracked else "", "only_tracked": tracked == lost}


def _texts(row: Row, content: RowContent, wording: Wording) -> tuple[dict[str, str], str]:
    """Return the fields that describe addresses, and a text for the connections."""
    subject, source, connections = _connections(row, content, wording)
    return {"subject": subject, "destination": row.place.text, "source": source,
            "covered_hosts": _covered_hosts(content, wording)}, connections


def _covered_hosts(content: RowContent, wording: Wording) -> str:
    """Return the hosts in new pools that pods lose."""
    if not content.failing or content.failing[0][0].failure != Failure.UNMASQUERADED:
        return ""
    rules, pooled = content.comparison.rules, content.comparison.judge.pooled
    hosts = union(part.hosts for part, _from_node in content.failing)
    covered = intersect(rules.surroundings.networks, pooled)
    hosts = covered if intersect(hosts, covered) else intersect(hosts, pooled)
    return describe_addresses(rules.before, hosts, wording) if hosts else ""


def _connections(row: Row, content: RowContent, wording: Wording) -> tuple[str, str, str]:
    """Return what a row is listed under, who opens its connections, and a text for these connections."""
    comparison, changes, failing = content
    rules, destination, title = comparison.rules, row.place.text, row.place.title
    remote, from_node = _senders(changes)
    source = describe_sources(rules.before, remote, from_node, rules.addresses.pods, wording)
    senders = ""
    if remote != complement(rules.before.local):
        senders = describe_by_names(rules.before, remote, comparison.destinations.other_names.all, wording,
                                    () if wording is FOR_KEYS else _with_own_source(row, comparison))
    if senders:
        source = f"{senders}, {THIS_NODE}" if from_node else senders
    protocol = _protocol_suffix(row)
    if senders and not (row.service or title):
        everybody = f"{senders} and {THIS_NODE}" if from_node else senders
        listed = everybody if any(part.is_loss and is_node for part, is_node in failing) else senders
        return f"{listed} to {destination}", source, f"{everybody} to {destination}{protocol}"
    return (row.service or title or destination, source,
            f"{row.service} {title or destination}{protocol} from {source}".strip())


def _with_own_source(row: Row, comparison: FamilyComparison) -> Ranges:
    """Return the pods for which an entry chooses a source. A row about sources must name them as exceptions."""
    if row.service or not OF_SOURCES.issuperset(row.effects):
        return ()
    return comparison.judge.sources.pods


def _protocol_suffix(row: Row) -> str:
    if row.place.is_of_other_protocols:
        return " (other protocols)"
    protocol = describe_protocol(row.protocol)
    return "" if protocol in ("", "tcp") else f"/{protocol}"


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
