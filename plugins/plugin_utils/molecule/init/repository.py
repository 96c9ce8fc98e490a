# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which files the playbook ``molecule_init`` adds to a user's repository. It never replaces a file."""

from __future__ import annotations

import glob
import json
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from ....module_utils.messages import join_first, short_repr
from ...common.cluster.yaml_documents import yaml_problem
from ...common.files import COLLECTION
from ...common.long_lines import joined, quoted
from ...common.report.write import collection_version
from ..ansible_cfg import configured_paths
from ..junit import FILE_NAME as JUNIT_FILE
from ..playbook.playbook_files import find_playbooks
from ..settings import SETTINGS, find_settings
from .export_secrets import secrets_problem
from .job_variables import RENDER_COMMAND

_TEMPLATES = COLLECTION / "playbooks/files"
_SCENARIO = "nodenet"
_IGNORED_REPORTS = f"/{JUNIT_FILE}\n/review.html\n/review.md\n"
_CI_FILES = {"github": ".github/workflows/nodenet.yml", "gitlab": ".gitlab/nodenet.yml"}
_PREVIEW_FILES = {"github": ".github/workflows/nodenet-preview.yml", "gitlab": ".gitlab/nodenet-preview.yml"}
#: The lines of the preview's templates that have its variables and the command that renders the manifests.
_VARIABLES, _COMMAND = 'NODENET_VARIABLES: "{}"', 'NODENET_COMMAND: ""'
#: The lines of molecule.yml below which Ansible's settings are.
_MOLECULE_DEFAULTS = "  cfg:\n    defaults:\n"
#: Lines of the template of the settings.
_EXPORT, _PLAYBOOK = "cluster: cluster.json", "# playbook: site.yml"
_APPLY = "metal.nodenet.apply"
_PROJECT = "${MOLECULE_PROJECT_DIRECTORY}"
#: The line of the templates that names the inventory.
_INVENTORY = 'ANSIBLE_INVENTORY: "inventory.yml"'
_IN_MERGE_REQUEST = '    - if: $CI_PIPELINE_SOURCE == "merge_request_event"\n'
#: The rules of GitLab's jobs in the templates, and those for a project that has merge request pipelines.
_MERGE_REQUEST_RULES = {
    "    - if: $CI_COMMIT_BRANCH\n": f"{_IN_MERGE_REQUEST}    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH\n",
    "    - if: $CI_COMMIT_BRANCH && $CI_COMMIT_BRANCH != $CI_DEFAULT_BRANCH\n": _IN_MERGE_REQUEST}
_needs_merge_request = re.compile(
    r"""(==|=~)\s*["'/][^"'/]*merge_request|\$CI_MERGE_REQUEST_\w+\b(?!\s*== *null)""").search
#: These test the texts of an entry of ``requirements.yml``: its name, source or type.
_names_collection = re.compile(r"metal[-._/]nodenet|(?<![a-z0-9])nodenet(\.git)?/?([#,]|$)", re.IGNORECASE).search
_is_git = re.compile(r"git$|git[+@]").match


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
    #: What could not be checked.
    notes: list[str] = field(default_factory=list)
    #: The names of the scenarios. The jobs plan and preview use the settings of the first.
    scenarios: list[str] = field(default_factory=list)

    @property
    def settings_file(self) -> str:
        """The path of the first scenario's settings."""
        return str(find_settings(self.top / "molecule" / self.scenarios[0]).relative_to(self.top))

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
            raise RepositoryError(f"{name} is not valid YAML: {yaml_problem(error)}") from None


def find_additions(top: Path, ci: object, preview: Mapping[str, Any] | None = None,
                   ansible_cfg: Path | None = None, inventories: Sequence[str] = (),
                   playbook: str | None = None) -> Additions:
    """Return the scenario, and the files for a CI system, if any. Raises ``RepositoryError`` and ``OSError``.

    ``preview``: the variables of a job that previews manifests, if there is to be one. ``ansible_cfg``: the
    configuration file that Ansible uses in ``top``, if any. ``inventories``: each gets its own scenario.
    ``playbook``: the one that they run. By default, it is the one that uses the collection.
    """
    if preview and not ci:
        raise RepositoryError("a job that previews manifests needs a CI system. Set nodenet_ci to github or gitlab")
    if ci not in ("", None, *_CI_FILES):
        raise RepositoryError(f"nodenet_ci: {short_repr(ci)} is not one of {', '.join(_CI_FILES)}")
    additions = Additions(top)
    for scenario, sources in _scenarios(top, ansible_cfg, inventories).items():
        choices = {**_export_choice(additions, scenario, sources, bool(preview)),
                   **_playbook_choice(additions, scenario, playbook)}
        _add_scenario(additions, scenario, sources, _collections_setting(top, ansible_cfg), choices)
        if problem := secrets_problem(top, _exports(additions, scenario)):
            raise RepositoryError(problem)
    if ci:
        _add_ci_files(additions, str(ci), preview)
        _add_requirements(additions)
    elif additions.kept:
        raise RepositoryError(f"{top / additions.kept[0]} differs from the collection's file. To get a new scenario, "
                              "move its directory away")
    if ci == "gitlab":
        _add_includes(additions, [_CI_FILES["gitlab"], *([_PREVIEW_FILES["gitlab"]] if preview else ())])
    return additions


