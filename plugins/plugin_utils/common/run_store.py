# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the processes of Ansible's tasks and its callback plugins share during a run.

All of it is in :func:`run_folder`: :class:`HostNotes` for a fact about each host, :func:`once_per_run` for a value that
all hosts need, and the files of the journal and of the reviews.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import pickle
import shutil
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

import ansible.constants as C

from ...module_utils.cluster.file import ClusterFileError
from .files import file_errors, write_private

_Value = TypeVar("_Value")


def run_folder() -> str:
    """Return Ansible's private directory for this run, which all forks share. It ends with the run."""
    return str(C.DEFAULT_LOCAL_TMP)


class HostNotes:
    """A text for each of some hosts. Each instance needs a name of its own."""

    def __init__(self, name: str) -> None:
        self._name = name

    @property
    def _folder(self) -> Path:
        return Path(run_folder(), f"nodenet-{self._name}")

    def add(self, host: str, text: str = "") -> None:
        """Store the text of a host."""
        self._folder.mkdir(mode=0o700, exist_ok=True)
        write_private(str(self._path(host)), json.dumps({host: text}).encode())

    def discard(self, host: str) -> None:
        """Remove a host, if it is there."""
        self._path(host).unlink(missing_ok=True)

    def clear(self) -> None:
        """Remove all hosts."""
        shutil.rmtree(self._folder, ignore_errors=True)

    def get(self, host: str) -> str:
        """Return the text of a host; empty if it has none."""
        return _read(self._path(host)).get(host, "")

    def __contains__(self, host: str) -> bool:
        return self._path(host).exists()

    def all(self) -> dict[str, str]:
        """Return the texts by host."""
        return {host: text for path in self._folder.glob("*.json") for host, text in _read(path).items()}

    def _path(self, host: str) -> Path:
        return self._folder / f"{hashlib.sha256(host.encode(errors='replace')).hexdigest()}.json"


def _read(path: Path) -> dict[str, str]:
    try:
        return dict(json.loads(path.read_bytes()))
    except FileNotFoundError:
        return {}


def once_per_run(purpose: str, paths: Iterable[str], compute: Callable[[str], _Value], folder: str = "") -> _Value:
    """Return what is computed from files. The first caller computes it while the others wait.

    ``compute`` gets an unused path in ``folder``, by default in that of the run. It runs again if a file is replaced.
    Raises its ``ClusterFileError`` in all callers.
    """
    identity = "\0".join([purpose, *map(_identity, paths)])
    digest = hashlib.sha256(identity.encode(errors="surrogateescape")).hexdigest()
    name = os.path.join(folder or run_folder(), f"nodenet-{digest}")
    result: _Value | ClusterFileError
    with file_errors("cluster"), open(name + ".lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(name + ".result"):
            with open(name + ".result", "rb") as file:
                result = pickle.load(file)
        else:
            try:
                result = compute(name)
            except ClusterFileError as error:
                result = error
            write_private(name + ".result", pickle.dumps(result))
    if isinstance(result, ClusterFileError):
        raise result
    return result


def _identity(path: str) -> str:
    try:
        status = os.stat(path)
    except OSError as error:
        raise ClusterFileError(f"cluster: {path} cannot be read: {error}") from None
    return f"{os.path.realpath(path)}\0{status.st_mtime_ns}\0{status.st_size}\0{status.st_ino}"
