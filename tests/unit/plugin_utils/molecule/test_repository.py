# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files that the playbook ``molecule_init`` adds to a repository."""

from __future__ import annotations

import json
import subprocess

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.checkout import Checkout
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import (
    RepositoryError,
    find_additions,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError
from support.harness.ci_jobs import FILES, PREVIEW_FILES
from support.samples.user_repository import TOP, write_files

ARCHIVE = f"metal-nodenet-{yaml.safe_load((TOP / 'galaxy.yml').read_text())['version']}.tar.gz"
SETTINGS = "molecule/nodenet/config/settings.yml"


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
    ("requirements.yml", "collections: [{name: 'https://git.example/net/rules.git', type: git, version: main}]", ""),
    ("requirements.yml", "collections: ['git+https://git.example/net/rules.git,main']", ""),
    ("requirements.yml", "collections: [{name: 'git@git.example:metal/nodenet.git'}]", ""),
    ("requirements.yml", "collections: [gitops.tools]", f"{{name: {ARCHIVE}, type: file}}"),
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


@pytest.mark.parametrize(("path", "notes"), [("metal/nodenet.git", 0), ("net/nodenet", 0), ("net/rules.git", 1)])
def test_a_git_repository_with_another_name_gets_a_note(top, path, notes):
    write_files(top, {"requirements.yml": {"collections": [{"name": f"https://git.example/{path}", "type": "git"}]},
                      "cluster.json": ""})
    assert len(find_additions(top, "github").notes) == notes


ON_MERGE_REQUEST = {"if": '$CI_PIPELINE_SOURCE == "merge_request_event"'}


@pytest.mark.parametrize(("project", "has_merge_request_pipelines"), [
    (None, False), ({"lint": {"script": "echo $CI_MERGE_REQUEST_IID"}}, False),
    ({"lint": {"except": ["merge_requests"]}}, False),
    ({"workflow": {"rules": [{**ON_MERGE_REQUEST, "when": "never"}, {"when": "always"}]}}, False),
    ({"lint": {"rules": [{"if": "$CI_MERGE_REQUEST_IID == null"}]}}, False),
    ({"include": ".gitlab-ci.yml"}, False),
    ({"workflow": {"rules": [ON_MERGE_REQUEST]}}, True), ({"lint": {"rules": [{"if": "$CI_MERGE_REQUEST_IID"}]}}, True),
    ({"workflow": {"rules": [{"if": "$CI_COMMIT_BRANCH && $CI_OPEN_MERGE_REQUESTS", "when": "never"}]}}, True),
    ({"lint": {"only": {"refs": ["merge_requests"]}}}, True), ({"include": [{"local": "/ci/**.yml"}]}, True),
    ({"include": {"template": "Workflows/MergeRequest-Pipelines.gitlab-ci.yml"}}, True)], ids=str)
def test_gitlabs_job_starts_no_second_pipeline(top, project, has_merge_request_pipelines):
    write_files(top, {"ci/jobs/lint.yml": {"lint": {"rules": [ON_MERGE_REQUEST]}}})
    if project:
        write_files(top, {".gitlab-ci.yml": project})
    document = yaml.safe_load(find_additions(top, "gitlab").files[FILES["gitlab"]])
    assert "workflow" not in document
    assert document["nodenet-molecule"]["rules"] == (
        [ON_MERGE_REQUEST, {"if": "$CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH"}] if has_merge_request_pipelines
        else [{"if": "$CI_COMMIT_BRANCH"}])


def test_included_files_that_cannot_be_read_are_named(top):
    write_files(top, {".gitlab-ci.yml": {"include": [FILES["gitlab"], {"project": "a/b", "file": "jobs.yml"}]}})
    [advice] = find_additions(top, "gitlab").to_do
    assert "If they start merge request pipelines" in advice


def test_the_plan_shares_no_runner_and_no_file_with_a_pull_request(top):
    github, gitlab = (yaml.safe_load(find_additions(top, ci).files[name]) for ci, name in FILES.items())
    plan = github["jobs"]["plan"]
    assert plan["runs-on"] == {"group": "nodenet-cluster"}
    assert plan["if"] == ("github.event_name != 'pull_request' && "
                          "github.ref == format('refs/heads/{0}', github.event.repository.default_branch)")
    plan = gitlab["nodenet-plan"]
    assert plan["rules"] == [{"if": '$CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_COMMIT_REF_PROTECTED == "true"'}]
    assert (plan["needs"], plan["cache"]) == ([{"job": "nodenet-molecule", "artifacts": False}], [])


@pytest.mark.parametrize("ci", FILES)
def test_the_preview_is_added_beside_edited_jobs_and_gets_no_secret(top, ci):
    find_additions(top, ci).write()
    write_files(top, {FILES[ci]: "name: mine", "manifests/web.yml": ""})
    additions = find_additions(top, ci, {"nodenet_proposed": ["manifests"], "nodenet_saves": "nodes.tar.gz"})
    assert list(additions.files) == [PREVIEW_FILES[ci]]
    text = additions.files[PREVIEW_FILES[ci]]
    assert "secrets." not in text and "nodenet-cluster" not in text
    document = yaml.safe_load(text)
    job = document["jobs"]["preview"]["steps"][2]["env"] if ci == "github" else document["nodenet-preview"]["variables"]
    assert json.loads(job["NODENET_VARIABLES"]) == {
        "nodenet_proposed": ["manifests"], "nodenet_saves": "nodes.tar.gz", "nodenet_refuse": ["losses"],
        "nodenet_cluster_file": ["nodes.tar.gz"], "nodenet_cluster_api": None, "nodenet_cluster_objects": None}
    assert additions.to_do[0].startswith("The preview needs nodes.tar.gz")
    assert (PREVIEW_FILES[ci] in additions.to_do[-1]) == (ci == "gitlab")


def test_github_gets_no_expression_in_the_render_command(top):
    with pytest.raises(RepositoryError, match=r"nodenet_proposed_command: .* cannot be used in a workflow"):
        find_additions(top, "github", {"nodenet_proposed": ["."], "nodenet_proposed_command": "echo ${{ github.ref }}"})


@pytest.mark.parametrize(("pipeline", "rule"), [
    ("{}", "$CI_COMMIT_BRANCH && $CI_COMMIT_BRANCH != $CI_DEFAULT_BRANCH"),
    ("test: {only: [merge_requests]}", '$CI_PIPELINE_SOURCE == "merge_request_event"')])
def test_gitlab_does_not_compare_the_default_branch_with_itself(top, pipeline, rule):
    write_files(top, {".gitlab-ci.yml": pipeline})
    text = find_additions(top, "gitlab", {"nodenet_proposed": ["."]}).files[PREVIEW_FILES["gitlab"]]
    assert yaml.safe_load(text)["nodenet-preview"]["rules"] == [{"if": rule}]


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


def test_the_inventory_comes_from_ansible_cfg(tmp_path):
    (tmp_path / "ansible.cfg").write_text("[defaults]\ninventory = ./hosts/a.ini, hosts/b\n")
    additions = find_additions(tmp_path, "github", ansible_cfg=tmp_path / "ansible.cfg")
    assert additions.read_yaml("molecule/nodenet/config/settings.yml")["inventory"] == ["hosts/a.ini", "hosts/b"]


def test_each_inventory_gets_a_scenario_that_ci_runs_also_in_a_merge_queue(tmp_path):
    additions = find_additions(tmp_path, "github", inventories=["sites/prod/hosts.yml", "sites/test/hosts.ini"])
    assert additions.read_yaml("molecule/nodenet-test/config/settings.yml") == {
        "inventory": ["sites/test/hosts.ini"], "cluster": "cluster-test.json"}
    workflow = additions.read_yaml(".github/workflows/nodenet.yml")
    assert "test -s nodenet-prod -s nodenet-test " in str(workflow) and "NODENET_BASE_IMAGE" in str(workflow)
    assert "merge_group" in workflow["on"] and "concurrency" not in workflow["jobs"]["plan"]


def test_settings_in_the_old_place_stop_the_scenario_until_they_are_moved(top):
    find_additions(top, "").write()
    scenario = top / "molecule/nodenet"
    (top / SETTINGS).rename(scenario / "settings.yml")
    with pytest.raises(ScenarioError, match="settings.yml is no longer read. Move it"):
        find_additions(top, "")
    with pytest.raises(ScenarioError) as stopped:
        assert Checkout(top, scenario, top, print).settings
    subprocess.run(stopped.value.message.partition("Move it: ")[2], shell=True, check=True)
    assert not find_additions(top, "").files
    (scenario / "settings.yml").touch()
    with pytest.raises(ScenarioError, match="Copy what you need of it into"):
        find_additions(top, "")
