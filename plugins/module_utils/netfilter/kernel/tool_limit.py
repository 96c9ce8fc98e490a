# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Wait for a tool, but not for ever.

How long a healthy tool takes depends on the rules in the kernel and on the load, which are unknown. But it uses the
CPU, or waits for it. So a tool that does neither is ended soon, and one that works only after a long time.
"""

from __future__ import annotations

import os
import signal
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from ..errors import ToolTimeoutError
from .process_tree import Process, kill_tree, open_files, tree, wait_for_end
from .tool_files import ToolEnd

#: Seconds for which a tool may do nothing, in addition to its wait for the xtables lock.
_IDLE_SECONDS = 20.0
#: Tests shorten that time with this variable.
_IDLE_VARIABLE = "_NODENET_TEST_IDLE_SECONDS"
#: A wait in the kernel counts less: another program's large transaction can be the cause.
_KERNEL_WAIT_WEIGHT = 1 / 3
#: Seconds for which a tool may work, and further seconds for each character of its input.
_WORK_SECONDS, _WORK_SECONDS_PER_CHARACTER = 600.0, 60 / 1e6
#: Seconds between two looks at a tool. Its end is noticed at once.
_LOOK_SECONDS = 1.0
#: Seconds between two calls of a function that watches a tool.
_WATCH_SECONDS = 0.1
#: Seconds to wait for a killed tool. The kernel first completes a transaction that it has begun.
_EXIT_SECONDS = 30.0
#: Replaces ``_IDLE_SECONDS`` in a program that is about to stop.
_HURRIED_IDLE_SECONDS = 2.0

#: Set by a program that is about to stop, so that it does not wait long for a tool that hangs.
hurry = threading.Event()
#: These are told about each tool that hangs, also if its caller then finds another way.
hang_listeners: list[Callable[[str], None]] = []


def idle_seconds() -> float:
    """Return for how long a process may do nothing before it counts as hanging."""
    return _HURRIED_IDLE_SECONDS if hurry.is_set() else float(os.environ.get(_IDLE_VARIABLE, _IDLE_SECONDS))


def work_limit(text: str) -> float:
    """Return the seconds for which a tool may work on this input."""
    return _WORK_SECONDS + len(text) * _WORK_SECONDS_PER_CHARACTER


class RunningTool:
    """A tool with its children. ``output``: a descriptor of the pipe that is its standard output."""

    def __init__(self, pid: int, argv: Sequence[str], output: int, end: ToolEnd) -> None:
        self._pid, self._argv, self._output, self._end = pid, argv, output, end

    def end(self) -> None:
        """Kill the tool if it still runs."""
        if not self._end.wait(0):
            killed = kill_tree(self._is_part)
            with suppress(OSError):
                os.kill(self._pid, signal.SIGKILL)
            wait_for_end(killed, _EXIT_SECONDS)
            self._end.wait(_LOOK_SECONDS)

    def wait(self, started: float, limit: float, watch: Callable[[], None] | None) -> None:
        """Wait until the tool ends. Raises ``ToolTimeoutError``, and what ``watch`` raises."""
        deadline = started + limit
        idle, cpu, lock_wait = 0.0, 0, 0
        while not self._ends_within(min(_LOOK_SECONDS, deadline - time.monotonic()), watch):
            if time.monotonic() >= deadline:
                raise self._error(f"did not finish within {round(limit, 1):g} seconds", is_idle=False)
            parts = tree(self._is_part)
            states = {part.state for part in parts}
            earlier_cpu, cpu = cpu, sum(part.cpu for part in parts)
            # Count looks, not time: this process may have been stopped together with the tool.
            is_working = cpu != earlier_cpu or "R" in states or not parts
            idle = 0 if is_working else idle + _LOOK_SECONDS * (_KERNEL_WAIT_WEIGHT if "D" in states else 1)
            lock_wait = lock_wait or _lock_wait(self._argv, parts)
            idle_limit = idle_seconds() + lock_wait
            if idle >= idle_limit:
                error = self._error(f"did nothing for {idle_limit:g} seconds", is_idle=True)
                for listener in hang_listeners:
                    listener(str(error))
                raise error

    def _ends_within(self, seconds: float, watch: Callable[[], None] | None) -> bool:
        if watch is None:
            return self._end.wait(seconds)
        for _call in range(max(1, round(seconds / _WATCH_SECONDS))):
            watch()
            if self._end.wait(_WATCH_SECONDS):
                return True
        return False

    def _is_part(self, process: Process) -> bool:
        """A child that has lost its parent still writes to the tool's output."""
        with suppress(OSError):
            # Unlike stat, readlink cannot hang on the file system of another process's output.
            return process.pid == self._pid or (
                os.readlink(f"/proc/{process.pid}/fd/1") == f"pipe:[{os.fstat(self._output).st_ino}]")
        return False

    def _error(self, what: str, is_idle: bool) -> ToolTimeoutError:
        return ToolTimeoutError(f"{' '.join(self._argv)} {what} and was ended", self._argv, is_idle)


def _lock_wait(argv: Sequence[str], parts: Sequence[Process]) -> int:
    """Return the seconds for which a tool was told to wait for the xtables lock; 0 if it does not use that lock."""
    name = os.path.basename(os.environ.get("XTABLES_LOCKFILE") or "xtables.lock")
    if not any(os.path.basename(path) == name for part in parts for path in open_files(part.pid).values()):
        return 0
    return next((int(value) for option, value in zip(argv, argv[1:]) if option == "-w" and value.isdigit()), 0)
