# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the changes of a cluster to a log, in the background process, until Ansible ends.

A replay after the audit would not do: events have no times, and the API server forgets them after a few minutes.
"""

from __future__ import annotations

import json
import logging
import math
import os
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ....module_utils.audit.changes import LogEntry, key_of
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.listing import RESOURCES, Listing
from ....module_utils.cluster.workloads import POD
from ...common.cluster.file import load_items
from ...common.cluster.reduce import reduce_objects
from ...common.cluster.selection import select
from ...common.cluster.snapshot import Snapshot
from ...common.cluster.time_limit import TimeLimit
from ...common.cluster.transport import connected
from ...common.cluster.workload_fields import WORKLOAD_RESOURCES
from ..background.client import BackgroundError, log_path
from ..workloads.api import read_workloads
from ..workloads.versions import versions_of
from .change_log import CONFIRMED, PATIENCE, UNANSWERED, recorder_of
from .history import History, version_of

#: Seconds after which the log is confirmed even if no reader asks. Otherwise a cache that lags could hide the changes
#: that a frozen kube-proxy lacks.
_UNASKED_SECONDS = 60
#: Seconds between two looks at the histories: while a confirmation is due, and otherwise.
_BUSY_PAUSE, _IDLE_PAUSE = 0.05, 0.4


def start_recorder(folder: str, snapshot: Snapshot, api: Mapping[str, Any], expressions: Mapping[str, str],
                   listings: Mapping[str, Listing]) -> str:
    """Start to record, and return the path of the log in ``folder``. Raises ``OSError`` and ``ClusterFileError``."""
    handle, path = tempfile.mkstemp(prefix="nodenet-changes-", dir=folder)
    with os.fdopen(handle, "w", encoding="utf-8") as file:
        file.write(json.dumps([snapshot.sha256, time.monotonic(), list(listings)]) + "\n")
    job = {"log": path, "snapshot": snapshot.path, "api": api, "select": expressions,
           "kinds": {kind: [listing.path, listing.version, [(key_of(item), version_of(item)) for item in listing.items]]
                     for kind, listing in listings.items()}}
    try:
        # JSON removes the types that Ansible gives to the values of options.
        recorder_of(path).create(ChangeRecorder, lambda: (json.loads(json.dumps(job)),))
    except BackgroundError as error:
        raise ClusterFileError(f"record_changes: {error}") from None
    return path


class ChangeRecorder:
    """Records in threads of its own. Tasks call its public methods."""

    def __init__(self, job: Mapping[str, Any]) -> None:
        self._job, self._file = job, os.open(job["log"], os.O_WRONLY | os.O_APPEND)
        self._requested, self._closed = threading.Event(), threading.Event()
        #: The API server gets the questions of many hosts one after the other.
        self._questions = threading.Lock()
        #: Why a thread has ended.
        self._defect = ""
        self._start_thread(self._record)

    def confirm(self) -> None:
        """Request a confirmation for the present time. It appears in the log."""
        self._requested.set()

    def workload_versions(self, node: str, kinds: Sequence[str]) -> tuple[dict[str, str], str]:
        """Return the current versions of the workloads for a node, and why they are unknown if they are."""
        api, resources = self._job["api"], {kind: WORKLOAD_RESOURCES[kind] for kind in kinds}
        if pods := resources.get(POD):
            selectors = filter(None, (pods.field_selector, f"spec.nodeName={node}"))
            resources[POD] = pods._replace(field_selector=",".join(selectors))
        problems: list[str] = []
        try:
            with self._questions:
                items = read_workloads(api, resources, problems, TimeLimit(api))
        except ClusterFileError as error:
            return {}, str(error)
        return versions_of(items), "; ".join(problems)

    def close(self) -> None:
        """Stop confirming. The watches end with the process."""
        self._closed.set()

    def _start_thread(self, work: Callable[..., None], *arguments: Any) -> None:
        def run() -> None:
            try:
                work(*arguments)
            except Exception as error:  # Readers must not wait for a thread that has ended.
                logging.exception("a thread of the recorder has ended")
                self._defect = f"the changes cannot be recorded: {type(error).__name__}: {error}"
                self._write_confirmation(-math.inf, self._defect)

        threading.Thread(target=run, daemon=True).start()

    def _record(self) -> None:
        job, histories = self._job, []
        items = load_items(job["snapshot"])
        try:
            # A history repeats failed requests itself, on a new connection.
            with connected(job["api"], caller_retries=True) as new_transport:
                for kind, (path, version, versions) in job["kinds"].items():
                    history = History(RESOURCES[kind], path, {tuple(key): text for key, text in versions},
                                      [item for item in items if item["kind"] == kind], self._keep, self._write)
                    self._start_thread(history.watch, new_transport(), version, job["api"]["page_size"])
                    self._start_thread(history.confirm, new_transport())
                    histories.append(history)
                self._answer_readers(histories)
        except ClusterFileError as error:
            self._write_confirmation(-math.inf, str(error))

    def _answer_readers(self, histories: Sequence[History]) -> None:
        """Pass the requests of all readers to the histories, and write up to when all of them are confirmed."""
        asked, due, written = time.monotonic(), -math.inf, None
        confirmed, unanswered_since = -math.inf, math.inf
        while not self._closed.is_set():
            if self._requested.is_set() or time.monotonic() > asked + _UNASKED_SECONDS:
                self._requested.clear()
                asked = due = time.monotonic()
                for history in histories:
                    history.ask()
            before, confirmed = confirmed, min(history.confirmed for history in histories)
            if confirmed > before or confirmed >= due:
                unanswered_since = math.inf
            else:
                unanswered_since = min(unanswered_since, time.monotonic())
            # Once one reader has waited in vain, those of the other hosts need not.
            overdue = UNANSWERED if time.monotonic() > unanswered_since + PATIENCE else ""
            problem = self._defect or next(filter(None, (history.problem for history in histories)), overdue)
            if (confirmed, problem) != written:
                self._write_confirmation(confirmed, problem)
                written = confirmed, problem
            self._requested.wait(_BUSY_PAUSE if confirmed < due else _IDLE_PAUSE)

    def _keep(self, item: Any) -> Any:
        return next(iter(reduce_objects(select([item], self._job["select"]))), None)

    def _write_confirmation(self, confirmed: float, problem: str) -> None:
        if problem:
            logging.warning("the changes of the cluster are unknown: %s", problem)
            problem += f" (log: {log_path(os.path.dirname(self._job['log']))})"
        self._write(LogEntry(confirmed, "", CONFIRMED, (), problem))

    def _write(self, entry: LogEntry) -> None:
        os.write(self._file, json.dumps(entry).encode() + b"\n")
