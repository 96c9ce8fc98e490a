# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the saved state of a node in a directory or an archive."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from typing import NamedTuple

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.files.content import InputError, InputFile, read_text
from ....module_utils.node_state.saved_names import (
    COLLECTED,
    COMMANDS,
    UNKNOWN,
    NodeFiles,
    find_node_files,
    is_named_after,
)
from ..cluster.nodes import describe_nodes, internal_ip
from ..cluster.sources import objects_in
from ..run_store import once_per_run
from ..runtime.vault import decrypted
from .contents import Member, has_members, members_of
from .layouts import ADDRESSES, HOSTNAME, OBJECTS

_in_export = re.compile(r"(?:^|/)(?:cluster-scoped-resources|namespaces)/").search


class SavedNode(NamedTuple):
    """The files of one node."""

    #: The directory or archive, followed by the name of the node.
    path: str
    files: NodeFiles
    #: The support bundle that has them, or that should have them.
    bundle: str = ""

    @property
    def collected(self) -> InputFile | None:
        """The file of the playbook ``collect``, if there is one."""
        return self.files[COLLECTED][0] if COLLECTED in self.files else None


def find_node(source: str, node: str) -> SavedNode:
    """Return the files of a node, which may be none. Raises ``ClusterFileError``."""
    path = os.path.join(source, node)
    files = find_node_files(path, decrypted)
    if any(map(_has_rules, files)) or not os.path.exists(source):
        return SavedNode(path, files)
    if not has_members(source):
        raise ClusterFileError(f"saves: {source} is neither a directory nor a tar or zip archive")
    nodes, has_bundle = _nodes(source)
    # A host name can have a domain that the Node lacks, or the reverse.
    bundled = [member for member in nodes.get(node, ()) if member.bundle] or [
        member for name, members in nodes.items() for member in members
        if member.bundle and (name.startswith(f"{node}.") or node.startswith(f"{name}."))]
    own = _by_part(node, [member for member in nodes.get(node, ()) if not member.bundle]) or files
    if any(map(_has_rules, own)):
        return SavedNode(path, own)
    if not bundled:
        return SavedNode(path, own, source if has_bundle else "")
    # Users add what a bundle lacks.
    added = {part: of_part for part, of_part in own.items() if part != UNKNOWN}
    return SavedNode(path, {**_by_part(node, bundled), **added}, bundled[0].bundle)


def _has_rules(part: str) -> bool:
    return part == COLLECTED or part.startswith(("iptables", "nft"))


def _by_part(node: str, members: Sequence[Member]) -> NodeFiles:
    places = sorted({member.bundle or os.path.dirname(member.file.title) for member in members})
    if len(places) > 1:
        raise ClusterFileError(f"saves: {places[0]} and {places[1]} both have files of {node}. Use one of them")
    files: dict[str, list[InputFile]] = {}
    for member in members:
        files.setdefault(member.part, []).append(member.file if member.part == UNKNOWN else decrypted(member.file))
    return files


def saved_nodes(source: str) -> list[str]:
    """Return the names of the nodes whose files a directory or an archive has. Raises ``ClusterFileError``."""
    return sorted(_nodes(source)[0]) if has_members(source) else []


def _nodes(source: str) -> tuple[dict[str, list[Member]], bool]:
    """Return the files by node, and whether there is a support bundle."""
    def index(_folder: str) -> tuple[dict[str, list[Member]], bool]:
        members = members_of(source)
        parts = [one for one in members if one.part in (*COMMANDS, COLLECTED)]
        hosts = {bundle: _host_of(bundle, [one for one in members if one.bundle == bundle])
                 for bundle in {one.bundle for one in parts if not one.node}}
        nodes: dict[str, list[Member]] = {}
        for one in parts:
            nodes.setdefault(one.node or hosts[one.bundle], []).append(one)
        _add_unknown(nodes, members)
        return nodes, any(one.bundle for one in members) or (not nodes and _is_export(source, members))

    return once_per_run("nodes", [source], index)


def _add_unknown(nodes: dict[str, list[Member]], members: Sequence[Member]) -> None:
    """Add the files that are beside those of a node and have its name, so that a warning names them."""
    by_folder: dict[str, set[str]] = {}
    for member in members:
        if member.node and not member.bundle:
            by_folder.setdefault(os.path.dirname(member.file.title), set()).add(member.node)
    for member in members:
        folder, name = os.path.split(member.file.title)
        if not member.node and not member.bundle:
            owners = [node for node in by_folder.get(folder, ()) if is_named_after(node, name)]
            if owners:
                nodes[max(owners, key=len)].append(member._replace(part=UNKNOWN))


def _is_export(source: str, members: Sequence[Member]) -> bool:
    """Return whether a tool such as must-gather has exported objects. Users put their own files side by side."""
    return any(member.part == OBJECTS and (not os.path.isdir(source) or _in_export(member.file.title[len(source):]))
               for member in members)


def _host_of(bundle: str, members: Sequence[Member]) -> str:
    """Return the node on which a bundle was made."""
    for one in (one for one in members if one.part in (HOSTNAME, ADDRESSES)):
        try:
            text = read_text(decrypted(one.file).path).lower()
        except InputError as error:
            raise ClusterFileError(f"saves: {one.file.title} {error}") from None
        names = re.findall(r'(?m)(?:^|"name": *")([a-z0-9][a-z0-9.-]*)(?:$|")', text)
        if one.part == ADDRESSES:
            addresses = set(re.findall(r"inet6? (?:addr: ?)?([0-9a-f.:]+)", text))
            names = [node["name"] for node in describe_nodes(bundle, objects_in(members, []))
                     if internal_ip(node) in addresses]
        if names:
            return str(names[0])
    raise ClusterFileError(f"saves: {bundle} does not tell on which node it was made. Copy its rules to files such as "
                           "NODE.iptables-save")
