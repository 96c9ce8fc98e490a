# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides when a batch stops waiting for one node, so that the others are confirmed in time.

Ansible starts a task only when all hosts have finished the one before. The guards of the finished hosts keep running.
"""

from __future__ import annotations

import time
from collections.abc import Container

from ..command_state import STATE


def note_guard(host: str, start: float, seconds: float) -> None:
    """Note that a host now waits for its confirmation. ``start``: a value of ``time.monotonic``."""
    STATE.running_guards.set(host, [start, seconds])


class Patience:
    """How long the waiting hosts let one command run: for half of the time that their guards have left."""

    def __init__(self) -> None:
        self._start = time.monotonic()
        #: When each waiting host gives up.
        self._ends: dict[str, float] = {}

    def first_end(self, busy_hosts: Container[str]) -> tuple[float, str]:
        """Return when the first host gives up, and its name. A host that runs a command itself does not wait."""
        now, ends = time.monotonic(), {}
        for host, (start, seconds) in STATE.running_guards.all().items():
            # A short command is not to blame if the batch as a whole is too slow for its guards.
            end = self._ends.get(host) or max((now + start + seconds) / 2, self._start + seconds / 4)
            if host not in busy_hosts and end < start + seconds:
                ends[host] = end
        self._ends = ends
        return min(((end, host) for host, end in ends.items()), default=(float("inf"), ""))
