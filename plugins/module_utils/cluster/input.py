# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the cluster file of a module on the node, and keeps a copy of it for the next run.

The action plugin sends a cluster file only if the node has no file with its SHA-256. The copy is
``<state_dir>/cache/<sha256>.json.gz``. It is written in check mode too.
"""

from __future__ import annotations

import hashlib
import os
import re
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from glob import glob
from typing import Any

from ..messages import short_repr
from ..reconcile.states import ModuleOptions
from ..runtime_files import UNSTORED, runtime_path
from ..state_dir import APPLIED, CACHE, CACHE_SUFFIX, GUARD, PENDING, PREVIOUS, StateDir
from ..stored.format import StateError
from .calico_locks import in_one_group
from .corrections import correction_items, corrections_in
from .fields import flatten_lists
from .file import ClusterFileError, parse_items, read_file
from .mistakes import find_mistakes, mistyped_kinds
from .reduce import with_proxy_config

#: The number of copies to keep besides those that are in use.
_KEPT_COPIES = 2
#: Folders of the state directory whose files name the copies that are in use.
_USERS = (APPLIED, PENDING, PREVIOUS, GUARD)
#: An older temporary file belongs to a run that was killed.
_STALE_SECONDS = 3600

_sha256 = re.compile(r"[0-9a-f]{64}").fullmatch


def with_one_file(params: dict[str, Any]) -> dict[str, Any]:
    """Return a module's parameters with a path as ``cluster`` instead of a list. Raises ``ClusterFileError``.

    The controller combines several files to one. So only the user of ``remote_src`` can give others.
    """
    paths = params.get("cluster")
    if paths is None:
        return params
    if not paths:
        return {**params, "cluster": None}
    if os.path.isfile(",".join(paths)):
        # Ansible splits a text at commas, which can also be part of one path.
        paths = [",".join(paths)]
    if len(paths) > 1 or os.path.isdir(paths[0]):
        if params.get("state") in ("absent", "gathered") and params.get("exclusive") is not False:
            # These states read no objects, so the controller has sent none.
            return {**params, "cluster": None}
        raise ClusterFileError("cluster: with remote_src, this must be one file. Combine several JSON files with cat, "
                               "or let the controller read them")
    return {**params, "cluster": paths[0]}


@dataclass(frozen=True)
class ClusterFile:
    """The cluster file that a run reads."""

    path: str
    #: The expected SHA-256. None if the user put the file on the node.
    sha256: str | None = None
    #: The state directory for the copy. None if no copy is kept.
    state_dir: str | None = None

    @classmethod
    def of(cls, options: ModuleOptions) -> ClusterFile | None:
        """Return the cluster file that a module's options name; None if the run reads none."""
        if options.cluster is None or not options.has_desired_state:
            return None
        keeps_copy = options.cluster_sha256 and options.state == "present" and not options.saves
        return cls(options.cluster, options.cluster_sha256 or None, options.state_dir if keeps_copy else None)


def node_name_of(given: str | None) -> str:
    """Return the node's name in the cluster: the given one, or the host name in lower case as Kubernetes uses it."""
    return given or os.uname().nodename.strip().lower()


def read_input(source: ClusterFile, warnings: list[str]) -> list[Any]:
    """Return the Kubernetes objects in a cluster file on this node, and keep a copy of the file.

    If the copy cannot be written, a warning is added. Raises ``ClusterFileError``, and ``StateError`` for an invalid
    state directory.
    """
    data = read_file(source.path)
    if source.sha256 is not None:
        _check_hash(source.path, data, source.sha256)
        if source.state_dir is not None:
            _keep_copy(StateDir(source.state_dir), source.path, source.sha256, data, warnings)
    items = _items_in(source, data, warnings)
    if source.sha256 is None:
        items = with_proxy_config(items)
    # The controller has checked a file that it has sent, and an earlier run has checked a copy in the cache.
    if source.sha256 is None and not _sha256(os.path.basename(source.path).removesuffix(CACHE_SUFFIX)):
        warnings += _mistakes_in("cluster", items)
        # A snapshot has its corrections already.
        items = items if corrections_in(items) else [*items, *correction_items(items)]
    return in_one_group(items, warnings) if source.sha256 is None else items


def _items_in(source: ClusterFile, data: bytes, warnings: list[str]) -> list[Any]:
    folder, name = os.path.split(source.path)
    if source.sha256 is None and os.path.basename(folder) == CACHE and _sha256(name.removesuffix(CACHE_SUFFIX)):
        # An earlier run has checked the keys. Only the copy of a user's file can have more than JSON.
        with suppress(ClusterFileError):
            return parse_items(source.path, data, trusted=True)
    return parse_items(source.path, data, trusted=source.sha256 is not None, warnings=warnings)


