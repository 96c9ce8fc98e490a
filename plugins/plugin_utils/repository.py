# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which files the playbook ``molecule_init`` adds to a user's repository. It never replaces a file."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from ..module_utils.messages import one_line, short_repr

_COLLECTION = Path(__file__).resolve().parents[2]
_TEMPLATES = _COLLECTION / "playbooks/files"
_SCENARIO = "molecule/nodenet"
_CI_FILES = {"github": ".github/workflows/nodenet.yml", "gitlab": ".gitlab/nodenet.yml"}
#: The line of the templates that names the inventory.
_INVENTORY = 'ANSIBLE_INVENTORY: "inventory.yml"'


class RepositoryError(ValueError):
    """The files cannot be added."""


@dataclass
class Additions:
    """What a repository lacks."""

    top: Path
    #: The content of each new file, by its path below ``top``.
    files: dict[str, str] = field(default_factory=dict)
    #: The user's files that are left as they are, and what the user must do.
    kept: list[str] = field(default_factory=list)
    to_do: list[str] = field(default_factory=list)

    def write(self) -> None:
        """Create the new files. Raises ``OSError``."""
        for name, content in self.files.items():
            (self.top / name).parent.mkdir(parents=True, exist_ok=True)
            with open(self.top / name, "x", encoding="utf-8") as file:
                file.write(content)

    def add(self, name: str, content: str) -> bool:
        """Add a file unless it exists. Return False if it exists with other content."""
        if not os.path.lexists(self.top / name):
            self.files[name] = content
            return True
        return (self.top / name).read_bytes().strip() == content.encode().strip()

    def read_yaml(self, name: str) -> Any:
        """Return the last document of a new or existing file, with all values as text."""
        try:
            content = self.files.get(name) or (self.top / name).read_bytes()
            # This loader creates no objects, and accepts GitLab's own tags.
            return [None, *yaml.load_all(content, yaml.BaseLoader)][-1]
        except yaml.YAMLError as error:
            raise RepositoryError(f"{name} is not valid YAML: {one_line(error)}") from None


def find_additions(top: Path, ci: object) -> Additions:
    """Return the scenario, and the files for a CI system, if any. Raises ``RepositoryError`` and ``OSError``."""
    if ci not in ("", None, *_CI_FILES):
        raise RepositoryError(f"nodenet_ci: {short_repr(ci)} is not one of {', '.join(_CI_FILES)}")
    additions = Additions(top)
    for template in sorted(filter(Path.is_file, (_TEMPLATES / "molecule").iterdir())):
        name = f"{_SCENARIO}/{template.name}"
        if not additions.add(name, template.read_text(encoding="utf-8")):
            additions.kept.append(name)
    if ci:
        _add_ci_file(additions, str(ci))
        _add_requirements(additions)
    elif additions.kept:
        raise RepositoryError(f"{top / additions.kept[0]} differs from the collection's file. To get a new scenario, "
                              "move its directory away")
    if ci == "gitlab":
        _add_include(additions)
    return additions


def _add_ci_file(additions: Additions, ci: str) -> None:
    template = (_TEMPLATES / f"ci/{ci}.yml").read_text(encoding="utf-8")
    inventory = json.dumps(",".join(_inventory_paths(additions)), ensure_ascii=False)
    if not additions.add(_CI_FILES[ci], template.replace(_INVENTORY, f"ANSIBLE_INVENTORY: {inventory}")):
        raise RepositoryError(f"{additions.top / _CI_FILES[ci]} differs from the collection's file. To get a new one, "
                              "move it away")


def _inventory_paths(additions: Additions) -> list[str]:
    """Return the inventory that the scenario tests, so that the plan uses the same one."""
    name = f"{_SCENARIO}/settings.yml"
    settings = additions.read_yaml(name)
    given = settings.get("inventory") if isinstance(settings, dict) else None
    paths = given.split(",") if isinstance(given, str) else given
    if not isinstance(paths, list) or not paths or not all(path and isinstance(path, str) for path in paths):
        raise RepositoryError(f"{name}: inventory: {short_repr(given)} is not a path or a list of paths")
    for path in paths:
        # CI systems expand what follows a dollar sign, and Ansible splits at commas.
        if "$" in path or "," in path:
            raise RepositoryError(f"{name}: inventory: {short_repr(path)} cannot be used in a CI file, because it has "
                                  "a dollar sign or a comma. Rename it")
        if not (additions.top / path).exists():
            additions.to_do.append(f"The inventory {path} does not exist. Create it, or put the path of yours into "
                                   f"{name} and into ANSIBLE_INVENTORY of the CI file")
    return paths


def _add_requirements(additions: Additions) -> None:
    archive = f"metal-nodenet-{_version()}.tar.gz"
    content = ("---\n# The collections that this one depends on come with the Python package ansible.\n"
               f"collections:\n  - name: {archive}\n    type: file\n")
    if not additions.add("requirements.yml", content):
        additions.kept.append("requirements.yml")
        if any("metal.nodenet" in text or "metal-nodenet" in text
               for text in _texts_below(additions.read_yaml("requirements.yml"), "collections")):
            return
        additions.to_do.append(f"Add this to the list collections in requirements.yml: {{name: {archive}, type: file}}")
    if not (additions.top / archive).exists():
        additions.to_do.append(f"Add {archive} to the repository. To build it here: ansible-galaxy collection build "
                               "PATH_OF_ITS_CHECKOUT")


def _add_include(additions: Additions) -> None:
    """Make GitLab read the CI file. It reads only ``.gitlab-ci.yml`` by itself."""
    included = _CI_FILES["gitlab"]
    if additions.add(".gitlab-ci.yml", f"---\ninclude:\n  - local: {included}\n"):
        return
    additions.kept.append(".gitlab-ci.yml")
    if not any(text.lstrip("/") == included for text in _texts_below(additions.read_yaml(".gitlab-ci.yml"), "include")):
        additions.to_do.append(f"Add this to the list include in .gitlab-ci.yml, or no job runs: {{local: {included}}}")


def _texts_below(document: Any, key: str) -> Iterator[str]:
    """Yield the texts below a key whose value is an entry or a list of entries, each a text or a dictionary."""
    value = document.get(key) if isinstance(document, dict) else None
    for entry in value if isinstance(value, list) else [value]:
        texts = entry.values() if isinstance(entry, dict) else [entry]
        yield from (text for text in texts if isinstance(text, str))


def _version() -> str:
    """Return the version of the collection. Only a checkout has ``galaxy.yml``."""
    manifest = _COLLECTION / "MANIFEST.json"
    if manifest.exists():
        return str(json.loads(manifest.read_bytes())["collection_info"]["version"])
    return str(yaml.safe_load((_COLLECTION / "galaxy.yml").read_bytes())["version"])
