# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A module whose rules the program writes without the cluster: for a new pod, or after another program's change."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from ...netfilter.kernel.repetition import renew_limit
from ...pods.local import LocalPod
from ...pods.records import read_pod_record
from ..last_applied import Configuration
from ..lock import lock_time, module_locked
from ..pod_entries import kept_configuration
from .loop import Loop
from .resources import Objects


class KeptModule:
    """One of the modules with a part in the table ``nodenet``."""

    def __init__(self, loop: Loop, name: str, objects_of: Callable[[Configuration], Objects | None]) -> None:
        """``objects_of``: returns the objects of the module's rules; None for those of its cluster file."""
        self._loop, self.name, self._objects_of = loop, name, objects_of
        #: The result of ``kept_configuration`` when the program has last had the lock.
        self.configuration: Configuration | None = None
        self._lock_time = -1
        #: The record of pods after the last update with this configuration. While it stays, no run has written.
        self._left: Mapping[str, Any] | None = None
        #: The pods that the last update was given.
        self._pods: Sequence[LocalPod] | None = None

    def may_have_other_configuration(self) -> bool:
        """Return whether a run has had the node's lock since the configuration was read."""
        return self._lock_time != lock_time(self._loop.state_dir)

    def is_applied(self) -> bool:
        """Return whether the last update has succeeded, and had the present configuration."""
        return self._left is not None

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Hold the module's lock, with its present configuration.

        Raises ``LockedError`` at once while a run writes this module, and ``StateError`` if its files are damaged.
        """
        state_dir = self._loop.state_dir
        if state_dir.is_empty():
            self._adopt(None)
            self._lock_time = lock_time(state_dir)
            yield
            return
        with module_locked(state_dir, self.name):
            if (present_time := lock_time(state_dir)) != self._lock_time:
                self._adopt(kept_configuration(state_dir, self.name))
                self._lock_time = present_time
            yield

    def _adopt(self, configuration: Configuration | None) -> None:
        if configuration != self.configuration:
            self.configuration, self._left = configuration, None
            self._loop.report(self.name, "")

    def update(self, pods: Sequence[LocalPod] | None = None, is_damaged: bool = False) -> str:
        """Run the module, and return the error if that has failed. Needs :meth:`locked`.

        ``pods``: those of the node, if they are the reason. ``is_damaged``: another program has changed rules.
        """
        configuration = self.configuration
        if configuration is None:
            return ""
        renew_limit()
        objects = self._objects_of(configuration)
        is_as_left = not is_damaged and self._left == read_pod_record(self.name)
        if pods is None and is_as_left:
            # This update only confirms the last one. To read all pods again would delay the next new one.
            pods = self._pods
        self._left, self._pods = None, pods
        if self.name in self._loop.updaters:
            self._loop.updaters[self.name].forget_input()
        error = self._loop.update(configuration, objects, not is_as_left, pods)[1]
        if error and is_as_left:
            # Another program may have flushed the rules.
            error = self._loop.update(configuration, objects, True, pods)[1]
        self._loop.report(self.name, error)
        if not error:
            self._left = read_pod_record(self.name)
        return error
