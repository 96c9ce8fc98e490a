# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides for all hosts together which expectations a run meets, which it breaks, and which have failed before it.

Each connection of an entry gets a ``Grade`` for its whole path, once with the old rules and once with the new ones.
A connection that is not met afterwards is *broken*, which stops the run, in these cases:

1. Its grade is worse than before. A connection that is new to the entry inherits the old grade of the others.
2. It has failed in part before, and now also fails on a host, or for an address, where it has worked.
3. It is forbidden, and gets through for more clients or at more addresses.
4. It certainly fails, and its nodes get their first rules.
5. It has had another source than ``seen_as``, and now gets a third one.

The nodes only report which pods are missing. A pod that is gone does not count while the connection has another one.
If it has none, that is a break if the old rules lead to a pod that is not known to be gone, unless the cluster itself
says that no pod is ready. If the run may not have read all nodes, a destination that no sender can reach any more is a
break, too. A break belongs to the receiver if its change alone is enough, and otherwise to the sender.

For example, pods must reach shop/web, whose pod is on node2. A new blocked range on node2 drops the replies. The
connection from node1 goes from ``MET`` to ``FAILED``, also with node1's old rules, so node2 breaks the entry.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import filterfalse
from typing import NamedTuple

from ....module_utils.expectations.expectation import OUTSIDE, PODS, Expectation
from ....module_utils.expectations.results import EntryPaths, EntryProblem, Fate, NodePaths, Presence, Start
from ....module_utils.trace.model.ranges import ANY, Ranges, intersect, subtract, union
from .grades import Grade, Graded, grade_ends, wrong_source
from .paths import FleetPaths, PathEnd

#: Stands for label and grade if the receiver breaks a connection. These would depend on the senders in its batch.
_ARRIVING = "from other nodes"


class ExpectationResult(NamedTuple):
    """The result for one connection of an expectation, or for all that pass one host."""

    #: ``Expectation.text`` and ``Expectation.subject``.
    text: str
    subject: str
    #: The host on which the connection begins, or the one whose change breaks it.
    host: str
    #: After the run; None if no connection begins on this host.
    grade: Grade | None = None
    is_broken: bool = False
    #: ``ExpectedConnection.label``; empty for all connections.
    label: str = ""
    #: Who fails, unless entry and host say that.
    client: str = ""
    reason: str = ""
    #: What an acceptance of the break covers.
    scope: str = ""
    #: If it is met: the Nodes to which it goes on, and of which the run has no trace.
    untraced: tuple[str, ...] = ()
    has_failed_before: bool = False

    @property
    def connections(self) -> list[str]:
        """Text and label of what an acceptance covers. An empty label stands for all."""
        return [self.text, "" if self.scope == _ARRIVING else self.label]


