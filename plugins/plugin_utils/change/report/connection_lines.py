# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lines of the summary about Services, and about connections that no floating IP, pool or range explains.

A line says what has changed, as far as the rules show it, and then what follows for clients.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from itertools import chain, groupby
from typing import NamedTuple

from ....module_utils.messages import join_first
from ....module_utils.trace.compare.effects import OF_SOURCES, Effect
from ....module_utils.trace.compare.frontends import FrontendChange
from ....module_utils.trace.compare.losses import Failure
from ....module_utils.trace.model.describe import LOCALHOST
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import Change, Outcome
from ...common.report.values import first_of
from ..preview.placeholders import MARK
from ..verdict import Verdict
from .lines import HostChange, SummaryLine, foreign_source_warning
from .refusal import is_accepted

#: More subjects with the same change share a line, which then names no addresses and ports.
_MAX_DETAILED = 2
_MAX_FRONTENDS = 3
#: The chains in which kube-proxy refuses a frontend that lacks endpoints.
_WITHOUT_ENDPOINTS = ("KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "service-endpoints-check", "nodeport-endpoints-check",
                      "reject-chain")
#: How kube-proxy refuses connections, how the names of its chains for that begin, and what that means.
_REFUSALS = (
    (Effect.REJECTED, _WITHOUT_ENDPOINTS, "no endpoints are left; clients{} fail"),
    (Effect.DROPPED, _WITHOUT_ENDPOINTS, "the traffic policy Local finds no endpoint on the node; clients{} fail"),
    (Effect.DROPPED, ("KUBE-PROXY-FIREWALL", "firewall-"), "the source ranges change; excluded clients{} fail"))
#: In these phrases, the braces stand for " to" and the frontends, or for nothing.
_PHRASES = {Effect.DROPPED: "connections{} are dropped", Effect.REJECTED: "connections{} are rejected",
            Effect.UNTRANSLATED: "connections{} no longer reach an endpoint",
            Effect.DELIVERED: "connections{} now get through", Effect.ENDPOINTS: "other endpoints get the connections",
            Effect.UNBLOCKED: "connections{} are no longer blocked",
            Effect.REFUSED: "connections{} are refused in another way",
            Effect.UNKNOWN: "what happens to connections{} cannot be predicted"}
_WITHOUT_REPLIES = {Failure.UNMASQUERADED: "pods reach an endpoint outside without masquerading, and get no replies",
                    Failure.FOREIGN_SOURCE: "pods get a source address that the node does not have, and no replies",
                    Failure.NO_POD: "no pod has the address that it leads to",
                    Failure.REMOTE_POD: "its pod is on another node, so clients outside get no replies"}


class _Event(NamedTuple):
    """A part of a line."""

    text: str
    #: The same without addresses and ports.
    general: str
    rows: Sequence[HostChange]

    @property
    def hosts(self) -> tuple[str, ...]:
        """The hosts on which it happens."""
        return tuple(sorted({host for row in self.rows for host in row.hosts}))

    @property
    def is_loss(self) -> bool:
        """Whether connections fail that could work before."""
        return any(row.change.is_loss for row in self.rows)


class _Kind(NamedTuple):
    """What subjects must have in common to share a line."""

    text: str
    hosts: tuple[str, ...]
    is_loss: bool
    warning: str
    is_accepted: bool


def connection_lines(rows: Iterable[HostChange], verdict: Verdict) -> Iterator[SummaryLine]:
    """Yield a line for each Service or other subject, or for many that change in the same way on the same hosts."""
    alike: dict[_Kind, dict[str, str]] = defaultdict(dict)
    services, causes = set(), {}
    for subject, its_rows in _grouped(rows, lambda change: change.service.partition(":")[0] or change.subject).items():
        events = sorted(_events(its_rows), key=lambda event: not event.is_loss)
        hosts = tuple(dict.fromkeys(host for event in events for host in event.hosts))
        causes[subject] = _causes(its_rows)
        kind = _Kind(_joined((event.general, event.hosts) for event in events), hosts, events[0].is_loss,
                     _warning([row.change for row in its_rows]), is_accepted(verdict, causes[subject], hosts))
        alike[kind][subject] = _joined((event.text, event.hosts) for event in events)
        if its_rows[0].change.service:
            services.add(subject)
    for kind, texts in alike.items():
        shared = [([*texts], kind.text)] if len(texts) > _MAX_DETAILED else [
            ([subject], text) for subject, text in texts.items()]
        for subjects, text in shared:
            yield SummaryLine(f"{first_of(subjects)}: {text}", kind.hosts, kind.is_loss, kind.warning,
                              [subject for subject in subjects if subject in services],
                              subjects=list(chain.from_iterable(map(causes.__getitem__, subjects))))


def _causes(rows: Iterable[HostChange]) -> list[str]:
    return list(dict.fromkeys(cause for row in rows for cause in row.change.causes))


