# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follow the objects of one resource: list them, and then watch for changes, as Kubernetes' own clients do."""

from __future__ import annotations

import json
import random
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple, Protocol

from ..messages import short_repr
from .api_client import ApiClient, ConnectionCut
from .api_error import ApiError
from .calico_groups import CalicoGroups
from .listing import Listing, Pager, Resource, Transport, metadata_of

#: Seconds until the server ends a watch. Behind a TCP balancer, only this end tells a quiet cluster from a server that
#: hangs. The next watch uses the same connection. A random number spreads the requests of many nodes.
_WATCH_SECONDS = (20, 25)
#: The same after a failure, which is over when a watch has reached its end.
_TRIAL_SECONDS = 2
#: The same for a list that is sent as events.
_LIST_SECONDS = 300
#: The bookmark with this annotation follows the last object that existed when the watch began.
_INITIAL_EVENTS_END = "k8s.io/initial-events-end"
#: Seconds before a failed request is repeated for the first time. A random factor of up to 2 is applied.
_FIRST_DELAY = 0.8
#: Seconds between two lists of a user who may not watch.
_POLL_PAUSE = 1.0


class WatchOptions(NamedTuple):
    """How a watcher treats the server. The defaults are for nodes, of which there are many."""

    #: A server has failed if it sends nothing for so many seconds.
    silence: float = _WATCH_SECONDS[1] + 5.0
    #: The delay before a failed request is repeated doubles up to so many seconds.
    last_delay: float = 15.0
    page_size: int = 500
    #: Whether to ask for a list as events, which needs less memory than pages.
    streams_lists: bool = True
    #: Whether frequent lists replace the watch if the user may not watch. Otherwise that is a failure.
    may_poll: bool = False
    #: Seconds after which to look again whether Calico has moved to its other API group. No watch tells that.
    group_period: float = 60.0
    #: Whether to ask on each new connection if versions have gone back, as by a restore of etcd. No watch tells that.
    checks_version: bool = False
    #: Takes the reason for which the objects may not be those that Calico reads.
    warn: Callable[[str], None] | None = None
    #: Called if the server does not know the kind. Returns True if that is no failure.
    accept_unserved: Callable[[], bool] | None = None
    #: What to do if the server forbids the resource.
    advice_if_forbidden: str = ""


class Receiver(Protocol):
    """Receives the objects. An object is a dictionary with ``kind``."""

    def reduce(self, item: dict[str, Any]) -> dict[str, Any]:
        """Return what is kept of an object. A complete list consists of such parts."""

    def replace(self, items: list[dict[str, Any]]) -> None:
        """Take a complete list. Raises :class:`ListRefused`, and ``ValueError`` for invalid objects."""

    def update(self, item: dict[str, Any]) -> None:
        """Take an added or a changed object, reduced."""

    def delete(self, item: dict[str, Any]) -> None:
        """Forget an object."""

    def failed(self, message: str) -> None:
        """Take the reason for which the objects may be outdated; an empty text if they are not any more."""


class ListRefused(ValueError):
    """A receiver does not take a list, and wants another one after ``retry_after`` seconds."""

    def __init__(self, message: str, retry_after: float) -> None:
        super().__init__(message)
        self.retry_after = retry_after


class _Expired(Exception):
    """The server no longer knows the version from which the watch should continue."""

    def __init__(self) -> None:
        super().__init__("the version of the watch has expired")


