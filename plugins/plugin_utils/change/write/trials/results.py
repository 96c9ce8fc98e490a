# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the trials whether a batch may be confirmed, and says what became of each expectation.

What has worked before the write must work after it. So a batch is undone if a trial is broken, or if one that has
worked could not be repeated, for whatever reason. There are three exceptions:

- Current objects show that all endpoints of its destination are deleted or terminating.
- Its node has no client left. Nothing has been shown then, so the next node is a canary again.
- A floating IP that moves need only work on its new node, because its route is up to others.

An accepted break gets no trial at all. Nothing here reads a file.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from .....module_utils.expectations.expectation import Expectation
from .....module_utils.expectations.trials.decision import failure_text, source_text, title_of, why_broken
from .....module_utils.expectations.trials.records import (
    MOST_ENDPOINTS,
    NO_CLIENT_LEFT,
    ExpectedTrial,
    Tally,
    TrialPhase,
    TrialTarget,
)
from .....module_utils.messages import join_first
from .....module_utils.sender.attempts import TCP
from .....module_utils.text_enum import TextEnum
from ....common.report.host_ranges import compact_hosts
from ....common.report.values import first_of
from ...report.entries import counted_as
from .batch import SenderKind, SenderTrials
from .built_in import about_built_in, built_in_trials, without_built_in

_ONLY_HANDSHAKE = "For TCP, only the handshake was tried"


class TriedState(TextEnum):
    """What real connections show about an expectation, as the summary counts it."""

    WORKS = "work"
    PARTLY_TRIED = "tried only in part"
    BROKEN = "broken by this run"
    FAILS = "failing before and after"
    UNMET = "not met, although a connection works"
    NEEDS_ROUTE = "waiting for a route"
    NOT_TRIED = "not tried"


def why_not_writable(senders: Sequence[SenderTrials]) -> str:
    """Return why the batch must not be written; empty if it may."""
    senders = list(map(without_built_in, senders))
    trying = [sender for sender in senders if any(not trial.before.gap for trial in sender.order.trials)]
    if any(sender.kind != SenderKind.WRITER for sender in trying):
        return ""
    blind = [sender for sender in senders if sender.is_only_probe and sender not in trying]
    if not blind:
        return ""
    return (f"nodenet_strict: true needs a probe, but no connection of node_expect can be tried for "
            f"{compact_hosts([sender.host for sender in blind])}. Add an entry with an address and a port, or set "
            "nodenet_probes")


def why_not_confirmed(senders: Sequence[SenderTrials]) -> str:
    """Return why the batch must be undone; empty if it may be confirmed."""
    if broken := why_broken(senders):
        # No entry of the user explains why such a connection is tried.
        is_built_in = any(trial.is_broken for sender in senders for _service, trial in built_in_trials(sender))
        return broken + (" (each write tries this, unless node_probe_expectations is false)" if is_built_in else "")
    return first_of((f"{sender.name} could not try its connections after the write: {reason}"
                     for sender, trial in _trials(senders) if (reason := _why_unrepeated(sender, trial))), ". ")


def _why_unrepeated(sender: SenderTrials, trial: ExpectedTrial) -> str:
    if not trial.has_worked or trial.target.is_moving:
        return ""
    if trial.after is None:
        return sender.error or "its task has not run"
    return "" if trial.after.is_excused else trial.after.gap


def effect_of_rollback(senders: Sequence[SenderTrials]) -> str:
    """Return whether the broken connections work again; empty if none was broken."""
    broken = [(sender, trial) for sender, trial in _trials(senders) if _was_sound_and_is_broken(trial)]
    if not broken:
        return ""
    failing = [(sender, trial) for sender, trial in broken if trial.again and trial.is_worse(trial.again)]
    # The new node of a floating IP may never have reached it through the old one.
    if titles := [title_of(sender, trial) for sender, trial in failing if not trial.target.is_at_new_node]:
        return f"After the rollback, {first_of(titles)} still fails, so this run may not be the cause"
    if failing or any(not trial.again or trial.again.gap for _sender, trial in broken):
        return "Whether the rollback has helped is unknown"
    return "It works again" if len(broken) == 1 else "They work again"


