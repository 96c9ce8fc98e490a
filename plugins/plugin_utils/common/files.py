# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Helpers for files on the controller."""

from __future__ import annotations

import hashlib
import os
import re
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import ansible.constants as C

from ...module_utils.cluster.file import ClusterFileError

#: The top directory of the collection.
COLLECTION = Path(__file__).resolve().parents[3]

#: The default name of the directory for reports.
REPORTS = ".nodenet"
_GITIGNORE = "# The reports of metal.nodenet have the addresses and rules of your cluster.\n*\n"

_snapshot_name = re.compile(r"cluster-([0-9a-f]{64})\.json\.gz").fullmatch


def sha256_of(path: str) -> str:
    """Return the SHA-256 of a file."""
    with open(path, "rb") as file:
        return hashlib.sha256(file.read()).hexdigest()


def sha256_in_name(path: str) -> str | None:
    """Return the SHA-256 in the file name of a snapshot, or None for other files."""
    match = _snapshot_name(os.path.basename(path))
    return match[1] if match else None


def make_report_folder(path: str | Path) -> None:
    """Create a private directory for reports, with a ``.gitignore`` that hides all of it. Raises ``OSError``.

    A directory that exists may have the user's own files, so it gets none, unless it has the name that only the
    collection uses. An existing ``.gitignore`` stays as it is.
    """
    folder = Path(path)
    is_own = folder.name == REPORTS or not folder.is_dir()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    if is_own and not os.path.lexists(folder / ".gitignore"):
        # A directory that is read-only gets no reports either, and their writer says so.
        with suppress(OSError):
            write_private(str(folder / ".gitignore"), _GITIGNORE.encode())


def remove_empty_report_folder(path: str, *own_files: str) -> None:
    """Remove a directory of :func:`make_report_folder` that has only these files."""
    with suppress(OSError):
        if {*os.listdir(path)} <= {".gitignore", *own_files}:
            for name in os.listdir(path):
                os.unlink(os.path.join(path, name))
            os.rmdir(path)


def write_private(path: str, data: bytes) -> None:
    """Write a file atomically, with access for the current user only."""
    # mkstemp does not follow links that other users could have created in the directory.
    handle, temporary = tempfile.mkstemp(prefix=".nodenet-", dir=os.path.dirname(path))
    try:
        with os.fdopen(handle, "wb") as file:
            file.write(data)
            # Ansible's directory of this run need not survive a crash.
            if not path.startswith(f"{C.DEFAULT_LOCAL_TMP}/"):
                file.flush()
                os.fsync(file.fileno())
        os.replace(temporary, path)
    except BaseException:
        os.unlink(temporary)
        raise


@contextmanager
def file_errors(option: str) -> Iterator[None]:
    """Convert an ``OSError`` to a ``ClusterFileError`` that names the option and the file."""
    try:
        yield
    except OSError as error:
        raise ClusterFileError(f"{option}: {error.filename or 'a file'}: {error.strerror or error}") from None
