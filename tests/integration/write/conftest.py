# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Settings for the tests of the modules that write rules."""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Iterator

import pytest
from fuzz.budget import sample_size
from support.harness.node import Node


@pytest.fixture(autouse=True)
def _modules_without_forks(request: pytest.FixtureRequest) -> Iterator[None]:
    """Run modules in this process, unless the test can patch or kill them, or is about their processes."""
    can_disturb = {"monkeypatch", "shims"}.intersection(request.fixturenames)
    Node.shares_process = not can_disturb and request.path.parent.name != "execution"
    yield
    Node.shares_process = False


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Keep N cases of each test with the marker ``seeded(cases=N)``. ``make fuzz`` runs all."""
    cases_of = defaultdict(list)
    for item in items:
        if any("cases" in marker.kwargs for marker in item.iter_markers("seeded")):
            cases_of[item.function].append(item)
    left_out = set()
    for cases in cases_of.values():
        size = sample_size(cases[0].get_closest_marker("seeded").kwargs["cases"], len(cases))
        left_out.update(set(cases).difference(_varied_sample(cases, size)))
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
