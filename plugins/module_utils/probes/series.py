# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Spreads a series of connections or queries over time, and recognises a rate limit in its results."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator, Sequence
from itertools import dropwhile
from typing import TypeVar

_Item = TypeVar("_Item")
RATE_LIMIT_HINT = "the first ones worked and all later ones failed, so a rate limit may have reacted to the test"
#: The shortest mean pause in seconds. A server with a short backlog would drop a burst.
_SHORTEST_PAUSE = 0.02


def spread(items: Sequence[_Item], seconds: float) -> Iterator[_Item]:
    """Yield the items with pauses that add up to ``seconds``. The pauses vary, so that nothing periodic keeps step."""
    weights = [random.uniform(0.6, 1.4) for _item in items[1:]]
    seconds = max(seconds, _SHORTEST_PAUSE * len(weights))
    yield from items[:1]
    for item, weight in zip(items[1:], weights):
        time.sleep(seconds * weight / sum(weights))
        yield item


def has_stopped_working(successes: Sequence[bool]) -> bool:
    """Return whether the first tries have worked, and all later ones have failed. One failure is not enough."""
    later = list(dropwhile(bool, successes))
    return 1 < len(later) < len(successes) and not any(later)
