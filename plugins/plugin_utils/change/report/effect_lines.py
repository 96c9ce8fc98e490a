# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes the changed connections below one edit. A line has one effect, and names who has it."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from ....module_utils.harms.connections import Change, Outcome
from ....module_utils.messages import join_first
from ....module_utils.trace.compare.effects import OF_SOURCES, STOPS, Effect
from ....module_utils.trace.compare.kinds import Failure, FrontendChange
from ....module_utils.trace.compare.traffic import NO_ENDPOINTS, NO_LOCAL_ENDPOINTS, TO_BALANCER
from ....module_utils.trace.model.describe import LOCALHOST
from ...common.report.host_ranges import compact_hosts
from .causes import CausedChange
from .entries import EffectLine
from .line_ends import MAX_TARGETS, join_frontends, join_names

#: Follows an address or port of a preview that the API server has yet to allocate.
MARK = "(placeholder)"
IS_ADDED, _REMOVED = "added", "removed"
#: A line names so many addresses of nodes one by one.
_MAX_ADDRESSES = 4
#: If more sets of hosts have an effect, each for other targets, they share one line.
_MAX_HOST_SETS = 7
#: The end of the text of a change that the rules alone do not decide.
_condition = re.compile(r"\((depends on .*)\)$")
_has_address = re.compile(r"\d+\.\d+\.\d+\.|:[0-9a-f]*:").search
_UNUSED = "unused addresses and ports of the blocked range"
_ALL_OTHERS = ("other hosts", "pods, outside")
_LINK_LOCAL = "169.254."
#: The chains in which kube-proxy refuses a frontend that lacks endpoints.
_WITHOUT_ENDPOINTS = ("KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "service-endpoints-check", "nodeport-endpoints-check",
                      "reject-chain")
_PHRASES = {Effect.DROPPED: "connections are dropped", Effect.REJECTED: "connections are rejected",
            Effect.UNTRANSLATED: "connections no longer reach an endpoint",
            Effect.DELIVERED: "connections now get through", Effect.ENDPOINTS: "other endpoints get the connections",
            Effect.UNBLOCKED: "connections are no longer blocked",
            Effect.UNKNOWN: "what happens to connections cannot be predicted",
            Effect.UNMASQUERADED: "connections keep their source address"}
_WITHOUT_REPLIES = {Failure.UNMASQUERADED: "pods reach an endpoint outside without masquerading, and get no replies",
                    Failure.FOREIGN_SOURCE: "pods get a source address that the node does not have, and no replies",
                    Failure.NO_POD: "no pod has the address that it leads to",
                    Failure.REMOTE_POD: "its pod is on another node, so clients outside get no replies"}


class _Phrase(NamedTuple):
    """What the connections of one line have in common."""

    text: str
    is_loss: bool
    note: str
    #: Whether only some clients have the effect.
    has_clients: bool
    is_of_services: bool
    #: Whether its targets are texts such as ``pods of the pool A to the outside``.
    begins_with_clients: bool


def effect_lines(rows: Sequence[CausedChange], hosts: Collection[str], names_services: bool = True,
                 without: Collection[str] = ()) -> list[EffectLine]:
    """Return the lines, the losses first. ``hosts``: those of the entry. ``without``: effects that its head shows."""
    if any(row.change.is_loss for row in rows):
        # The details of the report have the harmless new sources.
        without = [*without, *OF_SOURCES]
    rows = list(filter(_is_noticeable, rows))
    used = {(row.host, target) for row in filter(_is_in_use, rows) for target in _targets(row.change, names_services)}
    by_phrase: dict[_Phrase, dict[str, list[CausedChange]]] = defaultdict(lambda: defaultdict(list))
    for row in rows:
        for text, names_clients in _phrases(row.change, without):
            phrase = _phrase_of(row, text, names_clients)
            for target in _targets(row.change, names_services):
                # Some clients of a removed frontend can have failed already, and a node port can end only on localhost.
                if text != _REMOVED or (row.host, target) not in used:
                    by_phrase[phrase][target].append(row)
    lines = [line for phrase, by_target in by_phrase.items() for line in _lines(phrase, by_target, hosts)]
    return sorted(lines, key=lambda line: not line.is_loss)


