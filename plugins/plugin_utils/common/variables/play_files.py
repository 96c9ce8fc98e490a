# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the files of a user's plays: roles, included tasks, variables and templates. It evaluates no template."""

from __future__ import annotations

import glob
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple

import ansible.constants as C
import yaml

from ..files import COLLECTION
from .references import References

_OUR_FOLDERS = [COLLECTION.resolve() / name for name in ("roles", "playbooks")]
_MAX_BYTES, _MAX_NAME = 1 << 20, 200
#: These test the keys that lead to a text, such as ``.tasks.ansible.builtin.include_role.name``.
_names_role = re.compile(r"(_role(\.name)?|\.(roles|dependencies)(\.role|\.name)?)$").search
_names_file = re.compile(r"\.((include|import)_(tasks|vars|playbook)(\.file)?|vars_files|template(\.src)?)$").search
#: For ``template: src=a.j2 dest=/a``.
_inline_name = re.compile(r"""(?:^|\s)(?:name|file|src)=["']?((?:\{\{.*?\}\}|[^\s"'])+)""").search
_looked_up = re.compile(r"""\(\s*["'](?:ansible\.builtin\.)?template["']\s*,\s*["']([^"']+)""").findall
_EXPRESSION = re.compile(r"\{\{.*?\}\}")
_own_folder = re.compile(r"^\{\{\s*(playbook_dir|role_path)\s*\}\}/")


class FileText(NamedTuple):
    """A text in a file."""

    #: The keys that lead to it, each after a dot; empty if the file is no YAML.
    keys: str
    text: str
    #: The task or other dictionary in a list that has it.
    task: Any = None


class PlayFiles:
    """The files that have been added, and all that they name. Those of this collection are left out."""

    #: The directories of a role that are read.
    ROLE_FOLDERS = ("tasks", "handlers", "templates", "vars", "defaults", "meta")

    def __init__(self, folders: Iterable[Path], values: Mapping[str, Any]) -> None:
        """``folders``: those of the playbooks. ``values``: the variables that a template in a name may use."""
        self._folders, self._values = list(folders), values
        self._roles: set[Path] = set()
        self.contents: dict[Path, str] = {}
        self.texts: list[FileText] = []
        #: The names of the variables on which the choice of files depends.
        self.variables: set[str] = set()

    def add_play(self, play: Any) -> None:
        """Add the file of one of Ansible's plays, and the roles that Ansible has found for it."""
        self.add_file(Path(play.get_path().rpartition(":")[0]))
        for role in play.get_roles():
            for used in (role, *role.get_all_dependencies()):
                self.add_role(Path(used.get_role_path()))

    def add_role(self, folder: Path) -> None:
        """Add all files of a role, if there is one."""
        folder = folder.resolve()
        if folder not in self._roles and not _is_ours(folder):
            self._roles.add(folder)
            for name in self.ROLE_FOLDERS:
                for path in sorted((folder / name).rglob("*")):
                    self.add_file(path)

    def add_file(self, path: Path) -> None:
        """Add a file, if it can be read."""
        try:
            path = path.resolve()
            if path in self.contents or _is_ours(path) or not path.is_file() or path.stat().st_size > _MAX_BYTES:
                return
            self.contents[path] = content = path.read_text(encoding="utf-8", errors="replace")
        except (OSError, ValueError):
            return
        for entry in _texts_of(path, content):
            self.texts.append(entry)
            self.follow(entry, path)

    def follow(self, entry: FileText, source: Path) -> None:
        """Add the roles or the files that a text names."""
        for name in _looked_up(entry.text):
            self._add_named_file(name, source)
        if _names_role(entry.keys):
            for name in self._names(entry):
                for folder in self._places_of_role(name, source):
                    self.add_role(folder)
        elif _names_file(entry.keys):
            for name in self._names(entry):
                self._add_named_file(name, source)

    def _names(self, entry: FileText) -> list[str]:
        """Return a name, and for a template also the texts that its task and its variables could put there."""
        inline = _inline_name(entry.text)
        name = _own_folder.sub("", inline[1] if inline else entry.text)
        if not _EXPRESSION.search(name):
            return [name]
        # The dictionary "vars" has all variables.
        variables = References().of([""], [{"": entry.task}, self._values]) - {"vars", "hostvars"}
        self.variables |= variables
        given = [entry.task, *(self._values.get(variable) for variable in sorted(variables))]
        parts = [_own_folder.sub("", part.text) for part in texts_in(given) if len(part.text) <= _MAX_NAME]
        return [name, *(part.join(_EXPRESSION.split(name)) for part in parts)]

    def _add_named_file(self, name: str, source: Path) -> None:
        """A template in the name stands for any text, unless nothing else is known about the file."""
        parts = _EXPRESSION.split(name)
        if len(name) > _MAX_NAME or not "".join(parts):
            return
        for folder in dict.fromkeys([source.parent, *self._folders]):
            for inner in ("", "tasks", "templates", "vars"):
                for path in sorted(glob.glob("*".join(map(glob.escape, parts)), root_dir=folder / inner)):
                    self.add_file(folder / inner / path)

    def _places_of_role(self, name: str, source: Path) -> list[Path]:
        """Return where Ansible looks first. ``source``: the file that names the role."""
        if len(name) > _MAX_NAME or not re.fullmatch(r"[\w./-]+", name):
            return []
        siblings = [role.parent for role in self._roles if source.is_relative_to(role)]
        folders = [*(folder / "roles" for folder in self._folders), *C.DEFAULT_ROLES_PATH, *siblings, *self._folders]
        places = [*_in_collection(name), *(Path(folder, name) for folder in folders)]
        return [place for place in places if place.is_dir()][:1]


def _in_collection(role: str) -> list[Path]:
    """Return the directory for a name such as ``example.net.wall``."""
    if parts := re.fullmatch(r"(\w+\.\w+)\.([\w.]+)", role):
        with suppress(ImportError, ValueError):
            return [Path(folder, "roles", *parts[2].split("."))
                    for folder in import_module(f"ansible_collections.{parts[1]}").__path__]
    return []


def _is_ours(path: Path) -> bool:
    return any(map(path.is_relative_to, _OUR_FOLDERS))


def _texts_of(path: Path, content: str) -> list[FileText]:
    """Return the texts in a YAML file. A template, or any other file, is one text."""
    if path.suffix in (".yml", ".yaml") and "templates" not in path.parts[-3:]:
        with suppress(yaml.YAMLError, RecursionError):
            return list(texts_in(yaml.load(content, getattr(yaml, "CBaseLoader", yaml.BaseLoader))))
    return [FileText("", content)]


def texts_in(part: Any, keys: str = "", task: Any = None) -> Iterator[FileText]:
    """Yield the texts in a value, and those of its keys that are templates."""
    if isinstance(part, dict):
        for key, item in part.items():
            if "{{" in str(key):
                yield FileText("", str(key))
            yield from texts_in(item, f"{keys}.{key}", task)
    elif isinstance(part, (list, tuple)):
        for item in part:
            yield from texts_in(item, keys, item if isinstance(item, dict) else task)
    elif isinstance(part, str) and part:
        yield FileText(keys, str(part), task)
