# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follow the objects of one resource: list them, and then watch for changes, as Kubernetes' own clients do."""

from __future__ import annotations

import json
import random
import time
from collections.abc import Callable, Iterator
from http.client import HTTPException, HTTPResponse
from typing import Any, NamedTuple, Protocol

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiClient, ApiError
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr

#: Objects on one page of a list.
_PAGE_SIZE = 500
#: Seconds until the server ends a watch. Behind a TCP balancer, only this end tells a quiet cluster from a server that
#: hangs. The next watch uses the same connection. A random number spreads the requests of many nodes.
_WATCH_SECONDS = (20, 25)
#: The same after a failure, which is over when a watch has reached its end.
_TRIAL_SECONDS = 2
#: The same for a list that is sent as events.
_LIST_SECONDS = 300
#: A server has failed if it sends nothing for so many seconds.
_SILENCE = _WATCH_SECONDS[1] + 5.0
_READ_BYTES = 1 << 16
#: The bookmark with this annotation follows the last object that existed when the watch began.
_INITIAL_EVENTS_END = "k8s.io/initial-events-end"

#: Seconds before a failed request is repeated. A random factor of up to 2 is applied.
_FIRST_DELAY, _LAST_DELAY = 0.8, 15.0


class Resource(NamedTuple):
    """Objects of one kind to follow."""

    kind: str
    #: API paths of the kind. The first one that the server knows is used.
    paths: tuple[str, ...]
    label_selector: str = ""
    field_selector: str = ""

    @property
    def selectors(self) -> dict[str, str]:
        """The query parameters with the selectors."""
        return {name: value for name, value in (("labelSelector", self.label_selector),
                                                ("fieldSelector", self.field_selector)) if value}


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
    """Follows one resource in its own thread."""

    def __init__(self, client: ApiClient, resource: Resource, receiver: Receiver) -> None:
        self._client = client
        self._resource = resource
        self._receiver = receiver
        self._paths = list(resource.paths)
        #: The version of the last change, from which a watch continues. Empty: list all objects first.
        self._version = ""
        self._delay = _FIRST_DELAY
        #: Whether something has failed since a watch has last reached its end.
        self._failing = False

    def run(self, pause: Callable[[float], bool]) -> None:
        """Follow the resource until ``pause`` returns True. It waits so many seconds, or less to stop."""
        while not pause(self._attempt()):
            pass
        self._client.close()

    def _attempt(self) -> float:
        """Watch once, after a list if one is needed. Return the seconds until the next attempt."""
        try:
            if not self._version:
                self._list()
            self._watch()
        except (_Expired, ApiError, OSError, HTTPException, ValueError) as error:
            return self._handle(error)
        self._receiver.failed("")
        self._delay, self._failing = _FIRST_DELAY, False
        return 0.0

    def _handle(self, error: Exception) -> float:
        """Report a failure, and prepare the next attempt. Return the seconds until then."""
        was_failing, self._failing = self._failing, True
        self._client.use_next_server()
        if not (isinstance(error, (OSError, HTTPException)) or isinstance(error, ApiError) and error.is_unavailable):
            # Lists also keep the objects nearly current while a server refuses all watches.
            self._version = ""
        if isinstance(error, _Expired) and not was_failing:
            return random.uniform(0, _FIRST_DELAY)
        self._receiver.failed(str(error) or type(error).__name__)
        if isinstance(error, ListRefused):
            return max(error.retry_after, _FIRST_DELAY)
        wait, self._delay = self._delay * random.uniform(1, 2), min(self._delay * 2, _LAST_DELAY)
        return max(wait, error.retry_after) if isinstance(error, ApiError) else wait

    # --- lists ---

    def _list(self) -> None:
        try:
            self._stream_list()
        except ApiError as error:
            if error.is_unavailable:
                raise
            # The server or its etcd may be too old for this. If it has another reason, it refuses a page, too.
            self._client.close()
            self._read_pages()

    def _stream_list(self) -> None:
        """Receive all objects as events of a watch, which needs less memory than a list."""
        items: list[dict[str, Any]] = []
        query = {"watch": "true", "sendInitialEvents": "true", "resourceVersionMatch": "NotOlderThan",
                 "allowWatchBookmarks": "true", "timeoutSeconds": str(_LIST_SECONDS)}
        for kind, item in self._events(self._get(query)):
            if kind == "BOOKMARK" and (_metadata(item).get("annotations") or {}).get(_INITIAL_EVENTS_END) == "true":
                self._client.close()
                self._receiver.replace(items)
                self._version = _version(item)
                return
            if kind != "BOOKMARK":
                items.append(self._receiver.reduce(item))
        raise ApiError(0, f"{self._resource.kind}: the list ended before it was complete")

    def _read_pages(self) -> None:
        items: list[dict[str, Any]] = []
        token = ""
        while True:
            query = {"limit": str(_PAGE_SIZE), **({"continue": token} if token else {})}
            try:
                with self._get(query) as response:
                    page = json.loads(response.read())
            except ApiError as error:
                # The rest of the list has expired. Start again, with larger steps between the attempts.
                raise ValueError(str(error)) if error.status == 410 else error from None
            found = page.get("items") if isinstance(page, dict) else None
            if not isinstance(page, dict) or page.get("kind") != f"{self._resource.kind}List" or found is None:
                raise ValueError(f"{self._resource.kind}: the response is not a list: {short_repr(page)}")
            items += [self._reduce(item, page.get("apiVersion")) for item in found]
            token = _metadata(page).get("continue") or ""
            if not token:
                self._receiver.replace(items)
                self._version = _version(page)
                return

    def _reduce(self, item: Any, api_version: Any) -> dict[str, Any]:
        if not isinstance(item, dict):
            raise ValueError(f"{self._resource.kind}: an item of the list is not an object: {short_repr(item)}")
        # A list has kind and version only once.
        return self._receiver.reduce({"apiVersion": api_version, "kind": self._resource.kind, **item})

    # --- changes ---

    def _watch(self) -> None:
        """Receive changes until the server ends the watch. Raises :class:`_Expired`."""
        query = {"watch": "true", "resourceVersion": self._version, "allowWatchBookmarks": "true",
                 "timeoutSeconds": str(_TRIAL_SECONDS if self._failing else random.randint(*_WATCH_SECONDS))}
        started, has_changes = time.monotonic(), False
        try:
            response = self._get(query)
        except ApiError as error:
            if error.status == 410:
                raise _Expired from None
            raise
        for kind, item in self._events(response):
            if kind == "DELETED":
                self._receiver.delete(item)
            elif kind != "BOOKMARK":
                self._receiver.update(self._receiver.reduce(item))
            self._version = _version(item)
            if kind != "BOOKMARK":
                self._delay, has_changes = _FIRST_DELAY, True
        if not has_changes and time.monotonic() - started < 1:
            # Do not repeat this without a pause.
            raise ApiError(0, f"{self._resource.kind}: the server ended the watch immediately")

    def _events(self, response: HTTPResponse) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield type and object of each event. Raises :class:`_Expired`, :class:`ApiError` and ``ValueError``."""
        with response:
            for line in _lines(response):
                event = json.loads(line)
                kind, item = (event.get("type"), event.get("object")) if isinstance(event, dict) else (None, None)
                if not isinstance(item, dict) or kind not in ("ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"):
                    raise ValueError(f"{self._resource.kind}: not an event: {short_repr(event)}")
                if kind == "ERROR":
                    if item.get("code") == 410:
                        raise _Expired
                    raise ApiError(int(item.get("code") or 0), f"{self._resource.kind}: {item.get('message')}")
                yield str(kind), item

    def _get(self, query: dict[str, str]) -> HTTPResponse:
        """Request the first path, and forget it if the server does not know it but there is another one."""
        while True:
            try:
                return self._client.get(self._paths[0], {**self._resource.selectors, **query}, _SILENCE)
            except ApiError as error:
                if error.status != 404 or len(self._paths) == 1:
                    raise
                del self._paths[0]


def _lines(response: HTTPResponse) -> Iterator[bytes]:
    """Yield the complete lines of a response. The server may send them in parts of any size."""
    rest = b""
    while True:
        data = response.read1(_READ_BYTES)
        if not data:
            return
        *lines, rest = (rest + data).split(b"\n")
        yield from filter(None, lines)


def _metadata(item: dict[str, Any]) -> dict[str, Any]:
    metadata = item.get("metadata")
    return metadata if isinstance(metadata, dict) else {}


def _version(item: dict[str, Any]) -> str:
    version = _metadata(item).get("resourceVersion")
    if not isinstance(version, str) or not version:
        raise ValueError(f"{item.get('kind')}: resourceVersion is missing")
    return version
