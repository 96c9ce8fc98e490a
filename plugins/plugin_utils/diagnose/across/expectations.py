# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges ``node_expect`` in an audit. Paths and grades are those of the review, for the rules that the nodes have now.

An entry that a review would call ``UNMET`` is a finding of each node that stops one of its paths. It is only named if
the failure is not certain (``Doubt``), or if real connections of the same client refute it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from ....module_utils.audit.expected.records import TRACED, TRIED, Doubt, TracedEntries, TriedConnection
from ....module_utils.diagnosis.summary import Summary
from ....module_utils.expectations.expectation import NODES, OUTSIDE, Expectation
from ....module_utils.expectations.results import EntryPaths, NodePaths, Start, from_json
from ....module_utils.finding import BROKEN, DRIFT, NOTE, WARNING, Code, Finding
from ....module_utils.messages import first_names
from ....module_utils.trace.model.ranges import intersect, subtract, union
from ....module_utils.trace.model.values import network_ranges
from ...common.expected.grades import Grade, Graded, grade_ends
from ...common.expected.outcomes import TracedFleet, judge_expectations, used_starts
from ...common.expected.paths import PathEnd

EXPECTATION_FAILS = Code(
    "expectation-fails", BROKEN, "a connection of [`node_expect`](losses.md#in-an-audit) fails, or has another "
    "source or receiver", "Repair what the message names. If another program has lost its rule, let it write that "
    "again. If the connection is no longer needed, change node_expect")
FORBIDDEN_OPEN = Code(
    "forbidden-open", BROKEN, "nothing blocks a connection that has `works: false` in `node_expect`",
    "Restore the firewall rule, policy or source range that blocks it. If it may now work, change node_expect")
EXPECTATION_UNKNOWN = Code(
    "expectation-unknown", NOTE, "an entry of `node_expect`, or a part of it, could not be evaluated or tried",
    "Audit all nodes with a current export or with nodenet_cluster_api. nodenet_connect also tries the connections")
EXPECTATION_DOUBTFUL = Code(
    "expectation-doubtful", WARNING, "with `nodenet_connect`: a real connection of the controller contradicts an entry "
    "with `from: outside`. The controller may not be such a client",
    "Try the connection from a host outside, or ask metal.nodenet.explain about it")
_REFUSED = ("Do not write these rules: they would break {}, so the review refuses them. Correct the variables or the "
            "export, and review again with --check or metal.nodenet.plan")
_Findings = Iterator[tuple[str, Finding]]


def _traced(by_host: Mapping[str, Summary]) -> dict[str, TracedEntries]:
    return {host: TracedEntries.from_json(summary[TRACED][""])
            for host, summary in by_host.items() if TRACED in summary}


def expectation_findings(by_host: Mapping[str, Summary]) -> _Findings:
    """Yield the findings about all entries, each after its host."""
    traced = _traced(by_host)
    fleet = TracedFleet({host: from_json(entries.paths) for host, entries in traced.items()})
    doubts: dict[str, dict[Doubt, None]] = defaultdict(dict)
    tried: dict[str, dict[str, list[TriedConnection]]] = defaultdict(lambda: defaultdict(list))
    for host, entries in traced.items():
        for doubt in entries.doubts:
            doubts[doubt.entry][doubt] = None
        for connection in map(TriedConnection.from_json, by_host[host].get(TRIED, {}).get("", ())):
            tried[connection.entry][host].append(connection)
    for entry, parts in fleet.by_entry().items():
        yield from _AuditedEntry(fleet, entry, list(doubts[entry.text]), tried[entry.text]).findings(parts)


