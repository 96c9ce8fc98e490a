# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Updates the entries that name pods when the kernel shows that one has come or gone. It asks no API server.

No rate limit applies, because a pod opens its first connections a fraction of a second after it has got its link.
A run delays only the entries of the module that it is just writing.
"""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

# An update imports these late, but the first pod must not wait for that.
from ...felix.floating_ips import companion  # noqa: F401  pylint: disable=unused-import
from ...netfilter.errors import NetfilterError
from ...pods.events import PodEvents
from ...pods.local import LocalPod, PodReader
from ...pods.records import read_pod_record
from ...runtime_files import PODS_STATUS, runtime_path, write_runtime_file
from ..last_applied import Configuration
from ..lock import LockedError, lock_time
from ..pod_entries import POD_MODULES, is_outdated, names_pods
from .kept_module import KeptModule
from .loop import Loop
from .schedule import RETRY_SECONDS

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

    def __init__(self, loop: Loop, modules: Sequence[KeptModule], after_event: Callable[[], None]) -> None:
        """``after_event``: is called when the links or the rules of the node may have changed."""
        self._loop, self._after_event = loop, after_event
        self._modules = [module for module in modules if module.name in POD_MODULES]
        self._reader = PodReader()
        #: The modules that are compared with the pods as soon as their lock is free.
        self._waiting: Sequence[KeptModule] = ()
        #: The ``lock_time`` and the pods that this step has read. A later run can have written newer pods.
        self._pods: tuple[int, Sequence[LocalPod]] | None = None
        #: The configuration and the pods of each module whose record could not be written after its last update.
        self._unrecorded: dict[str, tuple[Configuration, Sequence[LocalPod]]] = {}
        self._lock_time, self._follows_pods, self._reading_error = -1, False, ""
        self._shown_errors: dict[str, str] | None = None
        self._next_read = self._next_collection = self._next_attempt = 0.0
        #: When a quick read must be followed by a complete one, and whether the next read may be quick.
        self._next_complete_read, self._is_quick = math.inf, False
        # The thread sets these.
        self._has_event = self._watches_cache = False
        self._event_time = -math.inf

    def start(self) -> None:
        """Subscribe to the events. Then update the entries whose pods have changed until now."""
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
        """Return the time until the pods must be read, or until a lock is tried again."""
        return min(self._seconds_until_read(), self._next_attempt - time.monotonic() if self._waiting else math.inf)

    def _seconds_until_read(self) -> float:
        return 0 if self._has_event else min(self._next_read, self._next_complete_read) - time.monotonic()

    def step(self) -> None:
        """Read the pods if an event, a pause or another run calls for it, and update the rules that have others."""
        last_run, self._lock_time = self._lock_time, lock_time(self._loop.state_dir)
        is_due = self._lock_time != last_run or self._seconds_until_read() <= 0
        if is_due:
            self._begin_read()
        if waiting := self._modules if is_due else self._waiting:
            self._follow(waiting)
            if is_due or len(self._waiting) < len(waiting):
                self._next_read = time.monotonic() + (RETRY_SECONDS if self._reading_error else self._pause())
                self._after_event()
                self._collect_garbage()
        self._show_status()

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
        if not self._follows_pods or age > _STARTING_TIME or self._relies_on_cache():
            return _IDLE_PERIOD
        return max(_SHORTEST_PAUSE, age * _PAUSE_PART)

    def _relies_on_cache(self) -> bool:
        return self._watches_cache and self._reader.has_all_in_cache

    def _show_status(self) -> None:
        """Write the errors, or only show that the program is alive."""
        errors = {name: error for name, error in self._loop.errors.items() if name in POD_MODULES}
        if self._reading_error:
            errors[_READING] = self._reading_error
        if errors == self._shown_errors:
            # The service for pods removes the file when it leaves them to the follower of the cluster.
            with suppress(OSError):
                os.utime(runtime_path(PODS_STATUS))
                return
        self._shown_errors = errors
        write_runtime_file(PODS_STATUS, {"errors": errors})

    def _begin_read(self) -> None:
        now = time.monotonic()
        self._is_quick = self._has_event and self._relies_on_cache() and now < self._next_complete_read
        self._next_complete_read = min(self._next_complete_read, now + _AFTER_QUICK_READ)
        if not self._is_quick:
            self._next_complete_read = math.inf
        self._has_event = self._follows_pods = False

    def _read_pods(self) -> Sequence[LocalPod]:
        present_time = lock_time(self._loop.state_dir)
        if self._pods is None or self._pods[0] != present_time:
            self._pods = present_time, self._reader.read(self._is_quick)
        return self._pods[1]

    def _follow(self, modules: Sequence[KeptModule]) -> None:
        """Update those of these modules whose lock is free. The others wait."""
        waiting, reading_error = [], ""
        for module in modules:
            try:
                with module.locked():
                    self._update_if_outdated(module)
            except LockedError:
                waiting.append(module)
            except NetfilterError as error:
                reading_error = str(error)
        if reading_error not in ("", self._reading_error):
            self._loop.log(f"the entries do not follow their pods: {reading_error}")
        self._waiting, self._reading_error, self._pods, self._is_quick = waiting, reading_error, None, False
        self._next_attempt = time.monotonic() + _SHORTEST_PAUSE

    def _update_if_outdated(self, module: KeptModule) -> None:
        """Needs the module's lock. Raises ``NetfilterError`` if the pods cannot be read."""
        name, configuration = module.name, module.configuration
        unrecorded_configuration, unrecorded_pods = self._unrecorded.get(name, (None, ()))
        if configuration is None:
            return
        is_unrecorded = unrecorded_configuration == configuration
        if not (is_unrecorded or names_pods(configuration) or read_pod_record(name)):
            return
        self._follows_pods = True
        pods = self._read_pods()
        has_other_pods = pods != unrecorded_pods if is_unrecorded else is_outdated(name, pods)
        if not has_other_pods or module.update(pods):
            return
        if is_outdated(name, pods):
            self._unrecorded[name] = configuration, pods
        else:
            self._unrecorded.pop(name, None)
