# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The changes of a cluster since a snapshot: a file that ``recorder.py`` writes, and that the tasks of all hosts read.

It lasts for one run of Ansible, and has a JSON list in each line. Times are those of the controller's monotonic clock,
so the clocks of nodes and of the API server do not matter.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

#: How an entry was learned. A list can miss states between two of its results, a watch cannot.
WATCH, LIST, FAILURE = "watch", "list", "failure"
#: Seconds to wait for the recorder.
_PATIENCE = 30

#: Kind, namespace and name.
Key = tuple[str, ...]


class LogEntry(NamedTuple):
    """A change of one object, or without a key, the status of a kind."""

    time: float
    kind: str
    how: str
    key: Key = ()
    #: The reduced object, None after its deletion; the message of a failure.
    value: Any = None


def key_of(item: Mapping[str, Any]) -> Key:
    """Return what identifies an object."""
    return item["kind"], item["metadata"].get("namespace") or "", item["metadata"]["name"]


class FinishedLog:
    """The changes since the snapshot with a SHA-256, when no more follow."""

    def __init__(self, sha256: str, changes: list[LogEntry]) -> None:
        self.sha256, self.changes = sha256, changes

    def wait_for(self, moment: float) -> str:
        """Return why changes up to a moment are missing; empty if none is."""
        return ""


class ChangeLog(FinishedLog):
    """Reads the file while it grows. Raises ``ValueError`` if it no longer exists."""

    def __init__(self, path: str) -> None:
        self._path, self._position = path, 0
        header, *entries = self._new_lines()
        super().__init__(header[0], [])
        #: The time from which all states are known.
        self.start: float = header[1]
        self._status = {kind: LogEntry(self.start, kind, LIST) for kind in header[2]}
        self._add(entries)

    def refresh(self) -> None:
        """Read what was added."""
        self._add(self._new_lines())

    def wait_for(self, moment: float) -> str:
        """Wait until the changes up to a moment are in the log. Return why they are not; empty if they are."""
        while True:
            time.sleep(max(0.05, moment - time.monotonic()))
            self.refresh()
            if all(one.how == WATCH or one.time >= moment for one in self._status.values()):
                return next((str(one.value) for one in self._status.values() if one.how == FAILURE), "")
            if time.monotonic() > moment + _PATIENCE:
                return f"the API server has not answered for {_PATIENCE} seconds"

    def _add(self, lines: Iterable[Any]) -> None:
        for at, kind, how, key, value in lines:
            entry = LogEntry(at, kind, how, tuple(key), value)
            if key:
                self.changes.append(entry)
            else:
                self._status[kind] = entry

    def _new_lines(self) -> list[Any]:
        try:
            with open(self._path, "rb") as file:
                file.seek(self._position)
                data = file.read()
        except OSError as error:
            raise ValueError(f"snapshot.changes: {self._path} cannot be read: {error.strerror}. It lasts only for the "
                             "run of Ansible that made the snapshot") from None
        end = data.rfind(b"\n") + 1
        self._position += end
        return [json.loads(line) for line in data[:end].splitlines()]
