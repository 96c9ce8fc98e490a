# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the summary, JUnit and plan.json say about each expectation, for all hosts together."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ....module_utils.harms.harm import Ruling
from ...common.expected.grades import Grade
from ...common.expected.missing_names import MissingName
from ...common.expected.outcomes import ExpectationResult
from ...common.report.host_ranges import compact_hosts
from ...common.report.junit import FAILURE, SKIPPED, Case
from ...common.report.values import first_of
from ..judge.verdict import Verdict
from .entries import EffectLine, Entry, EntryKind, counted_as

_STATES = {EntryKind.BROKEN: "broken", EntryKind.UNMET: "unmet", EntryKind.UNCHECKED: "unknown"}
_MET, _PARTIAL, _OLD = "met", "partial", "old"
_COUNTED = {_MET: "met", _PARTIAL: "met as far as traced", "broken": "broken by this run",
            "unmet": "not met", _OLD: "not met before or after this run", "unknown": "unknown"}
_MOST_LINES = 4
_Results = Sequence[ExpectationResult]


class CheckedExpectation(NamedTuple):
    """One entry of ``node_expect``."""

    text: str
    subject: str
    #: The hosts that its connections pass.
    hosts: Sequence[str]
    #: Its items in the summary, the worst first. It has none if it is met.
    entries: Sequence[Entry]
    #: The Nodes to which a connection goes on, and which the run has not read.
    untraced: Sequence[str] = ()
    has_failed_before: bool = False

    @property
    def state(self) -> str:
        """One of met, broken, unmet and unknown."""
        return _STATES[self.entries[0].kind] if self.entries else _MET

    def case(self) -> Case:
        """Return its JUnit case."""
        outcome = SKIPPED if self.entries else ""
        if any(entry.is_red and not entry.is_accepted for entry in self.entries):
            outcome = FAILURE
        return Case(f"expectation {self.text}", outcome, self.state,
                    [text for entry in self.entries for text in entry.texts])


def checked_expectations(verdict: Verdict, has_all_hosts: bool) -> list[CheckedExpectation]:
    """Return each expectation that a host has. ``has_all_hosts``: False if the run has not read some hosts."""
    by_entry: dict[tuple[str, str], list[ExpectationResult]] = {}
    for result in verdict.expectations:
        results = by_entry.setdefault((result.text, result.subject), [])
        if result.grade is not None:
            results.append(result)
    return [CheckedExpectation(text, subject, _hosts(results),
                               list(_entries(results, verdict)) if results else [_without_host(text, has_all_hosts)],
                               sorted({node for result in results for node in result.untraced}),
                               any(result.has_failed_before for result in results if result.grade != Grade.UNKNOWN))
            for (text, subject), results in by_entry.items()]


def count_expectations(expectations: Sequence[CheckedExpectation]) -> str:
    """Return a text such as ``3 expectations: 2 met, 1 unknown``; empty without any."""
    states = Counter(map(_counted_state, expectations))
    untraced = compact_hosts(node for expectation in expectations if not expectation.entries
                             for node in expectation.untraced).split(", ")
    counted = {**_COUNTED, _PARTIAL: f"{_COUNTED[_PARTIAL]} (not traced on {first_of(untraced)})"}
    parts = ", ".join(f"{states[state]} {words}" for state, words in counted.items() if states[state])
    return f"{counted_as(len(expectations), 'expectation', 'expectations')}: {parts}" if parts else ""


def count_not_met(expectations: Sequence[CheckedExpectation]) -> list[str]:
    """Return a text such as ``1 expectation is broken by this run`` for each state other than met."""
    states = Counter(expectation.state for expectation in expectations)
    return [f"{counted_as(states[state], 'expectation is', 'expectations are')} {_COUNTED[state]}"
            for state in _STATES.values() if states[state]]


def _counted_state(expectation: CheckedExpectation) -> str:
    if expectation.untraced and not expectation.entries:
        return _PARTIAL
    return _OLD if expectation.state == "unmet" and expectation.has_failed_before else expectation.state


def _without_host(text: str, has_all_hosts: bool) -> Entry:
    kind, reason = EntryKind.UNCHECKED, "it applies to none of the hosts that were read"
    if has_all_hosts:
        kind, reason = EntryKind.UNMET, "it applies to no host: none has its source or destination, or via selects none"
    return Entry(kind, f"expectation {text}", (), effects=[EffectLine(reason)], shows_hosts=False)


def _entries(results: _Results, verdict: Verdict) -> Iterator[Entry]:
    refused = {broken.text for harm in verdict.refused if (broken := harm.finding_of(ExpectationResult))}
    accepted = {missing.text for harm in verdict.harms
                if harm.ruling == Ruling.ACCEPTED and (missing := harm.finding_of(MissingName))}
    for kind in _STATES:
        if own := [result for result in results if _kind(result) == kind]:
            first, is_broken = own[0], kind == EntryKind.BROKEN
            yield Entry(kind, f"expectation {first.text}", _hosts(own), effects=_lines(own, is_broken),
                        is_loss=is_broken, names=[first.subject], subjects=[first.subject],
                        is_accepted=first.text not in refused if is_broken else first.text in accepted)


def _kind(result: ExpectationResult) -> EntryKind | None:
    if result.is_broken:
        return EntryKind.BROKEN
    if result.grade == Grade.MET:
        return None
    return EntryKind.UNCHECKED if result.grade == Grade.UNKNOWN else EntryKind.UNMET


def _lines(results: _Results, is_broken: bool) -> list[EffectLine]:
    """Return a line for each reason, with its connections, and with its hosts unless all have it."""
    by_reason = defaultdict(list)
    for result in results:
        by_reason[result.reason].append(result)
    lines = []
    for reason, own in by_reason.items():
        labels = list(dict.fromkeys(result.label for result in own if result.label))
        where = f" on {compact_hosts(_hosts(own))}" if _hosts(own) != _hosts(results) else ""
        clients = list(dict.fromkeys(result.client for result in own if result.client not in reason))
        who = f" from {first_of(clients)}" if clients else ""
        head = f"{first_of(labels)}{who}{where}".strip()
        lines.append(EffectLine(f"{head}: {reason}" if head else reason, is_broken, labels))
    if len(lines) > _MOST_LINES + 1:
        lines[_MOST_LINES:] = [EffectLine(f"and {len(lines) - _MOST_LINES} more reasons", is_broken)]
    return lines


def _hosts(results: _Results) -> list[str]:
    return list(dict.fromkeys(result.host for result in results))
