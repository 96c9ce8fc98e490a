# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the trials whether a batch may be confirmed, and says what became of each expectation.

A batch is undone if a trial is broken, or if one that has worked could not be repeated. Nothing here reads a file.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from .....module_utils.expectations.expectation import Expectation
from .....module_utils.expectations.trials.records import (
    MOST_ENDPOINTS,
    ExpectedTrial,
    Tally,
    TrialPhase,
)
from .....module_utils.messages import join_first
from .....module_utils.text_enum import TextEnum
from ....common.report.host_ranges import compact_hosts
from ....common.report.values import first_of
from ...report.entries import counted_as
from .batch import SenderKind, SenderTrials


class TriedState(TextEnum):
    """What real connections show about an expectation, as the summary counts it."""

    WORKS = "work"
    PARTLY_TRIED = "tried only in part"
    BROKEN = "broken by this run"
    FAILS = "failing before and after"
    NOT_TRIED = "not tried"


def why_not_writable(senders: Sequence[SenderTrials]) -> str:
    """Return why the batch must not be written; empty if it may."""
    if failed := [sender.host for sender in senders if sender.kind == SenderKind.WRITER and sender.error]:
        return f"{compact_hosts(failed)} has failed in the same batch"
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
    broken = [f"{_title(sender, trial)} worked before the write, and {_failure(trial.after)} after it"
              for sender, trial in _trials(senders) if trial.after and trial.is_broken]
    if broken:
        return first_of(broken, "; ")
    if failed := failed_writers(senders):
        return f"{compact_hosts(failed)} has failed in the same batch"
    return first_of((f"{sender.name} could not try its connections after the write: {reason}"
                     for sender, trial in _trials(senders) if (reason := _why_unrepeated(sender, trial))), ". ")


def failed_writers(senders: Sequence[SenderTrials]) -> list[str]:
    """Return the hosts that have not got to the end of their trials."""
    return [sender.host for sender in senders
            if sender.kind == SenderKind.WRITER and TrialPhase.AFTER not in sender.phases]


def _why_unrepeated(sender: SenderTrials, trial: ExpectedTrial) -> str:
    if not trial.has_worked:
        return ""
    if trial.after is None:
        return sender.error or "its task has not run"
    return trial.after.gap if trial.after.is_unfinished else ""


def effect_of_rollback(senders: Sequence[SenderTrials]) -> str:
    """Return whether the broken connections work again; empty if none was broken."""
    broken = [(sender, trial) for sender, trial in _trials(senders) if trial.is_broken]
    if not broken:
        return ""
    if failing := [_title(sender, trial) for sender, trial in broken if trial.again and trial.is_worse(trial.again)]:
        return f"After the rollback, {first_of(failing)} still fails, so this run may not be the cause"
    if any(not trial.again or trial.again.gap for _sender, trial in broken):
        return "Whether the rollback has helped is unknown"
    return "It works again" if len(broken) == 1 else "They work again"


def without_ended_pods(sender: SenderTrials, pods_now: Mapping[str, Collection[str]]) -> SenderTrials:
    """Return a sender without the failures whose destination has left the cluster. ``pods_now``: by entry."""
    pods_before = {entry.expectation.text: entry.pods for entry in sender.order.entries}

    def has_ended(trial: ExpectedTrial) -> bool:
        old, new = pods_before[trial.entry], pods_now.get(trial.entry)
        if not (trial.is_broken and old) or new is None:
            return False
        return not new if trial.target.is_frontend else trial.target.address in {*old} - {*new}

    trials = [trial._replace(after=Tally(gap="its pods have ended")) if has_ended(trial) else trial
              for trial in sender.order.trials]
    return sender._replace(order=sender.order._replace(trials=trials))


