# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the log of changes for one host, in a time that does not grow with the length of the log.

Each host has its own process. So they share a file with the older changes, compressed as nodes get them, and with the
position in the log up to which these were read.
"""

from __future__ import annotations

import math
import pickle
from contextlib import suppress
from typing import NamedTuple

from ....module_utils.audit.changes import entries_from_json
from ....module_utils.commands.node_audit import compress, decompress
from ...common.files import file_errors, write_private
from .change_log import ChangeLog

#: So many old changes are compressed together, and so many such parts are merged.
_PART_SIZE, _MAX_PARTS = 50, 30


class RecentChanges(NamedTuple):
    """A log whose older changes are compressed."""

    #: It has the changes from ``until`` on.
    log: ChangeLog
    #: The earlier ones, of which only the last one of each object matters.
    older: tuple[bytes, ...] = ()
    until: float = -math.inf

    def parts(self) -> list[bytes]:
        """Return all changes that were read so far, for ``AuditRequest.changes``. Empty if there are none."""
        return [*self.older, compress(self.log.changes)] if self.log.changes else list(self.older)


def read_recent(path: str, shared_file: str, since: float) -> RecentChanges:
    """Return the changes in a log, with all states since a time. Raises ``ValueError``."""
    recent = None
    with suppress(FileNotFoundError), open(shared_file, "rb") as file:
        recent = pickle.load(file)
    # Another host can have a smaller tolerance.
    log, older, until = recent if recent and recent.until <= since else RecentChanges(ChangeLog(path, since))
    log.refresh()
    old = [change for change in log.changes if change.time < since]
    if len(old) < _PART_SIZE:
        return RecentChanges(log, older, until)
    if len(older) >= _MAX_PARTS:
        old[:0] = [change for part in older for change in entries_from_json(decompress(part))]
        older = ()
    log.changes = [change for change in log.changes if change.time >= since]
    recent = RecentChanges(log, (*older, compress(list({change.key: change for change in old}.values()))), since)
    with file_errors("snapshot.changes"):
        write_private(shared_file, pickle.dumps(recent))
    return recent
