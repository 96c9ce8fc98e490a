# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each test has its areas, and the sanity tests get the files of a change."""

from __future__ import annotations

import subprocess
import sys
from fnmatch import filter as matching
from pathlib import Path

import pytest
from tools.areas import AREAS, TABLE, TOP, areas_of, changed_files, sanity_files

_WRITE, _FOLLOW, _DIAGNOSE = "tests/integration/write/a.py", "roles/follow/a.yml", "playbooks/verify.yml"


def _git(top: Path, *arguments: str) -> str:
    settings = ["-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    return subprocess.run(["git", *settings, *arguments], cwd=top, capture_output=True, text=True, check=True).stdout


def _commit(top: Path, path: str) -> None:
    (top / path).parent.mkdir(parents=True, exist_ok=True)
    (top / path).write_text(path)
    _git(top, "add", path)
    _git(top, "commit", "-m", path)


@pytest.fixture(scope="module")
def files() -> list[str]:
    if not (TOP / ".git").exists():
        pytest.skip("this is not a clone")
    return _git(TOP, "ls-files").splitlines()


@pytest.fixture
def origin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A repository with three commits. The last one touches the diagnosis, and the one before it the writer."""
    monkeypatch.delenv("NODENET_SINCE", raising=False)
    _git(tmp_path, "init", "-b", "main", "origin")
    for path in ("README.md", _WRITE, _DIAGNOSE):
        _commit(tmp_path / "origin", path)
    return tmp_path / "origin"


def _clone(origin: Path, *options: str) -> Path:
    _git(origin.parent, "clone", *options, origin.as_uri(), "clone")
    return origin.parent / "clone"


def test_each_pattern_matches_a_file(files) -> None:
    assert [pattern for _areas, row in TABLE for pattern in row.split() if not matching(files, pattern)] == []


def test_a_test_that_the_table_lacks_has_all_areas() -> None:
    assert areas_of("tests/unit/test_new.py") == AREAS


def test_the_folder_of_an_integration_test_is_its_area(files) -> None:
    for path in matching(files, "tests/integration/*test_*.py"):
        assert areas_of(path) == (path.split("/")[2],)


def test_an_unknown_area_is_an_error_that_lists_the_areas() -> None:
    done = subprocess.run([sys.executable, TOP / "tests/tools/areas.py", "check", "write", "read"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert all(area in done.stderr for area in AREAS)


def test_the_change_of_a_fresh_clone_is_its_last_commit(origin) -> None:
    assert changed_files(origin) == [_DIAGNOSE]
    assert changed_files(_clone(origin)) == [_DIAGNOSE]


def test_the_change_of_a_branch_is_what_it_has_added(origin) -> None:
    clone = _clone(origin)
    _git(clone, "switch", "-c", "topic")
    _commit(clone, _FOLLOW)
    _commit(clone, "docs/a.md")
    _commit(origin, "plugins/a.py")
    _git(clone, "fetch")
    assert changed_files(clone) == ["docs/a.md", _FOLLOW]


def test_a_variable_selects_the_base(origin, monkeypatch) -> None:
    monkeypatch.setenv("NODENET_SINCE", "HEAD~2")
    assert changed_files(origin) == [_DIAGNOSE, _WRITE]


def test_without_a_base_the_change_is_unknown(origin, monkeypatch) -> None:
    assert changed_files(_clone(origin, "--depth=1")) is None
    monkeypatch.setenv("NODENET_SINCE", "missing")
    assert changed_files(origin) is None


def test_a_moved_file_counts_with_both_paths(origin) -> None:
    _git(origin, "mv", _WRITE, "playbooks/follow.yml")
    _git(origin, "commit", "-m", "Move")
    assert changed_files(origin) == ["playbooks/follow.yml", _WRITE]


def test_the_sanity_tests_get_the_plugins_and_the_changed_files(origin) -> None:
    always = ["meta/runtime.yml", "plugins/module_utils/commands/a.py", "plugins/modules/a.py"]
    for path in (*always, "plugins/module_utils/old.py", "plugins/plugin_utils/changed.py"):
        _commit(origin, path)
    assert sanity_files(_clone(origin, "--depth=1")) == always
    (origin / _WRITE).unlink()
    (origin / "untracked.py").touch()
    assert sanity_files(origin) == [*always, "plugins/plugin_utils/changed.py", "untracked.py"]
