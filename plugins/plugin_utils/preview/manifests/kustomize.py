# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out where files that kustomize would render differ from manifests. It does not imitate kustomize."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from .documents import KUSTOMIZATIONS, read_documents
from .objects import ApiObject

_PATCH_FIELDS = ("patches", "patchesStrategicMerge", "patchesJson6902")
#: With only these fields, kustomize prints the objects as they are in their files.
_PLAIN_FIELDS = frozenset(("apiVersion", "kind", "metadata", "resources", "bases"))


def refuse_patches(files: Sequence[str]) -> None:
    """Raise ``ClusterFileError`` if a kustomization beside or above one of the files lists it as a patch."""
    by_path = {Path(os.path.abspath(file)): file for file in files}
    for directory in sorted({parent for path in by_path for parent in path.parents}):
        for kustomization in filter(os.path.isfile, (directory / name for name in KUSTOMIZATIONS)):
            for patch in _patches(_fields(str(kustomization))):
                if file := by_path.get(Path(os.path.normpath(directory / patch))):
                    raise ClusterFileError(f"{file} is no manifest, but a patch that {kustomization.name} lists. "
                                           f"{_advice(directory)}")


def kustomization_remarks(head: Sequence[str], base: Sequence[str] | None, has_changes: bool) -> Iterator[Remark]:
    """Yield a remark for each kustomization that changes, or that can alter the changed objects.

    ``head`` and ``base``: the files of the kustomizations; None without a base.
    """
    new, old = ({file: _fields(file) for file in files} for files in (head, base or ()))
    files = [file for file, fields in new.items() if has_changes and not _PLAIN_FIELDS.issuperset(fields)]
    if base is not None:
        files += _unmatched(new, old) or _unmatched(old, new)
    for file in dict.fromkeys(files):
        directory = os.path.dirname(file) or "."
        yield Remark(RemarkLevel.UNKNOWN, "is not evaluated",
                     f"The effect of {file} on the manifests is unknown. {_advice(directory)}",
                     ObjectKey("Kustomization", "", directory), file)


def _unmatched(side: dict[str, ApiObject], other_side: dict[str, ApiObject]) -> list[str]:
    """Return the files whose content is more frequent on their side."""
    own, other = list(side.values()), list(other_side.values())
    return [file for file, fields in side.items() if own.count(fields) > other.count(fields)]


def _advice(directory: str | Path) -> str:
    return f"Preview the output of: kustomize build {os.path.relpath(directory)}"


def _fields(file: str) -> ApiObject:
    try:
        return next((document for document in read_documents(file) if isinstance(document, dict)), {})
    except ClusterFileError as error:
        # It can have any effect.
        return {"unreadable": str(error)}


def _patches(fields: ApiObject) -> Iterator[str]:
    """Yield the paths of the patches. A patch that is written in place of its path names no file."""
    for name in _PATCH_FIELDS:
        entries: Any = fields.get(name)
        for entry in entries if isinstance(entries, list) else ():
            path = entry.get("path") if isinstance(entry, dict) else entry
            if isinstance(path, str):
                yield path
