# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Repeat steps that fail because another program has changed the node. All steps of a run share one time limit.

Limits of nested loops would multiply. An undo gets the whole limit again.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

from .tool_limit import hurry

#: Seconds that a run may spend on repetitions that fail, too; and the same for a program that is about to stop.
_LIMIT, _HURRIED_LIMIT = 60.0, 5.0
#: One repetition counts at most so many seconds. A long one has usually written a part of a large plan.
_LONGEST = 5.0


class _Spent:
    seconds = 0.0


def attempts() -> Iterator[int]:
    """Yield the number of each attempt until the limit is reached. The caller leaves the loop after a success.

    Each step gets a second attempt, even after the limit. Time in nested loops counts once.
    """
    yield 1
    number = 1
    while number == 1 or _Spent.seconds < _limit():
        number, spent_before, started = number + 1, _Spent.seconds, time.monotonic()
        yield number
        _Spent.seconds = max(_Spent.seconds, spent_before + min(time.monotonic() - started, _LONGEST))


def renew_limit() -> None:
    """Start the limit again: for a new run, and for an undo, which must not fail because its run has used the time."""
    _Spent.seconds = 0.0


def gave_up(subject: str) -> str:
    """Return the message for a step that has reached the limit."""
    return f"another program has changed {subject} during each attempt, for at least {_limit():g} seconds"


def _limit() -> float:
    return _HURRIED_LIMIT if hurry.is_set() else _LIMIT
