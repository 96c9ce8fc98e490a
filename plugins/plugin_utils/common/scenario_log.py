# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The log of a playbook that a Molecule scenario runs. CI jobs publish it, so it has only what is written here.

The scenario keeps Ansible's own output to itself, because any task, plugin or error can put a decrypted value there.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import BinaryIO

from .runtime.task_result import masked

#: The variable of the environment that has the number of the log's file descriptor.
LOG_DESCRIPTOR = "NODENET_LOG_DESCRIPTOR"
#: Empty outside of a scenario. The processes of tasks are forks, and inherit it.
_logs: list[BinaryIO] = []


def open_scenario_log() -> None:
    """Take over the log. The programs that this process starts do not get it."""
    if descriptor := os.environ.pop(LOG_DESCRIPTOR, ""):
        os.set_inheritable(int(descriptor), False)
        _logs.append(os.fdopen(int(descriptor), "wb", buffering=0, closefd=False))


def add_to_scenario_log(text: str) -> None:
    """Write lines that have no value of another task than the collection's. Outside of a scenario, do nothing."""
    for log in _logs:
        # Ctrl-C also ends the reader.
        with suppress(BrokenPipeError):
            log.write(masked(text).removesuffix("\n").encode(errors="replace") + b"\n")
