# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The state directory: small files that a node keeps between runs.

Each file is replaced atomically. A damaged file is an error, and never repaired by guessing.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import tempfile
from typing import Any

from .stored.format import Format, StateError
from .stored.formats import (
    ACCEPTED_NAMES,
    CACHED_RESULT,
    CLUSTER_STAMPS,
    FOLLOW_OPTIONS,
    FOLLOWED_OBJECTS,
    GUARD_RECORD,
    JUMP_PLACES,
    LAST_APPLIED,
    LATER_CHANGES,
    LEFT_RULES,
    OLD_SETTINGS,
    OWN_TRIALS,
    ROLLBACK_SNAPSHOT,
    RUN_HISTORY,
    RUN_NOTES,
    RUN_RECORDS,
    RUN_WRITES,
)

DEFAULT_PATH = "/var/lib/nodenet"

#: Cluster files and cached results.
CACHE = "cache"
#: Cluster files in the cache are called ``<sha256>.json.gz``.
CACHE_SUFFIX = ".json.gz"
#: The node agent.
AGENT = "agent"
#: The last-applied configuration of each module.
APPLIED = "applied"
#: The same of runs that are not confirmed yet.
PENDING = "pending"
#: The armed guard and its snapshot.
GUARD = "guard"
#: The snapshots of the runs that can be undone.
PREVIOUS = "previous"
#: The options of the program that follows the cluster, its credentials, and the objects that it has followed.
FOLLOW = "follow"
#: Exists if the node wants the sysctl route_localnet after a boot. Its text is only for readers.
LOCALNET = "route-localnet"
#: Exists while an operator has opened the ingress filter.
OPENED_FILTER = "opened-filter"
LOCK = "lock"
LOG = "guard.log"

#: The format of the JSON files in each folder, and of those that have their own.
_FORMATS = {APPLIED: LAST_APPLIED, PENDING: LAST_APPLIED, GUARD: GUARD_RECORD, PREVIOUS: ROLLBACK_SNAPSHOT,
            FOLLOW: FOLLOW_OPTIONS, CACHE: CACHED_RESULT}
_FORMATS_BY_NAME = {"snapshot.json": ROLLBACK_SNAPSHOT, "followed.json": FOLLOWED_OBJECTS, "history.json": RUN_HISTORY,
                    "places.json": JUMP_PLACES, "runs.json": RUN_RECORDS, "written.json": GUARD_RECORD,
                    "later.json": LATER_CHANGES, "versions.json": CLUSTER_STAMPS, "system.json": OLD_SETTINGS,
                    "writes.json": RUN_WRITES, "trials.json": OWN_TRIALS, "left.json": LEFT_RULES,
                    "notes.json": RUN_NOTES, "accepted.json": ACCEPTED_NAMES}
#: Prefix of temporary files.
_TEMPORARY = ".new-"


class WriteError(StateError):
    """A file cannot be written, moved or removed, as on a disk that is full or read-only. It is as it was."""


