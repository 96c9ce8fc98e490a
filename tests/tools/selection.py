# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that decides which tests are slow, which run, and in which order. See CONTRIBUTING.md."""

from __future__ import annotations

import os
import re
import time
import zlib
from collections import Counter
from pathlib import Path

import pytest
from tools.areas import AREAS, areas_of

_NO_TIME = "no time is left"
_LEFT_OUT = "left out"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", action="append", choices=AREAS, default=[], help="run this area. Can be repeated")
    parser.addoption("--part", metavar="N/COUNT", default="1/1",
                     help="divide the tests into COUNT parts, and run part N. tests/upgrade is in every part")
    parser.addoption("--after-part", metavar="N/COUNT",
                     help="run the other parts: area by area, and in each beginning with the part after N")
    parser.addoption("--deadline", metavar="SECONDS", type=float,
                     help="start no test after this time, in seconds since 1970, and list those that are left out")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import the tests of other areas."""
    if not config.getoption("area") or not collection_path.match("test_*.py"):
        return None
    # False would overrule --ignore.
    return None if _selected_areas(config, os.path.relpath(collection_path, config.rootpath)) else True


def _selected_areas(config: pytest.Config, path: str) -> list[str]:
    return [area for area in areas_of(path) if area in (config.getoption("area") or AREAS)]


def _file(nodeid: str) -> str:
    return nodeid.partition("::")[0]


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    _check_guarantees(items)
    _mark_repetitions(items)
    if config.getoption("after_part"):
        selected = _after_part(config, items)
    else:
        part, count = _parse_part(config.getoption("part"))
        selected = [item for item in items if _part_of(item, count) in (part, None)]
    kept = set(selected)
    config.hook.pytest_deselected(items=[item for item in items if item not in kept])
    items[:] = selected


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


def _parse_part(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise pytest.UsageError(f"a part must be N/COUNT with N from 1 to COUNT, not {text!r}")
    return int(match[1]), int(match[2])


def _part_of(item: pytest.Item, count: int) -> int | None:
    """Return the part of a test, or None if it is in all. Its name decides, so that new tests do not move others."""
    if item.nodeid.startswith("tests/upgrade/"):
        return None
    return zlib.crc32(item.nodeid.encode()) % count + 1


def _after_part(config: pytest.Config, items: list[pytest.Item]) -> list[pytest.Item]:
    """Return the tests that ``--part`` has left, sorted by area, and then by the distance of their part."""
    finished, count = _parse_part(config.getoption("after_part"))
    areas = {file: _first_area(config, file) for file in {_file(item.nodeid) for item in items}}
    places = {}
    for item in items:
        part = _part_of(item, count)
        if part is not None and part != finished:
            places[item] = (AREAS.index(areas[_file(item.nodeid)]), (part - finished) % count)
    return sorted(places, key=places.__getitem__)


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