def _phrase_of(row: CausedChange, text: str, names_clients: bool) -> _Phrase:
    change = row.change
    # A node forwards only the packets of others.
    is_everybody = change.source in ("anywhere", "any") or (not change.service and change.source in _ALL_OTHERS)
    return _Phrase(text, change.is_loss, _note(row), names_clients and not is_everybody, bool(change.service),
                   change.subject.endswith(f" to {change.destination}"))


def _is_in_use(row: CausedChange) -> bool:
    return row.change.is_loss or any(outcome.endpoint for outcome in row.change.after)


def _note(row: CausedChange) -> str:
    """Return the note of a row, and the condition of a harmless effect. A loss counts under any condition."""
    condition = None if row.change.is_loss else _condition.search(row.change.text)
    return "; ".join(filter(None, [row.note, condition and condition[1]]))


def _lines(phrase: _Phrase, by_target: dict[str, list[CausedChange]], hosts: Collection[str]) -> Iterator[EffectLine]:
    """Yield a line for each set of hosts."""
    by_hosts: dict[frozenset[str], list[str]] = defaultdict(list)
    for target, rows in by_target.items():
        # A node port includes localhost.
        if f"{LOCALHOST}:" not in target or target.replace(f"{LOCALHOST}:", "node port ") not in by_target:
            by_hosts[frozenset(row.host for row in rows)].append(target)
    if len(by_hosts) > _MAX_HOST_SETS:
        by_hosts = {frozenset().union(*by_hosts): [target for targets in by_hosts.values() for target in targets]}
        phrase = phrase._replace(note="; ".join(filter(None, [phrase.note, "each on some of the hosts"])))
    for its_hosts, targets in by_hosts.items():
        rows = [row for target in targets for row in by_target[target]]
        text = _with_family(_text(phrase, sorted(targets), rows), rows)
        text += "" if its_hosts == set(hosts) else f" on {compact_hosts(its_hosts)}"
        yield EffectLine(f"{text} ({phrase.note})" if phrase.note else text, phrase.is_loss, sorted(targets))


def _with_family(text: str, rows: Sequence[CausedChange]) -> str:
    """Name the family of a loss if only one fails, unless an address shows it."""
    families = {row.change.family for row in rows}
    if not (rows[0].change.is_loss and rows[0].is_dual_stack) or len(families) > 1 or _has_address(text):
        return text
    return f"{text} over {families.pop().replace('ip', 'IP')}"


def _text(phrase: _Phrase, targets: Sequence[str], rows: Sequence[CausedChange]) -> str:
    changes = [row.change for row in rows]
    clients = join_names(change.source for change in changes)
    if changes[0].interfaces and not changes[0].service:
        return phrase.text
    if phrase.begins_with_clients:
        senders = join_names(change.subject.removesuffix(f" to {change.destination}") for change in changes)
        return f"{senders} to {join_names(change.destination for change in changes)}: {phrase.text}"
    named = _named(targets, rows, phrase.is_loss)
    if changes[0].node_addresses and changes[0].failure != Failure.DISPLACED:
        return f"{phrase.text} on {_addresses(changes)}: {named}"
    return f"{named} from {clients}: {phrase.text}" if phrase.has_clients else f"{named}: {phrase.text}"


def _named(targets: Sequence[str], rows: Sequence[CausedChange], is_loss: bool) -> str:
    if targets[0].partition(" ")[0] in {row.change.service_name for row in rows}:
        return join_frontends(targets, max(row.service_count for row in rows), is_loss)
    named = join_first(targets, MAX_TARGETS).replace("all but ", "any address except ")
    # The targets are sorted, so the ranges follow each other.
    others, _first, ranges = named.partition(_UNUSED)
    return f"{others}{_UNUSED}s{ranges.replace(f' {_UNUSED}', '')}" if _UNUSED in ranges else named