@dataclass
class _EntrySummary:
    """All trials of one expectation."""

    states: set[TriedState] = field(default_factory=set)
    #: The senders by reason.
    gaps: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    failures: list[str] = field(default_factory=list)

    def add(self, sender: SenderTrials, trial: ExpectedTrial) -> None:
        """Count a trial. A witness may not have its rules yet, so only what has worked there counts."""
        after = trial.after or Tally(gap=trial.before.gap or "the run has stopped")
        if sender.kind == SenderKind.WITNESS and not (trial.has_worked and (trial.after or sender.error)):
            return
        if after.gap:
            self.gaps[after.gap].add(sender.name)
        elif trial.is_broken:
            self.states.add(TriedState.BROKEN)
        elif trial.fails(after):
            self.states.add(TriedState.FAILS)
            earlier = f"is unknown before it: {trial.before.gap}" if trial.before.gap else "failed before it, too"
            self.failures.append(f"{_title(sender, trial)} {_failure(after)} after the write, and {earlier}")
        else:
            self.states.add(TriedState.WORKS)
            if trial.target.endpoints > (1 if trial.target.is_sensitive else MOST_ENDPOINTS):
                self.gaps["too few connections are allowed to meet each endpoint"].add(sender.name)

    @property
    def state(self) -> TriedState:
        """The worst result."""
        for state in (TriedState.BROKEN, TriedState.FAILS):
            if state in self.states:
                return state
        if not self.states:
            return TriedState.NOT_TRIED
        return TriedState.PARTLY_TRIED if self.gaps else TriedState.WORKS

    def notes(self, expectation: Expectation, writers: set[str]) -> Iterator[str]:
        """Yield what the count does not say."""
        text = expectation.text
        if self.failures:
            yield f"warning: {join_first(list(dict.fromkeys(self.failures)), 2, '; ')} ({text})"
        for gap, names in self.gaps.items():
            where = "" if names == writers and not self.states else f" by {compact_hosts(sorted(names))}"
            yield f"not tried{where}: {text}: {gap}"
        if not (self.states or self.gaps):
            yield f"not tried: {text}: no client in this run sends it through a changed node"
        if self.states and (expectation.reaches or expectation.masqueraded is not None):
            yield f"only traced: {text}: a client cannot see its new source address, or who answers"


def summarise_trials(senders: Sequence[SenderTrials]) -> list[str]:
    """Return the count of the expectations, and lines about those that fail or were not tried."""
    expectations = {entry.expectation.text: entry.expectation for sender in senders for entry in sender.order.entries}
    summaries = _by_entry(senders)
    writers = {sender.host for sender in senders if sender.kind == SenderKind.WRITER}
    notes = [line for text, entry in expectations.items() for line in summaries[text].notes(entry, writers)]
    counts = Counter(summaries[text].state for text in expectations)
    states = ", ".join(f"{counts[state]} {state.value}" for state in TriedState if counts[state])
    if not expectations:
        return ["No connection was tried, because node_expect has no entries"] if senders else []
    return [f"{counted_as(len(expectations), 'expectation', 'expectations')}: {re.sub('^1 work', '1 works', states)}",
            *(f"  {line}" for line in notes)]


def trial_data(senders: Sequence[SenderTrials]) -> list[dict[str, Any]]:
    """Return each trial for the saved result. A phase that has not run is None."""
    return [{"expectation": trial.entry, "sender": sender.name, "role": sender.kind.value,
             "connection": _title(sender, trial), "broken": trial.is_broken,
             **{phase.value: _tally_data(getattr(trial, phase.value)) for phase in TrialPhase}}
            for sender, trial in _trials(senders)]


def _tally_data(tally: Tally | None) -> dict[str, Any] | None:
    if tally is None:
        return None
    return {"worked": tally.worked, "failed": tally.failed, "error": tally.error, "not_tried": tally.gap}


def _by_entry(senders: Sequence[SenderTrials]) -> dict[str, _EntrySummary]:
    summaries: dict[str, _EntrySummary] = defaultdict(_EntrySummary)
    for sender in senders:
        for entry in sender.order.entries:
            for gap in entry.gaps if sender.phases else [sender.error or "its task has not run"]:
                summaries[entry.expectation.text].gaps[gap].add(sender.name)
        for trial in sender.order.trials:
            summaries[trial.entry].add(sender, trial)
    return summaries


def _trials(senders: Sequence[SenderTrials]) -> Iterator[tuple[SenderTrials, ExpectedTrial]]:
    return ((sender, trial) for sender in senders for trial in sender.order.trials)


def _title(sender: SenderTrials, trial: ExpectedTrial) -> str:
    client = sender.name
    if trial.namespace:
        client = f"{sender.pod_names.get(trial.source, f'the pod {trial.source}')} on {sender.name}"
    name = next(entry.expectation.target.name for entry in sender.order.entries
                if entry.expectation.text == trial.entry)
    protocol = "" if trial.target.protocol == "tcp" else f"/{trial.target.protocol}"
    return f"{client} to {name and f'{name} at '}{trial.target.connection('').target}{protocol}"


def _failure(tally: Tally) -> str:
    return f"{tally.error} in {tally.failed} of {tally.failed + tally.worked} tries" if tally.worked else tally.error
