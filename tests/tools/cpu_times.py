# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A plugin of pytest that records the CPU time of each test, and a command that adds it up.

    pytest --cpu-times FILE ...     appends one line of JSON for each test. The default is NODENET_CPU_TIMES
    python -m tools.cpu_times FILE  prints the sums for each area, and the most expensive functions and files

The time includes fixtures and child processes, but no process that has left its parent, such as the timer of a guard.
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Generator
from pathlib import Path
from typing import Any

import pytest
from tools.areas import areas_of


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--cpu-times", metavar="FILE", type=os.path.abspath, default=os.environ.get("NODENET_CPU_TIMES"),
                     help="append the CPU time of each test")


def _cpu_seconds(pid: int | str) -> float:
    """Return the CPU time of a process and of its descendants, both running and ended."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        children = [child for thread in os.listdir(f"/proc/{pid}/task") for child in _children(pid, thread)]
        # utime, stime, cutime and cstime
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK") + sum(map(_cpu_seconds, children))
    return 0


def _children(pid: int | str, thread: str) -> list[str]:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return Path(f"/proc/{pid}/task/{thread}/children").read_text(encoding="ascii").split()
    return []


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    path = item.config.getoption("cpu_times")
    if not path:
        return (yield)
    cpu_before, start = _cpu_seconds(os.getpid()), time.monotonic()
    result = yield
    record = {"test": item.nodeid, "slow": bool(item.get_closest_marker("slow")),
              "cpu": round(_cpu_seconds(os.getpid()) - cpu_before, 2), "elapsed": round(time.monotonic() - start, 2)}
    with open(path, "a", encoding="utf-8") as file:
        file.write(json.dumps(record) + "\n")
    return result


def _area_and_speed(record: dict[str, Any]) -> str:
    areas = areas_of(record["test"].partition("::")[0])
    return f"{areas[0] if len(areas) == 1 else 'shared'}, {'slow' if record['slow'] else 'fast'}"


def _print_sums(records: list[dict[str, Any]], group_of: Callable[[dict[str, Any]], str]) -> None:
    seconds = defaultdict(list)
    for record in records:
        seconds[group_of(record)].append(record["cpu"])
    print("\n tests  CPU seconds")
    for group in sorted(seconds, key=lambda name: -sum(seconds[name]))[:20]:
        print(f"{len(seconds[group]):6} {sum(seconds[group]):12.0f}  {group}")


def main() -> None:
    records = [json.loads(line) for line in Path(sys.argv[1]).read_text(encoding="utf-8").splitlines()]
    _print_sums(records, _area_and_speed)
    _print_sums(records, lambda record: record["test"].partition("[")[0])
    _print_sums(records, lambda record: record["test"].partition("::")[0])


if __name__ == "__main__":
    main()
