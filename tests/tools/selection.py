# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that decides which tests are slow, and which run. See CONTRIBUTING.md."""

from __future__ import annotations

import os
import random
import zlib
from collections import defaultdict
from pathlib import Path

import pytest
from fuzz.budget import sample_size
from tools.areas import AREAS, areas_of


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--area", action="append", choices=AREAS, default=[], help="run this area. Can be repeated")
    parser.addoption("--part", type=_part, default="1/1", metavar="K/N", help="run one of N parts of the tests")


def _part(text: str) -> tuple[int, int]:
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return number, count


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
    number, count = config.getoption("part")
    items[:] = [item for item in items if _part_of(item, count) == number]


def _part_of(item: pytest.Item, count: int) -> int:
    """Return the part of a test, which depends only on the name of its function. The upgrades are in the first."""
    if item.nodeid.startswith("tests/upgrade/"):
        return 1
    return 1 + (zlib.crc32(item.name.partition("[")[0].encode()) * count >> 32)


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
