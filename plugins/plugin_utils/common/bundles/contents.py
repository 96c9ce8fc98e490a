# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says what each file in a directory or an archive contains, by its path."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from functools import partial
from typing import NamedTuple, NoReturn

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.files.content import InputFile, is_special
from ....module_utils.messages import printable
from ..run_store import once_per_run
from ..runtime.vault import decrypted, decrypted_path
from .archive import is_archive, is_hidden, unpack_archive
from .layouts import LAYOUTS, OBJECTS, has_objects_name, is_bundle_archive

_SIGNS = {tool: re.compile(rf"(?:^|(?<=/))(?:{layout.sign})$").search for tool, layout in LAYOUTS.items()}


class Member(NamedTuple):
    """A file in a directory or an archive."""

    file: InputFile
    #: A key of ``Layout.parts``; empty if its name tells nothing.
    part: str = ""
    #: The node that its path names.
    node: str = ""
    #: The top directory of its support bundle; empty if a user has saved it.
    bundle: str = ""


def has_members(path: str) -> bool:
    """Return whether a path is a directory or an archive. Raises ``ClusterFileError``."""
    return os.path.isdir(path) or is_archive(decrypted_path(path))


def members_of(source: str) -> list[Member]:
    """Return all files but hidden ones, and of support bundles only the useful ones. Raises ``ClusterFileError``."""
    files = dict(sorted(_directory(source) if os.path.isdir(source) else _archive(source).items()))
    tops = {name[:found.start()]: tool for name in files for tool, sign in _SIGNS.items() if (found := sign(name))}
    return [one for name, path in files.items() if (one := _member(source, name, path, tops))]


def _member(source: str, name: str, path: str, tops: Mapping[str, str]) -> Member | None:
    file = InputFile(path, printable(os.path.join(source, name)))
    top = next((name[:found.end()] for found in re.finditer("^|/", name) if name[:found.end()] in tops), None)
    if top is None:
        return _of_node(file, name) or Member(file, OBJECTS if path and has_objects_name(name) else "")
    inner, bundle = name[len(top):], printable(os.path.join(source, top).rstrip("/"))
    for part, pattern in LAYOUTS[tops[top]].parts.items():
        if found := re.fullmatch(pattern, inner):
            return Member(file, part if path else "", found.groupdict().get("node") or "", bundle)
    # Users add what a bundle lacks to its top directory.
    if inner.count("/") < 2 and (member := _of_node(file, name, only_documented=True)):
        return member
    return Member(file, OBJECTS, "", bundle) if path and "/" not in inner and has_objects_name(inner) else None


def _of_node(file: InputFile, name: str, only_documented: bool = False) -> Member | None:
    """``only_documented``: a bundle has files such as ``ipv4_route``, whose names begin with no node."""
    # That file imports all readers of a node, and most runs have no bundle.
    from ....module_utils.node_state.saved_names import UNKNOWN, split_name

    parts = split_name(os.path.basename(name), only_documented) if file.path else None
    if parts is None:
        return None
    suffix = parts.suffix_for(decrypted(file).path)
    return None if suffix == UNKNOWN else Member(file, suffix, parts.node)


def files_below(top: str) -> Iterator[str]:
    """Yield the relative paths of all files in a directory but hidden ones. Raises ``ClusterFileError``."""
    for folder, folders, names in os.walk(top, onerror=_refuse):
        folders[:] = [name for name in folders if not is_hidden(name)]
        links = [name for name in folders if os.path.islink(os.path.join(folder, name))]
        yield from (os.path.join(folder[len(top):].lstrip("/"), name) for name in names + links if not is_hidden(name))


def _refuse(error: OSError) -> NoReturn:
    raise ClusterFileError(f"{error.filename} cannot be read: {error.strerror}")


def _directory(top: str) -> Iterator[tuple[str, str]]:
    for name in files_below(top):
        path = os.path.join(top, name)
        if is_bundle_archive(name) and not os.path.isdir(re.sub(r"\.(?:tar\.)?\w+$", "", path)):
            yield from ((f"{name}/{inner}", where) for inner, where in _archive(path).items())
        else:
            yield name, "" if is_special(path) else path


def _archive(path: str) -> dict[str, str]:
    archive = decrypted(InputFile(path, path))
    return once_per_run("archive", [path], partial(unpack_archive, archive))
