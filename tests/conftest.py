# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Settings for all tests."""

from __future__ import annotations

import gc
import os
import shutil
import signal
import threading
from collections.abc import Generator
from pathlib import Path

import pytest
from fuzz.budget import LONG, SECONDS
from hypothesis import HealthCheck, settings
from support.harness import preloading

pytest_plugins = ["tools.selection", "tools.cpu_times"]

# Imports, recordings and rule sets are many objects and little garbage.
gc.set_threshold(100_000)

# Tests must not fail on a slow machine, or by chance. Only "make fuzz" uses random examples.
settings.register_profile("nodenet", deadline=None, suppress_health_check=[HealthCheck.too_slow],
                          derandomize=not LONG, database=None, print_blob=True)
settings.load_profile("nodenet")


@pytest.fixture
def tmp_path(tmp_path: Path, pytestconfig: pytest.Config) -> Generator[Path]:
    """Free the memory of a test's files at once. Its folder stays, so that no other test gets the same path."""
    yield tmp_path
    if pytestconfig.getini("tmp_path_retention_policy") == "none":
        shutil.rmtree(tmp_path, ignore_errors=True)
        tmp_path.mkdir(exist_ok=True)


@pytest.fixture
def modules_without_forks(request: pytest.FixtureRequest) -> Generator[None]:
    """Run modules in this process, unless the test can patch or kill them."""
    from support.harness.node import Node

    can_disturb = {"monkeypatch", "shims"}.intersection(request.fixturenames)
    Node.shares_process = not can_disturb
    Node.earlier_daemons = frozenset(thread for thread in threading.enumerate() if thread.daemon)
    yield
    Node.shares_process = False


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give ``make fuzz`` its time."""
    if LONG:
        for item in items:
            item.add_marker(pytest.mark.timeout(SECONDS))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Let node agents start quickly. Plays run as they do for users."""
    has_many_agents = item.nodeid.startswith(("tests/integration/", "tests/upgrade/"))
    preloading.is_allowed = has_many_agents and not item.get_closest_marker("play")
    # For the programs that a test starts by itself.
    os.environ["PYTHONPATH"] = preloading.WITH_CACHE if preloading.is_allowed else preloading.PACKAGES
    os.environ["TEST_PYTHON_SERVER"] = preloading.agent_server() if preloading.is_allowed else ""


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
