# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files of ``molecule_init`` fit a repository that is checked with ansible-lint."""

from __future__ import annotations

import json
import subprocess

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions
from support.harness.ci_jobs import git
from support.samples.user_repository import TOP

LONG = "directory with a long name/" * 7
PREVIEW = {"nodenet_proposed": [f"manifests/application-{number}" for number in range(12)],
           "nodenet_proposed_command": "helm template" + ' --set "a=b c"' * 20}


def generate(top, ci, inventories):
    (top / "ansible.cfg").write_text(f"[defaults]\ncollections_path = {LONG}:~/.ansible/collections\n")
    additions = find_additions(top, ci, PREVIEW, top / "ansible.cfg", inventories)
    additions.write()
    (top / "ansible.cfg").unlink()
    return additions


@pytest.mark.parametrize("ci", ["github", "gitlab"])
def test_long_values_are_broken_and_stay_the_same(tmp_path, ci):
    additions = generate(tmp_path, ci, [f"{LONG}/site-{number}/hosts" for number in range(12)])
    assert max(len(line) for text in additions.files.values() for line in text.splitlines()) <= 160
    assert additions.read_yaml(additions.settings_file)["inventory"] == [f"{LONG}/site-0/hosts"]
    job = yaml.safe_load(next(text for name, text in additions.files.items() if name.endswith("-preview.yml")))
    values = job["jobs"]["preview"]["steps"][2]["env"] if ci == "github" else job["nodenet-preview"]["variables"]
    assert values["NODENET_COMMAND"] == PREVIEW["nodenet_proposed_command"]
    assert json.loads(values["NODENET_VARIABLES"])["nodenet_proposed"] == PREVIEW["nodenet_proposed"]


def test_a_long_value_without_spaces_is_broken(tmp_path):
    additions = generate(tmp_path, "github", ["inventories/" * 20 + "hosts"])
    assert max(len(line) for text in additions.files.values() for line in text.splitlines()) <= 160


@pytest.mark.play
def test_all_files_pass_the_production_profile(tmp_path):
    git(tmp_path, "init", "--quiet")
    for ci in ("github", "gitlab"):
        additions = generate(tmp_path, ci, [f"{LONG}/prod", f"{LONG}/test"])
    # In a file of variables, these names would be reserved.
    settings = tmp_path / additions.settings_file
    settings.write_text(settings.read_text().replace("# tags:", "tags:").replace("# hosts:", "hosts:"))
    # make lint checks the originals of these copies, and each costs a process of Ansible.
    originals = {(TOP / f"playbooks/files/molecule/{step}.yml").read_text() for step in ("create", "verify", "destroy")}
    for path in tmp_path.glob("molecule/*/*.yml"):
        if path.read_text() in originals:
            path.unlink()
    done = subprocess.run(["ansible-lint", "--offline", "--strict", "--profile", "production", "--nocolor"],
                          cwd=tmp_path, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