class TracedFleet:
    """The answers of all hosts."""

    def __init__(self, hosts: Mapping[str, NodePaths]) -> None:
        self.hosts, self.after = hosts, FleetPaths(hosts, is_after=True)
        self.nodes = {paths.node for paths in hosts.values()}
        self.released = {address for paths in hosts.values() for address in paths.released}
        node_count = max((paths.node_count for paths in hosts.values()), default=0)
        #: Without Nodes in the objects, neither is known.
        self.is_whole, self.lacks_nodes = 0 < node_count <= len(self.nodes), node_count > len(self.nodes)

    @cached_property
    def before(self) -> FleetPaths:
        """The paths with the old rules."""
        return FleetPaths(self.hosts, is_after=False)

    def by_entry(self) -> dict[Expectation, dict[str, EntryPaths]]:
        """Return the part of each host in each entry."""
        parts: dict[Expectation, dict[str, EntryPaths]] = defaultdict(dict)
        for host, paths in self.hosts.items():
            for entry in paths.entries:
                parts[entry.expectation][host] = self._with_receivers(self._with_new_pods(entry))
        return parts

    @cached_property
    def _shown_pods(self) -> Mapping[str, list[str]]:
        addresses = defaultdict(list)
        for paths in self.hosts.values():
            for name, address in paths.own_pods:
                addresses[name].append(address)
        return addresses

    def _with_new_pods(self, entry: EntryPaths) -> EntryPaths:
        """A pod that only the export lacks is no mistake. Its node shows it, but the others cannot trace it."""
        pod = next((answer.name for answer in entry.names if answer.name in self._shown_pods
                    and answer.in_objects == Presence.ABSENT and answer.on_node != Presence.FOUND), "")
        unknown = EntryProblem(f"only its own node shows the pod {pod}. Export the Pods again", is_certain=False)
        return entry._replace(problems=[unknown if pod and problem.is_certain else problem
                                        for problem in entry.problems])

    def _with_receivers(self, entry: EntryPaths) -> EntryPaths:
        """The node of the pod in the key ``reaches`` has the last word on its addresses."""
        pod = entry.expectation.reaches
        if addresses := self._shown_pods.get(pod):
            return entry._replace(starts=[start._replace(receivers=tuple(addresses)) for start in entry.starts])
        if pod and not entry.problems and not all(start.receivers for start in entry.starts):
            return entry._replace(problems=[EntryProblem(f"no node that was read has the pod {pod}", is_certain=False)])
        return entry

    def ends(self, paths: FleetPaths, host: str, start: Start, is_after: bool) -> list[PathEnd]:
        """Return the ends of a connection. ``is_after``: the side of its first host."""
        ends = list(paths.ends(host, start, start.sides.ways(is_after)))
        if not self.lacks_nodes or not start.receivers or start.client == OUTSIDE or start.is_frontend:
            return ends
        # A node that was not read can have the floating IP.
        return [end._replace(untraced=end.untraced or "another node") if end.way.handover else end for end in ends]


def judge_expectations(hosts: Mapping[str, NodePaths], moved: Collection[str] = ()) -> list[ExpectationResult]:
    """Return at least one result for each entry. ``moved``: the floating IPs that another host takes over."""
    fleet = TracedFleet(hosts)
    results = (result for expectation, parts in fleet.by_entry().items()
               for result in _EntryJudge(fleet, expectation, parts).results(moved))
    return [result for result in dict.fromkeys(results) if result.is_broken or not hosts[result.host].is_retired]


def used_starts(fleet: TracedFleet, parts: Mapping[str, EntryPaths]) -> Iterator[tuple[str, Start]]:
    """Yield the connections of an entry with their hosts, except those that a load balancer leads to other nodes."""
    starts = [(host, start) for host, part in parts.items() for start in part.starts]
    served = {start.label for _host, start in starts if not start.served_by}
    for host, start in starts:
        is_avoided = start.served_by and (start.label in served or not fleet.nodes >= {*start.served_by})
        if not is_avoided:
            yield host, start


