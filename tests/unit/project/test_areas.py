# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each test has its areas."""

from __future__ import annotations

import subprocess
import sys
from fnmatch import filter as matching

import pytest
from tools.areas import AREAS, TABLE, TOP, areas_of


@pytest.fixture(scope="module")
def files() -> list[str]:
    if not (TOP / ".git").exists():
        pytest.skip("this is not a clone")
    return subprocess.check_output(["git", "ls-files"], cwd=TOP, text=True).splitlines()


def test_each_pattern_matches_a_file(files) -> None:
    assert [pattern for _areas, row in TABLE for pattern in row.split() if not matching(files, pattern)] == []


def test_a_test_that_the_table_lacks_has_all_areas() -> None:
    assert areas_of("tests/unit/test_new.py") == AREAS


def test_the_folder_of_an_integration_test_is_its_area(files) -> None:
    for path in matching(files, "tests/integration/*test_*.py"):
        assert areas_of(path) == (path.split("/")[2],)


def test_an_unknown_area_is_an_error_that_lists_the_areas() -> None:
    done = subprocess.run([sys.executable, TOP / "tests/tools/areas.py", "write", "read"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert all(area in done.stderr for area in AREAS)
