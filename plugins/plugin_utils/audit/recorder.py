# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A process on the controller that writes the changes of a cluster to a log, until Ansible ends.

A replay after the audit would not do: events have no times, and the API server forgets them after a few minutes.
"""

from __future__ import annotations

import json
import math
import os
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from ...module_utils.audit.changes import LogEntry, key_of
from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.cluster.listing import RESOURCES, Listing
from ..background import start_process
from ..cluster.file import load_items
from ..cluster.reduce import reduce_objects
from ..cluster.selection import select
from ..cluster.snapshot import Snapshot
from ..cluster.transport import connected
from .change_log import CONFIRMED, PATIENCE, REQUESTS, UNANSWERED
from .history import History, version_of
from .questions import QUESTIONS, answer_questions

#: Seconds after which the log is confirmed even if no reader asks. Otherwise a cache that lags could hide the changes
#: that a frozen kube-proxy lacks.
_UNASKED_SECONDS = 60
#: Seconds between two looks at requests and histories: while a confirmation is due, and otherwise.
_BUSY_PAUSE, _IDLE_PAUSE = 0.05, 0.4


def start_recorder(folder: str, snapshot: Snapshot, api: Mapping[str, Any], expressions: Mapping[str, str],
                   listings: Mapping[str, Listing]) -> str:
    """Start the process from a task, and return the path of its log in ``folder``. Raises ``OSError``."""
    handle, path = tempfile.mkstemp(prefix="nodenet-changes-", dir=folder)
    with os.fdopen(handle, "w", encoding="utf-8") as file:
        file.write(json.dumps([snapshot.sha256, time.monotonic(), list(listings)]) + "\n")
    Path(path + REQUESTS).touch(0o600)
    Path(path + QUESTIONS).mkdir(0o700)
    job = {"log": path, "ansible": os.getppid(), "snapshot": snapshot.path, "api": api, "select": expressions,
           "kinds": {kind: [listing.path, listing.version, [(key_of(item), version_of(item)) for item in listing.items]]
                     for kind, listing in listings.items()}}
    start_process(__name__, json.dumps(job).encode())
    return path


def _is_needed(job: Mapping[str, Any]) -> bool:
    try:
        os.kill(job["ansible"], 0)
    except OSError:
        return False
    return os.path.exists(job["log"])


def _start_thread(history: History, work: Callable[..., None], *arguments: Any) -> None:
    def run() -> None:
        try:
            work(*arguments)
        except Exception as error:  # Readers must not wait for a thread that has ended.
            history.problem = f"the changes cannot be recorded: {type(error).__name__}: {error}"

    threading.Thread(target=run, daemon=True).start()


def _answer_readers(job: Mapping[str, Any], histories: Sequence[History], write: Callable[[LogEntry], None]) -> None:
    """Pass the requests of all readers to the histories, and write up to when all of them are confirmed."""
    requests, asked, due, written = 0, time.monotonic(), -math.inf, None
    confirmed, unanswered_since = -math.inf, math.inf
    with open(job["log"] + REQUESTS, "rb") as file:
        while _is_needed(job):
            size = os.fstat(file.fileno()).st_size
            if size > requests or time.monotonic() > asked + _UNASKED_SECONDS:
                asked = time.monotonic()
                requests, due = size, asked
                for history in histories:
                    history.ask()
            before, confirmed = confirmed, min(history.confirmed for history in histories)
            if confirmed > before or confirmed >= due:
                unanswered_since = math.inf
            else:
                unanswered_since = min(unanswered_since, time.monotonic())
            # Once one reader has waited in vain, those of the other hosts need not.
            overdue = UNANSWERED if time.monotonic() > unanswered_since + PATIENCE else ""
            entry = LogEntry(confirmed, "", CONFIRMED, (),
                             next(filter(None, (history.problem for history in histories)), overdue))
            if entry != written:
                write(entry)
                written = entry
            time.sleep(_BUSY_PAUSE if entry.time < due else _IDLE_PAUSE)


def _main() -> None:
    job = json.load(sys.stdin)
    log, items = os.open(job["log"], os.O_WRONLY | os.O_APPEND), load_items(job["snapshot"])

    def write(entry: LogEntry) -> None:
        os.write(log, json.dumps(entry).encode() + b"\n")

    def keep(item: Any) -> Any:
        return next(iter(reduce_objects(select([item], job["select"]))), None)

    histories = []
    try:
        # A history repeats failed requests itself, on a new connection.
        with connected(job["api"], caller_retries=True) as new_transport:
            for kind, (path, version, versions) in job["kinds"].items():
                history = History(RESOURCES[kind], path, {tuple(key): text for key, text in versions},
                                  [item for item in items if item["kind"] == kind], keep, write)
                _start_thread(history, history.watch, new_transport(), version, job["api"]["page_size"])
                _start_thread(history, history.confirm, new_transport())
                histories.append(history)
            threading.Thread(target=answer_questions, args=(job["log"], job["api"]), daemon=True).start()
            _answer_readers(job, histories, write)
    except ClusterFileError as error:
        write(LogEntry(-math.inf, "", CONFIRMED, (), str(error)))


if __name__ == "__main__":
    _main()
