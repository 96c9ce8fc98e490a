# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A process on the controller that writes the changes of a cluster to a log, until Ansible ends.

A replay after the audit would not do: events have no times, and the API server forgets them after a few minutes.
"""

from __future__ import annotations

import importlib
import json
import math
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.audit.change_log import (
    FAILURE,
    LIST,
    WATCH,
    Key,
    LogEntry,
    key_of,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.api import (
    KINDS,
    Forbidden,
    Get,
    HttpError,
    Listing,
    connected,
    list_kind,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.file import load_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.selection import select
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.snapshot import Snapshot

#: Seconds that one watch lasts, and at least between two lists.
_WATCH_SECONDS, _LIST_PAUSE = 60, 1.0
#: Any new version of such an object can hide a state between two lists. Others get new versions from heartbeats.
_VERSIONED = ("Service", "EndpointSlice")


def start_recorder(folder: str, snapshot: Snapshot, api: Mapping[str, Any], expressions: Mapping[str, str],
                   listings: Mapping[str, Listing]) -> str:
    """Start the process from a task, and return the path of its log in ``folder``. Raises ``OSError``."""
    handle, path = tempfile.mkstemp(prefix="nodenet-changes-", dir=folder)
    with os.fdopen(handle, "w", encoding="utf-8") as file:
        file.write(json.dumps([snapshot.sha256, time.monotonic(), list(listings)]) + "\n")
    job = {"log": path, "ansible": os.getppid(), "snapshot": snapshot.path, "api": api, "select": expressions,
           "kinds": {kind: [one.path, one.version, [_version(item) for item in one.items if kind in _VERSIONED]]
                     for kind, one in listings.items()}}
    roots = [str(Path(next(iter(importlib.import_module(f"ansible_collections.{name}").__path__))).parents[2])
             for name in ("metal.nodenet", "kubernetes.core")]
    # Credentials must not be on the command line.
    process = subprocess.Popen([sys.executable, "-P", "-m", __name__], stdin=subprocess.PIPE, start_new_session=True,
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                               env={**os.environ, "PYTHONPATH": os.pathsep.join([*roots, *filter(None, sys.path)])})
    if process.stdin:
        with process.stdin:
            process.stdin.write(json.dumps(job).encode())
    return path


def _version(item: Mapping[str, Any]) -> str:
    return " ".join([*key_of(item), item["metadata"].get("resourceVersion", "")])


class _KindRecorder:
    """Records the changes of one kind: by a watch, and by lists while that fails."""

    def __init__(self, job: Mapping[str, Any], kind: str, items: Sequence[Any], log: int) -> None:
        self._job, self._kind, self._log = job, kind, log
        self._path, self._version, versions = job["kinds"][kind]
        self._versions = set(versions)
        self._objects = {key_of(item): item for item in items if item["kind"] == kind}

    def run(self, server: str, get: Get) -> None:
        may_watch = True
        while True:
            started = time.monotonic()
            try:
                if may_watch:
                    self._watch(get)
                    time.sleep(max(0, started + _LIST_PAUSE - time.monotonic()))
                    continue
            except (HttpError, ValueError, LookupError, TypeError) as error:
                may_watch = not (isinstance(error, HttpError) and error.status == 403)
                # Until the list has arrived, nothing is known about any moment.
                self.write(-math.inf, LIST)
            started = time.monotonic()
            try:
                self._list(server, get)
                self.write(started, LIST)
            except (Forbidden, ValueError, LookupError, TypeError) as error:
                self.write(time.monotonic(), FAILURE, (), str(error))
            # Lists of a large cluster must not keep the API server busy.
            time.sleep(max(_LIST_PAUSE, 3 * (time.monotonic() - started)))

    def write(self, at: float, how: str, key: Key = (), value: Any = None) -> None:
        os.write(self._log, json.dumps(LogEntry(at, self._kind, how, key, value)).encode() + b"\n")

    def _watch(self, get: Get) -> None:
        parts = get(self._path, {"watch": True, "resource_version": self._version, "timeout_seconds": _WATCH_SECONDS,
                                 "field_selector": KINDS[self._kind].field_selector or None})
        rest = next(parts)
        self.write(time.monotonic(), WATCH)
        for part in parts:
            *lines, rest = (rest + part).split(b"\n")
            for event in map(json.loads, lines):
                if event["type"] not in ("ADDED", "MODIFIED", "DELETED"):
                    raise ValueError("the watch has ended")
                item = event["object"]
                self._version = item["metadata"]["resourceVersion"]
                self._change(WATCH, key_of(item), None if event["type"] == "DELETED" else item)
        if rest:
            raise ValueError("the last event is incomplete")

    def _list(self, server: str, get: Get) -> None:
        items, _path, self._version = list_kind(server, get, self._kind, self._job["api"]["page_size"])
        found = {key_of(item): item for item in items}
        for key in {**self._objects, **found}:
            self._change(LIST, key, found.get(key))

    def _change(self, how: str, key: Key, item: Any) -> None:
        reduced = next(iter(reduce_objects(select([item] if item else [], self._job["select"]))), None)
        is_new = reduced is not None and self._kind in _VERSIONED and _version(item) not in self._versions
        if is_new:
            self._versions.add(_version(item))
        if reduced != self._objects.get(key) or (is_new and how == LIST):
            self._objects[key] = reduced
            self.write(time.monotonic(), how, key, reduced)


def _is_needed(job: Mapping[str, Any]) -> bool:
    try:
        os.kill(job["ansible"], 0)
    except OSError:
        return False
    return os.path.exists(job["log"])


def _main() -> None:
    job = json.load(sys.stdin)
    log, items = os.open(job["log"], os.O_WRONLY | os.O_APPEND), load_items(job["snapshot"])
    recorders = [_KindRecorder(job, kind, items, log) for kind in job["kinds"]]
    connection = {name: value for name, value in job["api"].items() if name not in ("kinds", "page_size", "timeout")}
    try:
        with connected(connection, job["api"]["timeout"]) as client:
            for one in recorders:
                threading.Thread(target=one.run, args=client, daemon=True).start()
            while _is_needed(job):
                time.sleep(0.2)
    except ClusterFileError as error:
        for one in recorders:
            one.write(math.inf, FAILURE, (), str(error))


if __name__ == "__main__":
    _main()
