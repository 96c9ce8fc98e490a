# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the whole paths of one connection with what an expectation says about it."""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum
from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple

from ....module_utils.expectations.expectation import KEEP, OUTSIDE, Expectation
from ....module_utils.expectations.results import BY_FLOATING_IP, Fate, Start
from ....module_utils.trace.model.ranges import Ranges, intersect, only
from ....module_utils.trace.model.values import network_ranges
from .paths import PathEnd


class Grade(IntEnum):
    """How far a connection is from its expectation. A run breaks the expectation if it raises the grade."""

    MET = 0
    UNKNOWN = 1
    #: It works, but with another source or receiver. For ``works: false``: it is not blocked, but gets no answer.
    DIFFERENT = 2
    PARTLY_FAILED = 3
    FAILED = 4


class Graded(NamedTuple):
    """The grade of a connection, and what decides it."""

    grade: Grade
    reason: str = ""
    host: str = ""
    #: Whether it goes on to a node of which the run has no trace.
    is_partial: bool = False
    #: These nodes, if it is met.
    untraced: tuple[str, ...] = ()
    #: The host whose rule the reason names, if that can be another one than ``host``.
    rule_host: str = ""

    def reason_for(self, host: str) -> str:
        """Return the reason for a line about a host. It names the host that it describes, if that is another one."""
        place = self.rule_host or self.host
        return self.reason if place == host else f"on {place}, {self.reason}"


_MET = Graded(Grade.MET)


def grade_ends(expectation: Expectation, start: Start, ends: Iterable[PathEnd]) -> Graded:
    """Return the worst grade. It is unknown if it rests on a condition that cannot be evaluated."""
    grades = [(_if_needed(expectation, start, end) if expectation.works else _if_forbidden(start, end), end)
              for end in ends]
    if all(graded is _MET for graded, _end in grades):
        untraced = tuple(sorted({end.untraced for _graded, end in grades if end.untraced}))
        return _MET._replace(is_partial=bool(untraced), untraced=untraced)
    worst, end = max(grades, key=lambda pair: (pair[0].grade, not pair[1].way.condition, not pair[1].untraced))
    worst = worst._replace(host=end.host, is_partial=bool(end.untraced) and not expectation.works)
    best = min(graded.grade for graded, _end in grades)
    if worst.grade in (best, Grade.UNKNOWN):
        return worst
    if best <= Grade.UNKNOWN and all(other.way.condition for graded, other in grades if graded.grade > Grade.UNKNOWN):
        return worst._replace(grade=Grade.UNKNOWN, reason=f"depending on {_condition(end, worst)}, {worst.reason}")
    return worst._replace(grade=min(worst.grade, Grade.PARTLY_FAILED), reason=f"in part, {worst.reason}")


def _condition(end: PathEnd, graded: Graded) -> str:
    """Return the condition of a path, with its host if the reason describes another one."""
    place = end.condition_host or end.host
    return end.way.condition if place == (graded.rule_host or end.host) else f"{end.way.condition} on {place}"


def _misses_pod(start: Start, end: PathEnd) -> bool:
    """Return whether a connection needs a rule that leads it to a pod, and has met none."""
    way = end.way
    if way.translated_by or end.untraced:
        return False
    if start.is_cluster_ip:
        # A DNS cache has the address of its Service on each node.
        return not way.has_listener
    return start.is_frontend or (start.needs_translation and not way.has_listener)


def _if_needed(expectation: Expectation, start: Start, end: PathEnd) -> Graded:
    way = end.way
    if way.fate not in (Fate.PASSES, Fate.UNKNOWN):
        return Graded(Grade.FAILED, way.reason)
    if way.receivers:
        if _misses_pod(start, end):
            return Graded(Grade.FAILED, "no rule leads it to a pod")
        if difference := _difference(expectation, start, end):
            return difference
    return _MET if way.fate == Fate.PASSES else Graded(Grade.UNKNOWN, way.reason)


def _difference(expectation: Expectation, start: Start, end: PathEnd) -> Graded | None:
    way = end.way
    # Only the node of its pod translates a floating IP.
    if start.receivers and (way.translated_by or not end.untraced):
        for receiver in way.receivers:
            if receiver not in start.receivers:
                return Graded(Grade.DIFFERENT, f"{way.translated_by or 'its route'} leads it to {receiver}",
                              rule_host=end.translating_host)
    if start.is_cluster_ip and way.translated_by == BY_FLOATING_IP and not start.receivers:
        return Graded(Grade.DIFFERENT, f"a floating IP has taken the cluster IP, and leads it to {way.receivers[0]}",
                      rule_host=end.translating_host)
    # A pod that reaches itself is always masqueraded.
    if list(way.receivers) == [start.source] or not way.source_reason:
        return None
    if expectation.masqueraded not in (None, way.is_masqueraded):
        return Graded(Grade.DIFFERENT, way.source_reason, rule_host=end.source_host)
    return _other_source(expectation, start, end)


def _other_source(expectation: Expectation, start: Start, end: PathEnd) -> Graded | None:
    way, seen = end.way, wrong_source(expectation, start, end)
    if not seen:
        return None
    if way.new_source and only(seen) is None and intersect(seen, _expected_source(expectation, end)):
        return Graded(Grade.UNKNOWN, f"it can get one of several addresses: {way.source_reason}",
                      rule_host=end.source_host)
    text = "the client's address"
    if way.new_source:
        address = (IPv6Address if ":" in start.address else IPv4Address)(seen[0])
        text = str(address) if only(seen) is not None else f"{address} or another address"
    return Graded(Grade.DIFFERENT, f"the server sees {text}: {way.source_reason}", rule_host=end.source_host)


def _expected_source(expectation: Expectation, end: PathEnd) -> Ranges:
    return end.way.sources if expectation.seen_as == KEEP else network_ranges(expectation.seen_as)


def wrong_source(expectation: Expectation, start: Start, end: PathEnd) -> Ranges:
    """Return the source that the receiver of a path sees, if that is not the one of ``seen_as``."""
    way = end.way
    if not (expectation.seen_as and way.receivers) or list(way.receivers) == [start.source]:
        return ()
    seen = way.new_source or way.sources
    return () if seen == _expected_source(expectation, end) else seen


def _if_forbidden(start: Start, end: PathEnd) -> Graded:
    way = end.way
    if way.fate == Fate.BLOCKED:
        return _MET
    if way.fate == Fate.UNKNOWN:
        return Graded(Grade.UNKNOWN, way.reason)
    if way.is_local and not (way.translated_by or way.has_listener):
        # The kernel rejects the request, and no later process would be the Service.
        return _MET if start.is_frontend else Graded(Grade.DIFFERENT, "no rule keeps it from a process of the node")
    if way.fate != Fate.PASSES:
        return Graded(Grade.DIFFERENT, f"the request is not blocked, only {way.reason}")
    if _misses_pod(start, end) and not way.is_local:
        where = "back, so it can run in a loop" if way.is_sent_back and start.client == OUTSIDE else "on"
        return Graded(Grade.DIFFERENT, f"no rule blocks it, and the node sends it {where}")
    return Graded(Grade.FAILED, f"it gets through to {_receiver(end)}", rule_host=end.translating_host)


def _receiver(end: PathEnd) -> str:
    way = end.way
    if end.untraced:
        return f"{end.untraced}, which this run has not traced"
    if way.translated_by:
        return f"{way.receivers[0]}, by {way.translated_by}"
    return "a process of the node" if way.is_local else way.receivers[0]
