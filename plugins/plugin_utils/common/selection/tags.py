# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Evaluates ``--tags`` and ``--skip-tags`` for the tasks of one of the collection's playbooks.

Ansible loads the tasks behind ``include_tasks`` and ``include_role`` only when it reaches them, and by then a node may
be changed. So this file reads the YAML files itself.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from ..files import COLLECTION

ALWAYS = "always"
#: The parts of the role ``node``. Each is a tag. The last two belong to the role ``calico_nat``; the others are roles.
PREREQUISITES, KUBE_NAT, CALICO_NAT, PERSISTENCE_ROLE, INGRESS_TAG, EGRESS_TAG = PARTS = (
    "prerequisites", "kube_nat", "calico_nat", "persistence", "ingress", "egress")
WITH_RULES = frozenset({KUBE_NAT, CALICO_NAT, INGRESS_TAG, EGRESS_TAG})
_SECTIONS = ("pre_tasks", "tasks", "post_tasks", "block", "rescue", "always")
_TEMPLATE = re.compile(r"{{.*?}}", re.DOTALL)


def tags_of_part(part: str) -> list[str]:
    """Return the tags that select a part."""
    return ["nodenet", CALICO_NAT, part] if part in (INGRESS_TAG, EGRESS_TAG) else ["nodenet", part]


def parts_of_role(role: str) -> list[str]:
    """Return the parts that a role runs."""
    return [part for part in PARTS if role == "node" or role in tags_of_part(part)]


class TagOptions(NamedTuple):
    """The values of ``--tags`` and ``--skip-tags``."""

    only: frozenset[str]
    skip: frozenset[str]

    def selects(self, tags: frozenset[str]) -> bool:
        """Return whether Ansible runs a task with these tags."""
        names = set(tags) or {"untagged"}
        is_tagged = names != {"untagged"}
        if "all" in self.skip:
            return ALWAYS in names and ALWAYS not in self.skip
        if names & self.skip or (is_tagged and "tagged" in self.skip):
            return False
        if ALWAYS in names or names & self.only:
            return True
        if "never" in names:
            return False
        return "all" in self.only or (is_tagged and "tagged" in self.only)


class TaggedTask(NamedTuple):
    """A task with its own and its inherited tags."""

    name: str
    tags: frozenset[str]


def reached_tasks(playbook: Path, inherited: frozenset[str], options: TagOptions) -> Iterator[TaggedTask]:
    """Yield the tasks of a playbook. An include yields its content if the options select it, and otherwise itself."""
    return _tasks(_read(playbook), inherited, options, [playbook])


def _tasks(entries: Sequence[Mapping[str, Any]], inherited: frozenset[str], options: TagOptions,
           files: Sequence[Path]) -> Iterator[TaggedTask]:
    """``entries``: plays, blocks or tasks. ``files``: the file that has them, and the files that include it."""
    for entry in entries:
        tags = inherited | _own_tags(entry)
        children = [child for section in _SECTIONS for child in entry.get(section, ())]
        keyword = next((key for key in entry if re.search(r"\b(import|include)_(role|tasks)$", key)), "")
        is_include = "include_" in keyword
        if children:
            yield from _tasks(children, tags, options, files)
        elif request := entry.get("vars", {}).get("fleet_request"):
            yield from _requested_tasks(entry["name"], request, tags)
        elif not keyword or (is_include and not options.selects(tags)):
            yield TaggedTask(entry.get("name", ""), tags)
        else:
            arguments = entry[keyword] if isinstance(entry[keyword], dict) else {"file": entry[keyword]}
            if is_include:
                tags = inherited | _own_tags(arguments.get("apply", {}))
            if keyword.endswith("_role"):
                # Ansible adds tasks with this tag that check the role's arguments and run its handlers.
                yield TaggedTask(entry.get("name", ""), tags | {ALWAYS})
            yield from _included_tasks(arguments, tags, options, files)


def _requested_tasks(name: str, request: Mapping[str, Any], tags: frozenset[str]) -> Iterator[TaggedTask]:
    """The first task of the role node applies the tags of its steps."""
    yield TaggedTask(name, tags | {ALWAYS})
    for part in parts_of_role(request.get("role", "node")):
        yield TaggedTask(f"Run the steps of {part}", tags.union(tags_of_part(part)))


def _included_tasks(arguments: Mapping[str, Any], tags: frozenset[str], options: TagOptions,
                    files: Sequence[Path]) -> Iterator[TaggedTask]:
    for path in _included_files(arguments, files):
        if path not in files:
            yield from _tasks(_read(path), tags, options, [path, *files])


def _included_files(arguments: Mapping[str, Any], files: Sequence[Path]) -> list[Path]:
    """Return the files that an import or include can load. Raises ``FileNotFoundError`` if there is none."""
    if "name" in arguments:
        folders = [COLLECTION / "roles" / arguments["name"].rpartition(".")[2] / "tasks"]
        name = arguments.get("tasks_from", "main").removesuffix(".yml") + ".yml"
    else:
        folders, name = [path.parent for path in files], arguments["file"]
    pattern = _TEMPLATE.sub("*", name.strip())
    if not pattern.strip("*"):
        # A variable names the file, such as that of the user's probes.
        return []
    for folder in folders:
        if paths := sorted(path.resolve() for path in folder.glob(pattern)):
            return paths
    raise FileNotFoundError(f"{files[0]} includes {name}, which does not exist")


def _own_tags(entry: Mapping[str, Any]) -> frozenset[str]:
    tags = entry.get("tags", ())
    return frozenset(map(str.strip, tags.split(",")) if isinstance(tags, str) else tags)


def _read(path: Path) -> Sequence[Mapping[str, Any]]:
    # This loader leaves all values as text, whatever their YAML tag is.
    return yaml.load(path.read_bytes(), getattr(yaml, "CBaseLoader", yaml.BaseLoader)) or []
