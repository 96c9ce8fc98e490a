# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Metrics in the text format of Prometheus."""

from __future__ import annotations

import bisect
from collections.abc import Iterable, Iterator, Mapping, Sequence

Labels = Mapping[str, object]


class Histogram:
    """Counts values by the upper limits of buckets."""

    def __init__(self, buckets: Sequence[float]) -> None:
        self._buckets = buckets
        self._counts = [0] * (len(buckets) + 1)
        self._sum = 0.0

    def add(self, value: float) -> None:
        """Count a value."""
        self._counts[bisect.bisect_left(self._buckets, value)] += 1
        self._sum += value

    def lines(self, name: str, labels: Labels) -> Iterator[str]:
        """Yield the samples."""
        total = 0
        for limit, count in zip((*self._buckets, "+Inf"), self._counts):
            total += count
            yield _sample(f"{name}_bucket", {**labels, "le": limit}, total)
        yield _sample(f"{name}_sum", labels, self._sum)
        yield _sample(f"{name}_count", labels, total)


def metric(name: str, kind: str, text: str, values: Iterable[tuple[Labels, float | Histogram]]) -> Iterator[str]:
    """Yield the lines of a metric."""
    yield f"# HELP {name} {text}"
    yield f"# TYPE {name} {kind}"
    for labels, value in values:
        yield from value.lines(name, labels) if isinstance(value, Histogram) else [_sample(name, labels, value)]


def _sample(name: str, labels: Labels, value: float) -> str:
    text = ",".join(f'{key}="{label}"' for key, label in labels.items())
    return f"{name}{{{text}}} {value}" if text else f"{name} {value}"