def _warning(changes: Sequence[Change]) -> str:
    warnings = [foreign_source_warning(changes)]
    if any(Effect.UNKNOWN in change.effects for change in changes):
        warnings.append("they depend on something that was not read, such as the node's interfaces or another program")
    return "; ".join(filter(None, warnings))


def _joined(events: Iterable[tuple[str, tuple[str, ...]]]) -> str:
    """Return the texts of events. Their hosts follow the last of those that have the same."""
    return "; ".join(f"{'; '.join(text for text, _hosts in same)} on {compact_hosts(hosts)}"
                     for hosts, same in groupby(dict.fromkeys(events), lambda event: event[1]))


def _grouped(rows: Iterable[HostChange], key: Callable[[Change], str]) -> dict[str, list[HostChange]]:
    groups = defaultdict(list)
    for row in rows:
        groups[key(row.change)].append(row)
    return groups


def _events(rows: Sequence[HostChange]) -> Iterator[_Event]:
    by_frontend = _grouped(_by_address(_relevant(rows)), lambda change: change.frontend or FrontendChange.KEPT)
    yield from _frontend_events(by_frontend[FrontendChange.REMOVED], by_frontend[FrontendChange.ADDED])
    kept = by_frontend[FrontendChange.KEPT]
    for result, chains, cause in _REFUSALS:
        # Another rule, such as that of a blocked range, can stop some of the clients before kube-proxy does.
        places = {(row.change.service, row.change.port, host) for row in kept for host in row.hosts
                  if row.change.is_loss and _is_refused(row.change, result, chains)}
        its_rows, kept = _divided(kept, places)
        if its_rows:
            yield _Event(cause.format(f" of {_ports(its_rows)}"), cause.format(""), its_rows)
    yield from _effect_events(kept, any(row.change.is_loss for row in rows))


def _effect_events(kept: Sequence[HostChange], has_loss: bool) -> Iterator[_Event]:
    """Yield what happens to frontends that stay. Beside a loss, only the details have harmless new sources."""
    by_phrase: dict[str, list[HostChange]] = defaultdict(list)
    sources = _source_phrase([row.change for row in kept if OF_SOURCES.issuperset(row.change.effects)])
    for row in kept:
        for phrase in _phrases(row.change, "" if has_loss and not row.change.is_loss else sources):
            by_phrase[phrase].append(row)
    for phrase, its_rows in by_phrase.items():
        frontends = f" to {_ports(its_rows)}" if its_rows[0].change.port else ""
        yield _Event(phrase.replace("{}", frontends, 1), phrase.replace("{}", "", 1), its_rows)


def _relevant(rows: Sequence[HostChange]) -> Sequence[HostChange]:
    """Leave out the connections to a frontend that only fail in another way, unless nothing else changes."""
    return [row for row in rows if row.change.frontend != FrontendChange.KEPT
            or any(outcome.endpoint for outcome in (*row.change.before, *row.change.after))] or rows


def _by_address(rows: Iterable[HostChange]) -> Iterator[HostChange]:
    """Divide rows with several addresses, so that each has one frontend."""
    for hosts, change in rows:
        if not change.addresses:
            yield HostChange(hosts, change)
        for address in change.addresses:
            yield HostChange(hosts, change._replace(addresses=(address,)))


def _divided(rows: Iterable[HostChange],
             places: Container[tuple[str, int, str]]) -> tuple[list[HostChange], list[HostChange]]:
    """Return the rows that are stopped at one of the places, which are a service, a port and a host, and the others."""
    stopped: list[HostChange] = []
    others: list[HostChange] = []
    for row in rows:
        is_there = (row.change.service, row.change.port, row.hosts[0]) in places
        (stopped if is_there and row.change.failure == Failure.STOPPED else others).append(row)
    return stopped, others


def _frontend_events(removed: list[HostChange], added: list[HostChange]) -> Iterator[_Event]:
    """Yield the frontends that get another port or address, then those that only go, and those that only come."""
    for stays, names in ((_address_of, _ports), (_port_of, _addresses)):
        both = {stays(row.change) for row in removed} & {stays(row.change) for row in added} - {None}
        old, new = ([row for row in rows if stays(row.change) in both] for rows in (removed, added))
        removed, added = ([row for row in rows if stays(row.change) not in both] for rows in (removed, added))
        if old:
            change = f"{names(old)} → {names(new, is_bare=True)}"
            yield _with_clients(_Event(change, "frontends change", [*old, *new]), old, f"clients of {names(old)}")
            yield from _without_endpoints(new)
    if removed:
        event = _Event(_with_verb(removed, "removed"), "frontends are removed", removed)
        yield _with_clients(event, removed, "clients")
    if added:
        yield _Event(_with_verb(added, "added"), "frontends are added", added)
        yield from _without_endpoints(added)


def _with_clients(event: _Event, removed: Sequence[HostChange], clients: str) -> _Event:
    if not any(row.change.is_loss for row in removed):
        return event
    return event._replace(text=f"{event.text}; {clients} fail", general=f"{event.general}; clients fail")