class Watcher:
    """Follows one resource in its own thread.

    ``progress`` takes the version up to which the receiver has all changes, and whether the server has just shown that
    it has nothing more to send: with a bookmark, or with the regular end of a watch.
    """

    def __init__(self, transport: Transport, resource: Resource, receiver: Receiver,
                 options: WatchOptions | None = None, progress: Callable[[str, bool], None] | None = None) -> None:
        #: The version of the last change, from which a watch continues. Empty: list all objects first.
        self.version = ""
        #: Whether lists have replaced the watch.
        self.is_polling = False
        #: The path that is watched.
        self.path = resource.paths[0]
        self._transport = transport
        self._resource = resource
        self._receiver = receiver
        self._options = options or WatchOptions()
        self._progress = progress
        self._next_group_check = time.monotonic() + self._options.group_period
        #: The best path at the time of the last list, if there was one, and the last doubt about it.
        self._best_path = self._doubt = ""
        self._delay = _FIRST_DELAY
        #: Whether something has failed since a watch has last reached its end.
        self._failing = False
        #: The number of the connection whose server has reached our version; None if it may have another server now.
        self._checked_connection: int | None = None

    def run(self, pause: Callable[[float], bool]) -> None:
        """Follow the resource until ``pause`` returns True. It waits so many seconds, or less to stop."""
        while not pause(self.attempt(_TRIAL_SECONDS if self._failing else random.randint(*_WATCH_SECONDS))):
            pass
        self._transport.close()

    def attempt(self, seconds: int) -> float:
        """Watch once for so many seconds, after a list if one is needed. Return the seconds until the next attempt."""
        try:
            is_continued = bool(self.version) and not self._may_have_other_server()
            if not self.version or (not is_continued and self._has_gone_back()) or (
                    time.monotonic() >= self._next_group_check and self._has_moved()):
                self._list()
                is_continued = False
            if not self.is_polling:
                self._watch(seconds, is_continued)
        except (_Expired, ApiError, ValueError) as error:
            return self._handle(error)
        self._receiver.failed("")
        self._delay, self._failing = _FIRST_DELAY, False
        if not self.is_polling:
            return 0.0
        self.version = ""
        return _POLL_PAUSE

    def _handle(self, error: Exception) -> float:
        """Report a failure, and prepare the next attempt. Return the seconds until then."""
        was_failing, self._failing = self._failing, True
        self._checked_connection = None
        self._transport.use_next_server()
        if not (isinstance(error, ApiError) and error.is_unavailable):
            # Lists also keep the objects nearly current while a server refuses all watches.
            self.version = ""
        # Balancers cut quiet watches, and no change is lost by that. The short watch that follows must succeed.
        if isinstance(error, (_Expired, ConnectionCut)) and not was_failing:
            return random.uniform(0, _FIRST_DELAY)
        accept = self._options.accept_unserved
        is_accepted = isinstance(error, ApiError) and error.status == 404 and accept is not None and accept()
        message = str(error) or type(error).__name__
        if isinstance(error, ApiError) and error.status == 403 and self._options.advice_if_forbidden:
            message += f". {self._options.advice_if_forbidden}"
        self._receiver.failed("" if is_accepted else message)
        if isinstance(error, ListRefused):
            return max(error.retry_after, _FIRST_DELAY)
        wait, self._delay = self._delay * random.uniform(1, 2), min(self._delay * 2, self._options.last_delay)
        return max(wait, error.retry_after) if isinstance(error, ApiError) else wait

    def _reach(self, version: str, is_idle: bool) -> None:
        if not isinstance(version, str) or not version:
            raise ValueError(f"{self._resource.kind}: resourceVersion is missing")
        self.version = version
        if self._progress:
            self._progress(version, is_idle)

    # --- lists ---

    def _list(self) -> None:
        groups = self._groups()
        items, path, version = groups.read(self._resource, self._list_at)
        self._receiver.replace(items)
        self.path, self._best_path = path, groups.paths(self._resource)[0]
        self._reach(version, False)
        self._checked_connection = self._connection()

    def _connection(self) -> int:
        return self._transport.connections if isinstance(self._transport, ApiClient) else 0

    def _may_have_other_server(self) -> bool:
        return self._options.checks_version and self._checked_connection != self._connection()

    def _has_gone_back(self) -> bool:
        newest = next(Pager(self._transport, 1, self._options.silence).pages(self._resource, self.path)).version
        self._checked_connection = self._connection()
        return not (str(newest).isdecimal() and self.version.isdecimal()) or int(newest) < int(self.version)

    def _has_moved(self) -> bool:
        """Return whether Calico now reads the objects from its other API group."""
        return self._groups().paths(self._resource)[0] != (self._best_path or self.path)

    def _groups(self) -> CalicoGroups:
        """Choose the API group anew."""
        groups = CalicoGroups(Pager(self._transport, self._options.page_size, self._options.silence),
                              is_migrated=(self._best_path or self.path) != self._resource.paths[0])
        groups.paths(self._resource)
        if self._options.warn and groups.doubt not in ("", self._doubt):
            self._options.warn(f"warning: {self._resource.kind}: {groups.doubt}")
        self._doubt, self._next_group_check = groups.doubt, time.monotonic() + self._options.group_period
        return groups

    def _list_at(self, path: str) -> Listing:
        if self._options.streams_lists:
            try:
                return self._stream_list(path)
            except ApiError as error:
                if error.is_unavailable:
                    raise
                # The server or its etcd may be too old for this. If it has another reason, it refuses a page, too.
                self._transport.close()
        pager = Pager(self._transport, self._options.page_size, self._options.silence)
        return pager.read(self._resource, path, self._receiver.reduce)

    def _stream_list(self, path: str) -> Listing:
        """Receive all objects as events of a watch."""
        items: list[dict[str, Any]] = []
        for kind, item in self._events(path, _LIST_SECONDS, sendInitialEvents="true",
                                       resourceVersionMatch="NotOlderThan"):
            if kind != "BOOKMARK":
                items.append(self._receiver.reduce(item))
            elif (metadata_of(item).get("annotations") or {}).get(_INITIAL_EVENTS_END) == "true":
                self._transport.close()
                return Listing(items, path, metadata_of(item).get("resourceVersion", ""))
        raise ApiError(0, f"{self._resource.kind}: the list ended before it was complete")

    # --- changes ---

    def _watch(self, seconds: int, is_continued: bool) -> None:
        """Receive changes until the server ends the watch. Raises :class:`_Expired`.

        ``is_continued``: no list or comparison of versions has preceded it, so it must not use a new connection.
        """
        started, has_changes = time.monotonic(), False
        try:
            for kind, item in self._events(self.path, seconds, is_continued, resourceVersion=self.version):
                if kind == "DELETED" and self._resource.has_calico_groups and self.path == self._resource.paths[0]:
                    # The end of a migration deletes all objects of the old group.
                    self._transport.close()
                    if self._has_moved():
                        self._list()
                    else:
                        self._receiver.delete(item)
                        self._reach(metadata_of(item).get("resourceVersion", ""), False)
                    return
                if kind == "DELETED":
                    self._receiver.delete(item)
                elif kind != "BOOKMARK":
                    self._receiver.update(self._receiver.reduce(item))
                self._reach(metadata_of(item).get("resourceVersion", ""), kind == "BOOKMARK")
                if kind != "BOOKMARK":
                    self._delay, has_changes = _FIRST_DELAY, True
        except ApiError as error:
            if error.status == 403 and self._options.may_poll:
                self.is_polling = True
                return
            raise _Expired if error.status == 410 else error from None
        self._end_watch(time.monotonic() - started, seconds, has_changes)

    def _end_watch(self, duration: float, requested: int, has_changes: bool) -> None:
        if duration < requested:
            # The server may be shutting down, behind an HTTP proxy that keeps our connection.
            self._checked_connection = None
        if not has_changes and duration < 1:
            # Do not repeat this without a pause.
            raise ApiError(0, f"{self._resource.kind}: the server ended the watch immediately")
        self._reach(self.version, True)

    def _events(self, path: str, seconds: int, is_continued: bool = False,
                **query: str) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield type and object of each event. Raises :class:`ApiError` and ``ValueError``."""
        query.update(self._resource.selectors, watch="true", allowWatchBookmarks="true", timeoutSeconds=str(seconds))
        for line in self._lines(self._transport.get(path, query, self._options.silence), is_continued):
            event = json.loads(line)
            kind, item = (event.get("type"), event.get("object")) if isinstance(event, dict) else (None, None)
            if not isinstance(item, dict) or kind not in ("ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"):
                raise ValueError(f"{self._resource.kind}: not an event: {short_repr(event)}")
            if kind == "ERROR":
                raise ApiError(int(item.get("code") or 0), f"{self._resource.kind}: {item.get('message')}")
            yield str(kind), item

    def _lines(self, parts: Iterable[bytes], is_continued: bool) -> Iterator[bytes]:
        """Yield the lines of a response. The server may send them in parts of any size."""
        rest = b""
        for part in parts:
            if is_continued and self._may_have_other_server():
                # A server accepts a version that it has not reached, and then sends nothing.
                raise ConnectionCut(0, f"{self._resource.kind}: the connection was replaced between two watches")
            *lines, rest = (rest + part).split(b"\n")
            yield from filter(None, lines)
        if rest:
            raise ApiError(0, f"{self._resource.kind}: the last event is incomplete")
