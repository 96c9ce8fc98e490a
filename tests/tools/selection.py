# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that decides which tests are slow, and which run. See CONTRIBUTING.md."""

from __future__ import annotations

import os
import random
from collections import defaultdict
from pathlib import Path

import pytest
from fuzz.budget import sample_size
from tools.areas import AREAS, areas_of


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", action="append", choices=AREAS, default=[], help="run this area. Can be repeated")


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
    _sample_cases(items)
    for item in items:
        if hasattr(item, "callspec") and "legacy" in item.callspec.params.values():
            item.add_marker(pytest.mark.slow)


def _sample_cases(items: list[pytest.Item]) -> None:
    """Keep N cases of each test with the marker ``seeded(cases=N)``. ``make fuzz`` runs all."""
    cases_of = defaultdict(list)
    for item in items:
        if sizes := [marker.kwargs["cases"] for marker in item.iter_markers("seeded") if "cases" in marker.kwargs]:
            cases_of[item.function, sizes[0]].append(item)
    left_out = set()
    for (_function, size), cases in cases_of.items():
        left_out.update(set(cases).difference(_varied_sample(cases, sample_size(size, len(cases)))))
    items[:] = [item for item in items if item not in left_out]


def _varied_sample(cases: list[pytest.Function], size: int) -> list[pytest.Function]:
    """Return the first case, and then always the one with the most values that no chosen case has."""
    values = {case: {(name, repr(value)) for name, value in case.callspec.params.items()} for case in cases}
    chosen, others = cases[:1], random.Random(0).sample(cases[1:], len(cases) - 1)
    while others and len(chosen) < size:
        covered = set().union(*map(values.get, chosen))
        gains = [len(values[case] - covered) for case in others]
        chosen.append(others.pop(gains.index(max(gains))))
    return chosen


def _check_guarantees(items: list[pytest.Item]) -> None:
    """Refuse the marker ``slow`` on the test of a guarantee. Its cases on the legacy backend become slow later."""
    for item in items:
        if item.get_closest_marker("guarantee") and item.get_closest_marker("slow"):
            raise pytest.UsageError(f"{item.nodeid} tests a guarantee, so it must not be slow")
