# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the service for pods the objects that a stopped follower has saved. They are newer than the cluster file."""

from __future__ import annotations

from ...reconcile.owner import is_followed_node
from ...state_dir import StateDir
from ..last_applied import Configuration
from .followed import FollowedObjects, objects_for
from .loop import Log
from .resources import Objects, follows_cluster


class SavedObjects:
    """Reads the follower's file again only if it or a configuration has changed, because it can be large."""

    def __init__(self, state_dir: StateDir, log: Log) -> None:
        self._state_dir, self._file = state_dir, FollowedObjects(state_dir, log)
        #: By module: the time of the file and the configuration at the last read, and its result.
        self._known: dict[str, tuple[tuple[float, Configuration], Objects | None]] = {}

    def objects_of(self, configuration: Configuration) -> Objects | None:
        """Return the objects that the rules of a module have; None for those of its cluster file."""
        if not (follows_cluster(configuration) and is_followed_node(self._state_dir)):
            return None
        # A node without the follower does not load this.
        from .store import by_namespace

        module, version = configuration.module, (self._file.changed_at(), configuration)
        if module not in self._known or self._known[module][0] != version:
            saved = objects_for(configuration, self._file.read([configuration]))
            self._known[module] = version, by_namespace(saved) if saved else None
        return self._known[module][1]
