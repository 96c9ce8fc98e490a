# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which tests pytest and CI run: areas, the deadline, and the fast tests of the guarantees."""

from __future__ import annotations

import ast
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from tools.areas import TOP

_CASES = "import pytest\n@pytest.mark.parametrize('number', range(12))\ndef test_it(number): pass\n"
_WRITE, _DIAGNOSE = "tests/integration/write/test_a.py", "tests/integration/diagnose/test_b.py"


def _pytest(top: Path, files: dict[str, str], *options: str) -> subprocess.CompletedProcess[str]:
    """Run pytest with the plugin, on a checkout that has only these files."""
    for path, text in {"pytest.ini": "[pytest]\nmarkers =\n slow\n sampled\n guarantee\n", **files}.items():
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


def test_an_area_that_has_run_is_left_out_with_its_shared_tests(tmp_path) -> None:
    tests = _collected(tmp_path, "--area=write", "--area=diagnose", "--without-area=write")
    assert {test.partition("::")[0] for test in tests} == {_DIAGNOSE}


@pytest.mark.slow
def test_a_seed_changes_only_the_order_and_the_upgrades_come_first(tmp_path) -> None:
    orders = [tuple(_collected(tmp_path, f"--order-seed={seed}")) for seed in "aabcd"]
    assert orders[0] == orders[1] and len(set(orders)) == 2
    assert all(len(set(order)) == 36 and order[0].startswith("tests/upgrade/") for order in orders)


@pytest.mark.parametrize("workers", [(), pytest.param(("-p", "xdist", "-n1"), marks=pytest.mark.slow)])
def test_no_test_starts_after_the_deadline_and_that_is_no_failure(tmp_path, workers) -> None:
    # The first test moves the clock.
    first = "import time\ndef test_first():\n    now = time.time\n    time.time = lambda: now() + 7200\n"
    done = _pytest(tmp_path, {_WRITE: first + "def test_late(): assert False\n", _DIAGNOSE: _CASES},
                   f"--deadline={time.time() + 3600}", *workers, _WRITE, _DIAGNOSE)
    assert done.returncode == 0, done.stdout
    assert "1 passed, 13 left out" in done.stdout
    assert f'write: 1 left out. "make slow AREA=write" runs them\n     1  {_WRITE}\n' in done.stdout
    assert f'diagnose: 12 left out. "make slow AREA=diagnose" runs them\n    12  {_DIAGNOSE}\n' in done.stdout


def test_the_test_of_a_guarantee_cannot_be_slow(tmp_path) -> None:
    text = "import pytest\npytestmark = pytest.mark.slow\n@pytest.mark.guarantee(1)\ndef test_it(): pass\n"
    done = _pytest(tmp_path, {_WRITE: text})
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "test_it tests a guarantee" in done.stderr


def _tests_of_guarantees() -> Iterator[tuple[int, str, str]]:
    for path in [*TOP.glob("tests/integration/*/test_*.py"), *TOP.glob("tests/conformance/**/test_*.py")]:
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


def _ci(top: Path, *arguments: str, minute: int = 0, failing: str = "nothing"):
    """Run a copy of .ci/run with a make that only records its arguments. Return the process and the records."""
    for path in (".ci/run", "tests/tools/sections.sh", "tests/tools/versions.sh", "tests/sanity/ignore-2.18.txt"):
        (top / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TOP / path, top / path)
    (top / "molecule/fleet").mkdir(parents=True)
    (top / "molecule/fleet/molecule.yml").touch()
    (top / "make").write_text(f'#!/bin/sh\necho "$*" >>{top}/calls\n[ "$1" != {failing} ]\n')
    (top / "make").chmod(0o755)
    environment = {**os.environ, "PATH": f"{top}:{os.environ['PATH']}", "SECONDS": str(minute * 60)}
    done = subprocess.run(["bash", top / ".ci/run", *arguments], env=environment, capture_output=True, text=True,
                          check=False)
    return done, (top / "calls").read_text().splitlines()


_EVERY_RUN = ["molecule SCENARIO=node", "live TESTS=tests/live/test_life.py", "acceptance-changed",
              "slow AREA=write,change"]


@pytest.mark.parametrize(("minute", "started"), [(0, 5), (47, 5), (48, 4), (74, 4), (75, 0)])
def test_ci_starts_its_commands_until_their_limits_and_lists_the_others(tmp_path, minute, started) -> None:
    commands, beginning = [*_EVERY_RUN, "slow-changed"], time.time()
    done, calls = _ci(tmp_path, minute=minute)
    deadlines = dict(call.split(" DEADLINE=") for call in calls if call not in ("test", "setup", "lint"))
    assert (done.returncode, calls[0], set(deadlines)) == (0, "test", set(commands[:started]))
    assert re.findall(r"^left out .* make (.*)", done.stdout, re.MULTILINE) == commands[started:]
    for command, deadline in deadlines.items():
        minutes_left = (75 if command in _EVERY_RUN else 48) - minute
        assert beginning - 2 <= int(deadline) - 60 * minutes_left <= time.time() + 2


@pytest.mark.parametrize("failing", ["slow-changed", "slow", "lint", "molecule"])
def test_ci_fails_if_a_step_fails(tmp_path, failing) -> None:
    done, calls = _ci(tmp_path, failing=failing)
    assert done.returncode == 1
    assert calls[-1].startswith("slow-changed ")


def test_the_run_of_everything_has_all_slow_tests_once_and_no_time_limit(tmp_path) -> None:
    done, calls = _ci(tmp_path, "all", minute=600)
    assert (done.returncode, [call for call in calls if call.startswith("slow")]) == (0, ["slow"])
    assert {"versions STEPS=sanity-2.18", "versions STEPS=short", "molecule SCENARIO=fleet", "mutations",
            "acceptance"} <= set(calls)


def test_ci_refuses_an_unknown_argument() -> None:
    done = subprocess.run([TOP / ".ci/run", "--list", "2026-03-01"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert "not 2026-03-01" in done.stderr
