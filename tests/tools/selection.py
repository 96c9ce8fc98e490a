# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that decides which tests are slow, and which run. See CONTRIBUTING.md."""

from __future__ import annotations

import os
from collections import Counter
from pathlib import Path

import pytest
from tools.areas import AREAS, areas_of

#: The sample has all cases of the upgrades, and of each test of the recordings one in so many slow cases.
_UPGRADES, _RECORDINGS, _EVERY = "tests/upgrade/", "tests/conformance/", 4
#: The slow cases that are in the sample although nobody has marked them.
_unmarked: set[str] = set()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", action="append", choices=AREAS, default=[], help="run this area. Can be repeated")
    parser.addoption("--sample", action="store_true", help="leave out the slow cases that CI does not run")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import the tests of other areas."""
    selected = set(config.getoption("area"))
    if not selected or not collection_path.match("test_*.py"):
        return None
    # False would overrule --ignore.
    return None if selected.intersection(areas_of(os.path.relpath(collection_path, config.rootpath))) else True


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        if item.get_closest_marker("play"):
            item.add_marker(pytest.mark.slow)
    _check_guarantees(items)
    _mark_repetitions(items)
    if config.getoption("sample"):
        sample = _sample(items)
        config.hook.pytest_deselected(items=[item for item in items if item not in sample])
        items[:] = [item for item in items if item in sample]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Let ``run_ansible`` fail for a test that is in the sample only because it lacks the marker ``play``."""
    os.environ["TEST_IS_UNMARKED"] = "1" if item.nodeid in _unmarked else ""


def _function(item: pytest.Item) -> str:
    return item.nodeid.partition("[")[0]


def _sample(items: list[pytest.Item]) -> set[pytest.Item]:
    """Return the cases that CI runs. Each function of the areas write and change has one, unless it is a play."""
    sample = {item for item in items if not item.get_closest_marker("slow") or item.get_closest_marker("ci")
              or item.nodeid.startswith(_UPGRADES)}
    seen: Counter[str] = Counter()
    for item in items:
        if item.nodeid.startswith(_RECORDINGS) and item not in sample:
            if not seen[_function(item)] % _EVERY:
                sample.add(item)
            seen[_function(item)] += 1
    functions = {_function(item) for item in sample}
    for item in items:
        is_required = {"write", "change"}.intersection(areas_of(item.nodeid.partition("::")[0]))
        if is_required and _function(item) not in functions and not item.get_closest_marker("play"):
            functions.add(_function(item))
            _unmarked.add(item.nodeid)
            sample.add(item)
    return sample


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
            test = _function(item)
            if seen[test] % sampled.kwargs["every"]:
                item.add_marker(pytest.mark.slow)
            seen[test] += 1