def _was_sound_and_is_broken(trial: ExpectedTrial) -> bool:
    """A rollback cannot restore a source that the connection has never had."""
    return trial.is_broken and trial.has_worked and not trial.before.other_source


def with_earlier_results(sender: SenderTrials, senders: Sequence[SenderTrials]) -> SenderTrials:
    """Return the new node of floating IPs, whose own trials count as working before if any client has reached them."""
    worked = {_destination(trial.target): trial.before for _sender, trial in _trials(senders)
              if trial.target.is_moving and trial.has_worked}
    trials = [trial._replace(before=worked.get(_destination(trial.target), trial.before))
              if trial.target.is_at_new_node else trial for trial in sender.order.trials]
    return sender._replace(order=sender.order._replace(trials=trials))


def _destination(target: TrialTarget) -> tuple[str, int, str]:
    return target.address, target.port, target.protocol


def lacks_evidence(senders: Sequence[SenderTrials]) -> bool:
    """Return whether a batch has shown nothing about an entry, because its source pods have ended."""
    trials = [trial for sender, trial in _trials(senders) if sender.kind == SenderKind.WRITER and trial.has_worked]
    shown = {trial.entry for trial in trials if trial.after and trial.after.worked}
    return any(trial.after == NO_CLIENT_LEFT and trial.entry not in shown for trial in trials)


def had_no_connection(senders: Sequence[SenderTrials]) -> bool:
    """Return whether a batch had trials of the user's entries, but no trial that its write could break.

    The connections of others count only if its hosts have none of their own: they may pass a node that has no rules.
    """
    trials = list(_trials(senders))
    own = [trial for sender, trial in trials if sender.kind == SenderKind.WRITER and trial.has_client]
    has_entries = any(without_built_in(sender).order.trials for sender in senders)
    return has_entries and not any(trial.has_worked for trial in own or [trial for _sender, trial in trials])


def unreached_targets(senders: Sequence[SenderTrials]) -> list[str]:
    """Return the labels of the targets that clients have tried before the write, and that none has reached."""
    tried = [trial for _sender, trial in _trials(senders) if trial.has_client or trial.source]
    return sorted({trial.target.label for trial in tried} - {trial.target.label for trial in tried if trial.has_worked})