class _EntryJudge:
    """One expectation."""

    def __init__(self, fleet: TracedFleet, expectation: Expectation, parts: Mapping[str, EntryPaths]) -> None:
        self._fleet, self._expectation, self._parts = fleet, expectation, parts
        self._starts = [(host, start) for host, part in parts.items() for start in part.starts]
        self._empty = ExpectationResult(expectation.text, expectation.subject, "")

    def results(self, moved: Collection[str]) -> Iterator[ExpectationResult]:
        """Yield the results of all hosts."""
        for host, part in self._parts.items():
            yield self._empty._replace(host=host)
            for problem in part.problems:
                grade = Grade.FAILED if problem.is_certain else Grade.UNKNOWN
                yield self._empty._replace(host=host, grade=grade, is_broken=problem.is_broken, reason=problem.reason,
                                           scope=_scope("", grade), has_failed_before=problem.is_old)
        for host, start in used_starts(self._fleet, self._parts):
            if not (start.address in moved and _is_released(start)):
                yield from self._of_start(host, start)
        if not self._fleet.is_whole:
            yield from self._of_receivers()

    def _grade(self, paths: FleetPaths, host: str, start: Start, is_after: bool) -> Graded:
        return grade_ends(self._expectation, start, self._fleet.ends(paths, host, start, is_after))

    def _of_start(self, host: str, start: Start) -> Iterator[ExpectationResult]:
        ends = self._fleet.ends(self._fleet.after, host, start, is_after=True)
        after = grade_ends(self._expectation, start, ends)
        if after.grade == Grade.MET:
            yield self._empty._replace(host=host, grade=Grade.MET, untraced=after.untraced)
            return
        old_ends = self._fleet.ends(self._fleet.before, host, start, is_after=False)
        if start.address in self._fleet.released and not any(end.way.translated_by for end in ends):
            yield self._result(host, start, after._replace(reason="the pod of the floating IP has left its node",
                                                           rule_host=""))
            return
        if start.missing_endpoints:
            after = after._replace(reason=start.missing_endpoints, rule_host="")
        breaks = list(self._breaks(host, start, old_ends, _counted(ends)) if self._has_pods(start, ends)
                      else self._lost_pods(host, start, old_ends, after))
        yield from breaks
        if not (breaks or start.has_vanished):
            has_failed = grade_ends(self._expectation, start, old_ends).grade > Grade.UNKNOWN
            yield self._result(host, start, after)._replace(has_failed_before=has_failed)

    def _has_pods(self, start: Start, ends: Sequence[PathEnd]) -> bool:
        return not (start.missing_endpoints or (self._expectation.works and all(end.way.lacks_pod for end in ends)))

    def _lost_pods(self, host: str, start: Start, old: Sequence[PathEnd], after: Graded) -> Iterator[ExpectationResult]:
        """Yield a break if the run takes a connection away from a pod that is still there, and leaves it none."""
        had_pod = any(end.way.translated_by and end.way.fate in (Fate.PASSES, Fate.UNKNOWN) for end in _counted(old))
        if had_pod and not start.is_unready:
            yield self._result(host, start, after)._replace(is_broken=True, scope=_scope(start.label, after.grade))

    def _breaks(self, host: str, start: Start, old_ends: Sequence[PathEnd],
                new_ends: Sequence[PathEnd]) -> Iterator[ExpectationResult]:
        """Yield what the run causes."""
        after = grade_ends(self._expectation, start, new_ends)
        if after.grade == Grade.MET:
            return
        before = grade_ends(self._expectation, start, _counted(old_ends) or old_ends).grade
        if start.is_new:
            before = self._grade_of_new(host, start)
        if not self._expectation.works and before >= Grade.PARTLY_FAILED:
            is_worse = self._opens_more(start, old_ends, new_ends)
        else:
            is_worse = after.grade > before or self._gets_other_source(start, before, old_ends, new_ends)
        if is_worse or self._fails_first_write(host, after):
            yield self._blamed(host, start, after, before)
        elif self._expectation.works and after.grade > Grade.UNKNOWN and _counted(old_ends) != new_ends:
            yield from self._further_breaks(host, start, old_ends, new_ends)

    def _gets_other_source(self, start: Start, before: Grade, old: Sequence[PathEnd], new: Sequence[PathEnd]) -> bool:
        """Return whether a connection that has worked with a wrong source gets another wrong one."""
        had, has = (union(wrong_source(self._expectation, start, end) for end in ends) for ends in (old, new))
        return before == Grade.DIFFERENT and not start.is_new and bool(subtract(has, had))

    def _opens_more(self, start: Start, old: Sequence[PathEnd], new: Sequence[PathEnd]) -> bool:
        """Return whether a forbidden connection gets through for more clients, or at more addresses."""
        was_open, is_open = ([end.way for end in ends if not end.way.condition
                              and grade_ends(self._expectation, start, [end]).grade == Grade.FAILED]
                             for ends in (old, new))
        sources, destinations = union(way.sources for way in was_open), union(way.destinations for way in was_open)
        return any(subtract(way.sources, sources) or (start.is_frontend and subtract(way.destinations, destinations))
                   for way in is_open)

    def _further_breaks(self, host: str, start: Start, old: Sequence[PathEnd],
                        new: Sequence[PathEnd]) -> Iterator[ExpectationResult]:
        """Yield a break if a connection that has failed in part now also fails on another host or address."""
        worked: list[PathEnd] = []
        failed: list[PathEnd] = []
        for end in _counted(old):
            (worked if grade_ends(self._expectation, start, [end]).grade == Grade.MET else failed).append(end)
        hosts = {end.host for end in worked} - {end.host for end in failed}
        further = [end for end in new if end.host in hosts or _has_only_worked(end, worked, failed)]
        after = grade_ends(self._expectation, start, further)
        if after.grade > Grade.UNKNOWN:
            yield self._blamed(host, start, after._replace(grade=min(after.grade, Grade.PARTLY_FAILED)), Grade.MET)

    def _fails_first_write(self, host: str, after: Graded) -> bool:
        """A node without rules has nothing that could get worse, so its first ones must meet the entry."""
        is_certain = after.grade > Grade.UNKNOWN and not after.is_partial
        return is_certain and all(self._fleet.hosts[name].is_first_write for name in (host, after.host))

    def _grade_of_new(self, host: str, start: Start) -> Grade:
        """Return the grade that a connection inherits, if the entry has not covered it on its host before."""
        if not self._expectation.works:
            return Grade.MET
        if self._parts[host].was_unresolved:
            return Grade.FAILED
        return self._old_grades.get(start.label, max(self._old_grades.values(), default=Grade.FAILED))

    @cached_property
    def _old_grades(self) -> dict[str, Grade]:
        """The worst grade of each label before the run."""
        grades: dict[str, Grade] = {}
        for host, start in self._starts:
            if not start.is_new:
                grade = self._grade(self._fleet.before, host, start, is_after=False).grade
                grades[start.label] = max(grade, grades.get(start.label, grade))
        return grades

    def _blamed(self, host: str, start: Start, after: Graded, before: Grade) -> ExpectationResult:
        """Return a break. It is that of a later host, if its change alone is enough."""
        result = self._result(host, start, after)._replace(is_broken=True, scope=_scope(start.label, after.grade))
        if after.host == host or start.is_new or self._grade(self._fleet.after, host, start, False).grade <= before:
            return result
        return result._replace(host=after.host, client=result.client or host, reason=after.reason_for(after.host),
                               scope=_ARRIVING)

    def _result(self, host: str, start: Start, after: Graded) -> ExpectationResult:
        names_client = start.client == PODS and start.source != self._expectation.source
        return self._empty._replace(host=host, grade=Grade.UNKNOWN if after.is_partial else after.grade,
                                    label=start.label, client=start.source if names_client else "",
                                    reason=after.reason_for(host))

    def _of_receivers(self) -> Iterator[ExpectationResult]:
        """Yield a break for each destination that no sender can reach any more, because some were not read."""
        for host, part in self._parts.items():
            for addresses, protocol, port in part.served:
                for address in filterfalse(self._fleet.released.__contains__, addresses):
                    old, new = (side.arriving(host, address, protocol, port)
                                for side in (self._fleet.before, self._fleet.after))
                    is_closed = all(way.fate not in (Fate.PASSES, Fate.UNKNOWN) for way in new)
                    if is_closed and any(way.fate == Fate.PASSES for way in old):
                        reason = next((way.reason for way in new if way not in old), "")
                        yield self._empty._replace(host=host, grade=Grade.FAILED, is_broken=True, client="other nodes",
                                                   label=f"{address} {port}/{protocol}", reason=reason, scope=_ARRIVING)