def _scenarios(top: Path, ansible_cfg: Path | None, inventories: Sequence[str]) -> dict[str, list[str]]:
    """Return the inventory sources by the name of their scenario; none for that of the template."""
    if len(inventories) < 2:
        folder = ansible_cfg.parent.resolve() if ansible_cfg else top
        configured = [path if path.startswith(("/", "~")) else os.path.relpath(folder / path, top.resolve())
                      for path in configured_paths(ansible_cfg, "inventory", ",")]
        return {_SCENARIO: list(inventories) or configured}
    words = [re.findall(r"[A-Za-z0-9]+", re.sub(r"\.(ya?ml|ini|json)$", "", path)) for path in inventories]
    shared = set(words[0]).intersection(*words)
    scenarios = {"-".join([_SCENARIO, *(word for word in own if word not in shared)]): [path]
                 for own, path in zip(words, inventories, strict=True)}
    if len(scenarios) < len(inventories):
        raise RepositoryError(f"nodenet_inventories: two of {short_repr(inventories)} would get the same scenario")
    return scenarios


def _export_choice(additions: Additions, scenario: str, sources: Sequence[str], needs_export: bool) -> dict[str, str]:
    """Return the line of the settings with the export, by that of the template."""
    top, stem = additions.top, f"cluster{scenario.removeprefix(_SCENARIO)}"
    existing = [name for suffix in ("json", "yml", "yaml") if (top / (name := f"{stem}.{suffix}")).exists()]
    # In an empty directory, the user has yet to add both inventory and export.
    has_inventory = any((top / path).exists() for path in sources or ["inventory.yml"])
    if existing or needs_export or scenario != _SCENARIO or not has_inventory:
        return {_EXPORT: f"cluster: {next(iter(existing), f'{stem}.json')}"}
    additions.notes.append("There is no cluster.json, so the scenario makes up nodes and pods, and tests no "
                           f"Services. If you have an export, set cluster in molecule/{scenario}/{SETTINGS}")
    return {_EXPORT: f"# {_EXPORT}"}


def _playbook_choice(additions: Additions, scenario: str, given: str | None) -> dict[str, str]:
    """Return the same for the playbook. A scenario that exists has its own."""
    top = additions.top
    if given and given != _APPLY and not (top / given).is_file():
        raise RepositoryError(f"nodenet_playbook: {short_repr(given)} is not a file in {top}")
    names = [given] if given else [str(path.relative_to(top)) for path in find_playbooks(top)]
    if names[1:] and not find_settings(top / "molecule" / scenario).exists():
        raise RepositoryError(f"several playbooks use the collection: {join_first(names, 10)}. Name the one that you "
                              f"run on your nodes, such as: -e {shlex.quote(f'nodenet_playbook={names[0]}')}")
    if len(names) != 1 or names == [_APPLY]:
        return {}
    additions.notes.append(f"The scenario {scenario} runs {names[0]}")
    return {_PLAYBOOK: f"playbook: {quoted(names[0], 2)}"}


def _exports(additions: Additions, scenario: str) -> list[str]:
    name = str(find_settings(additions.top / "molecule" / scenario).relative_to(additions.top))
    return [path for text in _texts_below(additions.read_yaml(name), "cluster") for path in text.split(",")]


def _add_scenario(additions: Additions, scenario: str, sources: Sequence[str], collections_setting: str,
                  choices: Mapping[str, str]) -> None:
    replacements = {_MOLECULE_DEFAULTS: _MOLECULE_DEFAULTS + collections_setting, **choices}
    if sources:
        paths = joined([quoted(path, 14) for path in sources], ", ", ",\n" + " " * 12)
        replacements["inventory: inventory.yml"] = f"inventory: [{paths}]"
    additions.scenarios.append(scenario)
    folder, templates = additions.top / "molecule" / scenario, _TEMPLATES / "molecule"
    targets = {template: folder / template.name for template in sorted(filter(Path.is_file, templates.iterdir()))}
    targets[templates / SETTINGS] = find_settings(folder)
    for template, target in targets.items():
        name, text = str(target.relative_to(additions.top)), template.read_text(encoding="utf-8")
        for old, new in replacements.items():
            text = text.replace(old, new)
        if not additions.add(name, text):
            additions.kept.append(name)
    additions.add(str((folder / ".gitignore").relative_to(additions.top)), _IGNORED_REPORTS)


