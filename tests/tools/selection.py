# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that decides which tests are slow, which run, and in which order. See CONTRIBUTING.md."""

from __future__ import annotations

import hashlib
import os
import time
from collections import Counter
from pathlib import Path

import pytest
from tools.areas import AREAS, areas_of

_NO_TIME = "no time is left"
_LEFT_OUT = "left out"
#: The upgrades, and the files that would leave a core idle at the end: one test is very long, or they mostly wait.
_FIRST = ("tests/upgrade/", "tests/integration/change/test_manual_pages", "tests/integration/change/test_fleet_stuck")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", action="append", choices=AREAS, default=[], help="run this area. Can be repeated")
    parser.addoption("--without-area", action="append", choices=AREAS, default=[],
                     help="leave out this area, with the tests that it shares with others. Can be repeated")
    parser.addoption("--order-seed", metavar="TEXT",
                     help="run upgrades and long tests first, and the rest in an order that depends on this text")
    parser.addoption("--deadline", metavar="SECONDS", type=float,
                     help="start no test after this time, in seconds since 1970, and list those that are left out")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import the tests of other areas."""
    has_selection = config.getoption("area") or config.getoption("without_area")
    if not has_selection or not collection_path.match("test_*.py"):
        return None
    # False would overrule --ignore.
    return None if _selected_areas(config, os.path.relpath(collection_path, config.rootpath)) else True


def _selected_areas(config: pytest.Config, path: str) -> list[str]:
    areas = areas_of(path)
    if set(areas).intersection(config.getoption("without_area")):
        return []
    return [area for area in areas if area in (config.getoption("area") or AREAS)]


def _file(nodeid: str) -> str:
    return nodeid.partition("::")[0]


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    _check_guarantees(items)
    _mark_repetitions(items)
    if seed := config.getoption("order_seed"):
        items.sort(key=lambda item: _place(_file(item.nodeid), seed))


def _place(path: str, seed: str) -> tuple[bool, bytes]:
    return not path.startswith(_FIRST), hashlib.sha256(f"{seed} {path}".encode()).digest()


def _check_guarantees(items: list[pytest.Item]) -> None:
    """Refuse the marker ``slow`` on the test of a guarantee. Repetitions may become slow: its first case stays fast."""
    for item in items:
        if item.get_closest_marker("guarantee") and item.get_closest_marker("slow"):
            raise pytest.UsageError(f"{item.nodeid} tests a guarantee, so it must not be slow")


def _mark_repetitions(items: list[pytest.Item]) -> None:
    """Mark the cases on the legacy backend as slow, and those that ``sampled`` leaves out."""
    seen: Counter[str] = Counter()
    for item in items:
        if hasattr(item, "callspec") and "legacy" in item.callspec.params.values():
            item.add_marker(pytest.mark.slow)
        sampled = item.get_closest_marker("sampled")
        if sampled and not item.get_closest_marker("slow"):
            test = item.nodeid.partition("[")[0]
            if seen[test] % sampled.kwargs["every"]:
                item.add_marker(pytest.mark.slow)
            seen[test] += 1


def _first_area(config: pytest.Config, path: str) -> str:
    """Return the area in which a file runs. One that is named on the command line may be in none of the selected."""
    return (_selected_areas(config, path) or AREAS)[0]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    deadline = item.config.getoption("deadline")
    if deadline is not None and time.time() >= deadline:
        pytest.skip(_NO_TIME)


@pytest.hookimpl(tryfirst=True)
def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, str] | None:
    """Count the tests after the deadline apart from the skipped ones."""
    if report.skipped and isinstance(report.longrepr, tuple) and report.longrepr[2].endswith(_NO_TIME):
        return _LEFT_OUT, "-", _LEFT_OUT.upper()
    return None


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    files = Counter(_file(report.nodeid) for report in terminalreporter.stats.get(_LEFT_OUT, []))
    if not files:
        return
    terminalreporter.section("left out, because no time was left")
    for area in AREAS:
        counts = {file: count for file, count in sorted(files.items()) if _first_area(config, file) == area}
        if counts:
            terminalreporter.line(f'{area}: {sum(counts.values())} left out. "make slow AREA={area}" runs them')
        for file, count in counts.items():
            terminalreporter.line(f"{count:6}  {file}")
