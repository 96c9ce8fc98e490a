# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How long a guard has been armed, by a clock that nobody can set.

The time since the boot is such a clock. Its value at the arming is a runtime file, because it means nothing after a
reboot. Only a guard without that file, as after a reboot or from an earlier release, depends on the time of day.
"""

from __future__ import annotations

import math
import time

from ...runtime_files import read_runtime_file, write_runtime_file

_FILE = "guard-clock"


def uptime() -> float:
    """Return the seconds since the boot."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def start(run_id: str, since: float) -> None:
    """Note that a guard is armed now. ``since``: its time of day, which tells it from other guards of the run."""
    write_runtime_file(_FILE, {"run_id": run_id, "since": since, "uptime": uptime()})


def run_out(run_id: str, since: float) -> None:
    """End the time of a guard whose rules are restored. This also works if the state directory cannot be written."""
    write_runtime_file(_FILE, {"run_id": run_id, "since": since, "uptime": None})


def remove() -> None:
    """Remove the file of a guard that has ended."""
    write_runtime_file(_FILE, {})


def armed_since(run_id: str) -> float | None:
    """Return the time of day at which the guard of a run was armed; None if that is not noted."""
    noted = read_runtime_file(_FILE)
    return noted.get("since") if noted.get("run_id") == run_id else None


def elapsed(run_id: str, since: float) -> float:
    """Return the seconds since a guard was armed. They are infinite if its time has run out or cannot be measured."""
    noted = read_runtime_file(_FILE)
    if (noted.get("run_id"), noted.get("since")) != (run_id, since):
        seconds = time.time() - since
    elif noted.get("uptime") is None:
        return math.inf
    else:
        seconds = uptime() - noted["uptime"]
    return seconds if seconds >= 0 else math.inf
