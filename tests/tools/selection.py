# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that decides which tests are slow, and which run. See CONTRIBUTING.md."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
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
    for item in items:
        if hasattr(item, "callspec") and "legacy" in item.callspec.params.values():
            item.add_marker(pytest.mark.slow)


def _check_guarantees(items: list[pytest.Item]) -> None:
    """Refuse the marker ``slow`` on the test of a guarantee. Its cases on the legacy backend become slow later."""
    for item in items:
        if item.get_closest_marker("guarantee") and item.get_closest_marker("slow"):
            raise pytest.UsageError(f"{item.nodeid} tests a guarantee, so it must not be slow")
