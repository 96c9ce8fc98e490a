# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a Molecule scenario what the tasks of a user's playbook give to the modules."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.cluster.file import ClusterFileError
from ...common.cluster.sources import find_on_controller
from ...common.node.run_addresses import OPTION

#: Names the file that gets one line of JSON for each task.
TASKS_FILE = "NODENET_TASKS_FILE"
#: With this variable, the tasks are only listed. The containers do not have their pods and addresses yet.
ONLY_LISTS = "NODENET_ONLY_LISTS_TASKS"
_ADDED_OPTIONS = ("default_refusal", "blanks")


def run_and_note(action: Any, host: str, module: str, options: Mapping[str, Any],
                 run: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of a task that changes rules. Outside of a scenario, this only calls ``run``.

    ``action``: the plugin of the task. ``run`` can add the hosts of the play to ``options``.
    """
    if TASKS_FILE not in os.environ:
        return run()
    given = {name: value for name, value in options.items() if name not in _ADDED_OPTIONS}
    if given.get("cluster") and not boolean(given.get("remote_src"), strict=False):
        # The review is another playbook, with other search paths. The task itself reports a missing file.
        with suppress(ClusterFileError):
            given["cluster"] = find_on_controller(action, "cluster", given["cluster"])
    # A handler can have a task, too.
    result = {"changed": True} if ONLY_LISTS in os.environ else run()
    line = json.dumps([host, module, given, {OPTION: options[OPTION]} if OPTION in options else {}], default=str)
    with open(os.environ[TASKS_FILE], "ab", buffering=0) as file:
        file.write(f"{line}\n".encode())
    return result
