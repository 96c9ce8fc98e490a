# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The matrix of an audit: for pairs of nodes, whether pods should reach each other, and whether they really did."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Any, NamedTuple

from ....module_utils.diagnosis.summary import NODE
from ....module_utils.finding import BROKEN
from ....module_utils.netfilter.model import IPV6
from ....module_utils.text_enum import TextEnum
from ..across.mtu import LARGE_PACKETS_LOST
from ..connect.expectations import Expectations
from ..connect.measurement import Measurement, Result, measurements_in
from .audit import Audit

#: More columns do not fit on a screen.
MOST_NODES = 10


class CellResult(TextEnum):
    """What a cell can show besides a ``Result``."""

    UNKNOWN = "unknown"
    MAY_FAIL = "may fail"
    LARGE_FAIL = "large packets fail"


_BAD = (Result.FAILS, Result.STOPPED, CellResult.LARGE_FAIL, Result.PROBABLY_FAILS, Result.ERRORS)
#: Of the results in several families, a cell shows the first in this order.
_ORDER = (*_BAD, Result.UNCLEAR, Result.DENIED, Result.UNTESTED, Result.WORKS)


class Mark(NamedTuple):
    """A prediction or a measurement."""

    result: Result | CellResult
    #: Empty if there is nothing to say.
    cause: str = ""

    @property
    def is_bad(self) -> bool:
        """Whether connections fail."""
        return self.result in _BAD

    def to_json(self) -> dict[str, str]:
        """Return the fields as plain texts."""
        return {"result": self.result.value, "cause": self.cause}


class Cell(NamedTuple):
    """From the pods of one host to those of another. None stands for what was not predicted, or not tried."""

    predicted: Mark | None
    measured: Mark | None


class Matrix(NamedTuple):
    """The matrix of all hosts, or of some."""

    hosts: Sequence[str]
    total: int
    #: By source and target. The target of DNS queries is empty.
    cells: Mapping[tuple[str, str], Cell]
    #: The number of results of real connections and queries, of all hosts.
    counts: Mapping[str, int]

    @property
    def has_dns(self) -> bool:
        """Whether one of the hosts has asked the DNS."""
        return any(not target for _source, target in self.cells)

    @property
    def causes(self) -> dict[str, int]:
        """The number of each cause, from 1 on."""
        texts = dict.fromkeys(mark.cause for cell in self.cells.values() for mark in cell if mark and mark.cause)
        return {text: number for number, text in enumerate(texts, 1)}

    def to_json(self) -> dict[str, Any]:
        """Return the key ``matrix`` of verify.json."""
        return {"nodes": list(self.hosts), "cells": [
            {"source": source, "target": target, "predicted": predicted and predicted.to_json(),
             "measured": measured and measured.to_json()}
            for (source, target), (predicted, measured) in self.cells.items()]}


def matrix_of(audit: Audit) -> Matrix:
    """Return the matrix in a time linear in the number of hosts."""
    expectations, measured = Expectations(audit), _measured(audit)
    hosts = _select(audit, measured)
    cells = {}
    for source in hosts:
        for target in (target for target in hosts if target != source):
            cells[source, target] = Cell(_predicted(expectations, source, target), measured.get((source, target)))
        if (source, "") in measured:
            cells[source, ""] = Cell(None, measured[source, ""])
    counts = Counter(mark.result for mark in measured.values())
    return Matrix(hosts, len(audit.hosts), cells, {result: counts[result] for result in _ORDER if counts[result]})


def _predicted(expectations: Expectations, source: str, target: str) -> Mark:
    if finding := expectations.outage(source, target):
        return Mark(CellResult.LARGE_FAIL if finding.code == LARGE_PACKETS_LOST.name else Result.FAILS,
                    f"{finding.evidence} ({finding.code})")
    for host in (source, target):
        if finding := expectations.drops.get(host):
            return Mark(CellResult.MAY_FAIL, f"{host}: {finding.evidence} ({finding.code})")
    return Mark(Result.WORKS if expectations.is_known(source, target) else CellResult.UNKNOWN)


def _measured(audit: Audit) -> dict[tuple[str, str], Mark]:
    """Return the worst result by source and target. A node that is not in the audit has the name of its Node."""
    hosts = {summary.get(NODE): host for host, summary in audit.summaries.items()}
    marks: dict[tuple[str, str], list[Mark]] = {}
    for host, summary in audit.summaries.items():
        for family, measurement in measurements_in(summary):
            target = measurement.peer and hosts.get(measurement.peer, measurement.peer)
            marks.setdefault((host, target), []).append(_mark(measurement, "IPv6: " if family == IPV6 else ""))
    return {pair: min(of_pair, key=lambda mark: (_ORDER.index(mark.result), not mark.cause))
            for pair, of_pair in marks.items()}


def _mark(measurement: Measurement, prefix: str) -> Mark:
    if measurement.result == Result.FAILS and measurement.peer:
        return Mark(Result.FAILS, f"{prefix}{measurement.detail}, although the endpoint answers its own node")
    if measurement.result != Result.WORKS:
        return Mark(measurement.result, prefix + measurement.detail)
    if measurement.large == Result.WORKS or not measurement.peer:
        return Mark(Result.WORKS)
    if measurement.large == Result.UNTESTED:
        return Mark(Result.WORKS, f"{prefix}full-sized packets were not tested, because echo requests get no reply")
    return Mark(CellResult.LARGE_FAIL if measurement.large in _BAD else Result.WORKS, prefix + measurement.large_detail)


def _select(audit: Audit, measured: Mapping[tuple[str, str], Mark]) -> list[str]:
    """Return all hosts of a small audit. Otherwise, each kind of problem gets its share, beside two healthy hosts."""
    peers: dict[str, list[str]] = {}
    problems: dict[str, set[str]] = {
        host: {finding.code for finding in verdict.findings if finding.severity == BROKEN}
        for host, verdict in audit.hosts.items()}
    failures: Counter[str] = Counter()
    for (source, target), mark in measured.items():
        if mark.is_bad:
            problems[source].add(mark.result)
            failures.update([source, target])
        if target in audit.hosts:
            peers.setdefault(source, []).insert(0 if mark.is_bad else len(measured), target)
    groups: dict[frozenset[str], list[str]] = {}
    # The node that most failures have in common is probably their cause.
    for host in sorted(audit.hosts, key=lambda host: -failures[host]):
        groups.setdefault(frozenset(problems[host]), []).append(host)
    healthy = groups.pop(frozenset(), [])

    def with_problems() -> Iterator[str]:
        for turn in zip_longest(*groups.values(), fillvalue=""):
            yield from filter(None, turn)
            yield from (peer for host in turn for peer in peers.get(host, [])[:1])

    chosen = list(dict.fromkeys(with_problems()))[:MOST_NODES - len(healthy[:2])]
    shown = set(list(dict.fromkeys([*chosen, *healthy]))[:MOST_NODES])
    return [host for host in audit.hosts if host in shown or len(audit.hosts) <= MOST_NODES]
