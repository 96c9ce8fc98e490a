# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the processes of Ansible's tasks and its callback plugins share during a run.

All of it is in :func:`run_folder`: the fields of ``command_state.py``, :func:`once_per_run` for a value that
all hosts need, and the files of the journal and of the reviews.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import pickle
from collections.abc import Callable, Iterable
from typing import TypeVar

import ansible.constants as C

from ...module_utils.cluster.file import ClusterFileError
from .files import file_errors, write_private

_Value = TypeVar("_Value")


def run_folder() -> str:
    """Return Ansible's private directory for this run, which all forks share. It ends with the run."""
    return str(C.DEFAULT_LOCAL_TMP)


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
