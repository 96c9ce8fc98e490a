# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads ``settings.yml`` of a user's scenario."""

from __future__ import annotations

import os
import shlex
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import yaml
from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..common.cluster.yaml_documents import yaml_problem

#: The path in a scenario. ansible-lint takes each YAML file beside molecule.yml for a playbook.
SETTINGS = "config/settings.yml"
#: The path in the scenarios of earlier releases. Only the base of a change is still read there.
EARLIER_SETTINGS = "settings.yml"


class ScenarioError(AnsibleActionFail):  # type: ignore[misc]
    """A step of the scenario cannot run, or has failed."""


@dataclass(frozen=True)
class Settings:
    """What a user has chosen to test. docs/molecule.md describes the fields."""

    inventory: list[str] = field(default_factory=list)
    cluster: list[str] = field(default_factory=list)
    hosts: list[str] = field(default_factory=list)
    max_hosts: int | None = None
    max_services: int = 100
    skip: list[str] = field(default_factory=list)
    own_variables: list[str] = field(default_factory=list)
    playbook: str = ""
    tags: list[str] = field(default_factory=list)
    skip_tags: list[str] = field(default_factory=list)
    #: The user has no export. See ``made_up.py``.
    is_made_up: bool = False

    def skips(self, text: str) -> bool:
        """Return whether a pattern of ``skip`` matches the name of a Service or of a check."""
        return any(fnmatchcase(text, pattern) for pattern in self.skip)


_TEXTS = {"type": "list", "elements": "str"}
_SPEC: dict[str, Any] = {"inventory": _TEXTS, "cluster": _TEXTS, "hosts": _TEXTS, "max_hosts": {"type": "int"},
                         "max_services": {"type": "int"}, "skip": _TEXTS, "own_variables": _TEXTS,
                         "playbook": {"type": "str"}, "tags": _TEXTS, "skip_tags": _TEXTS}


def find_settings(scenario: Path) -> Path:
    """Return the file with the settings of a scenario's directory. It need not exist. Raises ``ScenarioError``."""
    path, earlier = scenario / SETTINGS, scenario / EARLIER_SETTINGS
    if not os.path.lexists(earlier):
        return path
    if path.exists():
        raise ScenarioError(f"{earlier} is no longer read. Copy what you need of it into {path}, and delete it")
    raise ScenarioError(f"{earlier} is no longer read. Move it: {shlex.join(['mkdir', '-p', str(path.parent)])} && "
                        f"{shlex.join(['mv', str(earlier), str(path)])}")


def read_settings(path: Path, project: Path) -> Settings:
    """Return the settings, with paths that start at the directory ``project``. Raises ``ScenarioError``."""
    try:
        content = yaml.safe_load(path.read_bytes())
    except (OSError, ValueError, yaml.YAMLError) as error:
        raise ScenarioError(f"cannot read {path}: {yaml_problem(error)}") from None
    if not isinstance(content, dict):
        raise ScenarioError(f"{path} must be a dictionary with the key inventory")
    checked = ArgumentSpecValidator(_SPEC).validate(content)
    if checked.error_messages:
        raise ScenarioError(f"{path}: {checked.errors.msg}")
    values = {name: value for name, value in checked.validated_parameters.items() if value is not None}
    for name in ("max_hosts", "max_services"):
        if values.get(name, 1) < 1:
            raise ScenarioError(f"{path}: {name}: {values[name]} is not a positive number")
    if not values.get("inventory"):
        raise ScenarioError(f"{path}: inventory is missing. Set it to a path")
    for name in ("inventory", "cluster"):
        values[name] = [str(project / Path(given).expanduser()) for given in values.get(name, ())]
        for absolute in values[name]:
            if not Path(absolute).exists():
                raise ScenarioError(f"{path}: {name}: {absolute} does not exist")
    return Settings(**{**values, "playbook": _playbook(path, project, values), "is_made_up": not values["cluster"]})


def _playbook(path: Path, project: Path, values: dict[str, Any]) -> str:
    if "playbook" not in values:
        if values.get("tags") or values.get("skip_tags"):
            raise ScenarioError(f"{path}: tags and skip_tags need the setting playbook")
        return ""
    playbook = project / Path(values["playbook"]).expanduser()
    if not playbook.is_file():
        raise ScenarioError(f"{path}: playbook: {playbook} is not a file")
    return str(playbook)
