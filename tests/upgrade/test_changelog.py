# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""CHANGELOG.md and the version in galaxy.yml agree with changelogs/changelog.yaml, which stays short."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest
import yaml
from support.harness.fleet import TOP
from tools.changelog import STEPS, merged

ADVICE = "run changelogs/update.sh"


def _releases():
    return yaml.safe_load((TOP / "changelogs/changelog.yaml").read_text())["releases"]


def test_the_changelog_ends_with_the_version_of_the_collection():
    assert list(_releases())[-1] == yaml.safe_load((TOP / "galaxy.yml").read_text())["version"], ADVICE
    assert merged(_releases()) == _releases(), ADVICE


def test_the_changes_of_a_version_are_short():
    *_earlier, release = _releases().values()
    entries = [entry for name, section in release["changes"].items() if name not in (STEPS, "release_summary")
               for entry in section]
    assert len(" ".join(entries).split()) <= 800, "merge entries, and leave the details to the commits"


def test_a_new_version_keeps_only_the_upgrade_steps_of_earlier_ones():
    first = "All (1st step) - Review."
    old = {"changes": {"bugfixes": ["Roles - Old fix."], STEPS: [first, "Roles - Do B."]}, "release_date": "2027-01-01"}
    new = {"changes": {"bugfixes": ["Roles - New fix."], STEPS: ["Roles - Do C."]}, "release_date": "2027-02-01"}
    assert merged({"0.10.1": new, "0.9.0": old, "0.8.0": {"changes": {"bugfixes": ["Roles - Older fix."]}}}) == {
        "0.9.0": {"changes": {STEPS: ["Roles - Do B."]}},
        "0.10.1": {**new, "changes": {**new["changes"], STEPS: [first, "Roles - Do C."]}}}


def test_private_plugins_are_no_news():
    release = {"modules": [{"name": "_step"}, {"name": "egress_nat"}], "plugins": {"filter": [{"name": "_enter"}]}}
    assert merged({"1.0.0": release})["1.0.0"] == {"changes": {STEPS: []}, "modules": [{"name": "egress_nat"}]}


@pytest.mark.slow
def test_the_page_is_up_to_date(tmp_path):
    shutil.copytree(TOP / "changelogs", tmp_path / "changelogs")
    shutil.copy(TOP / "galaxy.yml", tmp_path)
    subprocess.run([sys.executable, "-m", "antsibull_changelog", "generate"], cwd=tmp_path, check=True)
    assert (TOP / "CHANGELOG.md").read_text() == (tmp_path / "CHANGELOG.md").read_text(), ADVICE
