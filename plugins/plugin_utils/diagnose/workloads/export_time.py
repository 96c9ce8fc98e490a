# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells when an export was made, at the latest."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

from ....module_utils.cluster.lenient import mappings_among, value_at
from ...common.cluster.sources import find_files

#: A kubelet reports the conditions of its Node every five minutes, also if they have not changed.
_HEARTBEAT_SECONDS = 360
_TRIGGER_TIME = "endpoints.kubernetes.io/last-change-trigger-time"


def time_in_objects(items: Iterable[Any]) -> float:
    """Return the latest time at which unreduced objects can have been exported; 0 if they do not tell.

    A copy or a checkout gives a file a new time, but not its content.
    """
    objects = list(mappings_among(list(items)))
    heartbeats = list(_seconds(condition.get("lastHeartbeatTime") for item in objects if item.get("kind") == "Node"
                               for condition in mappings_among(value_at(item, "status", "conditions"))))
    if not heartbeats:
        return 0
    changes = _seconds(value_at(item, "metadata", *path) for item in objects
                       for path in (("creationTimestamp",), ("annotations", _TRIGGER_TIME)))
    return max([*heartbeats, *changes]) + _HEARTBEAT_SECONDS


def export_time(paths: Sequence[str], of_objects: float) -> float:
    """Return seconds since 1970; 0 if unknown. ``of_objects``: see :func:`time_in_objects`.

    ``paths``: the files and directories of the export. It has none if it was given as a variable.
    """
    is_file = paths and all(map(os.path.exists, paths))
    written = max(map(os.path.getmtime, find_files(paths))) if is_file else 0
    return min(filter(None, [written, of_objects]), default=0)


def _seconds(times: Iterable[object]) -> Iterator[float]:
    for time in filter(None, times):
        with suppress(ValueError, OverflowError):
            yield datetime.fromisoformat(str(time).replace("Z", "+00:00")).timestamp()
