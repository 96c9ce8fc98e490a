# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files that the playbook ``molecule_init`` adds to a repository."""

from __future__ import annotations

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.repository import RepositoryError, find_additions
from support.ci_jobs import FILES
from support.user_repository import TOP, write_files

ARCHIVE = f"metal-nodenet-{yaml.safe_load((TOP / 'galaxy.yml').read_text())['version']}.tar.gz"
SETTINGS = "molecule/nodenet/settings.yml"


@pytest.fixture
def top(tmp_path):
    write_files(tmp_path, {ARCHIVE: "", "inventory.yml": ""})
    return tmp_path


@pytest.mark.parametrize(("ci", "names"), [
    ("", set()), ("github", {FILES["github"], "requirements.yml"}),
    ("gitlab", {FILES["gitlab"], "requirements.yml", ".gitlab-ci.yml"})])
def test_a_second_run_adds_nothing(top, ci, names):
    first = find_additions(top, ci)
    first.write()
    assert {name for name in first.files if not name.startswith("molecule/nodenet/")} == names
    second = find_additions(top, ci)
    assert (second.files, second.kept, second.to_do) == ({}, [], [])


@pytest.mark.parametrize("ci", FILES)
def test_the_plan_gets_the_inventory_of_an_existing_scenario(top, ci):
    write_files(top, {SETTINGS: {"inventory": ["inventory.yml", 'b: "ü" #']}})
    additions = find_additions(top, ci)
    document = yaml.safe_load(additions.files[FILES[ci]])
    variables = document["jobs"]["plan"]["steps"][2]["env"] if ci == "github" else document["nodenet-plan"]["variables"]
    assert variables["ANSIBLE_INVENTORY"] == 'inventory.yml,b: "ü" #'
    assert additions.kept == [SETTINGS]
    assert [text.partition(" does not exist")[0] for text in additions.to_do] == ['The inventory b: "ü" #']


@pytest.mark.parametrize(("name", "content", "advice"), [
    ("requirements.yml", "collections: [community.general]", f"{{name: {ARCHIVE}, type: file}}"),
    ("requirements.yml", "- src: a.role", f"{{name: {ARCHIVE}, type: file}}"),
    ("requirements.yml", "collections: [{name: metal.nodenet, version: 0.3.0}]", ""),
    (".gitlab-ci.yml", "# .gitlab/nodenet.yml\nlint: {script: !reference [.a, b]}", "{local: .gitlab/nodenet.yml}"),
    (".gitlab-ci.yml", "", "{local: .gitlab/nodenet.yml}"),
    (".gitlab-ci.yml", "spec: {}\n---\ninclude: /.gitlab/nodenet.yml", "")])
def test_a_shared_file_is_kept_and_the_missing_line_is_shown(top, name, content, advice):
    write_files(top, {name: content})
    additions = find_additions(top, "gitlab")
    additions.write()
    assert (top / name).read_text() == content
    assert additions.kept == [name]
    assert [text[text.index("{"):] for text in additions.to_do] == ([advice] if advice else [])


def test_a_missing_archive_is_named(top):
    (top / ARCHIVE).unlink()
    [advice] = find_additions(top, "github").to_do
    assert advice.startswith(f"Add {ARCHIVE} to the repository")


@pytest.mark.parametrize(("ci", "files", "message"), [
    ("jenkins", {}, "nodenet_ci: 'jenkins' is not one of github, gitlab"),
    (["github"], {}, "nodenet_ci: .* is not one of"),
    ("github", {FILES["github"]: "name: mine"}, "nodenet.yml differs"),
    ("github", {"requirements.yml": "["}, "requirements.yml is not valid YAML"),
    ("github", {SETTINGS: "cluster: a"}, "settings.yml: inventory: None is not a path"),
    ("github", {SETTINGS: "inventory: $HOME/hosts"}, "inventory: '.HOME/hosts' cannot be used in a CI file")])
def test_bad_input_is_refused(top, ci, files, message):
    write_files(top, files)
    with pytest.raises(RepositoryError, match=message):
        find_additions(top, ci)
