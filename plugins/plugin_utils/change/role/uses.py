# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One record for each host and use of a role, and the review that follows from them. Nothing here reads a file."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, NamedTuple

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.expectations.results import EXPECTED, as_json, from_json
from ...common.report.groups import module_result
from ...common.report.results import ACCEPTED, REFUSED_EFFECTS
from ..judge.losses import ShownLosses
from ..pin.pins import Pins, joined_pins
from ..report.fleet import Fleet, HostChanges, judge_fleet
from ..report.refusal import unused_warnings

_NOT_REACHED = "the run has stopped before its last role, see above"


class UseRecord(NamedTuple):
    """What one use of a role has found on one host."""

    #: The result of each module in check mode, with the fields of the host's gate. Like the outlook, they include the
    #: modules that only earlier uses have checked.
    results: Mapping[str, Mapping[str, Any]] = {}
    outlook: Mapping[str, Any] = {}
    #: Why the changes are unknown.
    error: str = ""
    #: The losses in the plan to which the host is pinned.
    shown: ShownLosses | None = None
    #: The arguments of each module.
    sent: Mapping[str, Mapping[str, Any]] = {}
    #: For a review that is saved: what it pins, and the result of ``cluster_note``.
    pins: Pins = {}
    cluster: str = ""


@dataclass
class ReviewedUse:
    """One use of a role in one play, with all its batches."""

    name: str
    role: str
    #: The hosts of its play, and those of the uses that follow.
    hosts: list[str]
    later_hosts: list[str] = field(default_factory=list)
    #: Whether it is a part of the command's review. A real run and a removal are not.
    is_part: bool = True
    #: The number of hosts that ``--limit`` has left out.
    beyond_limit: int = 0
    #: Where the review is saved; empty if it is not.
    report_folder: str = ""
    is_pinned: bool = False
    #: The hosts whose records wait for a verdict, and those whose records later real runs are judged with.
    waiting: list[str] = field(default_factory=list)
    passed: list[str] = field(default_factory=list)


class RecordedUse(NamedTuple):
    """A use with its records, by host."""

    use: ReviewedUse
    records: Mapping[str, UseRecord]


class UseReview(NamedTuple):
    """What summary, files, statistics and refusal are made of."""

    fleet: Fleet
    hosts: Sequence[str]
    is_pinned: bool
    #: The different values of ``UseRecord.cluster``.
    clusters: set[str]
    #: Why it cannot be joined with the uses before it; empty if there are none.
    conflict: str

    @property
    def is_refused(self) -> bool:
        """Whether all hosts must stop. One host's change can depend on another's."""
        return bool(self.fleet.verdict.refused or (self.fleet.failed and self.is_pinned))

    def counted(self) -> dict[str, Counter[str]]:
        """Return what each of the statistics counts."""
        fleet = self.fleet
        return {"changes": Counter(entry.title for entry in fleet.entries),
                "losses": Counter(entry.title for entry in fleet.entries if entry.is_loss),
                "changed_hosts": Counter(fleet.changed_hosts), "failed_hosts": Counter(list(fleet.failed))}


def review_uses(uses: Sequence[RecordedUse], unreached: Sequence[str] = (), is_whole: bool = True) -> list[UseReview]:
    """Return the review of some uses, in their order. There are several only if they contradict each other.

    ``unreached``: the hosts of a command that was cut short before they had all records.
    ``is_whole``: the command has no other changes.
    """
    reviews, first, conflict = [], 0, ""
    for position, recorded in enumerate(uses):
        if found := next(_conflicts(uses[first:position], recorded), ""):
            reviews.append(_review(uses[first:position], (), is_whole, conflict))
            first, conflict = position, found
    return [*reviews, _review(uses[first:], unreached, is_whole, conflict)]


def _conflicts(earlier: Sequence[RecordedUse], later: RecordedUse) -> Iterator[str]:
    """Check mode cannot show what a module changes after an earlier use of it has written other rules."""
    for host, record in later.records.items():
        known = joined_record([records[host] for _use, records in earlier if host in records]).results
        for name, result in record.results.items():
            # The rules of a followed node change with each pod.
            key = "option_changes" if result.get("followed") else "plan_sha256"
            if known.get(name, result).get(key) != result.get(key):
                yield f"it runs {name} twice on {host}, with different changes"