class _AuditedEntry:
    """One expectation."""

    def __init__(self, fleet: TracedFleet, entry: Expectation, doubts: Sequence[Doubt],
                 tried: Mapping[str, Sequence[TriedConnection]]) -> None:
        self._fleet, self._entry, self._tried = fleet, entry, tried
        self._doubts = {doubt: union(map(network_ranges, doubt.lasting)) for doubt in doubts}
        self._total = next((doubt.reason for doubt in doubts if doubt.is_total), "")
        self._changing = [doubt for doubt in doubts if doubt.is_changing]
        #: The addresses of the pods that paths lead to, and that their nodes do not have.
        self._ended: set[str] = set()

    def findings(self, parts: Mapping[str, EntryPaths]) -> _Findings:
        """Yield those of all hosts."""
        starts = list(used_starts(self._fleet, parts))
        for host, part in parts.items():
            for problem in part.problems:
                yield host, self._of_problem(problem.reason, problem.is_certain)
        if not starts and not any(part.problems for part in parts.values()):
            finding = self._of_problem("no audited node has its source or destination, or via selects none",
                                       self._fleet.is_whole)
            yield from ((host, finding) for host in parts)
        for host, start in starts:
            yield from self._of_start(host, start)
        for host, connections in self._tried.items():
            yield from ((host, finding) for finding in map(self._of_connection, connections) if finding)

    def _failure(self, text: str) -> Finding:
        code = EXPECTATION_FAILS if self._entry.works else FORBIDDEN_OPEN
        return code.finding(f"the expectation \"{self._entry.text}\" is not met: {text}", [self._entry.subject])

    def _unknown(self, reason: str) -> Finding:
        return EXPECTATION_UNKNOWN.finding(f"these expectations are not fully checked ({reason})",
                                           [self._entry.subject])

    def _of_problem(self, reason: str, is_certain: bool) -> Finding:
        """Nothing gets through to something that does not exist, so a forbidden entry does not fail."""
        if doubt := self._total or next((doubt.reason for doubt in self._changing), ""):
            return self._unknown(doubt)
        return self._failure(reason) if is_certain and self._entry.works else self._unknown(reason)

    def _of_start(self, host: str, start: Start) -> _Findings:
        ends = self._fleet.ends(self._fleet.before, host, start, is_after=False)
        self._ended.update(address for end in ends if end.way.lacks_pod for address in end.way.receivers)
        has_pod = not all(end.way.lacks_pod for end in ends)
        counted, unknown = [], []
        for end in ends:
            if excuse := self._excuse(start, end, has_pod):
                unknown.append(excuse)
            else:
                counted.append(end)
        graded = grade_ends(self._entry, start, counted)
        if graded.grade > Grade.UNKNOWN and not graded.is_partial:
            yield from self._of_failed(host, start, counted, graded)
        elif graded.grade != Grade.MET:
            unknown.append(graded.reason_for(host))
        elif graded.untraced:
            unknown.append(f"not traced on {first_names(graded.untraced)}")
        if unknown and not self._is_wholly_proven(host, start, ends):
            yield host, self._unknown(unknown[0])

    def _excuse(self, start: Start, end: PathEnd, has_pod: bool) -> str:
        """Return why a path does not count; an empty text if it does. ``has_pod``: some path of the start has one."""
        grade, way = grade_ends(self._entry, start, [end]).grade, end.way
        if self._total or grade <= Grade.UNKNOWN:
            return self._total
        if grade == Grade.FAILED and not self._entry.works:
            return ""
        if way.lacks_pod and has_pod:
            return way.reason
        return next((doubt.reason for doubt, lasting in self._doubts.items()
                     if way.lacks_pod or not intersect(way.endpoints or way.destinations, lasting)), "")

    def _of_failed(self, host: str, start: Start, ends: Sequence[PathEnd], whole: Graded) -> _Findings:
        """Yield a finding for each node that decides a failing path."""
        part = "in part, " if whole.grade == Grade.PARTLY_FAILED else ""
        for end, graded in self._failing(start, ends):
            if self._is_refuted(host, start, end, graded):
                outcome = "work" if self._entry.works else "fail"
                yield host, self._unknown(f"real connections {outcome}, against the trace: {graded.reason_for(host)}")
                continue
            culprit = graded.rule_host or graded.host
            # Each node on the path of a client in the cluster could have blocked it.
            on_path = () if self._entry.works or start.client == OUTSIDE else (host, end.host)
            for blamed in dict.fromkeys([culprit, *on_path]):
                reason = start.missing_endpoints or graded.reason_for(blamed)
                yield blamed, self._failure(f"{start.label}: {part}{reason}")

    def _failing(self, start: Start, ends: Sequence[PathEnd]) -> list[tuple[PathEnd, Graded]]:
        """Return the failing paths that rest on no condition, or else all."""
        failing = [(end, graded) for end in ends
                   if (graded := grade_ends(self._entry, start, [end])).grade > Grade.UNKNOWN and not graded.is_partial]
        return [pair for pair in failing if not pair[0].way.condition] or failing

    def _is_refuted(self, host: str, start: Start, end: PathEnd, graded: Graded) -> bool:
        if graded.grade == Grade.FAILED:
            return self._is_proven(host, start, [end])
        return bool(self._entry.seen_as) and self._is_wholly_proven(host, start, [end])

    def _is_wholly_proven(self, host: str, start: Start, ends: Sequence[PathEnd]) -> bool:
        """Real connections show neither ``reaches`` nor ``masqueraded``, and a hidden dataplane can change a source."""
        entry = self._entry
        if entry.reaches or (self._total if entry.seen_as else entry.masqueraded is not None):
            return False
        return self._is_proven(host, start, ends, needs_source=bool(entry.seen_as))

    def _is_proven(self, host: str, start: Start, ends: Sequence[PathEnd], needs_source: bool = False) -> bool:
        """Return whether real connections of the same client to all these destinations do what the entry says."""
        if start.client == OUTSIDE:
            return False
        tried = self._tried_like(host, start)
        if needs_source:
            tried = [connection for connection in tried if connection.has_seen_source and not connection.other_source]
        if self._entry.works:
            tried = [connection for connection in tried if connection.is_complete and not connection.failure]
        proven = union(network_ranges(connection.address) for connection in tried
                       if connection.has_worked == self._entry.works)
        return bool(proven) and not any(subtract(end.way.destinations, proven) for end in ends)

    def _tried_like(self, host: str, start: Start) -> list[TriedConnection]:
        sources = (start.source, "") if start.client == NODES else (start.source,)
        return [connection for connection in self._tried.get(host, ())
                if connection.label == start.label and connection.source in sources and not connection.gap]

    def _of_connection(self, tried: TriedConnection) -> Finding | None:
        if tried.gap:
            return self._unknown(f"not tried: {tried.gap}")
        if tried.other_source and not self._total:
            return self._failure(f"{tried.label}: a real connection from {tried.source or 'the node'} "
                                 f"{tried.other_source}")
        if not (tried.failure if self._entry.works else tried.has_worked):
            return None
        outcome = tried.failure if self._entry.works else "works"
        if self._entry.source == OUTSIDE:
            return EXPECTATION_DOUBTFUL.finding(f"a real connection from the controller to {tried.label} {outcome}",
                                                [self._entry.subject])
        if excuse := self._why_misdirected(tried):
            return self._unknown(excuse)
        return self._failure(f"{tried.label}: a real connection from {tried.source or 'the node'} {outcome}")

    def _why_misdirected(self, tried: TriedConnection) -> str:
        """Return why real connections can have gone to pods that have ended; an empty text if they cannot."""
        if not self._entry.works:
            return ""
        if tried.address in self._ended and self._doubts:
            return next(iter(self._doubts)).reason
        return next((doubt.reason for doubt in self._changing
                     if tried.has_worked or not (doubt.lasting and tried.is_frontend)), "")


def with_refusals(by_host: Mapping[str, Sequence[Finding]],
                  summaries: Mapping[str, Summary]) -> dict[str, Sequence[Finding]]:
    """Return the findings of the hosts whose desired rules would break an entry, with another fix for their drift."""
    traced = _traced(summaries)
    if not any(entries.planned for entries in traced.values()):
        return {}
    paths: dict[str, NodePaths] = {host: from_json(entries.paths) for host, entries in traced.items()}
    broken: dict[str, dict[str, None]] = defaultdict(dict)
    for result in judge_expectations(paths):
        if result.is_broken and traced[result.host].planned:
            broken[result.host][result.subject] = None
    return {host: [finding._replace(fix=_REFUSED.format(first_names(list(subjects))))
                   if finding.severity == DRIFT and finding.module in traced[host].planned else finding
                   for finding in by_host[host]]
            for host, subjects in broken.items()}
