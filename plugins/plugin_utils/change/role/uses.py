# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the records that the uses of the roles have made to one review. Nothing here reads a file."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from ....module_utils.expectations.results import EntryProblem
from ....module_utils.finding import NOT_COMPARED
from ...common.report.groups import ModuleResult
from ...common.report.results import CHANGES
from ...common.selection.same_machines import Machine, same_machine_warnings, wrong_machines
from ..judge.evidence import JointResult
from ..pin.pins import joined_pins
from ..records.host_changes import HostChanges
from ..records.store import ReviewedUse, VerdictNotes
from ..report.entries import OF_MISSING_EFFECTS
from ..report.fleet import Fleet, judge_fleet
from ..report.refusal import unused_warnings
from ..report.window import describe_window

_NOT_REACHED = "the run has stopped before this node was finished"


class RecordedUse(NamedTuple):
    """A use with its records, by host."""

    use: ReviewedUse
    records: Mapping[str, HostChanges]


class UseReview(NamedTuple):
    """What summary, files, statistics and refusal are made of."""

    fleet: Fleet
    hosts: Sequence[str]
    is_pinned: bool
    #: The different values of ``HostChanges.cluster``.
    clusters: set[str]
    #: Why it cannot be joined with the uses before it; empty if there are none.
    conflict: str
    #: See ``ReviewedUse``.
    needs_all_hosts: bool = False
    fail_on: Sequence[str] = ()
    #: The result of ``describe_window``.
    window: Mapping[str, list[str]] = {}

    @property
    def is_refused(self) -> bool:
        """Whether all hosts must stop. One host's change can depend on another's."""
        fleet = self.fleet
        is_unwanted = (CHANGES in self.fail_on and fleet.changed_hosts) or (
            NOT_COMPARED in self.fail_on and fleet.not_compared)
        return bool(fleet.verdict.refused or fleet.wrong_cluster or (fleet.failed and self.needs_all_hosts)
                    or is_unwanted)

    def counted(self) -> dict[str, Counter[str]]:
        """Return what each of the statistics counts."""
        fleet = self.fleet
        return {"changes": Counter(entry.title for entry in fleet.entries
                                   if entry.is_loss or entry.kind not in OF_MISSING_EFFECTS),
                "losses": Counter(entry.title for entry in fleet.entries if entry.is_loss),
                "changed_hosts": Counter(fleet.changed_hosts), "failed_hosts": Counter(list(fleet.failed))}


def review_uses(uses: Sequence[RecordedUse], unreached: Sequence[str] = (), is_whole: bool = True,
                machines: Sequence[Machine] = (), without_node: Collection[str] = ()) -> list[UseReview]:
    """Return the review of some uses, in their order. There are several only if they contradict each other.

    ``unreached``: the hosts of a command that was cut short before they had all records.
    ``is_whole``: the command has no other changes. ``machines``: where its hosts are.
    ``without_node``: the hosts that it leaves out, because they are no Nodes.
    """
    reviews, first, conflict = [], 0, ""
    for position, recorded in enumerate(uses):
        if found := next(_conflicts(uses[first:position], recorded), ""):
            reviews.append(_review(uses[first:position], (), is_whole, conflict, machines, without_node))
            first, conflict = position, found
    return [*reviews, _review(uses[first:], unreached, is_whole, conflict, machines, without_node)]


def _conflicts(earlier: Sequence[RecordedUse], later: RecordedUse) -> Iterator[str]:
    """Check mode cannot show what a module changes after an earlier use of it has written other rules."""
    for host, record in later.records.items():
        known = joined_record(host, [records[host] for _use, records in earlier if host in records]).by_module
        for name, module in record.by_module.items():
            old = known.get(name, module)
            # The rules of a followed node change with each pod.
            is_same = (old.option_changes == module.option_changes if module.is_followed
                       else old.plan_sha256 == module.plan_sha256)
            if not is_same:
                yield f"it runs {name} twice on {host}, with different changes"


def _review(uses: Sequence[RecordedUse], unreached: Sequence[str], is_whole: bool, conflict: str,
            machines: Sequence[Machine], without_node: Collection[str]) -> UseReview:
    hosts, left_out = _hosts_of(uses, unreached, without_node)
    wrong = wrong_machines(machines, _written_hosts(uses))
    changes = [HostChanges(record.host, error=wrong[record.host]) if record.host in wrong else record
               for record in _changes_of_hosts(hosts, uses, unreached)]
    clusters = {record.cluster for record in changes if record.modules}
    fleet = _judged(changes, max(use.beyond_limit for use, _records in uses), len(changes) == len(hosts), is_whole)
    plays = [batches for use, _records in uses for batches in use.serial_batches]
    fleet.warnings.update(_separated_moves(fleet, plays))
    fleet.hosts_without_node = left_out
    fleet.same_machines = _machine_warnings(machines, uses, {record.host for record in changes} - wrong.keys())
    window = describe_window(uses[-1].use.selection, {record.host: record.protections for record in changes
                                                      if record.protections})
    # The inventory is wrong, so no host may be written.
    needs_all_hosts = not wrong.keys().isdisjoint(fleet.failed) or any(use.needs_all_hosts for use, _records in uses)
    return UseReview(fleet, hosts, any(use.is_pinned for use, _records in uses), clusters, conflict,
                     needs_all_hosts, uses[-1].use.fail_on, window)


def _written_hosts(uses: Sequence[RecordedUse]) -> list[Sequence[str]]:
    """Return the hosts of each use that writes. To check several hosts on one machine does no harm."""
    return [use.hosts for use, _records in uses if not use.is_check]


