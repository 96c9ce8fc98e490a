# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the drop counter that has risen with each lost packet, and not with other traffic."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Sequence

from ....module_utils.probes.counter_names import MEANINGS, QUEUE_DROPS, QUEUE_SENT
from ....module_utils.probes.model import DropCounter, Interval, LossCause, WatchReport

#: Seconds: from a sighting to the drop, and before and after all packets, in which other traffic is measured.
_DELAY, _MARGIN = 0.01, 1.0
#: A counter must rise at so many separate moments, and other traffic may have at most this chance to do that.
_LEAST_RISES, _MOST_CHANCE = 3, 1e-4


def counted_cause(report: WatchReport, pod: str, times: Sequence[float],
                  sent: Sequence[float] = ()) -> LossCause | None:
    """Return what the counters of a node or of one of its pods say.

    ``times``: when equal packets were seen last. ``sent``: when the node has opened any tagged connection.
    """
    windows = _windows(report.intervals, times)
    ours = sorted([*report.moments, *sent, *times])
    quiet = [interval for interval in report.intervals if not _may_count(interval, ours)
             and min(times) - _MARGIN < interval.end and interval.start < max(times) + _MARGIN]
    candidates = {counter for window in windows for interval in window for counter, _rise in interval.rises
                  if counter.pod == pod and counter.name in MEANINGS}
    for counter in sorted(candidates, key=lambda counter: (list(MEANINGS).index(counter.name), counter)):
        if _chance(counter, windows, quiet) <= _MOST_CHANCE:
            return _cause(counter, f"the counter `{counter.name}` rises with the test's packets")
    return None


def closed_queue(report: WatchReport, pod: str, links: Sequence[str]) -> LossCause | None:
    """Return a queue on a packet's way that has only dropped. It drops ARP too, so it may never get the packet."""
    risen = {counter for interval in report.intervals for counter, _rise in interval.rises
             if counter.pod == pod and counter.link in links}
    for counter in sorted(risen):
        if counter.name == QUEUE_DROPS and counter._replace(name=QUEUE_SENT) not in risen:
            return _cause(counter, "during the test, it has dropped packets and sent none")
    return None


def _cause(counter: DropCounter, evidence: str) -> LossCause:
    text, fix = MEANINGS[counter.name]
    return LossCause("", f"{text.format(**counter._asdict())}: {evidence}", fix, counter=counter.name)


def _windows(intervals: Sequence[Interval], times: Sequence[float]) -> list[list[Interval]]:
    """Return for each packet the intervals in which it can be counted. Packets that share one count once."""
    windows: list[list[Interval]] = []
    for moment in sorted(times):
        window = [interval for interval in intervals if _may_count(interval, [moment])]
        if window and not (windows and window[0] in windows[-1]):
            windows.append(window)
    return windows


def _may_count(interval: Interval, moments: Sequence[float]) -> bool:
    position = bisect_left(moments, interval.start - _DELAY)
    return position < len(moments) and moments[position] <= interval.end


def _chance(counter: DropCounter, windows: Sequence[Sequence[Interval]], quiet: Sequence[Interval]) -> float:
    """Return the probability that other traffic alone raises a counter in so many of the windows."""
    hits = [window for window in windows if _rise(counter, window)]
    # On a busy machine, a packet can leave later than its time says.
    if not quiet or len(hits) < max(_LEAST_RISES, 0.8 * len(windows)):
        return 1
    rate = (_rise(counter, quiet) + 1) / _seconds(quiet)
    return math.comb(len(windows), len(hits)) * math.prod(min(rate * _seconds(window), 1) for window in hits)


def _rise(counter: DropCounter, intervals: Sequence[Interval]) -> int:
    return sum(rise for interval in intervals for risen, rise in interval.rises if risen == counter)


def _seconds(intervals: Sequence[Interval]) -> float:
    # The clock can be set back.
    return sum(abs(interval.end - interval.start) for interval in intervals)