def _addresses(changes: Iterable[Change]) -> str:
    addresses = {address for change in changes for address in change.node_addresses}
    addresses = {address for address in addresses if not address.startswith(_LINK_LOCAL)} or addresses
    others = sorted(addresses - {LOCALHOST})
    if len(others) > _MAX_ADDRESSES:
        others = compact_hosts(others).split(", ")
    return join_first([*(addresses & {LOCALHOST}), *others], MAX_TARGETS)


def _targets(change: Change, names_service: bool) -> list[str]:
    """Return the frontends of a change, or else what it is listed under."""
    if not change.service:
        return [change.subject]
    if not change.port:
        return [f"{change.service_name} {change.destination}" if names_service else change.destination]
    protocol = "" if change.protocol == "tcp" else f"/{change.protocol}"
    port = f"{change.port}{protocol}{_mark(str(change.port), change)}"
    if change.node_addresses and change.failure != Failure.DISPLACED:
        return [f"{change.service_name} {port}"]
    frontends = [f"{f'[{address}]' if ':' in address else address}:{port}{_mark(address, change)}"
                 for address in change.node_addresses or change.addresses]
    if not frontends:
        frontends = [f"port {port}" if _is_health_check(change) else f"node port {port}"]
    return [f"{change.service_name} {frontend}" for frontend in frontends] if names_service else frontends


def _mark(value: str, change: Change) -> str:
    return f" {MARK}" if value in change.placeholders else ""


def _is_health_check(change: Change) -> bool:
    """Return whether a rule of a Service only accepts a port of the node. Those of frontends translate or refuse."""
    with_rule = {FrontendChange.ADDED.value: change.after, FrontendChange.REMOVED.value: change.before}
    outcomes = with_rule.get(change.frontend, ())
    return change.addresses in ((), (LOCALHOST,)) and {outcome.result for outcome in outcomes} == {"untranslated"}


def _is_noticeable(row: CausedChange) -> bool:
    """Return False for an option's effect on a node port that reaches no endpoint before or after it."""
    change = row.change
    is_node_port = bool(change.port) and change.addresses in ((), (LOCALHOST,)) and not _is_health_check(change)
    return not (row.is_of_option and is_node_port) or change.is_loss or Effect.UNKNOWN in change.effects or any(
        outcome.endpoint for outcome in (*change.before, *change.after))


def _phrases(change: Change, without: Collection[str]) -> list[tuple[str, bool]]:
    """Return what happens, and whether the line must name the clients."""
    if change.host_ports:
        return [(f"a process of the node loses port {join_first(change.host_ports, MAX_TARGETS)}", False)]
    if change.failure == Failure.DISPLACED:
        return [(f"{change.reason}, which no longer gets the connections", False)]
    if change.node_addresses:
        return [("node ports open" if any(outcome.endpoint for outcome in change.after) else "node ports close", False)]
    if change.frontend in (FrontendChange.ADDED, FrontendChange.REMOVED):
        return [(_frontend_phrase(change), False)]
    if change.is_loss:
        return [_loss_phrase(change)]
    if change.frontend and not any(outcome.endpoint for outcome in (*change.before, *change.after)):
        # These connections only fail in another way.
        return [(_PHRASES[Effect.UNKNOWN], False)] if Effect.UNKNOWN in change.effects else []
    return _harmless_phrases(change, without)


def _harmless_phrases(change: Change, without: Collection[str]) -> list[tuple[str, bool]]:
    effects = [Effect(effect) for effect in change.effects]
    if not OF_SOURCES.issuperset(effects):
        # Other endpoints can also mean other sources, which the details have.
        effects = [effect for effect in effects if effect not in OF_SOURCES]
    elif len(effects) > 1 and Effect.MASQUERADED not in without:
        return [("other clients are masqueraded than before", False)]
    return [(_phrase(effect, change), effect in (*OF_SOURCES, *STOPS, Effect.DELIVERED))
            for effect in effects if effect not in without]


