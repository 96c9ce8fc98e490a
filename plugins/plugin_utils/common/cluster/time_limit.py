# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Limits how long the controller waits for the API.

A timeout on a socket is not enough. It begins anew with each byte and each retry, and does not cover name
resolution. So each request runs in a thread of its own, and the caller stops waiting for it.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any, TypeVar

from ....module_utils.cluster.api_error import ApiError
from ....module_utils.cluster.file import ClusterFileError

#: The default of ``total_timeout`` is the larger of these seconds and this multiple of ``timeout``. An API server
#: forgets the rest of a list after five to ten minutes.
_TOTAL_SECONDS, _TOTAL_TIMEOUTS = 900, 15

_Result = TypeVar("_Result")


class NoAnswer(ApiError):
    """A time limit has ended a request, or the login before it has failed."""

    def __init__(self, message: str) -> None:
        super().__init__(0, message)


class TimeLimit:
    """The limits that the requests of a task share. Once the server has used one up, later requests fail at once."""

    def __init__(self, api: Mapping[str, Any], is_for_process: bool = False) -> None:
        """``api``: the option of ``cluster_snapshot``. Raises ``ClusterFileError``.

        ``is_for_process``: for a process that lasts as long as the play, ``total_timeout`` applies to each list.
        """
        for name in ("page_size", "timeout", "total_timeout"):
            if api.get(name) is not None and api[name] < 1:
                raise ClusterFileError(f"api.{name}: {api[name]} is not a positive number")
        #: Seconds without progress, and seconds for everything.
        self.timeout: float = api["timeout"]
        self.total: float = api.get("total_timeout") or max(_TOTAL_SECONDS, _TOTAL_TIMEOUTS * self.timeout)
        self.ends_at = math.inf if is_for_process else time.monotonic() + self.total
        #: Why no further request is sent; empty while they are.
        self.reason = ""
        #: When the server last answered any request.
        self.answered_at = -math.inf


class Work(threading.Thread):
    """Produces values in a thread, for a caller that waits only while there is progress."""

    def __init__(self, produce: Callable[[], Iterable[Any]], seconds: float, ends_at: float = math.inf) -> None:
        """``seconds``: the longest time without progress. ``ends_at``: the end in any case, on the monotonic clock."""
        super().__init__(daemon=True)
        #: The caller no longer waits, so nothing is to be tried again.
        self.is_abandoned = False
        self._produce, self._seconds, self._ends_at = produce, seconds, ends_at
        self._due = time.monotonic() + seconds
        #: Pairs of a value and None. The last pair has an exception, which is ``StopIteration`` after a success.
        self._queue: SimpleQueue[tuple[Any, Exception | None]] = SimpleQueue()

    def run(self) -> None:
        try:
            for value in self._produce():
                if self.is_abandoned:
                    return
                self._queue.put((value, None))
            self._queue.put((None, StopIteration()))
        except Exception as error:  # The caller raises it.
            self._queue.put((None, error))

    def note_progress(self, pause: float = 0) -> None:
        """Begin the time without progress anew, after a pause of so many seconds."""
        self._due = time.monotonic() + pause + self._seconds

    def values(self) -> Iterator[Any]:
        """Start the thread, and yield its values. Raises its exception, or :class:`NoAnswer` without a message."""
        self.start()
        try:
            while (rest := min(self._due, self._ends_at) - time.monotonic()) > 0 or not self._queue.empty():
                with suppress(Empty):
                    value, error = self._queue.get(timeout=max(rest, 0))
                    if error is None:
                        yield value
                        if time.monotonic() >= self._ends_at:
                            break
                        continue
                    # Ansible forks, which is safe only without other threads.
                    self.join()
                    if isinstance(error, StopIteration):
                        return
                    raise error
            raise NoAnswer("")
        finally:
            self.is_abandoned = True


def current_work() -> Work | None:
    """Return the work that this thread does, if any."""
    thread = threading.current_thread()
    return thread if isinstance(thread, Work) else None


def call_within(seconds: float, function: Callable[[], _Result], problem: str) -> _Result:
    """Return the result of a function. Raises its exception, or :class:`NoAnswer` with ``problem`` if it is late."""
    results: list[_Result] = []
    try:
        results += Work(lambda: [function()], seconds).values()
    except NoAnswer:
        raise NoAnswer(problem) from None
    return results[0]
