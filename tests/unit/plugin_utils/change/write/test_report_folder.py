# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Git takes nothing from a directory that the collection has created for reports."""

from __future__ import annotations

import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.runs import enter_run
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved.files import folder_lock
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.snapshot import SnapshotFolder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import make_report_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.write import write_junit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.collect import write_archive
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions


def untracked(top):
    subprocess.run(["git", "init", "-q"], cwd=top, check=True)
    return subprocess.run(["git", "ls-files", "--others", "--exclude-standard"], cwd=top, check=True, text=True,
                          capture_output=True).stdout.split()


def lock(folder):
    with folder_lock(str(folder)):
        pass


WRITERS = {"report": lambda folder: write_junit(folder, "verify", [], {"created": "2026-01-02T03:04:05Z"}),
           "snapshot": lambda folder: SnapshotFolder(str(folder / "snapshots")),
           "archive": lambda folder: write_archive(str(folder / "collected.tar.gz"), [], []),
           "run": lambda folder: enter_run(str(folder), "1", ["node1"]), "result": lock}


@pytest.mark.parametrize("writer", WRITERS)
def test_the_first_writer_hides_the_new_directory_and_not_its_parent(tmp_path, writer):
    WRITERS[writer](tmp_path / "site/reports")
    for name in ("site/reports/plan.json", "site/notes.md"):
        (tmp_path / name).touch()
    assert untracked(tmp_path) == ["site/notes.md"]


def test_an_existing_directory_is_hidden_only_if_it_is_the_default_one(tmp_path):
    for name in (".nodenet", "own", "kept/.nodenet"):
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "plan.json").touch()
    (tmp_path / "kept/.nodenet/.gitignore").write_text("*\n!plan.json\n")
    for name in (".nodenet", "own", "kept/.nodenet"):
        make_report_folder(tmp_path / name)
    assert untracked(tmp_path) == ["kept/.nodenet/plan.json", "own/plan.json"]


def test_a_new_scenario_hides_only_its_reports(tmp_path):
    additions = find_additions(tmp_path, "")
    additions.write()
    for name in ("review.md", "review.html", "nodenet-junit.xml"):
        (tmp_path / "molecule/nodenet" / name).touch()
    assert untracked(tmp_path) == sorted(additions.files)
