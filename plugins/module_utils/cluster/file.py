# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads a cluster file in JSON, also with gzip. Used on the controller and on nodes.

It contains Lists, single objects, and the events of a watch, one after the other.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from typing import Any

from ..files.content import NO_MEMORY, InputError, read_bytes, to_utf8
from ..files.terminal import skipped_note
from ..messages import one_line, short_repr, without_keys
from ..netfilter.kernel import shared_reads
from ..stored.format import StateError
from ..stored.formats import CLUSTER_EXPORT, CLUSTER_SNAPSHOT
from .fields import typed_items
from .heartbeats import restore_heartbeats
from .kinds import EXPORT_COMMAND, markers_of_empty_list
from .transcript import only_documents

EXPORT_ADVICE = f"Export it again: {EXPORT_COMMAND}"
#: The table that ``kubectl get`` prints by default.
_is_table = re.compile(rb"\s*(?:NAMESPACE +)?NAME +[A-Z]").match
_is_blank = re.compile(rb"\s*\Z").match
_space = re.compile(r"\s*").match


class ClusterFileError(ValueError):
    """A cluster file that is damaged, incomplete or not a List of Kubernetes objects. The message has no keys."""

    def __init__(self, message: str) -> None:
        super().__init__(without_keys(message))


def parse_items(path: str, data: bytes, trusted: bool = False, warnings: list[str] | None = None) -> list[Any]:
    """Return the Kubernetes objects in the content of a cluster file. ``trusted``: see :func:`parse_json`.

    Raises :class:`ClusterFileError` with the path.
    """
    if trusted:
        return list(shared_reads.parsed(data, lambda: list_items(path, parse_json(path, decompress(path, data), True))))
    return list_items(path, parse_json(path, decompress(path, data, warnings)))


def read_file(path: str) -> bytes:
    """Return the content of a cluster file as it is. Raises :class:`ClusterFileError`."""
    try:
        return read_bytes(path)
    except InputError as error:
        raise ClusterFileError(f"cluster: {path} {error}") from None


def decompress(path: str, data: bytes, warnings: list[str] | None = None) -> bytes:
    """Return the content in UTF-8. With ``warnings``, prompts, messages and logs are removed, and named there.

    Raises :class:`ClusterFileError` if the file is damaged or empty, or has a table instead of objects.
    """
    try:
        data = to_utf8(data)
        if warnings is not None:
            skipped: list[int] = []
            data = only_documents(data, skipped)
            warnings += skipped_note(f"cluster: {path}", skipped)
    except InputError as error:
        raise ClusterFileError(f"cluster: {path} {error}. {EXPORT_ADVICE}") from None
    if _is_blank(data):
        raise ClusterFileError(f"cluster: {path} is empty. The command that wrote it has probably failed")
    if _is_table(data):
        raise ClusterFileError(f"cluster: {path} is a table, as kubectl get prints it by default. Add -o yaml or "
                               "-o json to the command")
    return data


def parse_json(path: str, data: bytes, trusted: bool = False) -> list[Any]:
    """Return the JSON documents in UTF-8, and reject objects in which a key appears twice: a parser would ignore one.

    ``trusted``: the collection wrote the data, so there are no such keys. Without this check, parsing is several times
    as fast. Raises :class:`ClusterFileError`.
    """
    decoder = json.JSONDecoder(object_pairs_hook=None if trusted else _unique_keys, parse_constant=_reject_constant)
    documents = []
    try:
        text = data.decode()
        end = _end_of_space(text, 0)
        while end < len(text):
            document, end = decoder.raw_decode(text, end)
            documents.append(document)
            end = _end_of_space(text, end)
    except RecursionError:
        raise ClusterFileError(f"cluster: {path} is nested too deeply") from None
    except MemoryError:
        raise ClusterFileError(f"cluster: {path} {NO_MEMORY}") from None
    except ValueError as error:
        raise ClusterFileError(f"cluster: {path} is not valid JSON: {one_line(error)}. {EXPORT_ADVICE}") from None
    return documents


def _end_of_space(text: str, start: int) -> int:
    match = _space(text, start)
    return match.end() if match else start


def list_items(path: str, documents: Iterable[Any]) -> list[Any]:
    """Return the objects in the documents of a file. Raises :class:`ClusterFileError`.

    A watch writes an object again after each change. Only its last state counts, and none if it was deleted.
    """
    listed: list[Any] = []
    watched: dict[object, Any] = {}
    for part, deleted in _objects_and_lists(path, documents):
        if part["kind"].endswith("List"):
            try:
                part = CLUSTER_EXPORT.read(CLUSTER_SNAPSHOT.read(part, path), path)
            except StateError as error:
                raise ClusterFileError(f"cluster: {error}") from None
            # Go writes an empty list as null.
            if part.get("items", ()) in (None, []):
                listed += markers_of_empty_list(part["kind"])
                continue
            if not isinstance(part.get("items"), list):
                raise ClusterFileError(f"cluster: {path}: {part['kind']} has no list of items")
            items = typed_items(part, part["items"])
            restore_heartbeats(part, items)
            for item in items if watched else ():
                watched.pop(object_identity(item), None)
            listed += items
            continue
        identity = object_identity(part)
        # A hand-written object has no version. If it is there twice, that is a mistake, which the modules report.
        if identity and (deleted or part["metadata"].get("resourceVersion")):
            watched[identity] = None if deleted else part
        else:
            listed.append(part)
    if watched:
        listed = [item for item in listed if object_identity(item) not in watched]
    return [*listed, *(item for item in watched.values() if item is not None)]


def _objects_and_lists(path: str, documents: Iterable[Any]) -> Iterator[tuple[dict[str, Any], bool]]:
    """Yield the objects and Lists in documents and in the events of a watch, and whether they were deleted."""
    for document in documents:
        for part in document if isinstance(document, list) else [document]:
            event = ""
            if isinstance(part, dict) and isinstance(part.get("object"), dict) and "type" in part:
                event, part = part["type"], part["object"]
            if event == "ERROR":
                raise ClusterFileError(f"cluster: {path}: the watch ended with an error: "
                                       f"{one_line(part.get('message'))}. Start it again")
            if not isinstance(part, dict) or not isinstance(part.get("kind"), str):
                # kubectl prints the kind of a List after its items.
                cause = ", or it is cut off" * (isinstance(part, dict) and "items" in part)
                raise ClusterFileError(f"cluster: {path} is not a List of Kubernetes objects{cause}. {EXPORT_ADVICE}")
            if event != "BOOKMARK":
                yield part, event == "DELETED"


def object_identity(item: Any) -> tuple[str, ...] | None:
    """Return what identifies an object; None if it is invalid."""
    meta = item.get("metadata") if isinstance(item, dict) else None
    if not isinstance(meta, dict):
        return None
    words: tuple[Any, ...] = (item.get("apiVersion") or "", item.get("kind"), meta.get("namespace") or "",
                              meta.get("name"))
    return words if all(isinstance(word, str) for word in words) else None


def _unique_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    value = dict(pairs)
    if len(value) != len(pairs):
        seen: set[str] = set()
        for key, _value in pairs:
            if key in seen:
                raise ValueError(f"key {short_repr(key)} appears twice in one object")
            seen.add(key)
    return value


def _reject_constant(name: str) -> Any:
    raise ValueError(f"{name} is not a JSON number")
