# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides when to update the rules."""

from __future__ import annotations

#: How many updates can follow each other without a pause.
_BURST = 2
#: Seconds after a failed update until the next attempt.
RETRY_SECONDS = 5.0
#: A complete comparison with the kernel may take this part of the time. So on a large node, it is less frequent.
_MAX_LOAD = 0.005
_MOST_PERIODS = 20


class Schedule:
    """Limits how often the rules are updated and compared. All times are seconds of a monotonic clock."""

    def __init__(self, min_sync_period: float, sync_period: float, now: float) -> None:
        self._min_sync_period = min_sync_period
        self._sync_period = sync_period
        #: Updates that may start at once, and when this was computed.
        self._allowed, self._computed = float(_BURST), now
        self._retry = now
        self._next_check = now + sync_period
        self._next_comparison = now

    def seconds_until_update(self, now: float) -> float:
        """Return how long an update for a change must wait; 0 or less if it may start."""
        if self._min_sync_period:
            self._allowed = min(_BURST, self._allowed + (now - self._computed) / self._min_sync_period)
        self._computed = now
        return max((1 - self._allowed) * self._min_sync_period, self._retry - now)

    def seconds_until_check(self, now: float) -> float:
        """Return how long to wait until the next look at the kernel's rules."""
        return self._next_check - now

    def may_compare(self, now: float) -> bool:
        """Return whether a complete comparison is allowed although no rule is missing."""
        return now >= self._next_comparison

    def end_pause(self) -> None:
        """Allow the next update at once."""
        self._allowed, self._retry = _BURST, 0

    def checked(self, now: float) -> None:
        """Note that the kernel's rules were checked."""
        self._next_check = now + self._sync_period

    def updated(self, started: float, now: float, successful: bool, compared: bool) -> None:
        """Note an update."""
        self._allowed -= 1
        self._retry = now if successful else now + RETRY_SECONDS
        if compared and successful:
            self._next_comparison = now + min(max(self._sync_period, (now - started) / _MAX_LOAD),
                                              _MOST_PERIODS * self._sync_period)
