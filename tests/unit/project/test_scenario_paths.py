# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each file that a scenario names exists. CI runs only some scenarios, so a moved file could break the others."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
import yaml
from tools.areas import TOP

SCENARIOS = sorted(path.parent.name for path in TOP.glob("molecule/*/molecule.yml"))
#: The values of these keys are files, unless they are templates.
_FILE_KEYS = re.compile(r"(.*\.)?(import_playbook|import_tasks|include_tasks|vars_files|playbook_vars|checks_file|file|"
                        r"cluster|pools|pods_file|ranges)").fullmatch
#: Finds ``{{ x_directory }}/path``, ``x_directory ~ '/path'`` and ``${MOLECULE_SCENARIO_DIRECTORY}/path``.
_below_directory = re.compile(r"(?i)(\w+_directory)(?: ?\}\}?| ~ ')(/[\w./-]+)").findall


def texts_in(part, key=""):
    if isinstance(part, dict):
        for name, value in part.items():
            yield from texts_in(value, str(name))
    elif isinstance(part, list):
        for value in part:
            yield from texts_in(value, key)
    elif isinstance(part, str):
        yield key, part


def missing_files(scenario):
    folders = [scenario, scenario.parent / "shared", scenario.parent / "inventory"]
    sources = [path for folder in reversed(folders) for path in folder.rglob("*.yml") if "files" not in path.parts[-2:]]
    texts = [(path, *entry) for path in sources for entry in texts_in(yaml.load(path.read_text(), yaml.CBaseLoader))]
    directories = {"scenario_directory": scenario, "MOLECULE_SCENARIO_DIRECTORY": scenario}
    for _path, key, text in texts:
        for name, path in _below_directory(text) if key.endswith("_directory") else ():
            directories[key] = Path(f"{directories[name]}{path}")
    for source, key, text in texts:
        # The other directories are made by the run.
        for path in (f"{directories[name]}{path}" for name, path in _below_directory(text) if name in directories):
            if not Path(path).exists():
                yield f"{source.relative_to(scenario.parent)}: {Path(path).name}"
        is_file = _FILE_KEYS(key) and re.fullmatch(r"[\w./-]+\.\w+", text) and not text.startswith(("/", "metal."))
        places = (source.parent, source.parent.parent, source.parent / "files", source.parent.parent / "files")
        if is_file and not any((place / text).exists() for place in places):
            yield f"{source.relative_to(scenario.parent)}: {text}"


@pytest.mark.parametrize("name", SCENARIOS)
def test_the_files_of_a_scenario_exist(name):
    assert list(missing_files(TOP / "molecule" / name)) == []


@pytest.mark.parametrize(("file", "old", "new", "missing"), [
    ("prepare.yml", "tests/support/fakes", "tests/support", "cluster_api.py"),
    ("side_effect.yml", "tasks/check_health.yml", "tasks/gone.yml", "tasks/gone.yml")])
def test_an_outdated_path_is_found(tmp_path, file, old, new, missing):
    shutil.copytree(TOP / "molecule", tmp_path / "molecule")
    for name in ("tests", "playbooks", "docs"):
        (tmp_path / name).symlink_to(TOP / name)
    path = tmp_path / "molecule/follow" / file
    path.write_text(path.read_text().replace(old, new))
    assert set(missing_files(path.parent)) == {f"follow/{file}: {missing}"}
