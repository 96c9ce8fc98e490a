# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The changes of a cluster since a snapshot: a file that ``recorder.py`` writes, and that the tasks of all hosts read.

It lasts for one run of Ansible, and has a JSON list in each line. Times are those of the controller's monotonic clock,
so the clocks of nodes and of the API server do not matter. A change has the time at which the controller learned of it.
That can be seconds after a node did, so a reader must not ignore the changes after the moment that it waited for.
"""

from __future__ import annotations

import json
import math
import os
import time

from ....module_utils.audit.changes import LogEntry, entries_from_json
from ..background.client import BackgroundError, Remote

#: An entry without a key: all changes before its time are in the log.
CONFIRMED = "confirmed"
#: Seconds to wait for the recorder.
PATIENCE = 30
UNANSWERED = f"the API server has not answered for {PATIENCE} seconds"


def recorder_of(path: str) -> Remote:
    """Return the recorder that writes a log."""
    return Remote(*os.path.split(path))


class ChangeLog:
    """Reads the file while it grows. Raises ``ValueError`` if it no longer exists.

    Of the changes before ``since``, only the last one of each object is parsed and kept.
    """

    def __init__(self, path: str, since: float = -math.inf) -> None:
        self._path, self._position = path, 0
        header, *lines = self._new_lines()
        sha256, start, _kinds = json.loads(header)
        #: That of the snapshot.
        self.sha256: str = sha256
        self.changes: list[LogEntry] = []
        #: The time from which all states are known.
        self.start: float = start
        self._confirmed = LogEntry(-math.inf, "", CONFIRMED)
        self._add(_without_superseded(lines, since))

    def refresh(self) -> None:
        """Read what was added."""
        self._add(self._new_lines())

    def wait_for(self, moment: float) -> str:
        """Wait until the API server has confirmed that the log has all changes up to a moment.

        Return why it has not; empty if it has.
        """
        time.sleep(max(0, moment - time.monotonic()))
        self.refresh()
        problem = self._ask() if self._confirmed.time < moment else ""
        deadline = time.monotonic() + PATIENCE
        while self._confirmed.time < moment:
            if self._confirmed.value or problem:
                return str(self._confirmed.value or problem)
            if time.monotonic() > deadline:
                return self._ask() or UNANSWERED
            time.sleep(0.05)
            self.refresh()
        return ""

    def _ask(self) -> str:
        """Request a confirmation. Return why that is impossible, if it is."""
        try:
            recorder_of(self._path).call(PATIENCE, "confirm")
        except BackgroundError as error:
            return str(error)
        return ""

    def _add(self, lines: list[bytes]) -> None:
        for entry in entries_from_json(json.loads(b"[%s]" % b",".join(lines))):
            if entry.key:
                self.changes.append(entry)
            elif entry.how == CONFIRMED:
                self._confirmed = entry

    def _new_lines(self) -> list[bytes]:
        try:
            with open(self._path, "rb") as file:
                file.seek(self._position)
                data = file.read()
        except OSError as error:
            raise ValueError(f"snapshot.changes: {self._path} cannot be read: {error.strerror}. It lasts only for the "
                             "run of Ansible that made the snapshot") from None
        end = data.rfind(b"\n") + 1
        self._position += end
        return data[:end].splitlines()


def _without_superseded(lines: list[bytes], since: float) -> list[bytes]:
    """Return the last line of each key before a moment, and all later lines. A line begins with time and key."""
    last, recent = {}, []
    for line in lines:
        key = line[line.index(b"[", 1):line.index(b"]")]
        if key == b"[" or float(line[1:line.index(b",")]) < since:
            last[key] = line
        else:
            recent.append(line)
    return [*last.values(), *recent]
