# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a Molecule scenario what the tasks of a user's playbook give to the modules, and what these answer."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping
from typing import Any

from ....module_utils.harms.harm import HARMS

#: Names the file that gets one line of JSON for each task.
TASKS_FILE = "NODENET_TASKS_FILE"
#: With this variable, the tasks are only listed. The containers do not have their pods and addresses yet.
ONLY_LISTS = "NODENET_ONLY_LISTS_TASKS"
_ADDED_OPTIONS = ("default_refusal", "blanks")


def run_and_note(host: str, module: str, options: Mapping[str, Any],
                 run: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of a task that changes rules. Outside of a scenario, this only calls ``run``."""
    if TASKS_FILE not in os.environ:
        return run()
    given = {name: value for name, value in options.items() if name not in _ADDED_OPTIONS}
    # A handler can have a task, too.
    result = {"changed": True} if ONLY_LISTS in os.environ else run()
    line = json.dumps([host, module, given, result.get("traffic"), result.get("diff"), result.get(HARMS)], default=str)
    with open(os.environ[TASKS_FILE], "ab", buffering=0) as file:
        file.write(f"{line}\n".encode())
    return result