def _counted(ends: Sequence[PathEnd]) -> list[PathEnd]:
    """Return the ends without those for which no rule is to blame."""
    return [end for end in ends if not (end.way.lacks_pod or end.way.is_late)]


def _addresses(end: PathEnd) -> tuple[Ranges, Ranges, Ranges]:
    """Return the clients of a path, its destinations, and the endpoints behind these."""
    way = end.way
    if way.translated_by:
        return way.sources, way.destinations, way.endpoints or ANY
    return way.sources, way.endpoints or way.destinations, ANY


def _has_only_worked(end: PathEnd, worked: Sequence[PathEnd], failed: Sequence[PathEnd]) -> bool:
    """Return whether some addresses of a path are among those that have worked, and not among the failed ones."""
    shared = (list(map(intersect, _addresses(end), _addresses(other))) for other in worked)
    return any(all(part) and all(any(map(subtract, part, _addresses(other))) for other in failed) for part in shared)


def _scope(label: str, grade: Grade) -> str:
    return f"{label} grade {grade.value}"


def _is_released(start: Start) -> bool:
    """Return whether the host stops translating an address that the entry does not tie to it."""
    old, new = (any(way.translated_by for way in start.sides.ways(is_after)) for is_after in (False, True))
    return old and not new and (start.arrives_anywhere or not start.needs_translation)