@dataclass
class _EntrySummary:
    """All trials of one expectation."""

    states: set[TriedState] = field(default_factory=set)
    #: The senders by reason.
    gaps: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    failures: list[str] = field(default_factory=list)
    #: For a floating IP that moves: the nodes on which it works, and the last failure of each client.
    new_nodes: list[str] = field(default_factory=list)
    unrouted: dict[str, str] = field(default_factory=dict)
    is_unmet: bool = False
    #: Whether connections have worked whose source was compared with ``seen_as``.
    has_seen_source: bool = False
    #: Whether a failure is at a floating IP. A node that has seen its pod end gives that up before any run, so the run
    #: that writes it on the next node sees no move.
    fails_at_floating_ip: bool = False

    def add(self, sender: SenderTrials, trial: ExpectedTrial, floating_ips: Collection[str]) -> None:
        """Count a trial. A witness may not have its rules yet, so only what has worked there counts."""
        after = trial.after or Tally(gap=trial.before.gap or "the run has stopped")
        if sender.kind == SenderKind.WITNESS and not (trial.has_worked and (trial.after or sender.error)):
            return
        title = title_of(sender, trial)
        if after.gap:
            self.gaps[after.gap].add(sender.name)
        elif trial.is_broken:
            self.states.add(TriedState.BROKEN)
        elif trial.fails(after) and trial.target.is_moving:
            self.unrouted[title] = f"{title} {failure_text(after)}"
        elif trial.fails(after):
            self.states.add(TriedState.FAILS)
            earlier = f"is unknown before it: {trial.before.gap}" if trial.before.gap else "failed before it, too"
            self.failures.append(f"{title} {failure_text(after)} after the write, and {earlier}")
            self.fails_at_floating_ip |= trial.target.address in floating_ips
        elif after.other_source:
            self._add_other_source(sender, trial, after)
        else:
            self.unrouted.pop(title, None)
            self._add_working(sender, trial.target)

    def _add_other_source(self, sender: SenderTrials, trial: ExpectedTrial, after: Tally) -> None:
        """Count a wrong source that the write has not caused. A witness can get the right one in a later batch."""
        if sender.kind != SenderKind.WITNESS:
            self.states.add(TriedState.FAILS)
            self.failures.append(f"{title_of(sender, trial)} {source_text(trial.target, after)} after the write, and "
                                 "did not work as expected before it, either")

    def _add_working(self, sender: SenderTrials, target: TrialTarget) -> None:
        self.has_seen_source |= bool(target.seen_as)
        if target.is_at_new_node:
            self.new_nodes.append(sender.name)
            return
        self.states.add(TriedState.WORKS)
        if target.needs_search and target.endpoints > (1 if target.is_sensitive else MOST_ENDPOINTS):
            self.gaps["too few connections are allowed to meet each endpoint"].add(sender.name)

    @property
    def state(self) -> TriedState:
        """The worst result."""
        for state in (TriedState.BROKEN, TriedState.FAILS):
            if state in self.states:
                return state
        if self.unrouted:
            return TriedState.NEEDS_ROUTE if self.new_nodes else TriedState.FAILS
        if not self.states:
            return TriedState.PARTLY_TRIED if self.new_nodes else TriedState.NOT_TRIED
        if self.is_unmet:
            return TriedState.UNMET
        return TriedState.PARTLY_TRIED if self.gaps else TriedState.WORKS

    def warnings(self, text: str) -> Iterator[str]:
        """Yield what does not work."""
        if self.failures:
            advice = ". Check the pod of the floating IP, and that the route leads to its node"
            yield (f"warning: {join_first(list(dict.fromkeys(self.failures)), 2, '; ')}"
                   f"{advice if self.fails_at_floating_ip else ''} ({text})")
        if self.unrouted:
            yield self._about_route(text)
        if self.state == TriedState.UNMET:
            yield f"not met: {text}: the review says why. A connection that works does not show who answers"

    def notes(self, expectation: Expectation, writers: set[str]) -> Iterator[str]:
        """Yield what the count does not say."""
        text = expectation.text
        yield from self.warnings(text)
        for gap, names in self.gaps.items():
            where = "" if names == writers and not self.states else f" by {compact_hosts(sorted(names))}"
            yield f"not tried{where}: {text}: {gap}"
        if not (self.states or self.gaps or self.unrouted):
            yield f"not tried: {text}: no client in this run sends it through a changed node"
        if self.states and self._is_only_traced(expectation):
            yield f"only traced: {text}: a client cannot see its new source address, or who answers"

    def _is_only_traced(self, expectation: Expectation) -> bool:
        if expectation.seen_as and not expectation.reaches:
            return TriedState.WORKS in self.states and not self.has_seen_source
        return bool(expectation.reaches) or expectation.masqueraded is not None

    def _about_route(self, text: str) -> str:
        failures = first_of(self.unrouted.values(), "; ")
        if not self.new_nodes:
            return (f"warning: {failures}, and no new node of the floating IP has reached its pod. Check the pod, and "
                    f"that the route leads to its node ({text})")
        return (f"warning: the floating IP works on {compact_hosts(sorted({*self.new_nodes}))}, but still needs its "
                f"route: {failures} ({text})")


def summarise_trials(senders: Sequence[SenderTrials]) -> list[str]:
    """Return the count of the expectations, and lines about those that fail or were not tried."""
    return [*_about_expectations(list(map(without_built_in, senders))), *about_built_in(senders)]


