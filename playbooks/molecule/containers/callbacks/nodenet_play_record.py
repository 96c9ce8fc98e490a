# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a step of a user's scenario which files its playbook has run, and which task has ended it."""

from __future__ import annotations

import json
import os
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.private_names import parents_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import TaskResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failure import FAILURE_FILE, FailedTask
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.play_record import FILES_FILE
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.shown_tasks import ShownTask

DOCUMENTATION = r"""
name: nodenet_play_record
type: aggregate
short_description: Save what a playbook of a Molecule scenario has run
description:
  - Writes the files of the tasks that have run, and the task that has ended the playbook.
"""


class CallbackModule(CallbackBase):
    """The scenario adds this directory to Ansible's path. Under the usual name, create.yml would load it, too."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_play_record"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._failures: list[FailedTask] = []
        self._play = ""
        # Errors and results then keep their order in one file.
        sys.stdout.reconfigure(line_buffering=True)
        self._files: dict[str, set[str]] = defaultdict(set)

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Note the file of the following tasks."""
        self._play = play.get_path()

    def v2_runner_on_ok(self, result: Any) -> None:
        """Note the file of a task, and those that import it."""
        host, task, _content = TaskResult.of(result)
        places = [self._play, *(entry.get_path() for entry in (task, *parents_of(task)))]
        self._files[host].update(place.rpartition(":")[0] for place in places if place)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Note a failure. A later task may rescue it."""
        self.v2_runner_on_ok(result)
        if not ignore_errors:
            host, task, content = TaskResult.of(result)
            self._failures.append(FailedTask.of(host, ShownTask.of(task), task.action, content))

    v2_runner_on_unreachable = v2_runner_on_failed

    def v2_playbook_on_stats(self, stats: Any) -> None:
        """Save the files, and the first of the failures that have ended a host."""
        Path(os.environ[FILES_FILE]).write_text(json.dumps(self._files, default=sorted), encoding="utf-8")
        last = {failure.host: failure for failure in self._failures}
        for failure in self._failures:
            counts = stats.summarize(failure.host)
            if failure is last[failure.host] and (counts["failures"] or counts["unreachable"]):
                Path(os.environ[FAILURE_FILE]).write_text(json.dumps(failure), encoding="utf-8")
                return
