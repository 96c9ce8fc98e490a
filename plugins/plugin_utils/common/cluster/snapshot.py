# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The directory with snapshots of a cluster on the controller."""

from __future__ import annotations

import hashlib
import os
from contextlib import suppress
from typing import NamedTuple

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.pods.cluster_pods import ClusterPods
from ..files import file_errors, make_report_folder, sha256_in_name, sha256_of, write_private
from .export_versions import save_versions, versions_path
from .saved_pods import index_path, save_cluster_pods

#: Number of snapshots that are kept.
_KEPT = 5


class Snapshot(NamedTuple):
    """A snapshot in the directory."""

    path: str
    sha256: str
    #: Whether the file did not exist before.
    is_new: bool


class SnapshotFolder:
    """A directory that only the current user and root can write to. It is created if it does not exist."""

    def __init__(self, path: str) -> None:
        self.path = os.path.abspath(path)
        try:
            # The playbooks keep snapshots below the reports, and may write them first.
            make_report_folder(os.path.dirname(self.path))
            make_report_folder(self.path)
            status = os.stat(self.path)
        except OSError as error:
            raise ClusterFileError(f"dest: {self.path} cannot be used: {error.strerror}") from None
        if status.st_mode & 0o022 or status.st_uid not in (0, os.geteuid()):
            raise ClusterFileError(f"dest: other users can write to {self.path} (mode {status.st_mode & 0o7777:04o}, "
                                   f"owner {status.st_uid}). Change its mode and owner, or use a new directory")

    def write(self, data: bytes, pods: ClusterPods) -> Snapshot:
        """Write a snapshot, unless the same one exists, and remove old ones."""
        sha256 = hashlib.sha256(data).hexdigest()
        path = os.path.join(self.path, f"cluster-{sha256}.json.gz")
        with file_errors("dest"):
            is_new = not os.path.exists(path) or sha256_of(path) != sha256
            if is_new:
                write_private(path, data)
            else:
                os.utime(path)
            save_versions(path, sha256)
            save_cluster_pods(path, pods)
            self._remove_old(path)
        return Snapshot(path, sha256, is_new)

    def _remove_old(self, current: str) -> None:
        snapshots = [(entry.stat().st_mtime_ns, entry.path) for entry in os.scandir(self.path)
                     if sha256_in_name(entry.name)]
        for _modified, path in sorted(snapshots, reverse=True)[_KEPT:]:
            if path != current:
                with suppress(FileNotFoundError):
                    os.unlink(path)
                    index_path(path).unlink(missing_ok=True)
                    versions_path(path).unlink()


class Guards:
    """The checks that keep a suspicious input from being written to nodes. For an audit, they only collect notes."""

    def __init__(self, audit: bool) -> None:
        self._audit = audit
        self.notes: list[str] = []

    def refuse(self, problem: str, advice: str) -> None:
        """Raise ``ClusterFileError``, or add a note."""
        if not self._audit:
            raise ClusterFileError(f"{problem}. {advice}")
        self.notes.append(f"{problem}. A write would refuse this input")
