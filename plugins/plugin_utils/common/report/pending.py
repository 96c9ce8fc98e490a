# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what is needed to write the report of a playbook that is interrupted."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleActionFail

from ..command_state import STATE
from ..files import write_private
from ..variables.settings import Variables
from .results import results_folder

_FILE = "nodenet-pending-report.json"


def note_pending(arguments: Mapping[str, Any], variables: Variables, can_connect: bool) -> None:
    """Store the options of the report that a playbook will write.

    ``arguments``: those of ``plan_report`` at first. ``can_connect``: the playbook supports ``nodenet_connect``.
    """
    for of_earlier_play in (STATE.finished, STATE.with_mapped_pods, STATE.pod_suspicions):
        of_earlier_play.clear()
    pending = {**arguments, "begin": False, "results_dir": variables.get("nodenet_results_dir")}
    for option in ("ignore", "fail_on"):
        if (value := variables.read(f"nodenet_{option}")) is not None:
            pending[option] = value
    connects = False
    # The task that uses the variable reports an invalid value.
    with suppress(ValueError, AnsibleActionFail):
        connects = can_connect and variables.is_on("nodenet_connect")
    write_private(str(results_folder(_FILE)), json.dumps([pending, connects], default=str).encode())


def read_pending() -> tuple[dict[str, Any], bool]:
    """Return the options of ``plan_report``, and whether the report should have real connections."""
    arguments, connects = json.loads(results_folder(_FILE).read_bytes())
    return arguments, connects
