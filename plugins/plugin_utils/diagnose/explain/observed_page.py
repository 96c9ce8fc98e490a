# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts an observed path beside the predicted one, for the page."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby, zip_longest
from typing import NamedTuple

from ....module_utils.diagnosis.cause import Status
from ..connect.judge import loss_text
from ..connect.observed import ObservedPath, Place, step_lines
from .path.paths import Path


class Station(NamedTuple):
    """A node or pod that the request passes."""

    title: str
    lines: Sequence[str]
    #: What is compared: the node, and where the request goes from there. That is empty if it ends there.
    key: tuple[str, str]
    status: str = Status.WORKS


class PathComparison(NamedTuple):
    """Two paths, station by station."""

    observed: ObservedPath
    text: str
    #: The predicted and the observed station. One of them can be missing.
    columns: Sequence[tuple[Station | None, Station | None]]
    #: The first column in which they differ; None if they agree.
    parting: int | None
    steps: Sequence[str]


def compare(observed: ObservedPath, predicted: Sequence[Path]) -> PathComparison:
    """Return an observed path with that predicted one which it follows furthest."""
    seen = list(_observed_stations(observed))
    candidates = [list(zip_longest(_predicted_stations(path), seen)) for path in predicted]
    columns = max(candidates, key=lambda columns: (_parting(columns) is None, _parting(columns) or 0))
    text = loss_text(observed.loss) if observed.loss else observed.attempt.detail
    return PathComparison(observed, text, columns, _parting(columns), step_lines(observed))


def _parting(columns: Sequence[tuple[Station | None, Station | None]]) -> int | None:
    for position, (predicted, seen) in enumerate(columns):
        if predicted is None or seen is None or predicted.key != seen.key:
            return position
    return None


def _predicted_stations(path: Path) -> Iterator[Station]:
    for visit in path.visits:
        lines = [f"{word} {name}" for word, name in (("in", visit.in_interface), ("out", visit.out_interface),
                                                     ("to", visit.target)) if name]
        if path.problem and path.problem.node == visit.node and path.status == Status.FAILS:
            yield Station(visit.node, [*lines, path.problem.cause.text], (visit.node, ""), Status.FAILS)
            return
        yield Station(visit.node, lines, (visit.node, visit.target), Status.WORKS if visit.target else Status.UNKNOWN)
    yield Station("reply", ["arrives" if path.status == Status.WORKS else "unknown"], ("", path.status), path.status)


def _observed_stations(path: ObservedPath) -> Iterator[Station]:
    loss = path.loss
    visits = [(node, list(steps)) for node, steps in groupby(path.request, key=lambda step: step.node)]
    for position, (node, steps) in enumerate(visits, 1):
        lines = list(dict.fromkeys(f"{'out' if step.seen.is_outgoing else 'in'} {step.seen.link}"
                                   for step in steps if not step.seen.pod))
        target = path._replace(request=steps).target
        if loss and loss.place == Place.IN_NODE and loss.node == node and (loss.in_reply or position == len(visits)):
            yield Station(node, [*lines, loss.text], (node, ""), Status.FAILS)
            return
        yield Station(node, [*lines, f"to {target}"], (node, target))
    if loss:
        yield Station("lost", [loss.text], (loss.node, ""), Status.FAILS)
    else:
        yield Station("reply", [path.attempt.detail], ("", Status.WORKS))
