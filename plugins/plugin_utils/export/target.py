# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares an export with the file that it replaces, and writes it."""

from __future__ import annotations

import json
import os
import stat
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any

from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.cluster.heartbeats import HEARTBEATS, heartbeats_of
from ...module_utils.cluster.kept_fields import MARKER_KIND
from ...module_utils.cluster.kinds import without_markers
from ...module_utils.cluster.lenient import mapping_in
from ...module_utils.messages import first_names, one_line
from ...module_utils.stored.formats import CLUSTER_EXPORT
from ..common.cluster.file import load_items
from ..common.cluster.sources import check_objects
from ..common.files import file_errors, write_private
from ..common.runtime.vault import decrypted_path, encrypted_like
from .fields import VERSION_FIELDS
from .objects import empty_kinds, exported_objects, kinds_in, lists_no_pods
from .recognition import is_export
from .source import ExportSource

VARIABLE = "nodenet_export_file"


def export_text(source: ExportSource) -> str:
    """Return the content of an export. Raises ``ClusterFileError``."""
    objects = exported_objects(source.items)
    if not objects:
        raise ClusterFileError(f"{source.name} has no object that the collection reads. Nothing was written")
    for item in objects:
        if item["kind"] == "Node":
            item["metadata"].pop("resourceVersion", None)
    document = CLUSTER_EXPORT.stamp({
        "apiVersion": "v1", "kind": "List", HEARTBEATS: heartbeats_of(source.items),
        "items": [*objects, *empty_kinds(source.kinds - kinds_in(objects), source.has_no_pods)]})
    try:
        return json.dumps(document, indent=2, sort_keys=True, allow_nan=False) + "\n"
    except (TypeError, ValueError, RecursionError) as error:
        raise ClusterFileError(f"{source.name} contains a value that JSON does not support: "
                               f"{one_line(error)}") from None


class ExportTarget:
    """The file of an export. All members raise ``ClusterFileError``."""

    def __init__(self, path: str) -> None:
        """Refuse a file that must not be replaced. One of a newer release raises ``NewerFormatError``."""
        self.path = os.path.realpath(os.path.expanduser(path))
        self._exists = os.path.exists(self.path)
        if self._exists and not os.path.isfile(self.path):
            raise ClusterFileError(f"{VARIABLE}: {self.path} is not a regular file")
        if not os.path.isdir(os.path.dirname(self.path)):
            raise ClusterFileError(f"{VARIABLE}: the directory of {self.path} does not exist")
        self._plain = decrypted_path(self.path)
        CLUSTER_EXPORT.check_replaceable(self._plain)
        self.is_encrypted = self._plain != self.path

    @cached_property
    def _items(self) -> list[dict[str, Any]]:
        """The objects in the file. A damaged one, such as one with a conflict of git, has none."""
        try:
            items = load_items(self.path, [])
            check_objects(self.path, items)
        except ClusterFileError:
            return []
        return items

    def check_is_export(self, source: ExportSource) -> None:
        """Refuse a file with other content, unless it is a source, which the user reduces in place."""
        if self._exists and self.path not in map(os.path.realpath, source.paths) and not is_export(self._plain):
            raise ClusterFileError(f"{VARIABLE}: {self.path} is neither an export nor a cluster's objects as kubectl "
                                   "prints them, so it was not changed. Name another file, or delete this one first")

    def check_complete(self, source: ExportSource) -> None:
        """Refuse a source that lacks a kind of the file, unless the cluster is known not to have it."""
        kept = kinds_in(self._objects)
        if source.unserved is not None:
            kept = (kept | kinds_in(item for item in self._items if item["kind"] == MARKER_KIND)) - source.unserved
        if lost := sorted(kept - source.kinds):
            raise ClusterFileError(f"{self.path} has kinds that were not read from {source.name}: {first_names(lost)}. "
                                   "The file was not changed. If you no longer need these kinds, delete it first")

    @cached_property
    def _objects(self) -> list[dict[str, Any]]:
        with suppress(ClusterFileError):
            return exported_objects(without_markers(self._items))
        return []

    def differs_from(self, text: str) -> bool:
        """Return whether the file has other content than an export, apart from versions and heartbeats."""
        try:
            return _meaning(Path(self._plain).read_text(encoding="utf-8")) != _meaning(text)
        except (OSError, ValueError, TypeError, LookupError, RecursionError):
            return True

    def diff(self, text: str) -> dict[str, str]:
        """Return Ansible's diff. The file can have secrets, so only its reduced form is shown."""
        if self.is_encrypted:
            return {"prepared": f"{self.path} is encrypted, so its changes are not shown"}
        before, items = "", self._items
        with suppress(ClusterFileError):
            before = export_text(ExportSource(self.path, items, kinds_in(items), lists_no_pods(items)))
        if before == text:
            return {"prepared": f"{self.path} keeps all that the collection reads, and loses the rest"}
        return {"before": before, "after": text, "before_header": self.path, "after_header": self.path}

    def write(self, text: str) -> None:
        """Replace the file atomically. It keeps its mode and its encryption."""
        with file_errors(VARIABLE):
            mode = stat.S_IMODE(os.stat(self.path).st_mode) if self._exists else None
            write_private(self.path, encrypted_like(self.path, text.encode()) if self.is_encrypted else text.encode())
            if mode is not None:
                os.chmod(self.path, mode)


def _meaning(text: str) -> object:
    document = json.loads(text)
    del document[HEARTBEATS]
    for item in document["items"]:
        for name in VERSION_FIELDS:
            # An object that gains or loses its version changes what the check for older objects can tell.
            if isinstance(item, dict) and name in mapping_in(item, "metadata"):
                item["metadata"][name] = None
    return document