def _collections_setting(top: Path, ansible_cfg: Path | None) -> str:
    """Return the lines of molecule.yml with the user's ``collections_path``. Molecule reads only its own ansible.cfg.

    It keeps that file elsewhere, so relative paths begin at the repository, wherever that is checked out.
    """
    if ansible_cfg is None:
        return ""
    given = (configured_paths(ansible_cfg, "collections_path", os.pathsep)
             or configured_paths(ansible_cfg, "collections_paths", os.pathsep))
    paths = []
    for path in (path.replace("{{CWD}}", _PROJECT) for path in given):
        if path.startswith(("/", "~", "$")):
            paths.append(path)
        else:
            paths.append(f"{_PROJECT}/{os.path.relpath(ansible_cfg.parent.resolve() / path, top.resolve())}")
    if not paths:
        return ""
    return ("      # A copy of the setting in your ansible.cfg, which Molecule does not read.\n"
            f"      collections_path: {quoted(os.pathsep.join(paths), 8)}\n")


def _add_ci_files(additions: Additions, ci: str, preview: Mapping[str, Any] | None) -> None:
    rules = _MERGE_REQUEST_RULES if ci == "gitlab" and _has_merge_request_pipelines(additions) else {}
    inventory, indent = ",".join(_inventory_paths(additions)), 12 if ci == "github" else 6
    scenarios = joined([f"-s {scenario}" for scenario in additions.scenarios], " ", " \\\n" + " " * (indent + 2))

    def content(template: str) -> str:
        text = (_TEMPLATES / f"ci/{template}.yml").read_text(encoding="utf-8")
        for of_branches, of_merge_requests in rules.items():
            text = text.replace(of_branches, of_merge_requests)
        text = text.replace(f"test -s {_SCENARIO} ", f"test {scenarios} ")
        return text.replace(_INVENTORY, f"ANSIBLE_INVENTORY: {quoted(inventory, indent)}")

    name, text = _CI_FILES[ci], content(ci)
    if len(additions.scenarios) > 1:
        additions.to_do.append(f'The job plan in {name} reads only "{inventory}". Copy it for the other inventories')
    if preview:
        # Users add this job to a repository whose other jobs they have edited.
        if not additions.add(name, text):
            additions.kept.append(name)
        name, text = _PREVIEW_FILES[ci], content(f"{ci}-preview")
        text = text.replace(_VARIABLES, _preview_variables(additions, preview, " " * indent))
        text = text.replace(_COMMAND, _preview_command(ci, preview.get(RENDER_COMMAND, ""), indent))
    if not additions.add(name, text):
        raise RepositoryError(f"{additions.top / name} differs from the collection's file. To get a new one, move it "
                              "away")


def _preview_variables(additions: Additions, given: Mapping[str, Any], indent: str) -> str:
    """Return the entry with the extra variables of the preview. They replace the inventory's source of the cluster."""
    saves = given.get("nodenet_saves")
    values: dict[str, Any] = {"nodenet_refuse": ["losses"], **given}
    values.pop(RENDER_COMMAND, None)
    values["nodenet_cluster_file"] = [saves] if saves else _setting_paths(additions, "cluster")
    for name in ("nodenet_proposed", "nodenet_proposed_deletions", "nodenet_cluster_file"):
        for path in values.get(name, ()):
            if "$" in path:
                raise RepositoryError(f"{name}: {short_repr(path)} cannot be used in a CI file, because it has a "
                                      "dollar sign. Rename it")
            if not (additions.top / path).exists():
                additions.to_do.append(f"The preview needs {path}, which does not exist. Add it to the repository, or "
                                       f"correct {name} in the preview's CI file")
    values.update(nodenet_cluster_api=None, nodenet_cluster_objects=None)
    entries = f",\n{indent}".join(_json_entry(name, value, indent) for name, value in values.items())
    return f"NODENET_VARIABLES: >-\n{indent}{{{entries}}}"


def _json_entry(name: str, value: Any, indent: str) -> str:
    """Return a key with its value. If that is too long for a line, the key and each item get their own."""
    words = [json.dumps(value)]
    if isinstance(value, list) and value:
        words = ("[" + ",\n".join(map(json.dumps, value)) + "]").split("\n")
    return joined([f"{json.dumps(name)}:", *words], " ", f"\n{indent}")


def _preview_command(ci: str, command: str, indent: int) -> str:
    """Return the entry with the command that renders the manifests. The CI system must not expand any part of it."""
    if ci == "github" and "${{" in command:
        raise RepositoryError(f"{RENDER_COMMAND}: {short_repr(command)} cannot be used in a workflow, because GitHub "
                              "would evaluate ${{. Put the command into a script")
    text = command.replace("$", "$$") if ci == "gitlab" else command
    return f"NODENET_COMMAND: {quoted(text, indent)}"


