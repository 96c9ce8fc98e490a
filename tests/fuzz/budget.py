# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The number of examples per test: a few fixed ones in a normal run, any number of random ones in ``make fuzz``."""

from __future__ import annotations

import functools
import os
import random
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from hypothesis import HealthCheck, settings

LONG = "FUZZ_EXAMPLES" in os.environ
EXAMPLES = int(os.environ.get("FUZZ_EXAMPLES") or 60)
#: The time limit of each test in ``make fuzz``.
SECONDS = 300 + 2 * EXAMPLES

#: How many examples each test has run.
counts: Counter[str] = Counter()
_Case = TypeVar("_Case")


def sample_size(usual: int, fuzzing: int) -> int:
    """Return the number of seeds or rounds of a test that has the marker ``seeded``."""
    return fuzzing if LONG else usual


def sample(cases: Iterable[_Case], size: int) -> list[_Case]:
    """Return a seeded sample of the cases of a test that has the marker ``seeded``; all cases in ``make fuzz``."""
    listed = list(cases)
    if LONG or len(listed) <= size:
        return listed
    return [listed[position] for position in sorted(random.Random(0).sample(range(len(listed)), size))]


def fuzzed(share: float = 1) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Decorate a test above ``given``. ``share`` multiplies the number of examples; slow tests use less than 1."""

    def with_settings(test: Callable[..., None]) -> Callable[..., None]:
        return settings(
            max_examples=max(1, round(EXAMPLES * share)), derandomize=not LONG, database=None, deadline=None,
            suppress_health_check=list(HealthCheck), print_blob=True)(test)

    return with_settings


def counted(test: Callable[..., None]) -> Callable[..., None]:
    """Decorate a test below ``given`` to count its examples."""

    @functools.wraps(test)
    def run(*arguments: Any, **named: Any) -> None:
        counts[test.__name__] += 1
        test(*arguments, **named)

    return run