def trials_in_brief(senders: Sequence[SenderTrials]) -> tuple[list[str], bool]:
    """Return the count and the lines about what the user must check, and whether there is such a warning."""
    own = list(map(without_built_in, senders))
    warnings = [line for text, summary in _by_entry(own).items() for line in summary.warnings(text)]
    warnings += _about_new_sources(own)
    shown = [f"  {join_first(warnings, 2, '. ')}"] if warnings else []
    return [*_about_expectations(own)[:1], *shown, *about_built_in(senders)], bool(warnings)


def _about_expectations(senders: Sequence[SenderTrials]) -> list[str]:
    expectations = {entry.expectation.text: entry.expectation for sender in senders for entry in sender.order.entries}
    summaries = _by_entry(senders)
    writers = {sender.host for sender in senders if sender.kind == SenderKind.WRITER}
    notes = [line for text, entry in expectations.items() for line in summaries[text].notes(entry, writers)]
    counts = Counter(summaries[text].state for text in expectations)
    states = ", ".join(f"{counts[state]} {state.value}" for state in TriedState if counts[state])
    if not expectations:
        return []
    return [f"{counted_as(len(expectations), 'expectation', 'expectations')}: {re.sub('^1 work', '1 works', states)}",
            *(f"  {line}" for line in (*notes, *_about_handshakes(senders)))]


def _about_handshakes(senders: Sequence[SenderTrials]) -> list[str]:
    return (_about_new_sources(senders) or [_ONLY_HANDSHAKE]) if _working_with_tcp(senders) else []


def _about_new_sources(senders: Sequence[SenderTrials]) -> list[str]:
    entries = _working_with_tcp(senders).intersection(
        text for sender in senders for text in sender.order.with_new_source)
    # With seen_as, the user has named the new address.
    entries -= {trial.entry for _sender, trial in _trials(senders) if trial.target.seen_as}
    return [f"{_ONLY_HANDSHAKE}. This run changes the address that the server sees, so an application can still "
            f"refuse it: {first_of(sorted(entries), '; ')}"] if entries else []


def _working_with_tcp(senders: Sequence[SenderTrials]) -> set[str]:
    return {trial.entry for _sender, trial in _trials(senders)
            if trial.target.protocol == TCP and trial.after and trial.after.worked}


def trial_data(senders: Sequence[SenderTrials]) -> list[dict[str, Any]]:
    """Return each trial for the saved result. A phase that has not run is None."""
    return [{"expectation": trial.entry, "sender": sender.name, "role": sender.kind.value,
             "connection": title_of(sender, trial), "broken": trial.is_broken,
             **{phase.value: _tally_data(getattr(trial, phase.value)) for phase in TrialPhase}}
            for sender, trial in _trials(senders)]


def _tally_data(tally: Tally | None) -> dict[str, Any] | None:
    if tally is None:
        return None
    return {"worked": tally.worked, "failed": tally.failed, "error": tally.error, "not_tried": tally.gap}


def _by_entry(senders: Sequence[SenderTrials]) -> dict[str, _EntrySummary]:
    summaries: dict[str, _EntrySummary] = defaultdict(_EntrySummary)
    floating_ips = {address for sender in senders for address in sender.floating_ips or ()}
    for sender in senders:
        for text in sender.order.unmet:
            summaries[text].is_unmet = True
        for entry in sender.order.entries:
            for gap in entry.gaps if sender.phases else [sender.error or "its task has not run"]:
                summaries[entry.expectation.text].gaps[gap].add(sender.name)
        for trial in sender.order.trials:
            summaries[trial.entry].add(sender, trial, floating_ips)
    return summaries


def _trials(senders: Sequence[SenderTrials]) -> Iterator[tuple[SenderTrials, ExpectedTrial]]:
    return ((sender, trial) for sender in senders for trial in sender.order.trials)