def _frontend_phrase(change: Change) -> str:
    is_added = change.frontend == FrontendChange.ADDED
    if _is_health_check(change):
        return f"health checks {'are now' if is_added else 'are no longer'} accepted"
    if any(outcome.label == TO_BALANCER for outcome in change.after):
        if change.is_loss:
            return "connections now leave the node for the load balancer, which may have no route back to their source"
        return "connections now leave the node for the load balancer, which uses the node port"
    if change.is_loss:
        return f"{IS_ADDED}; connections that passed the node fail" if is_added else "removed; clients fail"
    if is_added and _lacks_endpoints(change, Effect.REJECTED):
        return f"{IS_ADDED} without endpoints, so connections are rejected"
    return IS_ADDED if is_added else _REMOVED


def _loss_phrase(change: Change) -> tuple[str, bool]:
    if change.failure in _WITHOUT_REPLIES and (change.service or change.floating_ip):
        return ", because ".join(filter(None, [_WITHOUT_REPLIES[Failure(change.failure)], change.reason])), False
    if change.reason == NO_ENDPOINTS or _lacks_endpoints(change, Effect.REJECTED):
        return f"{NO_ENDPOINTS}; clients fail", False
    if change.reason == NO_LOCAL_ENDPOINTS or _lacks_endpoints(change, Effect.DROPPED):
        return f"{NO_LOCAL_ENDPOINTS}; clients fail", True
    return _with_reason(_phrase(Effect(change.effects[0]), change), change), True


def _with_reason(phrase: str, change: Change) -> str:
    if change.failure == Failure.FOREIGN_SOURCE:
        return f"{phrase}, which the node does not have, so no replies arrive"
    if change.failure != Failure.UNMASQUERADED:
        return f"{phrase} by {change.reason}" if change.reason else phrase
    if change.interfaces:
        return f"{phrase}, and get no replies"
    phrase = "they are not masqueraded, and get no replies"
    return f"{phrase}, because {change.reason}" if change.reason else phrase


def _lacks_endpoints(change: Change, result: Effect) -> bool:
    """Return whether kube-proxy drops or rejects the connections after the change, because it has no endpoint."""
    # A preview for IPVS mode has no chains. There, kube-proxy rejects connections only for lack of endpoints.
    return bool(change.service) and all(
        outcome.result == result and (outcome.chains[-1].startswith(_WITHOUT_ENDPOINTS) if outcome.chains
                                      else result == Effect.REJECTED and not change.reason) for outcome in change.after)


def _phrase(effect: Effect, change: Change) -> str:
    if change.interfaces:
        return (f"pods that leave by {change.interfaces} are "
                f"{'now' if effect == Effect.MASQUERADED else 'no longer'} masqueraded")
    if effect == Effect.REFUSED:
        return _refusal(change)
    if effect == Effect.AFFINITY:
        keeps = any(outcome.has_affinity for outcome in change.after)
        return f"clients {'now' if keeps else 'no longer'} keep their endpoint"
    if effect == Effect.MASQUERADED:
        old, new = source_of(change.before), source_of(change.after)
        return "more connections are masqueraded" if old == new else f"the source changes from {old} to {new}"
    is_partial = effect in STOPS and any(outcome.endpoint for outcome in change.after)
    return f"some {_PHRASES[effect]}" if is_partial else _PHRASES[effect]


def _refusal(change: Change) -> str:
    old_share, new_share = (sum(outcome.percent for outcome in side if outcome.result == Effect.REJECTED)
                            for side in (change.before, change.after))
    new, old = ("rejected", "dropped") if new_share > old_share else ("dropped", "rejected")
    return f"connections are {new} instead of {old}"


def source_of(outcomes: Sequence[Outcome], kept: str = "the client's address") -> str:
    """Return the source that receivers see."""
    sources = [outcome.source or "the node's address" for outcome in outcomes if outcome.masqueraded]
    return sources[0] if sources else kept
