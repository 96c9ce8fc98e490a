# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records the changes of one kind, and confirms on request that none is missing.

A watch that sends nothing proves nothing: its connection can be dead, or the server's cache can lag. So a second thread
reads the current version with a list, which no cache may answer from old data. That is a *checkpoint*. It is confirmed

- when the watch reaches its version, with an event or a bookmark;
- or, if it has the version of each object, when these equal the recorded ones and the watch shows that it is alive;
- or by a new list of all objects, if a whole watch has passed without either.

All hosts that ask at the same time share a checkpoint. For a kind with more than 500 objects, it has only one object.
On a quiet cluster whose etcd sends no progress notifications, the watch never reaches its version, so the whole kind is
listed after 3 to 6 seconds. Such a list misses an object that was created and deleted before it.

Each change is logged with the time of its arrival. If it arrives late, an audit only accepts the old state for longer.
"""

from __future__ import annotations

import logging
import math
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from ....module_utils.audit.changes import LIST, WATCH, Key, LogEntry, key_of
from ....module_utils.cluster.api_error import ApiError
from ....module_utils.cluster.listing import Pager, Resource, Transport
from ....module_utils.cluster.watch import Watcher, WatchOptions

#: Seconds that a watch lasts. The server sends a bookmark about 2 seconds before the end, and none in a shorter watch.
_WATCH_SECONDS = 3
#: The same for a small kind, for ``_ASKED_SECONDS`` after a request. The end of its watch is the sign of life.
_SHORT_WATCH_SECONDS, _ASKED_SECONDS = 1, 15
#: A connection is replaced after so many seconds without data.
_SILENCE = 5.0
#: A kind is small up to so many objects. Of a larger one, a checkpoint reads a single object.
_SMALL = 500
#: The least number of seconds between two checkpoints, and how many objects they may read per second.
_PAUSE, _OBJECTS_PER_SECOND = 0.5, 250
#: Seconds between two looks whether Calico has moved to its other API group.
_GROUP_PERIOD = 10.0
#: The longest pause after a failure, in seconds.
_LAST_DELAY = 2.0
#: After so many failed lists in a row, readers no longer wait.
_FAILURES = 3
#: Any new version of such an object can hide a state between two lists. Others get new versions from heartbeats.
_VERSIONED = ("Service", "EndpointSlice")


class _Checkpoint(NamedTuple):
    """What the server had at a time."""

    time: float
    version: str
    #: The version of each object. None for a large kind.
    versions: dict[Key, str] | None


class History:
    """The receiver of a watcher. :meth:`watch` and :meth:`confirm` each need a thread, and never return.

    ``path``, ``versions`` and ``objects`` are those of the snapshot. ``keep`` returns what the log has of an object,
    or None.
    """

    def __init__(self, resource: Resource, path: str, versions: Mapping[Key, str], objects: Iterable[Any],
                 keep: Callable[[Any], Any], write: Callable[[LogEntry], None]) -> None:
        #: All changes before this time are written.
        self.confirmed = -math.inf
        #: Why no further confirmation is to be expected.
        self.problem = ""
        self._resource, self._keep, self._write = resource, keep, write
        self._path, self._versions = path, dict(versions)
        self._objects = {key_of(item): item for item in objects}
        self._lock = threading.Condition()
        self._checkpoints: list[_Checkpoint] = []
        self._is_polling = False
        #: The version that the watch has reached, and its last error.
        self._version = self._error = ""
        #: When a confirmation was last requested, the watcher's attempt began, and the server had nothing more to send.
        self._asked = self._attempted = self._idle = -math.inf
        self._next_list = -math.inf

    def ask(self) -> None:
        """Request a confirmation for the present time."""
        with self._lock:
            self._asked = time.monotonic()
            self._lock.notify()

    # --- the thread of the watch ---

    def watch(self, transport: Transport, version: str, page_size: int) -> None:
        """Record the changes after a version."""
        options = WatchOptions(_SILENCE, _LAST_DELAY, page_size, streams_lists=False, may_poll=True,
                               group_period=_GROUP_PERIOD)
        watcher = Watcher(transport, self._resource, self, options, self._reach)
        watcher.path = self._path
        watcher.version = self._version = version
        failures = misses = 0
        while True:
            self._attempted, lists = time.monotonic(), not watcher.version
            is_short = len(self._versions) <= _SMALL and self._attempted < self._asked + _ASKED_SECONDS
            with self._lock:
                waiting = self._checkpoints[:1]
            pause = watcher.attempt(_SHORT_WATCH_SECONDS if is_short else _WATCH_SECONDS)
            self._is_polling, self._path = watcher.is_polling, watcher.path
            failures = failures + 1 if lists and self.confirmed < self._attempted else 0
            if failures >= _FAILURES:
                self.problem = self._error
            rest = self._next_list - time.monotonic()
            misses = misses + 1 if waiting and self.confirmed < waiting[0].time else 0
            # After a failure, prefer another watch: it repeats all changes, and a list has only their result.
            if misses >= (_FAILURES if pause else 1) and rest <= 0:
                watcher.version = ""
            time.sleep(pause if watcher.version else max(pause, rest))

    def reduce(self, item: dict[str, Any]) -> dict[str, Any]:
        """Return key and version of an object, and what the log has of it."""
        return {"key": key_of(item), "version": version_of(item), "value": self._keep(item)}

    def replace(self, items: list[dict[str, Any]]) -> None:
        """Take a complete list, which has all changes from before the attempt."""
        listed = {item["key"]: item for item in items}
        with self._lock:
            for key in self._versions.keys() - listed.keys():
                self._change(LIST, key, None, None)
            for key, item in listed.items():
                self._change(LIST, key, item["version"], item["value"])
            self._confirm(self._attempted)
        # Lists of a large cluster must not keep the API server busy.
        self._next_list = time.monotonic() + 3 * (time.monotonic() - self._attempted)

    def update(self, item: dict[str, Any]) -> None:
        """Take an added or a changed object."""
        with self._lock:
            self._change(WATCH, item["key"], item["version"], item["value"])

    def delete(self, item: dict[str, Any]) -> None:
        """Take a deleted object."""
        with self._lock:
            self._change(WATCH, key_of(item), None, None)

    def failed(self, message: str) -> None:
        """Take the error of an attempt."""
        if message not in ("", self._error):
            logging.warning("%s: %s", self._resource.kind, message)
        self._error = message

    def _change(self, how: str, key: Key, version: str | None, value: Any) -> None:
        hides_states = how == LIST and key[0] in _VERSIONED and version != self._versions.get(key)
        if value != self._objects.get(key) or (value and hides_states):
            self._objects[key] = value
            self._write(LogEntry(time.monotonic(), key[0], how, key, value))
        if version is None:
            self._versions.pop(key, None)
        else:
            self._versions[key] = version

    def _reach(self, version: str, is_idle: bool) -> None:
        with self._lock:
            self._version = version
            if is_idle:
                self._idle = time.monotonic()
            self._confirm_checkpoints()

    # --- the thread of the checkpoints ---

    def confirm(self, transport: Transport) -> None:
        """Read a checkpoint after each request. Requests that arrive together share one."""
        answered, failures = -math.inf, 0
        while True:
            with self._lock:
                while self._is_polling or self._asked <= max(answered, self.confirmed):
                    self._lock.wait()
            try:
                checkpoint = self._read_checkpoint(transport)
            except (ApiError, ValueError) as error:
                transport.use_next_server()
                failures += 1
                if failures >= _FAILURES:
                    self.problem = str(error)
                time.sleep(min(_PAUSE * failures, _LAST_DELAY))
                continue
            answered, failures = checkpoint.time, 0
            with self._lock:
                self._checkpoints.append(checkpoint)
                self._confirm_checkpoints()
            time.sleep(max(_PAUSE, len(checkpoint.versions or ()) / _OBJECTS_PER_SECOND))

    def _read_checkpoint(self, transport: Transport) -> _Checkpoint:
        started, path = time.monotonic(), self._path
        if len(self._versions) > _SMALL:
            return _Checkpoint(started, next(Pager(transport, 1, _SILENCE).pages(self._resource, path)).version, None)
        listing = Pager(transport, _SMALL, _SILENCE).read(
            self._resource, path, lambda item: (key_of(item), version_of(item)))
        return _Checkpoint(started, listing.version, dict(listing.items))

    # --- both threads, with the lock ---

    def _confirm_checkpoints(self) -> None:
        for checkpoint in reversed(self._checkpoints):
            # Equal objects alone are not enough: a dead watch can have missed one that came and went.
            if _has_reached(self._version, checkpoint.version) or (
                    self._idle >= checkpoint.time and checkpoint.versions == self._versions):
                self._confirm(checkpoint.time)
                return

    def _confirm(self, moment: float) -> None:
        self.confirmed, self.problem = max(self.confirmed, moment), ""
        self._checkpoints = [checkpoint for checkpoint in self._checkpoints if checkpoint.time > self.confirmed]


def version_of(item: Mapping[str, Any]) -> str:
    """Return the resourceVersion of an object; empty if it has none."""
    return str(item["metadata"].get("resourceVersion", ""))


def _has_reached(version: str, target: str) -> bool:
    """Compare two versions. Those of Kubernetes are numbers, but an extension may use any text."""
    return version.isdecimal() and target.isdecimal() and int(version) >= int(target)
