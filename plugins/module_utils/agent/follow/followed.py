# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the objects that the rules were last computed from, for the next start of the program."""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable, Collection, Sequence
from typing import Any

from ...runtime_files import FOLLOW_UNSAVED, read_runtime_file, write_runtime_file
from ...state_dir import FOLLOW, StateDir
from ...stored.format import NewerFormatError, StateError
from ..last_applied import Configuration
from ..own_entries import needs_nodes
from .resources import OPTIONAL_KINDS, Objects, applied_nodes, has_all_nodes, kinds_of, needed_resources

_FILE = (FOLLOW, "followed.json")
#: If only endpoints change, the file is written at most once in so many seconds. It can have many megabytes.
_ENDPOINTS_PERIOD = 300.0


class FollowedObjects:
    """Reads and writes the file. The program also works without it."""

    def __init__(self, state_dir: StateDir, log: Callable[[str], None]) -> None:
        self._state_dir, self._log = state_dir, log
        self._current: tuple[list[str], Objects] = ([], {})
        self._saved: tuple[list[str], Objects] = ([], {})
        self._announced: tuple[list[str], Objects] = ([], {})
        self._saved_at, self._announced_at = -math.inf, time.time()
        self._has_failed = False

    def read(self, configurations: Sequence[Configuration]) -> dict[str, list[dict[str, Any]]]:
        """Return the objects by kind, without those that a run has replaced. Raises ``NewerFormatError``."""
        try:
            found = self._state_dir.read_json(*_FILE)
            if found is None:
                return {}
            kinds = {kind for applied in configurations if applied.source in found["cluster_files"]
                     for kind in kinds_of(applied)}
            return {kind: [item for item in items if isinstance(item["metadata"]["name"], str)]
                    for kind, items in found["items"].items() if kind in kinds}
        except NewerFormatError:
            raise
        except (StateError, KeyError, TypeError, AttributeError):
            self._log(f"warning: {self._state_dir.file(*_FILE)} cannot be read, and will be replaced")
            return {}

    def changed_at(self) -> float:
        """Return when the saved objects have arrived, in seconds since 1970; 0 if it does not exist."""
        return os.path.getmtime(self._state_dir.file(*_FILE)) if self._state_dir.exists(*_FILE) else 0

    def announce(self, configurations: Sequence[Configuration], objects: Objects) -> None:
        """Record that the rules will get these objects. Call this before the update, which a kill can interrupt."""
        if (announced := (_cluster_files(configurations), objects)) != self._announced:
            self._announced, self._announced_at = announced, time.time()
            write_runtime_file(FOLLOW_UNSAVED, {"time": self._announced_at, "sources": announced[0]})

    def note(self, configurations: Sequence[Configuration], objects: Objects, failed: Collection[str] = ()) -> None:
        """Take the objects of an update. ``failed``: the kinds whose earlier objects the rules still have."""
        written = {kind: items for kind, items in objects.items() if kind not in failed}
        kept = {kind: items for kind, items in self._current[1].items() if kind in failed}
        self._current = _cluster_files(configurations), {**written, **kept}

    def leave_to_proxy(self, configurations: Sequence[Configuration]) -> None:
        """Note that kube-proxy has written newer objects than ours."""
        self.save()
        self._current = self._saved = self._announced = ([], {})
        write_runtime_file(FOLLOW_UNSAVED, {"time": time.time(), "sources": _cluster_files(configurations)})

    def save_if_due(self) -> None:
        """Write the file, unless it is recent and only its endpoints are outdated."""
        current, saved = ((files, {**objects, "EndpointSlice": {}}) for files, objects in (self._current, self._saved))
        if current != saved or time.monotonic() - self._saved_at > _ENDPOINTS_PERIOD:
            self.save()

    def save(self) -> None:
        """Write the file if it is outdated."""
        files, objects = self._current
        # The role may have removed the folder.
        if not objects or not self._state_dir.exists(FOLLOW):
            return
        if self._current == self._saved:
            self._end_announcement()
            return
        items = {kind: [item for part in namespaces.values() for item in part] for kind, namespaces in objects.items()}
        try:
            self._state_dir.remove_unfinished(FOLLOW)
            self._state_dir.write_json({"cluster_files": files, "items": items}, *_FILE)
            # Objects that a run has read since then are newer, although they were read before this write.
            os.utime(self._state_dir.file(*_FILE), (self._announced_at, self._announced_at))
        except (StateError, OSError) as error:
            if not self._has_failed:
                self._log(f"warning: {error}")
            self._has_failed = True
        else:
            self._saved, self._saved_at, self._has_failed = self._current, time.monotonic(), False
            self._end_announcement()

    def _end_announcement(self) -> None:
        self._announced = self._saved
        write_runtime_file(FOLLOW_UNSAVED, {})


def has_unsaved_objects(configuration: Configuration) -> bool:
    """Return whether the rules of a module can be newer than the saved objects."""
    return configuration.source in read_runtime_file(FOLLOW_UNSAVED).get("sources", ())


def objects_for(configuration: Configuration, followed: dict[str, list[Any]]) -> dict[str, list[Any]] | None:
    """Return the part of the saved objects that a module needs; None if a kind is missing, or if it follows none."""
    needed = {resource.kind for resource in needed_resources([configuration])} if followed else set()
    if not needed or not needed - set(OPTIONAL_KINDS) <= followed.keys():
        return None
    objects = {kind: followed[kind] for kind in needed & followed.keys()}
    if needs_nodes(configuration.params or {}) and not has_all_nodes(objects.get("Node", ())):
        # With one Node, the networks of all other pods would count as outside the cluster.
        objects["Node"] = applied_nodes(configuration) or objects.get("Node", [])
    return objects


def _cluster_files(configurations: Sequence[Configuration]) -> list[str]:
    return sorted({one.source for one in configurations if one.source})