def cluster_objects(options: ModuleOptions, objects: Sequence[Any] | None, warnings: list[str]) -> Sequence[Any] | None:
    """Return ``objects`` if the caller has read them, otherwise those in the cluster file; None without a file."""
    source = ClusterFile.of(options)
    return read_input(source, warnings) if objects is None and source else objects


def with_inline_services(objects: Sequence[Any], services: Sequence[Any] | None,
                         endpoint_slices: Sequence[Any] | None) -> Sequence[Any]:
    """Return the objects of a cluster file, in which each list that is given replaces the objects of its kind."""
    for kind, inline in (("Service", services), ("EndpointSlice", endpoint_slices)):
        if inline is not None:
            others = [item for item in objects if not isinstance(item, dict) or item.get("kind") != kind]
            objects = [*others, *({**item, "kind": kind} for item in inline)]
    return objects


def objects_by_kind(objects: Sequence[Any], kinds: Sequence[str]) -> dict[str, list[Any]]:
    """Return the objects of these kinds by kind.

    Items that are not Kubernetes objects are added to the first kind: the code that reads it reports them.
    """
    by_kind: dict[str, list[Any]] = {kind: [] for kind in kinds}
    for item in objects:
        kind = item.get("kind") if isinstance(item, dict) else None
        if not isinstance(kind, str):
            by_kind[kinds[0]].append(item)
        elif kind in by_kind:
            by_kind[kind].append(item)
    return by_kind


def _check_hash(path: str, data: bytes, sha256: str) -> None:
    if not _sha256(sha256):
        raise ClusterFileError(
            f"cluster_sha256: {short_repr(sha256)} is not a SHA-256 in lower-case hexadecimal digits"
        )
    actual = hashlib.sha256(data).hexdigest()
    if actual != sha256:
        raise ClusterFileError(f"cluster: {path} has changed since it was sent: its SHA-256 is {actual}, not {sha256}")


def _keep_copy(state: StateDir, path: str, sha256: str, data: bytes, warnings: list[str]) -> None:
    if os.path.abspath(path) == state.file(CACHE, sha256 + CACHE_SUFFIX):
        return
    try:
        state.write(data, CACHE, sha256 + CACHE_SUFFIX)
        remove_old_copies(state, sha256)
    except (OSError, StateError) as error:
        warnings.append(f"the node cannot keep a copy of the cluster file, so the next run sends it again: {error}")


def remove_old_copies(state: StateDir, sha256: str) -> None:
    """Remove copies of cluster files, except this one, the newest ones and those that are in use.

    Raises ``OSError``, before it removes a copy, if it cannot read which copies are in use.
    """
    copies = []
    for entry in os.scandir(state.file(CACHE)):
        age = time.time() - entry.stat().st_mtime
        if entry.name.endswith(CACHE_SUFFIX) and _sha256(entry.name[:-len(CACHE_SUFFIX)]):
            copies.append((age, entry.name[:-len(CACHE_SUFFIX)]))
        elif entry.name.startswith(".") and age > _STALE_SECONDS:
            _remove(entry.path)
    unused = {copy for _age, copy in sorted(copies)[_KEPT_COPIES:]} - {sha256}
    for path in _files_with_hashes(state):
        unused -= _named_in(path, unused)
    for copy in unused:
        _remove(state.file(CACHE, copy + CACHE_SUFFIX))


def _files_with_hashes(state: StateDir) -> Iterator[str]:
    yield from glob(runtime_path(UNSTORED.format("*")))
    for top in _USERS:
        for folder, _folders, files in os.walk(state.file(top), onerror=_raise_unless_missing):
            for name in files:
                yield os.path.join(folder, name)


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error


def _named_in(path: str, hashes: set[str]) -> set[str]:
    """Return the hashes that are anywhere in a file. Keeping a copy too many does no harm."""
    try:
        with open(path, "rb") as file:
            content = file.read()
    except FileNotFoundError:  # another run has replaced it
        return set()
    return {value for value in hashes if value.encode() in content}


def _remove(path: str) -> None:
    with suppress(FileNotFoundError):  # another run has removed it
        os.unlink(path)


def inline_mistakes(option: str, values: Iterable[object], node_name: str = "") -> list[str]:
    """Return warnings about the objects and Lists in an option. Other values are skipped."""
    items = [item for _place, item in flatten_lists(option, [value for value in values if isinstance(value, dict)])]
    return _mistakes_in(option, items, node_name) if items else []


def _mistakes_in(option: str, items: Sequence[Any], node_name: str = "") -> list[str]:
    return [*mistyped_kinds(option, items), *find_mistakes(items, node_name)]
