# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Remembers over a restart that the rules of Services have every change that the node has received.

A follower that loses the API stays healthy, and so must the process that replaces it. A reboot removes the record,
because the restored rules lead to pods that have ended.
"""

from __future__ import annotations

import time

from ...runtime_files import FOLLOW_STATUS, FOLLOW_STOPPED, read_runtime_file, write_runtime_file

_RECORD = "follow-continuity"
#: Seconds without a follower after which the rules count as abandoned.
_LONGEST_GAP = 300.0


class Continuity:
    """Create this at the start of a process, before it writes its status."""

    def __init__(self, sync_period: float) -> None:
        # A process that was killed has left its status, which it writes once in each period.
        ended_at = max(read_runtime_file(FOLLOW_STOPPED).get("time", 0),
                       read_runtime_file(FOLLOW_STATUS).get("updated", 0) + sync_period)
        had_kept_up = read_runtime_file(_RECORD).get("has_kept_up")
        self._write(bool(had_kept_up) and time.time() - ended_at < _LONGEST_GAP)

    def note(self, has_kept_up: bool) -> None:
        """Take the outcome of an update with complete objects."""
        if has_kept_up != self.has_kept_up:
            self._write(has_kept_up)

    def _write(self, has_kept_up: bool) -> None:
        #: Whether the follower stays healthy while it waits for a list.
        self.has_kept_up: bool = has_kept_up
        write_runtime_file(_RECORD, {"has_kept_up": has_kept_up})