def _has_merge_request_pipelines(additions: Additions) -> bool:
    """Return whether a GitLab project has them. A job for the other kind of pipeline would start a second one."""
    if not (additions.top / ".gitlab-ci.yml").exists():
        return False
    names, has_unread_files = [".gitlab-ci.yml"], False
    ours = (_CI_FILES["gitlab"], _PREVIEW_FILES["gitlab"])
    for name in names:
        document = additions.read_yaml(name)
        if _selects_merge_requests(document):
            return True
        for pattern in _texts_below(document, "include"):
            paths = glob.glob(f"{glob.escape(str(additions.top))}/{pattern.replace('**.', '**/*.')}", recursive=True)
            included = {os.path.relpath(path, additions.top) for path in paths
                        if path.endswith((".yml", ".yaml")) and os.path.isfile(path)}
            has_unread_files |= not included and pattern.lstrip("/") not in ours
            names += sorted(included - {*names, *ours})
    if has_unread_files:
        additions.to_do.append(".gitlab-ci.yml includes files that are not in this repository. If they start merge "
                               f"request pipelines, change the rules of nodenet-molecule in {_CI_FILES['gitlab']}")
    return False


def _selects_merge_requests(part: Any) -> bool:
    """Return whether a part of a CI file has a rule that runs something in merge request pipelines."""
    if isinstance(part, list):
        return any(map(_selects_merge_requests, part))
    if not isinstance(part, dict):
        return False
    if "if" in part:
        if part.get("when") == "never":
            # This is how a project switches from branch pipelines to the others.
            return "$CI_OPEN_MERGE_REQUESTS" in str(part["if"])
        return bool(_needs_merge_request(str(part["if"])))
    if "merge_requests" in str(part.get("only")) or "MergeRequest-Pipelines" in str(part.get("template")):
        return True
    return _selects_merge_requests(list(part.values()))


def _setting_paths(additions: Additions, key: str) -> list[str]:
    """Return the paths in a setting of the scenario."""
    name = additions.settings_file
    settings = additions.read_yaml(name)
    given = settings.get(key) if isinstance(settings, dict) else None
    paths = given.split(",") if isinstance(given, str) else given
    if not isinstance(paths, list) or not paths or not all(path and isinstance(path, str) for path in paths):
        raise RepositoryError(f"{name}: {key}: {short_repr(given)} is not a path or a list of paths")
    return paths


def _inventory_paths(additions: Additions) -> list[str]:
    """Return the inventory that the scenario tests, so that the plan uses the same one."""
    name, paths = additions.settings_file, _setting_paths(additions, "inventory")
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
    archive = f"metal-nodenet-{collection_version()}.tar.gz"
    content = ("---\n# The collections that this one depends on come with the Python package ansible.\n"
               f"collections:\n  - name: {archive}\n    type: file\n")
    if not additions.add("requirements.yml", content):
        additions.kept.append("requirements.yml")
        requirements = additions.read_yaml("requirements.yml")
        if any(map(_names_collection, _texts_below(requirements, "collections"))):
            return
        if any(map(_is_git, _texts_below(requirements, "collections"))):
            # The address of a repository need not contain the name of its collection.
            additions.notes.append("requirements.yml installs a collection from git. If that is not metal.nodenet, add "
                                   "metal.nodenet to its list collections")
            return
        additions.to_do.append(f"Add this to the list collections in requirements.yml: {{name: {archive}, type: file}}")
    if not (additions.top / archive).exists():
        additions.to_do.append(f"Add {archive} to the repository. To build it here: ansible-galaxy collection build "
                               "PATH_OF_ITS_CHECKOUT")


def _add_includes(additions: Additions, names: Sequence[str]) -> None:
    """Make GitLab read the CI files. It reads only ``.gitlab-ci.yml`` by itself."""
    if additions.add(".gitlab-ci.yml", "---\ninclude:\n" + "".join(f"  - local: {name}\n" for name in names)):
        return
    additions.kept.append(".gitlab-ci.yml")
    included = {text.lstrip("/") for text in _texts_below(additions.read_yaml(".gitlab-ci.yml"), "include")}
    additions.to_do += [f"Add this to the list include in .gitlab-ci.yml, or no job runs: {{local: {name}}}"
                        for name in names if name not in included]


def _texts_below(document: Any, key: str) -> Iterator[str]:
    """Yield the texts below a key whose value is an entry or a list of entries, each a text or a dictionary."""
    value = document.get(key) if isinstance(document, dict) else None
    for entry in value if isinstance(value, list) else [value]:
        texts = entry.values() if isinstance(entry, dict) else [entry]
        yield from (text for text in texts if isinstance(text, str))
