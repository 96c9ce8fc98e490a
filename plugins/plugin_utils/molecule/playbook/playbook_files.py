# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the playbooks of a repository that use the collection, and the changed ones that a run has left out."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

from ....module_utils.agent.last_applied import MODULE_ORDER
from ...common.variables.play_files import PlayFiles
from ..settings import Settings

_MODULES = "|".join(MODULE_ORDER)
#: Matches the name of a role or a module that writes rules, in Python and in git.
WRITING = rf"metal\.nodenet\.(node|kube_nat|calico_nat|{_MODULES})\b"
#: With the keyword collections, a task has only the name of its module.
_SHORT_TASK = rf"(?m:^[ -]*({_MODULES}):\s)"
_writes_rules = re.compile(rf"{WRITING}|{_SHORT_TASK}").search
#: The variables of the role node say what it writes. For these, only a run shows that.
_needs_listing = re.compile(rf"metal\.nodenet\.(calico_nat|{_MODULES})\b|{_SHORT_TASK}").search
_NO_PLAYBOOKS = ("roles", "molecule", "collections", "ansible_collections", "group_vars", "host_vars", "site-packages")
_DEEPEST, _MOST_BYTES = 3, 1 << 20
_ROLE_FOLDERS = (*PlayFiles.ROLE_FOLDERS, "files")


def files_of(playbook: Path, values: Mapping[str, Any] | None = None) -> dict[Path, str]:
    """Return the text of a playbook and of each file that it may use. ``values``: see ``PlayFiles``."""
    files = PlayFiles([playbook.parent, Path.cwd()], values or {})
    files.add_file(playbook)
    return files.contents


def needs_listing(texts: Iterable[str]) -> bool:
    """Return whether the files of a playbook may have tasks of the modules, or write no Services."""
    return any(map(_needs_listing, texts))


def find_playbooks(top: Path) -> list[Path]:
    """Return the playbooks that write rules, without those that another one imports."""
    used = {path: files_of(path) for path in _yaml_files(top) if _is_playbook(path)}
    writing = [path for path, files in used.items() if any(map(_writes_rules, map(_without_comments, files.values())))]
    return [path for path in writing if not any(path.resolve() in used[other] for other in writing if other != path)]


def not_run(changed: Iterable[Path], ran: Collection[Path], settings: Settings, project: Path) -> list[str]:
    """Return the names of the changed playbooks, roles and files of tasks that have not run, or not wholly."""
    used = files_of(Path(settings.playbook)) if settings.playbook else {}
    names = set()
    for path in map(Path.resolve, changed):
        name, role = os.path.relpath(path, project), _role_of(path, project)
        if role and not any(file.is_relative_to(role) for file in ran):
            names.add(f"the role {role.name}")
        elif path in ran:
            if settings.tags or settings.skip_tags or b"notest" in path.read_bytes():
                names.add(f"the tasks of {name} that tags leave out")
        elif not name.startswith("molecule/") and _has_tasks(path, is_used=path in used):
            names.add(name)
    return sorted(names)


def _has_tasks(path: Path, is_used: bool) -> bool:
    """A playbook that the run has read, and that only imports others, has none."""
    entries = _entries_of(path)
    if _is_playbook(path):
        return not is_used or any("hosts" in entry for entry in entries)
    return bool(entries) and path.parent.name in ("tasks", "handlers")


def _role_of(path: Path, project: Path) -> Path | None:
    """Return the directory of the role that a file belongs to. A directory of playbooks can have tasks, too."""
    roles = (folder.parent for folder in path.parents if folder.name in _ROLE_FOLDERS)
    return next((role for role in roles if role != project.resolve() and any(role.glob("tasks/main.y*ml"))), None)


def _yaml_files(top: Path) -> Iterator[Path]:
    for folder, below, names in os.walk(top):
        is_deepest = len(Path(folder).relative_to(top).parts) >= _DEEPEST
        below[:] = sorted(name for name in below if not (is_deepest or name.startswith(".") or name in _NO_PLAYBOOKS))
        # This is the checkout of a collection, such as this one.
        if folder != str(top) and "galaxy.yml" in names:
            below.clear()
        else:
            yield from (Path(folder, name) for name in sorted(names))


def _entries_of(path: Path) -> list[Mapping[str, Any]]:
    """Return the dictionaries in a YAML file that is a list."""
    with suppress(OSError, yaml.YAMLError, RecursionError):
        if path.suffix in (".yml", ".yaml") and path.stat().st_size <= _MOST_BYTES:
            content = yaml.load(path.read_bytes(), getattr(yaml, "CBaseLoader", yaml.BaseLoader))
            return [entry for entry in content if isinstance(entry, dict)] if isinstance(content, list) else []
    return []


def _is_playbook(path: Path) -> bool:
    return any(key == "hosts" or key.endswith("import_playbook") for entry in _entries_of(path) for key in entry)


def _without_comments(text: str) -> str:
    return re.sub(r"(?m)(^|\s)#.*", "", text)
