# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Waits for conditions with a time limit."""

from __future__ import annotations

import time
from collections.abc import Callable


def wait_until(condition: Callable[[], object], what: str, seconds: float = 120) -> None:
    """Wait until a condition is true, or fail the test. ``what`` describes the condition."""
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"Not true after {seconds} seconds: {what}"
        time.sleep(0.1)
