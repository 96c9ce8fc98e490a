# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads a cluster from one or several files, directories and archives, such as support bundles."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_list

from ....module_utils.cluster.calico_locks import in_one_group
from ....module_utils.cluster.fields import is_name
from ....module_utils.cluster.file import ClusterFileError, decompress, list_items, object_identity, read_file
from ....module_utils.cluster.kept_fields import KEPT_FIELDS, MARKER_KIND
from ....module_utils.cluster.listing import RESOURCES
from ....module_utils.cluster.mistakes import kind_instead_of, meant_kind, mistyped_kinds
from ....module_utils.cluster.reduce import reduce_items, with_proxy_config
from ....module_utils.cluster.unused_input import WARNED_KINDS
from ....module_utils.files.content import InputError, check_not_redacted
from ....module_utils.messages import join_first, short_repr
from ..bundles.contents import Member, files_below, has_members, members_of
from ..bundles.layouts import OBJECTS, is_bundle_archive, may_be_needed
from ..runtime.private_names import find_file, loader_of
from ..runtime.vault import decrypted, use_vault_passwords
from ..terminal import show_warning
from .compared_fields import agreeing_fields
from .file import load_items, no_garbage_collection, parse_documents
from .selection import title
from .workload_fields import ROUTING_RESOURCES, WORKLOAD_RESOURCES, kind_of

#: Other programs have kinds with the same names, such as the Nodes of Longhorn.
_API_GROUPS = {kind: {path.split("/")[2] if path.startswith("/apis/") else "" for path in found.paths}
               for kind, found in {**RESOURCES, **ROUTING_RESOURCES}.items()}
_kinds_in = re.compile(rb"kind[\"']?\s*:\s*[\"']?(\w+?)(?:List)?\b").findall
_begins_like_objects = re.compile(rb"(?:\s|#[^\n]*\n)*(?:[{\[]|---|(?:- )?(?:apiVersion|kind|items|metadata):)").match
#: Older versions of troubleshoot.sh write no kinds.
_resource = re.compile(r"/cluster-resources/(node|service|pod)s[/.]").search
_SHOWN = 10


def find_on_controller(action: Any, option: str, paths: Any) -> list[str]:
    """Return the paths of the files and directories that an option of a task names. Raises ``ClusterFileError``.

    Like other modules, this searches relative paths in the directory ``files`` of the role or playbook first.
    From now on, the files can be read with the vault passwords of the task.
    """
    use_vault_passwords(loader_of(action))
    paths = check_type_list(paths)
    if len(paths) > 1:
        # Ansible splits a text at commas, which can also be part of one path.
        with suppress(AnsibleError):
            return [find_file(action, ",".join(map(str, paths)))]
    found = []
    for path in paths:
        try:
            found.append(find_file(action, str(path)))
        except AnsibleError as error:
            places = "" if os.path.isabs(str(path)) else f": {error}"
            raise ClusterFileError(f"{option}: {path} was not found on the controller{places}") from None
    return found


def load_cluster(paths: Sequence[str], warn: Callable[[str], None] | None = None) -> list[Any]:
    """Return the objects in files, directories and archives. Raises ``ClusterFileError``.

    Several files can have the same object, but not in different states. ``warn`` is told what was skipped; by default,
    Ansible prints it.
    """
    warnings: list[str] = []
    try:
        if len(paths) == 1 and not has_members(paths[0]):
            items = [item for _path, item in _of_source(paths[0], warnings)]
        else:
            with no_garbage_collection():
                items = list(_merge(pair for path in paths for pair in _of_source(path, warnings)))
        return in_one_group(with_proxy_config(items), warnings)
    finally:
        for text in warnings:
            (warn or show_warning)(text)


def objects_in(members: Sequence[Member], warnings: list[str]) -> list[Any]:
    """Return the objects in the files of a directory or an archive. Raises ``ClusterFileError``."""
    return list(_merge(_of_members(members, warnings)))


def check_objects(source: str, items: list[Any]) -> None:
    """Check that objects have a kind, and that those of the kinds that modules read have valid names."""
    for index, item in enumerate(items):
        if not isinstance(item, dict) or not isinstance(item.get("kind"), str):
            raise ClusterFileError(f"{source}: items[{index}] is not an object with a kind")
        if item["kind"] not in KEPT_FIELDS:
            continue
        meta = item.get("metadata")
        if not isinstance(meta, dict) or not isinstance(meta.get("name"), str):
            raise ClusterFileError(f"{source}: items[{index}]: {title(item)} has no metadata.name")
        for key in ("name", "namespace"):
            if meta.get(key) and not is_name(meta[key]):
                raise ClusterFileError(f"{source}: items[{index}]: {title(item)}: metadata.{key}: "
                                       f"{short_repr(meta[key])} is not a valid {key} of a Kubernetes object")


