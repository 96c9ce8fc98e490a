# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Check durations that must stay within limits: ``python tests/bench/limits.py``. Exits with 1 if one does not."""

from __future__ import annotations

import fcntl
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import parse_address
from support.harness.node import node
from support.samples.guarded import OLD
from unit.plugin_utils.cluster import test_overlaps


def _parse_addresses() -> float:
    texts = [f"10.{index >> 16}.{index >> 8 & 255}.{index & 255}" for index in range(50000)]
    started = time.process_time()
    for text in texts:
        parse_address(text)
    return time.process_time() - started


def _find_overlaps() -> float:
    started = time.monotonic()
    test_overlaps.test_messages_about_ten_thousand_nodes_are_limited()
    return time.monotonic() - started


def _wait_for_xtables_lock() -> float:
    with node("legacy") as one, tempfile.NamedTemporaryFile() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        started = time.monotonic()
        assert one.module(**OLD, backend="legacy", lock_timeout=1,
                          environment={"XTABLES_LOCKFILE": lock.name})["failed"]
        return time.monotonic() - started


#: What is measured, and the least and the most seconds that it may take.
_LIMITS = (
    ("parse 50,000 addresses", _parse_addresses, 0, 0.5),
    ("find overlaps of 10,000 nodes and pools", _find_overlaps, 0, 10),
    ("wait for the xtables lock, lock_timeout 1", _wait_for_xtables_lock, 1, 10),
)


def main() -> int:
    passed = []
    for name, measure, least, most in _LIMITS:
        seconds = measure()
        passed.append(least <= seconds < most)
        print(f"{name:<42} {seconds:>6.2f} s  {'ok' if passed[-1] else 'FAILED'} ({least} to {most} s)")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
