# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Settings for all tests."""

from __future__ import annotations

import gc
import re
import signal
import zlib
from collections import Counter
from collections.abc import Generator

import pytest
from fuzz.budget import LONG, SECONDS
from hypothesis import HealthCheck, settings

# Tests must not fail on a slow machine, or by chance. Only "make fuzz" uses random examples.
settings.register_profile("nodenet", deadline=None, suppress_health_check=[HealthCheck.too_slow],
                          derandomize=not LONG, database=None, print_blob=True)
settings.load_profile("nodenet")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", metavar="N/COUNT", default="1/1",
                     help="divide the tests into COUNT parts, and run part N. tests/upgrade is in every part")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark repetitions as slow (legacy backend, ``sampled``), select ``--part``, and give ``make fuzz`` its time."""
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
        if LONG:
            item.add_marker(pytest.mark.timeout(SECONDS))
    _select_part(config, items)


def _select_part(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep the tests of ``--part``. The name of a test decides its part, so that new tests do not move others."""
    text = config.getoption("part")
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise pytest.UsageError(f"--part must be N/COUNT with N from 1 to COUNT, not {text!r}")
    selected, others = [], []
    for item in items:
        part = zlib.crc32(item.nodeid.encode()) % int(match[2]) + 1
        (selected if part == int(match[1]) or item.nodeid.startswith("tests/upgrade/") else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = selected


def pytest_collection_finish() -> None:
    """Hide the collected tests from the garbage collector, which would copy their memory in each forked module."""
    gc.collect()
    gc.freeze()


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer() -> Generator[None, object, object]:
    """Interrupt a test every 10 seconds after its limit: its cleanup can hang too, and Hypothesis runs it again."""
    result = yield
    signal.setitimer(signal.ITIMER_REAL, signal.getitimer(signal.ITIMER_REAL)[0], 10)
    return result
