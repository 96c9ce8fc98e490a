# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""CHANGELOG.md and the version in galaxy.yml agree with changelogs/changelog.yaml."""

from __future__ import annotations

import shutil
import subprocess
import sys

import pytest
import yaml
from packaging.version import Version
from support.harness.fleet import TOP

ADVICE = "run changelogs/update.sh"


def test_the_version_of_the_collection_is_the_newest_in_the_changelog():
    releases = yaml.safe_load((TOP / "changelogs/changelog.yaml").read_text())["releases"]
    assert yaml.safe_load((TOP / "galaxy.yml").read_text())["version"] == max(releases, key=Version), ADVICE


@pytest.mark.slow
def test_the_page_is_up_to_date(tmp_path):
    shutil.copytree(TOP / "changelogs", tmp_path / "changelogs")
    shutil.copy(TOP / "galaxy.yml", tmp_path)
    subprocess.run([sys.executable, "-m", "antsibull_changelog", "generate"], cwd=tmp_path, check=True)
    assert (TOP / "CHANGELOG.md").read_text() == (tmp_path / "CHANGELOG.md").read_text(), ADVICE
