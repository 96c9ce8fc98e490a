# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Changes endpoints at a steady rate, as in a busy cluster."""

from __future__ import annotations

import random
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass

from lab.objects import APPS, SERVERS, endpoints
from live.api_server import ClusterAdmin


@dataclass
class Churn:
    """The changes so far, and the time that they took. A busy machine may not reach the requested rate."""

    changes: int = 0
    seconds: float = 0


@contextmanager
def churn(api: ClusterAdmin, rate: float, services: int) -> Iterator[Churn]:
    """Make ``rate`` changes per second, spread over the first ``services`` of ``APPS``. Undo them after the block.

    A change replaces the endpoint on node1 by an address at which no pod answers.
    """
    assert rate > 0 and 0 < services <= len(APPS), f"churn needs a positive rate and 1 to {len(APPS)} services"
    names, progress, stop = list(APPS)[:services], Churn(), threading.Event()
    changed: Counter[str] = Counter()

    def run() -> None:
        pick, start = random.Random(0), time.monotonic()
        while not stop.wait(start + (progress.changes + 1) / rate - time.monotonic()):
            name = pick.choice(names)
            changed[name] += 1
            api.put(endpoints(name, [f"10.244.1.{30 + changed[name] % 200}", *SERVERS[1:]]))
            progress.seconds = time.monotonic() - start
            progress.changes += 1

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        try:
            yield progress
        finally:
            stop.set()
            running.result()
            api.put(*(endpoints(name, SERVERS) for name in changed))
