# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a step of a user's scenario which task has ended the playbook that it runs."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import TaskResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failure import FAILURE_FILE, FailedTask

DOCUMENTATION = r"""
name: nodenet_failed_task
type: aggregate
short_description: Save the task that has ended a playbook of a Molecule scenario
description:
  - Writes the host, the name and the message of that task to a file.
"""


class CallbackModule(CallbackBase):
    """The scenario adds this directory to Ansible's path."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_failed_task"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._failures: list[FailedTask] = []

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Note a failure. A later task may rescue it."""
        if not ignore_errors:
            host, task, content = TaskResult.of(result)
            self._failures.append(FailedTask.of(host, task.get_name(), task.action, content))

    v2_runner_on_unreachable = v2_runner_on_failed

    def v2_playbook_on_stats(self, stats: Any) -> None:
        """Save the first of the failures that have ended a host."""
        last = {failure.host: failure for failure in self._failures}
        for failure in self._failures:
            counts = stats.summarize(failure.host)
            if failure is last[failure.host] and (counts["failures"] or counts["unreachable"]):
                Path(os.environ[FAILURE_FILE]).write_text(json.dumps(failure), encoding="utf-8")
                return