def find_files(paths: Iterable[str]) -> list[str]:
    """Return files as they are, and the files in directories that can have objects. Raises ``ClusterFileError``."""
    files = []
    for path in paths:
        found = [os.path.join(path, name) for name in (files_below(path) if os.path.isdir(path) else ())
                 if may_be_needed(name) or is_bundle_archive(name)]
        files += sorted(filter(os.path.exists, found)) or [path]
    return files


def _of_source(path: str, warnings: list[str]) -> Iterable[tuple[str, Any]]:
    if not has_members(path):
        items = load_items(path, warnings)
        warnings += mistyped_kinds(f"cluster: {path}", items)
        return ((path, item) for item in items)
    members = members_of(path)
    if not any(one.part for one in members):
        raise ClusterFileError(f"cluster: {path} has no .json, .yaml or .yml files, and is no known support bundle")
    return _of_members(members, warnings)


def _of_members(members: Sequence[Member], warnings: list[str]) -> Iterator[tuple[str, Any]]:
    skipped = [one.file.title for one in members if not one.part]
    for one in (one for one in members if one.part == OBJECTS and not one.file.title.endswith(".nodenet.yml")):
        items = _load_member(one, warnings)
        if items is None and not one.bundle:
            skipped.append(one.file.title)
        warnings += mistyped_kinds(f"cluster: {one.file.title}", items or ())
        yield from ((one.file.title, item) for item in items or ())
    if skipped:
        warnings.append("cluster: skipped files that are no JSON or YAML files with objects of the cluster: "
                        f"{join_first(skipped, _SHOWN)}")


def _load_member(member: Member, warnings: list[str]) -> list[Any] | None:
    """Return the objects in a file; None if it has other content."""
    path, title = decrypted(member.file)
    if member.bundle and title.endswith("-errors.json"):
        warnings.append(f"cluster: {title} says that objects could not be listed, so the bundle may lack some")
        return None
    is_text = title.lower().endswith((".txt", ".txt.gz"))
    try:
        data = decompress(title, read_file(path), warnings)
    except ClusterFileError as error:
        # An empty file of a user can be a failed export, and skipping it would remove the rules of its Services.
        if not member.bundle and not is_text:
            raise
        warnings.append(f"{error}. The file is skipped")
        return None
    resource = _resource(title)
    if not resource and (not _has_read_kind(data, member) or (is_text and not _begins_like_objects(data))):
        return None
    try:
        check_not_redacted(data.decode(errors="replace") if resource else "")
    except InputError as error:
        raise ClusterFileError(f"cluster: {title} {error}") from None
    documents = parse_documents(title, data)
    if resource:
        documents = [{"apiVersion": "v1", "kind": f"{resource[1].title()}List",
                      **(one if isinstance(one, dict) else {"items": one})} for one in documents]
    parts = [part for one in documents for part in (one if isinstance(one, list) else [one]) if not _is_other(part)]
    return list_items(title, parts) if parts else None


def _has_read_kind(data: bytes, member: Member) -> bool:
    return any(kind in WORKLOAD_RESOURCES or meant_kind(kind) or (kind in WARNED_KINDS and not member.bundle)
               for kind in map(bytes.decode, set(_kinds_in(data))))


def _is_other(part: Any) -> bool:
    """Return whether a document only mentions kinds, as the API's discovery data and definitions of resources do."""
    if not isinstance(part, dict):
        return False
    if "groupVersion" in part or "kind" in part:
        return "groupVersion" in part
    items = part["items"] if isinstance(part.get("items"), list) else [part]
    return all(isinstance(one, dict) and isinstance(one.get("spec"), dict) and "names" in one["spec"] for one in items)


def _merge(found: Iterable[tuple[str, Any]]) -> Iterator[Any]:
    """Yield the objects of the kinds that the collection reads or warns about, each once."""
    seen: dict[object, tuple[str, list[Any]]] = {}
    for path, item in found:
        identity = object_identity(item)
        if identity is None or identity[1] == MARKER_KIND or kind_instead_of(item):
            yield item  # The modules report invalid objects, and judge misspelled kinds.
            continue
        group = identity[0].rpartition("/")[0]
        if not kind_of(item) and identity[1] not in WARNED_KINDS and (
                identity[1] not in _API_GROUPS or (identity[0] and group not in _API_GROUPS[identity[1]])):
            continue
        # The other fields are for the diagnosis. No rule depends on them, and some change often.
        content = agreeing_fields(reduce_items([item]))
        first_path, first_content = seen.setdefault(identity, (path, content))
        if first_path == path:
            yield item
        elif first_content != content:
            raise ClusterFileError(f"cluster: {first_path} and {path} have different states of {title(item)}. Use "
                                   "files that were written at the same time")
