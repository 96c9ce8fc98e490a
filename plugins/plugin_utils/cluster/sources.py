# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads a cluster from one or several files, or from directories such as those of a support bundle."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NoReturn

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_list
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import (
    ClusterFileError,
    decompress,
    list_items,
    object_identity,
    read_file,
)
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.api import KINDS
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.file import (
    load_items,
    no_garbage_collection,
    parse_documents,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.selection import title

#: Other programs have kinds with the same names, such as the Nodes of Longhorn.
_API_GROUPS = {kind: {path.split("/")[2] if path.startswith("/apis/") else "" for path in found.paths}
               for kind, found in KINDS.items()}
_has_object_files_name = re.compile(r"[^.].*\.(?:json|jsonl|ndjson|ya?ml)(?:\.gz)?", re.IGNORECASE).fullmatch
_has_known_kind = re.compile(rb"\bkind[\"']?\s*:\s*[\"']?(?:%s)(?:List)?\b" % "|".join(KINDS).encode()).search


def find_on_controller(action: Any, option: str, paths: Any) -> list[str]:
    """Return the paths of the files and directories that an option of a task names. Raises ``ClusterFileError``.

    Like other modules, this searches relative paths in the directory ``files`` of the role or playbook first.
    """
    paths = check_type_list(paths)
    if len(paths) > 1:
        # Ansible splits a text at commas, which can also be part of one path.
        with suppress(AnsibleError):
            return [str(action._find_needle("files", ",".join(map(str, paths))))]
    found = []
    for path in paths:
        try:
            found.append(str(action._find_needle("files", str(path))))
        except AnsibleError as error:
            raise ClusterFileError(f"{option}: {path} was not found on the controller: {error}") from None
    return found


def load_cluster(paths: Sequence[str]) -> list[Any]:
    """Return the objects in files and directories. Raises ``ClusterFileError``.

    In directories, this reads the files that contain objects of a cluster, and ignores others and hidden ones. Several
    files can have the same object, but not in different states.
    """
    if len(paths) == 1 and not os.path.isdir(paths[0]):
        return load_items(paths[0])
    with no_garbage_collection():
        return list(_merge((path, item) for top in paths for path in find_files([top])
                           for item in (_load_from_directory(path) if os.path.isdir(top) else load_items(path))))


def find_files(paths: Iterable[str]) -> list[str]:
    """Return files as they are, and the files in directories that can have objects. Raises ``ClusterFileError``."""
    files: list[str] = []
    for path in paths:
        if not os.path.isdir(path):
            files.append(path)
            continue
        found = [os.path.join(folder, name) for folder, _folders, names in os.walk(path, onerror=_refuse)
                 for name in names if _has_object_files_name(name) and "/." not in folder[len(path):]]
        if not found:
            raise ClusterFileError(f"cluster: the directory {path} has no .json, .yaml or .yml files")
        files += sorted(found)
    return files


def _refuse(error: OSError) -> NoReturn:
    raise ClusterFileError(f"cluster: {error.filename} cannot be read: {error.strerror}")


def _load_from_directory(path: str) -> list[Any]:
    data = decompress(path, read_file(path))
    return list_items(path, parse_documents(path, data)) if _has_known_kind(data) else []


def _merge(found: Iterable[tuple[str, Any]]) -> Iterator[Any]:
    """Yield the objects of the kinds that the collection reads, each once."""
    seen: dict[object, tuple[str, list[Any]]] = {}
    for path, item in found:
        identity = object_identity(item)
        if identity is None:
            yield item  # The modules report it.
            continue
        group = identity[0].rpartition("/")[0]
        if identity[1] not in _API_GROUPS or (identity[0] and group not in _API_GROUPS[identity[1]]):
            continue
        content = reduce_items([item])
        first_path, first_content = seen.setdefault(identity, (path, content))
        if first_path == path:
            yield item
        elif first_content != content:
            raise ClusterFileError(f"cluster: {first_path} and {path} have different states of {title(item)}. Use "
                                   "files that were written at the same time")