def _review(uses: Sequence[RecordedUse], unreached: Sequence[str], is_whole: bool, conflict: str) -> UseReview:
    hosts = list(dict.fromkeys([*(host for use, records in uses for host in (*use.hosts, *records)), *unreached]))
    changes, clusters = [], set()
    for host in hosts:
        by_turn = {turn: records[host] for turn, (_use, records) in enumerate(uses) if host in records}
        if by_turn or host in unreached:
            record = joined_record(list(by_turn.values()))
            changes.append(_changes_of(host, record, by_turn, host in unreached))
            if record.results:
                clusters.add(record.cluster)
    fleet = _judged(changes, max(use.beyond_limit for use, _records in uses), len(changes) == len(hosts), is_whole)
    return UseReview(fleet, hosts, any(use.is_pinned for use, _records in uses), clusters, conflict)


def _changes_of(host: str, record: UseRecord, by_turn: Mapping[int, UseRecord], is_unreached: bool) -> HostChanges:
    now = datetime.now(timezone.utc)
    modules = [module_result(name, record.results[name], now) for name in MODULE_ORDER if name in record.results]
    turn = next((turn for turn, own in by_turn.items() if "floating_ip" in own.results), 0)
    error = record.error or (_NOT_REACHED if is_unreached else "")
    return HostChanges(host, modules, record.outlook, error, record.shown, record.pins, turn)


def _judged(changes: Sequence[HostChanges], beyond_limit: int, has_all_hosts: bool, is_whole: bool) -> Fleet:
    fleet = judge_fleet(changes, has_all_hosts=has_all_hosts and is_whole and not beyond_limit)
    fleet.beyond_limit = beyond_limit
    if not is_whole:
        # These names can be meant for another play.
        for warning in unused_warnings(fleet.verdict):
            del fleet.warnings[warning]
    return fleet


def joined_record(records: Sequence[UseRecord]) -> UseRecord:
    """Return what several uses have found on one host. A later one lifts no gate, and drops no expectation."""
    joined = UseRecord()
    for later in records:
        if later.error:
            return later
        results = {name: {**result, **_joined_gate(joined.results.get(name, {}), result)}
                   for name, result in later.results.items()}
        joined = UseRecord(results, _joined_outlook(joined.outlook, later.outlook), "", later.shown or joined.shown,
                           {**joined.sent, **later.sent}, joined_pins(joined.pins, later.pins),
                           later.cluster if later.pins else joined.cluster)
    return joined


def _joined_gate(earlier: Mapping[str, Any], later: Mapping[str, Any]) -> dict[str, Any]:
    if not earlier.get(REFUSED_EFFECTS):
        return {ACCEPTED: later[ACCEPTED] or ([] if later[REFUSED_EFFECTS] else earlier.get(ACCEPTED, []))}
    return {REFUSED_EFFECTS: list(dict.fromkeys([*earlier[REFUSED_EFFECTS], *later[REFUSED_EFFECTS]])),
            ACCEPTED: [name for name in earlier[ACCEPTED] if name in later[ACCEPTED] or not later[REFUSED_EFFECTS]]}


def _joined_outlook(earlier: Mapping[str, Any], later: Mapping[str, Any]) -> Mapping[str, Any]:
    if not later or EXPECTED not in earlier:
        return later or earlier
    if EXPECTED not in later:
        return {**later, EXPECTED: earlier[EXPECTED]}
    old, new = from_json(earlier[EXPECTED]), from_json(later[EXPECTED])
    entries = {entry.expectation: entry for entry in (*old.entries, *new.entries)}
    links = {(link.family, link.name): link for link in (*old.links, *new.links)}
    # Of two arrivals at one address, the later one counts.
    joined = new._replace(entries=list(entries.values()), links=list(links.values()),
                          arrivals=[*old.arrivals, *new.arrivals],
                          is_first_write=old.is_first_write or new.is_first_write)
    return {**later, EXPECTED: as_json(joined)}
