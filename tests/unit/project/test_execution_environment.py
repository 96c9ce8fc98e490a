# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An execution environment installs the packages that the controller's code imports, as requirements.txt does."""

from __future__ import annotations

import ast
import fnmatch
import functools
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement

_TOP = Path(__file__).parents[3]
_CONTROLLER_PLUGINS = ("action", "connection", "filter", "lookup", "plugin_utils")
#: Packages whose name differs from that of the import.
_PACKAGES = {"yaml": "pyyaml", "websocket": "websocket-client", "socks": "pysocks"}
#: Every execution environment has these. ansible-core depends on jinja2.
_PROVIDED = {"ansible", "ansible_collections", "jinja2", "markupsafe"}


def _requirements(*paths: str) -> dict[str, list[Requirement]]:
    by_name: dict[str, list[Requirement]] = {}
    for path in paths:
        for line in (_TOP / path).read_text(encoding="utf-8").splitlines():
            if line and not line.startswith("#"):
                by_name.setdefault(Requirement(line).name.lower(), []).append(Requirement(line))
    return by_name


def _imports(path: Path) -> Iterator[str]:
    """Yield the packages that a file imports anywhere, without the standard library."""
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        names = [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
        if isinstance(node, ast.ImportFrom) and not node.level:
            names = [node.module or ""]
        for name in names:
            top = name.partition(".")[0]
            if top not in sys.stdlib_module_names and top not in _PROVIDED:
                yield _PACKAGES.get(top, top.lower())


@functools.cache
def _imported() -> set[str]:
    files = [path for folder in _CONTROLLER_PLUGINS for path in (_TOP / "plugins" / folder).rglob("*.py")]
    return {name for path in files for name in _imports(path)}


def test_requirements_are_exactly_the_imported_packages() -> None:
    assert set(_requirements("meta/ee-requirements.txt")) == _imported()


def test_code_for_nodes_imports_only_the_standard_library() -> None:
    for folder in ("modules", "module_utils"):
        for path in (_TOP / "plugins" / folder).rglob("*.py"):
            assert list(_imports(path)) == [], path


@pytest.mark.parametrize("file", ["requirements.txt", "tests/requirements.txt"])
def test_versions_are_the_same_as_in_a_checkout(file: str) -> None:
    environment = _requirements("meta/ee-requirements.txt")
    for name, requirements in _requirements(file).items():
        if name in environment:
            assert environment[name] == requirements, name
        else:
            assert file.startswith("tests/") or name == "ansible-core"


def test_the_readme_lists_the_requirements() -> None:
    readme = (_TOP / "README.md").read_text(encoding="utf-8")
    requirements = next(line for line in readme.splitlines() if "pip install" in line)
    # PyYAML, urllib3 and websocket-client are dependencies of ansible-core and kubernetes. PySocks is optional.
    for name in _imported() - {"pyyaml", "urllib3", "websocket-client", "pysocks"}:
        assert name in requirements


def test_a_built_collection_contains_the_definition() -> None:
    definition = yaml.safe_load((_TOP / "meta/execution-environment.yml").read_text(encoding="utf-8"))
    ignored = yaml.safe_load((_TOP / "galaxy.yml").read_text(encoding="utf-8"))["build_ignore"]
    for file in ["meta/execution-environment.yml", *definition["dependencies"].values()]:
        assert (_TOP / file).is_file()
        for part in ("meta", file, Path(file).name):
            assert not any(fnmatch.fnmatch(part, pattern) for pattern in ignored)


@pytest.mark.slow
def test_ansible_builder_finds_all_requirements(tmp_path: Path) -> None:
    collection = tmp_path / "ansible_collections" / "metal" / "nodenet"
    collection.parent.mkdir(parents=True)
    collection.symlink_to(_TOP)
    command = [Path(sys.executable).parent / "ansible-builder", "introspect", tmp_path]
    run = subprocess.run(command, capture_output=True, text=True, check=True)
    found = yaml.safe_load(run.stdout)
    # PyYAML is a dependency of ansible-core
    assert {Requirement(line.partition("#")[0]).name for line in found["python"]} == _imported() - {"pyyaml"}
    assert any(line.startswith("openssh") for line in found["system"])


def test_the_documented_environment_has_git_when_it_installs_the_collection(tmp_path: Path) -> None:
    [definition] = re.findall(r"(?s)```yaml\n(version: 3.*?)```", (_TOP / "docs/ci.md").read_text())
    (tmp_path / "execution-environment.yml").write_text(definition)
    subprocess.run([Path(sys.executable).parent / "ansible-builder", "create"], cwd=tmp_path, check=True)
    [stage] = [text for text in (tmp_path / "context/Containerfile").read_text().split("\nFROM ")
               if "collection install" in text]
    assert re.search(r"(?s)\nARG PKGMGR\n.*\nRUN \$PKGMGR install -y git-core\n.*collection install", stage)
