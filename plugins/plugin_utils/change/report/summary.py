# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The summary that a plan begins with: one line for each change across all hosts, in the user's terms."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from ....module_utils.trace.compare.traffic import PORT_CLOSES
from ...common.report.changes import format_options
from ...common.report.groups import Group
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import LOSS_EFFECTS, PLAN, Change, Outcome, Traffic
from ...common.report.values import first_of
from .entry_lines import Explained, Outlook, SummaryLine, entry_lines, foreign_source_warning

#: More subjects with the same change share a line, which then names no addresses.
_MAX_DETAILED = 2
#: What each effect means. The frontends take the place of the braces.
_PHRASES = {"untranslated": "connections{} no longer reach an endpoint",
            "delivered": "connections{} now get through", "endpoints": "other endpoints get the connections",
            "unmasqueraded": "connections{} keep their source address",
            "unblocked": "connections{} are no longer blocked", "refused": "connections{} are refused in another way",
            "unknown": "what happens to connections{} cannot be predicted"}


def summarize(groups: Sequence[Group], outlooks: Mapping[str, Outlook]) -> list[SummaryLine]:
    """Return the lines, the losses first."""
    changed = [(group, group.traffic(PLAN)) for group in groups if group.changed]
    explained, others = _by_entry(changed, outlooks)
    lines = [*entry_lines(outlooks, explained), *_by_text(_options(groups)), *_connection_lines(others),
             *_by_text(_gaps(changed))]
    named = {host for line in lines for host in line.hosts}
    if silent := [host for group, _traffic in changed for host in group.hosts if host not in named]:
        lines.append(SummaryLine(f"no connection changes on {compact_hosts(silent)}", silent))
    return sorted(lines, key=lambda line: not line.is_loss)


def _by_entry(changed: Iterable[tuple[Group, Traffic | None]],
              outlooks: Mapping[str, Outlook]) -> tuple[Explained, list[tuple[Sequence[str], list[Change]]]]:
    """Return the changes that floating IPs, pools and ranges explain, and the others with their hosts."""
    explained: dict[str, list[Change]] = defaultdict(list)
    others: list[tuple[Sequence[str], list[Change]]] = []
    for group, traffic in changed:
        unexplained = []
        for change in traffic.changes if traffic else ():
            entries = change.entries if group.hosts[0] in outlooks else ()
            for entry in entries:
                explained[entry].append(change)
            if not entries:
                unexplained.append(change)
        others.append((group.hosts, unexplained))
    return explained, others


def _by_text(lines: Iterable[SummaryLine]) -> Iterator[SummaryLine]:
    """Join equal lines of several groups, and name their hosts."""
    hosts: dict[SummaryLine, list[str]] = defaultdict(list)
    for line in lines:
        hosts[line._replace(hosts=())] += line.hosts
    return (line._replace(text=f"{line.text} on {compact_hosts(names)}", hosts=names) for line, names in hosts.items())


def _options(groups: Iterable[Group]) -> Iterator[SummaryLine]:
    for group in groups:
        for module in group.modules:
            yield from (SummaryLine(f"{module.name}: {text}", group.hosts)
                        for text in format_options(module.option_changes))


def _gaps(changed: Iterable[tuple[Group, Traffic | None]]) -> Iterator[SummaryLine]:
    """Yield a line for each reason why the summary may lack a change."""
    for group, traffic in changed:
        if traffic is None:
            if any(module.diff for module in group.modules):
                yield SummaryLine("the effects on connections are unknown", group.hosts)
            continue
        listed = Counter(effect for change in traffic.changes for effect in change.effects)
        if unlisted := Counter(traffic.effects) - listed:
            labels = ", ".join(label for effect, label in PLAN.effects.items() if effect in unlisted)
            yield SummaryLine(f"more connections change than a plan lists ({labels})", group.hosts,
                              not LOSS_EFFECTS.isdisjoint(unlisted))
        if traffic.unfinished:
            yield SummaryLine(traffic.unfinished, group.hosts)


def _connection_lines(groups: Iterable[tuple[Sequence[str], Sequence[Change]]]) -> Iterator[SummaryLine]:
    """Yield a line for each service or other subject, or for many that change in the same way on the same hosts."""
    hosts: dict[tuple[str, SummaryLine], list[str]] = defaultdict(list)
    details: dict[tuple[str, SummaryLine], list[Change]] = defaultdict(list)
    for names, changes in groups:
        by_subject: dict[str, list[Change]] = defaultdict(list)
        for change in changes:
            by_subject[change.subject].append(change)
        for subject, its_changes in by_subject.items():
            general = SummaryLine(_describe(its_changes, False), (), any(change.is_loss for change in its_changes),
                                  foreign_source_warning(its_changes))
            hosts[subject, general] += names
            details[subject, general] += its_changes
    subjects: dict[SummaryLine, list[str]] = defaultdict(list)
    for (subject, general), names in hosts.items():
        subjects[general._replace(hosts=tuple(names))].append(subject)
    for line, alike in subjects.items():
        texts = [f"{first_of(alike)}: {line.text}"] if len(alike) > _MAX_DETAILED else [
            f"{subject}: {_describe(details[subject, line._replace(hosts=())], True)}" for subject in alike]
        yield from (line._replace(text=f"{text} on {compact_hosts(line.hosts)}") for text in texts)


def _describe(changes: Iterable[Change], names_frontends: bool) -> str:
    """Return what happens to the connections of one subject."""
    frontends: dict[str, list[str]] = defaultdict(list)
    for change in changes:
        for effect in change.effects:
            frontends[_phrase(effect, change)] += [change.destination] if change.service and names_frontends else []
    return "; ".join(phrase.replace("{}", f" to {first_of(names)}" if names else "", 1)
                     for phrase, names in frontends.items())


def _phrase(effect: str, change: Change) -> str:
    if effect in ("dropped", "rejected"):
        some = "some " if any(outcome.endpoint for outcome in change.after) else ""
        clients = f" from {change.source}" if change.service and change.source != "anywhere" else ""
        return f"{some}connections{{}}{clients} are {effect}"
    if effect == "untranslated" and any(outcome.label == PORT_CLOSES for outcome in change.after):
        return f"the port {change.destination.rpartition(':')[2]} closes"
    if effect == "affinity":
        keeps = any(outcome.has_affinity for outcome in change.after)
        return f"clients {'now' if keeps else 'no longer'} keep their endpoint"
    if effect == "masqueraded":
        old, new = _source(change.before), _source(change.after)
        return f"the source changes from {old} to {new}" if old != new else "more connections are masqueraded"
    return _PHRASES.get(effect, effect)


def _source(outcomes: Sequence[Outcome]) -> str:
    sources = [outcome.source or "the node's address" for outcome in outcomes if outcome.masqueraded]
    return sources[0] if sources else "the client's address"
