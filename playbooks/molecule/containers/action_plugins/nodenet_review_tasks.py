# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs one step of the review of a user's own tasks. Only review_tasks.yml uses it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from ansible.plugins.action import ActionBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.task_review import (
    judge_tasks,
    look_at_tasks,
)


class ActionModule(ActionBase):
    """The option ``step`` is look or judge. ``folder`` has the request, and gets the reviews."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the step. The review has the errors of single hosts."""
        folder = Path(self._task.args["folder"])
        if self._task.args["step"] == "look":
            look_at_tasks(self, Variables.of_task(self, task_vars), folder)
        else:
            judge_tasks(folder)
        return {"changed": False}
