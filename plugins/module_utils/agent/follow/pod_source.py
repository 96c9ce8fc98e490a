# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Updates the entries that name pods when the kernel shows that one has come or gone. It asks no API server.

No rate limit applies, because a pod opens its first connections a fraction of a second after it has got its link.
"""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

# An update imports these late, but the first pod must not wait for that.
from ...felix.floating_ips import companion  # noqa: F401  pylint: disable=unused-import
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.repetition import renew_limit
from ...pods.events import PodEvents
from ...pods.local import LocalPod, PodReader
from ...pods.records import read_pod_record
from ...runtime_files import PODS_STATUS, runtime_path, write_runtime_file
from ..last_applied import Configuration
from ..lock import lock_time, locked
from ..pod_entries import is_outdated, needs_follower, pod_configurations
from .loop import Loop
from .resources import Objects
from .schedule import RETRY_SECONDS
from .systemd import notify

#: No event shows that a pod gets its address or its first process. So unless the cache of the CNI tells, the pods are
#: read again after each event, with growing pauses. In seconds: the shortest pause, and how long this goes on.
_SHORTEST_PAUSE, _STARTING_TIME = 0.02, 30.0
#: Each pause is this part of the time since the event.
_PAUSE_PART = 0.1
#: Seconds between a quick read and the one that looks at each process. Most pods have their rules by then.
_AFTER_QUICK_READ = 1.0
#: Seconds between two reads without any event.
_IDLE_PERIOD = 60.0
_READING = "pods"


class PodSource:
    """Implements :class:`EventSource`."""

    def __init__(self, loop: Loop, objects_of: Callable[[Configuration], Objects | None],
                 after_event: Callable[[], None]) -> None:
        """``objects_of``: returns the objects of a module's rules; None for those of its cluster file.

        ``after_event``: is called when the links or the rules of the node may have changed.
        """
        self._loop, self._objects_of, self._after_event = loop, objects_of, after_event
        self._reader = PodReader()
        #: Whether rules must follow pods, as far as the last step knows.
        self.has_entries = True
        self._configurations: Sequence[Configuration] = ()
        self._lock_time = -1
        #: The configuration and the record after each module's last update. While both stay, so do its rules.
        self._left: dict[str, tuple[Configuration, Mapping[str, Any]]] = {}
        self._errors: dict[str, str] | None = None
        self._next_read = self._next_collection = 0.0
        #: When a quick read must be followed by a complete one.
        self._next_complete_read = math.inf
        # The thread sets these.
        self._has_event = self._watches_cache = False
        self._event_time = -math.inf

    def start(self) -> None:
        """Subscribe to the events. Then update all entries, so that the first pod finds the code loaded."""
        try:
            events = PodEvents()
        except OSError as error:
            raise NetfilterError(f"the links of the node cannot be watched: {error}") from None
        threading.Thread(target=self._watch, args=(events,), daemon=True, name="pods").start()
        self.step()

    def _watch(self, events: PodEvents) -> None:
        while True:
            self._watches_cache = events.watches_cache
            events.wait()
            with self._loop.changed:
                self._has_event, self._event_time = True, time.monotonic()
                self._loop.changed.notify_all()

    def seconds_until_due(self) -> float:
        """Return the time until the pods must be read."""
        return 0 if self._has_event else min(self._next_read, self._next_complete_read) - time.monotonic()

    def step(self) -> None:
        """Read the pods if an event, a pause or another run calls for it, and update the rules that have others."""
        has_other_run = self._lock_time != lock_time(self._loop.state_dir)
        if has_other_run or self.seconds_until_due() <= 0:
            try:
                errors = self._follow(has_other_run)
            except NetfilterError as error:
                self._lock_time, errors = -1, {_READING: str(error)}
            if _READING in errors and errors != self._errors:
                self._loop.log(f"the entries do not follow their pods: {errors[_READING]}")
            self._next_read = time.monotonic() + (RETRY_SECONDS if errors else self._pause())
            if errors != self._errors:
                self._errors = errors
                write_runtime_file(PODS_STATUS, {"errors": errors})
            self._after_event()
            if self._configurations:
                self._collect_garbage()
        self._show_life()

    def stop(self) -> None:
        """Remove the status."""
        write_runtime_file(PODS_STATUS, {})

    def _collect_garbage(self) -> None:
        may_take_long = time.monotonic() > self._next_collection
        self._loop.garbage.collect(may_take_long)
        if may_take_long:
            self._next_collection = time.monotonic() + _IDLE_PERIOD

    def _pause(self) -> float:
        age = time.monotonic() - self._event_time
        if not self._configurations or age > _STARTING_TIME or self._relies_on_cache():
            return _IDLE_PERIOD
        return max(_SHORTEST_PAUSE, age * _PAUSE_PART)

    def _relies_on_cache(self) -> bool:
        return self._watches_cache and self._reader.has_all_in_cache

    def _show_life(self) -> None:
        try:
            os.utime(runtime_path(PODS_STATUS))
        except OSError:
            # The service for pods removes the file when it leaves them to the follower of the cluster.
            if self._errors is not None:
                write_runtime_file(PODS_STATUS, {"errors": self._errors})

    def _while_waiting(self) -> None:
        self._show_life()
        notify("WATCHDOG=1")
        self._loop.give_up_if_stopped()

    def _read_pods(self) -> Sequence[LocalPod]:
        now = time.monotonic()
        is_quick = self._has_event and self._relies_on_cache() and now < self._next_complete_read
        self._has_event = False
        self._next_complete_read = min(self._next_complete_read, now + _AFTER_QUICK_READ) if is_quick else math.inf
        return self._reader.read(is_quick) if self._configurations else ()

    def _read_configurations(self) -> None:
        state_dir = self._loop.state_dir
        self._lock_time = lock_time(state_dir)
        self._configurations, self.has_entries = pod_configurations(state_dir), needs_follower(state_dir)

    def _follow(self, has_other_run: bool) -> dict[str, str]:
        """Return the error of each module whose update has failed. Raises ``NetfilterError``."""
        state_dir, is_first = self._loop.state_dir, self._errors is None
        is_removed = state_dir.is_empty()
        if is_removed:
            self._configurations, self.has_entries, self._lock_time = (), False, 0
        pods = self._read_pods()
        is_current = not (has_other_run or any(is_outdated(stored.module, pods) for stored in self._configurations))
        if is_current or is_removed:
            return {}
        with locked(state_dir, None, while_waiting=self._while_waiting):
            if self._lock_time != lock_time(state_dir):
                self._read_configurations()
                pods = self._read_pods()
            errors = {configuration.module: self._update(configuration, pods) for configuration in self._configurations
                      if is_first or is_outdated(configuration.module, pods)}
        return {module: error for module, error in errors.items() if error}

    def _update(self, configuration: Configuration, pods: Sequence[LocalPod]) -> str:
        """Return the error if the update has failed."""
        renew_limit()
        module, objects = configuration.module, self._objects_of(configuration)
        before = read_pod_record(module)
        is_as_left = self._left.pop(module, None) == (configuration, before)
        error = self._loop.update(configuration, objects, not is_as_left, pods)[1]
        if error and is_as_left:
            # Another program may have flushed the rules.
            error = self._loop.update(configuration, objects, True, pods)[1]
        self._loop.report(module, error)
        if not error:
            self._left[module] = configuration, read_pod_record(module)
        return error