def _machine_warnings(machines: Sequence[Machine], uses: Sequence[RecordedUse],
                      reviewed: Collection[str]) -> dict[str, list[str]]:
    """Return the hosts by warning: what a write would refuse, and what the inventory suggests about the others."""
    warnings: dict[str, list[str]] = {}
    for host, error in sorted(wrong_machines(machines, [use.hosts for use, _records in uses]).items()):
        if host in reviewed:
            warnings.setdefault(f"a write will be refused: {error}", []).append(host)
    return {**warnings, **same_machine_warnings(machines, set(reviewed).difference(*warnings.values()))}


def _hosts_of(uses: Sequence[RecordedUse], unreached: Sequence[str],
              without_node: Collection[str]) -> tuple[list[str], list[str]]:
    """Return the hosts of a review, and those that it leaves out."""
    hosts = dict.fromkeys([*(host for use, records in uses for host in (*use.hosts, *records)), *unreached])
    left_out = set(without_node).difference(*(records for _use, records in uses))
    return [host for host in hosts if host not in left_out], [host for host in hosts if host in left_out]


def _changes_of_hosts(hosts: Sequence[str], uses: Sequence[RecordedUse], unreached: Sequence[str]) -> list[HostChanges]:
    """Return one record for each host that a use has read, or that the run has not reached."""
    changes = []
    for host in hosts:
        by_turn = {turn: records[host] for turn, (_use, records) in enumerate(uses) if host in records}
        if by_turn or host in unreached:
            changes.append(_changes_of(host, by_turn, host in unreached))
    return changes


def _separated_moves(fleet: Fleet, plays: Sequence[Mapping[str, int]]) -> dict[str, list[str]]:
    """Return the hosts by warning, for each floating IP whose old and new host are in different batches of a play."""
    return {f"the floating IP {address} moves between hosts that serial puts into different batches, so it can be down "
            "between them. Remove serial: the role then writes them in one batch": list(hosts)
            for address, hosts in VerdictNotes.of(fleet.verdict).moves.items()
            if any(len({batches[host] for host in hosts if host in batches}) > 1 for batches in plays)}


def _changes_of(host: str, by_turn: Mapping[int, HostChanges], is_unreached: bool) -> HostChanges:
    record = joined_record(host, list(by_turn.values()))
    turn = next((turn for turn, own in by_turn.items() if "floating_ip" in own.by_module), 0)
    return record._replace(error=record.error or (_NOT_REACHED if is_unreached else ""), turn=turn)


def _judged(changes: Sequence[HostChanges], beyond_limit: int, has_all_hosts: bool, is_whole: bool) -> Fleet:
    fleet = judge_fleet(changes, has_all_hosts=has_all_hosts and is_whole and not beyond_limit)
    fleet.beyond_limit = beyond_limit
    if not is_whole:
        # These names can be meant for another play.
        for warning in unused_warnings(fleet.verdict):
            del fleet.warnings[warning]
    return fleet


def joined_record(host: str, records: Sequence[HostChanges]) -> HostChanges:
    """Return what several uses have found on one host. A later one lifts no gate, and drops no expectation."""
    joined = HostChanges(host)
    for later in records:
        if later.error:
            return later
        modules = [_with_both_gates(joined.by_module.get(module.name), module) for module in later.modules]
        changes_more = any(module.plan_sha256 and module.name not in joined.by_module for module in modules)
        earlier = _outdated(joined.joint) if changes_more else joined.joint
        joined = HostChanges(host, modules, _joined_result(earlier, later.joint),
                             shown=later.shown or joined.shown, sent={**joined.sent, **later.sent},
                             pins=joined_pins(joined.pins, later.pins),
                             cluster=later.cluster if later.pins else joined.cluster,
                             protections=later.protections or joined.protections,
                             system=list(dict.fromkeys([*joined.system, *later.system])),
                             harms=list(dict.fromkeys([*joined.harms, *later.harms])), gate=later.gate,
                             has_kept_proxy=later.has_kept_proxy or joined.has_kept_proxy,
                             warnings=list(dict.fromkeys([*joined.warnings, *later.warnings])))
    return joined


def _with_both_gates(earlier: ModuleResult | None, later: ModuleResult) -> ModuleResult:
    if earlier is None:
        return later
    if not earlier.refused_effects:
        return later if later.accepted or later.refused_effects else replace(later, accepted=earlier.accepted)
    return replace(later, refused_effects=list(dict.fromkeys([*earlier.refused_effects, *later.refused_effects])),
                   accepted=[name for name in earlier.accepted if name in later.accepted or not later.refused_effects])


def _outdated(result: JointResult) -> JointResult:
    """Make the expectations unknown that were traced without the changes of a later use. Their breaks stay."""
    if not result.paths:
        return result
    problem = EntryProblem("a later play or role changes rules, and its node_expect lacks this entry", is_certain=False)
    entries = [entry._replace(problems=[*entry.problems, problem]) for entry in result.paths.entries]
    return result._replace(paths=result.paths._replace(entries=entries))


def _joined_result(earlier: JointResult, later: JointResult) -> JointResult:
    if later == JointResult():
        return earlier
    old, new = earlier.paths, later.paths
    if not (old and new):
        return later._replace(paths=new or old)
    entries = {entry.expectation: entry for entry in (*old.entries, *new.entries)}
    links = {(link.family, link.name): link for link in (*old.links, *new.links)}
    # Of two arrivals at one address, the later one counts.
    joined = new._replace(entries=list(entries.values()), links=list(links.values()),
                          arrivals=[*old.arrivals, *new.arrivals],
                          is_first_write=old.is_first_write or new.is_first_write)
    return later._replace(paths=joined)