class StateDir:
    """The files of a state directory. Methods take the parts of a path: ``("guard", "armed.json")``.

    ``remote``: the directory is on another machine, and only paths are needed. Raises ``StateError``.
    """

    def __init__(self, path: str, remote: bool = False) -> None:
        if not os.path.isabs(path) or os.path.normpath(path) == "/":
            raise StateError(f"state_dir: {path!r} is not the absolute path of a directory")
        self.path = os.path.normpath(path)
        if not remote:
            _check_permissions(self.path)

    def file(self, *parts: str) -> str:
        """Return the absolute path of a file."""
        return os.path.join(self.path, *parts)

    def exists(self, *parts: str) -> bool:
        """Return whether a file exists; without parts, whether the directory exists."""
        return os.path.lexists(self.file(*parts))

    def is_empty(self) -> bool:
        """Return whether the directory has no files, or does not exist."""
        return not self.names("")

    def create(self, *parts: str) -> None:
        """Create the directory or a folder in it. Only root can read it."""
        try:
            # makedirs gives the mode only to the last directory of a path.
            os.makedirs(self.path, mode=0o700, exist_ok=True)
            os.makedirs(self.file(*parts), mode=0o700, exist_ok=True)
        except OSError as error:
            raise WriteError(f"state_dir: {self.file(*parts)} cannot be created: {error.strerror}") from None

    def names(self, folder: str) -> list[str]:
        """Return the sorted names of the files in a folder, without temporary files; none if the folder is missing."""
        try:
            return sorted(name for name in os.listdir(self.file(folder)) if not name.startswith("."))
        except (FileNotFoundError, NotADirectoryError):
            return []
        except OSError as error:
            raise StateError(f"state_dir: {self.file(folder)} cannot be read: {error.strerror}") from None

    def unfinished(self, folder: str) -> list[str]:
        """Return the names of the temporary files in a folder; none if it cannot be read."""
        try:
            return [name for name in os.listdir(self.file(folder)) if name.startswith(_TEMPORARY)]
        except OSError:
            return []

    def remove_unfinished(self, folder: str) -> None:
        """Remove temporary files of killed processes. No other process may write to the folder meanwhile."""
        for name in self.unfinished(folder):
            self.remove(folder, name)

    def read_json(self, *parts: str) -> dict[str, Any] | None:
        """Return a JSON file in the current format; None if it does not exist. Raises ``StateError``."""
        path = self.file(*parts)
        text = read_text(path)
        if text is None:
            return None
        try:
            value = json.loads(text)
        except ValueError as error:
            raise StateError(f"{path} is damaged: {error}. "
                             "Read docs/troubleshooting.md#events before you remove it") from None
        return _format_of(*parts).read(value, path)

    def write_json(self, value: dict[str, Any], *parts: str) -> None:
        """Write a JSON file with the version of its format, atomically and durably."""
        self.check_version(*parts)
        content = _format_of(*parts).stamp(value)
        self.write(json.dumps(content, sort_keys=True, separators=(",", ":")).encode() + b"\n", *parts)

    def check_version(self, *parts: str) -> None:
        """Raise ``NewerFormatError`` if a newer release wrote a JSON file. Other faults are left to its reader."""
        _format_of(*parts).check_replaceable(self.file(*parts))

    def check_versions(self) -> None:
        """Raise ``NewerFormatError`` if a newer release wrote any file that the node agent needs."""
        for folder in (APPLIED, PENDING, GUARD, PREVIOUS, FOLLOW):
            for name in self.names(folder):
                if name.endswith(".json"):
                    self.check_version(folder, name)

    def write(self, data: bytes, *parts: str) -> None:
        """Write a file, atomically and durably."""
        self.create(*parts[:-1])
        write_atomically(self.file(*parts), data)

    def move(self, source: tuple[str, ...], target: tuple[str, ...]) -> None:
        """Rename a file, atomically and durably."""
        self.create(*target[:-1])
        try:
            os.replace(self.file(*source), self.file(*target))
        except OSError as error:
            raise WriteError(f"{self.file(*source)} cannot be moved to {self.file(*target)}: "
                             f"{error.strerror}") from None
        for folder in sorted({source[:-1], target[:-1]}):
            _sync(self.file(*folder))

    def link(self, source: tuple[str, ...], target: tuple[str, ...], is_symbolic: bool = False) -> None:
        """Give a file a second name, durably. That needs no space for data."""
        self.create(*target[:-1])
        try:
            if is_symbolic:
                os.symlink(os.path.relpath(self.file(*source), self.file(*target[:-1])), self.file(*target))
            else:
                os.link(self.file(*source), self.file(*target))
        except OSError as error:
            raise WriteError(f"{self.file(*target)} cannot be created: {error.strerror}") from None
        _sync(self.file(*target[:-1]))

    def remove(self, *parts: str) -> bool:
        """Remove a file. Return whether it existed."""
        try:
            os.unlink(self.file(*parts))
        except (FileNotFoundError, NotADirectoryError):
            return False
        except OSError as error:
            raise WriteError(f"{self.file(*parts)} cannot be removed: {error.strerror}") from None
        _sync(self.file(*parts[:-1]))
        return True


def read_text(path: str) -> str | None:
    """Return the content of a file; None if it does not exist. Raises ``StateError``."""
    try:
        with open(path, encoding="utf-8", errors="surrogateescape") as file:
            return file.read()
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise StateError(f"{path} cannot be read: {error.strerror}") from None


def write_atomically(path: str, data: bytes, mode: int = 0o600) -> None:
    """Write a file that has either the old or the new content, also after a power failure. Raises ``StateError``."""
    folder = os.path.dirname(path)
    temporary = ""
    try:
        handle, temporary = tempfile.mkstemp(prefix=_TEMPORARY, dir=folder)
        with os.fdopen(handle, "wb") as file:
            os.fchmod(file.fileno(), mode)
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        os.replace(temporary, path)
        _sync(folder)
    except OSError as error:
        if temporary:
            with contextlib.suppress(OSError):
                os.unlink(temporary)
        raise WriteError(f"{path} cannot be written: {error.strerror}") from None


def try_to_lock(handle: int) -> bool:
    """Lock an open file exclusively. Return False if another process holds it. Raises ``OSError``."""
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _format_of(folder: str, name: str) -> Format:
    return _FORMATS_BY_NAME.get(name) or _FORMATS[folder]


def _check_permissions(path: str) -> None:
    """Refuse a directory that other users can write to: its files decide what root does on this node."""
    try:
        status = os.stat(path)
    except OSError:
        return
    if status.st_uid not in (0, os.geteuid()) or status.st_mode & 0o022:
        raise StateError(f"state_dir: {path} belongs to user {status.st_uid} and has mode "
                         f"{status.st_mode & 0o7777:04o}. It must belong to root, and only root may write to it")


def _sync(folder: str) -> None:
    """Write the names of a folder's files to the disk."""
    with contextlib.suppress(OSError):
        handle = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(handle)
        finally:
            os.close(handle)
