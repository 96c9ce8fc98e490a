# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which tests pytest and CI run: areas, the steps of CI, and the fast tests of the guarantees."""

from __future__ import annotations

import ast
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from tools.areas import TOP

_CASES = "import pytest\n@pytest.mark.parametrize('number', range(12))\ndef test_it(number): pass\n"
_WRITE, _DIAGNOSE = "tests/integration/write/test_a.py", "tests/integration/diagnose/test_b.py"


def _pytest(top: Path, files: dict[str, str], *options: str) -> subprocess.CompletedProcess[str]:
    """Run pytest with the plugin, on a checkout that has only these files."""
    for path, text in {"pytest.ini": "[pytest]\nmarkers =\n slow\n play\n guarantee\n", **files}.items():
        (top / path).parent.mkdir(parents=True, exist_ok=True)
        (top / path).write_text(text)
    environment = {**os.environ, "PYTHONPATH": str(TOP / "tests"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run([sys.executable, "-m", "pytest", "-p", "tools.selection", "-q", *options], cwd=top,
                          env=environment, capture_output=True, text=True, check=False)


def _collected(top: Path, *options: str) -> list[str]:
    files = dict.fromkeys([_WRITE, _DIAGNOSE, "tests/upgrade/test_c.py"], _CASES)
    return re.findall(r"^tests/\S+::\S+", _pytest(top, files, "--collect-only", *options).stdout, re.MULTILINE)


def test_an_area_has_its_own_tests_and_those_of_all_areas(tmp_path) -> None:
    files = {test.partition("::")[0] for test in _collected(tmp_path, "--area=write")}
    assert files == {_WRITE, "tests/upgrade/test_c.py"}


def test_each_test_is_in_one_part_and_the_upgrades_are_in_the_first(tmp_path) -> None:
    text = "".join(f"def test_{number}(): pass\n" for number in range(20))
    files = dict.fromkeys([_WRITE, "tests/upgrade/test_c.py"], text)
    first, second = (set(re.findall(r"^\S+::\S+", _pytest(tmp_path, files, "--collect-only", f"--part={part}").stdout,
                                    re.MULTILINE)) for part in ("1/2", "2/2"))
    assert len(first | second) == len(first) + len(second) == 40
    assert {test.partition("::")[0] for test in second} == {_WRITE}


def test_plays_and_cases_on_the_legacy_backend_are_slow(tmp_path) -> None:
    text = ("import pytest\n@pytest.mark.play\ndef test_play(): pass\n@pytest.mark.guarantee(1)\n"
            "@pytest.mark.parametrize('backend', ['nft', 'legacy'])\ndef test_both(backend): pass\n")
    listing = _pytest(tmp_path, {_WRITE: text}, "--collect-only", "-m", "slow").stdout
    assert re.findall("::test_(.*)", listing) == ["play", "both[legacy]"]


def test_the_test_of_a_guarantee_cannot_be_slow(tmp_path) -> None:
    text = "import pytest\npytestmark = pytest.mark.slow\n@pytest.mark.guarantee(1)\ndef test_it(): pass\n"
    done = _pytest(tmp_path, {_WRITE: text})
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "test_it tests a guarantee" in done.stderr


def _tests_of_guarantees() -> Iterator[tuple[int, str, str]]:
    for path in [*TOP.glob("tests/integration/**/test_*.py"), *TOP.glob("tests/conformance/**/test_*.py")]:
        text = path.read_text(encoding="utf-8")
        if "mark.guarantee" not in text:
            continue
        for function in ast.parse(text).body:
            for decorator in getattr(function, "decorator_list", []):
                for number in re.findall(r"mark\.guarantee\((\d+)\)", ast.unparse(decorator)):
                    yield int(number), str(path.relative_to(TOP)), function.name


def test_each_guarantee_has_a_fast_test_that_contributors_can_find() -> None:
    design = (TOP / "ARCHITECTURE.md").read_text(encoding="utf-8").partition("\n## ")[0]
    guarantees = {int(number) for number in re.findall(r"^(\d+)\. \*\*", design, re.MULTILINE)}
    rows = re.findall(r"^\| (\d+)\. .* \| `(\S+)` \| `(test_\w+)` \|$",
                      (TOP / "CONTRIBUTING.md").read_text(encoding="utf-8"), re.MULTILINE)
    tests = set(_tests_of_guarantees())
    assert {number for number, _path, _name in tests} == guarantees != set()
    assert {(int(number), path, name) for number, path, name in rows} == tests


@pytest.fixture
def checkout(tmp_path) -> Path:
    """A repository with .ci/run, and with a make that only records its arguments."""
    for path in (".ci/run", "tests/tools/sections.sh", "tests/tools/versions.sh", "tests/sanity/ignore-2.18.txt"):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TOP / path, tmp_path / path)
    (tmp_path / ".venv").mkdir()
    (tmp_path / ".gitignore").write_text(".venv\n")
    (tmp_path / ".venv/make").write_text('#!/bin/sh\necho "$*" >>.venv/calls\n[ "$*" != "$FAILING" ]\n')
    (tmp_path / ".venv/make").chmod(0o755)
    subprocess.run(["git", "init", "--quiet"], cwd=tmp_path, check=True)
    _commit(tmp_path)
    return tmp_path


def _commit(top: Path) -> None:
    subprocess.run("git add --all && git -c user.name=test -c user.email=test commit --quiet --allow-empty -m test",
                   shell=True, cwd=top, check=True)


def _ci(top: Path, *arguments: str, failing: str = "") -> tuple[int, list[str]]:
    """Return the exit code of .ci/run, and its commands except ``make setup``."""
    (top / ".venv/calls").write_text("")
    environment = {**os.environ, "PATH": f"{top}/.venv:{os.environ['PATH']}", "VENV": ".venv", "FAILING": failing}
    done = subprocess.run(["bash", top / ".ci/run", *arguments], env=environment, capture_output=True, check=False)
    return done.returncode, sorted(call for call in (top / ".venv/calls").read_text().splitlines() if call != "setup")


def _listed(*arguments: str) -> list[str]:
    listing = subprocess.check_output([TOP / ".ci/run", "--list", *arguments], text=True)
    return sorted(re.findall(r"make (.*)", listing))


def test_each_run_of_ci_has_all_its_commands(checkout) -> None:
    assert _ci(checkout) == _ci(checkout) == (0, _listed())
    assert {"test", "lint CHECKS=slow", "demo MOST_LINES=150", "molecule SCENARIO=floating_ip"} <= {*_listed()}
    assert [command for command in _listed() + _listed("all") if command.startswith("slow")] == [
        "slow PART=1/2", "slow PART=2/2"]


@pytest.mark.parametrize("failing", ["slow PART=1/2", "demo MOST_LINES=150", "lint CHECKS=slow"])
def test_ci_fails_if_a_step_fails(checkout, failing) -> None:
    assert _ci(checkout, failing=failing) == (1, _listed())


def test_the_tests_and_scenarios_that_ci_names_exist() -> None:
    commands = " ".join([*_listed(), *_listed("all")])
    named = re.findall(r"TESTS=([\w/.]+)(?:::(\w+))?", commands)
    assert named and all(f"def {function or 'test_'}" in (TOP / file).read_text() for file, function in named)
    scenarios = {path.parent.name for path in TOP.glob("molecule/*/molecule.yml")}
    assert set(re.findall(r"SCENARIO=(\w+)", commands)) == scenarios - {"default"}


def test_a_release_repeats_no_command_of_each_commit_and_has_each_platform() -> None:
    assert not {*_listed()} & {*_listed("all")}
    platforms = {tuple(re.findall(r"(?:RELEASE|BACKEND)=(\w+)", command)) for command in _listed("all", "platforms")}
    assert platforms == {(*release, *backend) for release in ([], ["bullseye"], ["trixie"])
                         for backend in ([], ["legacy"])}


def test_a_part_resumes_only_for_the_same_files(checkout) -> None:
    commands = _listed("all", "mutations")
    assert _ci(checkout, "all", "mutations", failing=commands[1]) == (1, commands)
    assert _ci(checkout, "all", "mutations") == (0, [commands[1]])
    assert _ci(checkout, "all", "mutations") == (0, [])
    (checkout / "new").touch()
    assert _ci(checkout, "all", "mutations") == (0, commands)
    _commit(checkout)
    assert _ci(checkout, "all", "mutations") == (0, commands)


@pytest.mark.parametrize("arguments", [["2026-03-01"], ["all", "lab", "vm"]])
def test_ci_refuses_an_unknown_argument(arguments) -> None:
    done = subprocess.run([TOP / ".ci/run", "--list", *arguments], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert f"not {arguments[-1]}" in done.stderr


def test_the_tests_that_make_versions_names_exist():
    named = re.findall(r"(\w+/test_\w+\.py)(?:::(\w+))?", (TOP / "tests/tools/versions.sh").read_text())
    files = {f"{path.parent.name}/{path.name}": path for path in (TOP / "tests").rglob("test_*.py")}
    assert named and not [(file, function) for file, function in named
                          if file not in files or (function and f"def {function}(" not in files[file].read_text())]