def _without_endpoints(added: Sequence[HostChange]) -> Iterator[_Event]:
    if rejected := [row for row in added if _is_refused(row.change, Effect.REJECTED, _WITHOUT_ENDPOINTS)]:
        text = "without endpoints, connections are rejected"
        yield _Event(text, text, rejected)


def _is_refused(change: Change, result: Effect, chains: tuple[str, ...]) -> bool:
    """Return whether one of these chains of kube-proxy drops or rejects the connections after the change."""
    # A preview for IPVS mode has no chains. There, kube-proxy rejects connections only for lack of endpoints.
    return bool(change.service) and all(
        outcome.result == result and (outcome.chains[-1].startswith(chains) if outcome.chains
                                      else result == Effect.REJECTED) for outcome in change.after)


def _phrases(change: Change, sources: str) -> Iterator[str]:
    """Yield what happens to the connections of a frontend that stays. ``sources``: the phrase for new sources."""
    if change.is_loss and change.failure in _WITHOUT_REPLIES and (change.service or change.entries):
        yield _WITHOUT_REPLIES[Failure(change.failure)]
    elif OF_SOURCES.issuperset(change.effects):
        yield from filter(None, [sources])
    else:
        # Other endpoints can also mean other sources, which the details have.
        yield from (_phrase(Effect(effect), change) for effect in change.effects if effect not in OF_SOURCES)


def _phrase(effect: Effect, change: Change) -> str:
    if effect == Effect.AFFINITY:
        keeps = any(outcome.has_affinity for outcome in change.after)
        return f"clients {'now' if keeps else 'no longer'} keep their endpoint"
    if effect in (Effect.DROPPED, Effect.REJECTED):
        some = "some " if any(outcome.endpoint for outcome in change.after) else ""
        clients = f" from {change.source}" if change.service and change.source != "anywhere" else ""
        return f"{some}connections{{}}{clients} are {effect.value}"
    return _PHRASES[effect]


def _source_phrase(changes: Sequence[Change]) -> str:
    """Return one phrase for all new sources of a subject, so that its line cannot contradict itself."""
    pairs = {(_source(change.before), _source(change.after)) for change in changes
             if Effect.MASQUERADED in change.effects}
    if any(Effect.UNMASQUERADED in change.effects for change in changes):
        return "other clients are masqueraded than before" if pairs else "connections{} keep their source address"
    if len(pairs) == 1 and len(set(*pairs)) == 2:
        return "the source changes from {} to {}".format(*pairs.pop())
    return "more connections are masqueraded"


def _source(outcomes: Sequence[Outcome]) -> str:
    sources = [outcome.source or "the node's address" for outcome in outcomes if outcome.masqueraded]
    return sources[0] if sources else "the client's address"


def _address_of(change: Change) -> object:
    return change.addresses, change.protocol


def _port_of(change: Change) -> object:
    return None if _is_node_port(change) else (change.port, change.protocol)


def _is_node_port(change: Change) -> bool:
    return change.addresses in ((), (LOCALHOST,))


def _port(change: Change) -> str:
    protocol = "" if change.protocol == "tcp" else f"/{change.protocol}"
    return f"{change.port}{protocol}{_mark(str(change.port), change)}"


def _mark(value: str, change: Change) -> str:
    return f" {MARK}" if value in change.placeholders else ""


def _ports(rows: Iterable[HostChange], is_bare: bool = False) -> str:
    """Return a text such as ``port 80, node port 30080``. An external IP of the node makes no node port."""
    ports = {_port(row.change) for row in rows if not _is_node_port(row.change)}
    names = [f"{'' if is_bare else 'port '}{port}" for port in sorted(ports)]
    names += [f"{'' if is_bare else 'node port '}{port}"
              for port in sorted({_port(row.change) for row in rows} - ports)]
    return join_first(names, _MAX_FRONTENDS)


def _addresses(rows: Iterable[HostChange], is_bare: bool = False) -> str:
    names = {address + _mark(address, row.change) for row in rows for address in row.change.addresses}
    addresses = join_first(sorted(names), _MAX_FRONTENDS)
    return addresses if is_bare else f"address {addresses}"


def _with_verb(rows: Sequence[HostChange], verb: str) -> str:
    """Return a text such as ``10.96.0.50:80, node port 30080 are removed``."""
    everywhere = {_port(row.change) for row in rows if not row.change.addresses}
    names = set()
    for _hosts, change in rows:
        address = "".join(f"[{address}]" if ":" in address else address for address in change.addresses)
        is_node_port = _is_node_port(change) and _port(change) in everywhere
        mark = _mark("".join(change.addresses), change)
        names.add(f"node port {_port(change)}" if is_node_port else f"{address}:{_port(change)}{mark}")
    return f"{join_first(sorted(names), _MAX_FRONTENDS)} {'is' if len(names) == 1 else 'are'} {verb}"
