# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the log that a user's scenario shows instead of Ansible's output. See ``common/scenario_log.py``."""

from __future__ import annotations

import os
from typing import Any

import ansible.constants as C
from ansible.plugins.callback import CallbackBase
from ansible.utils.color import stringc
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import warning_text
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import TaskResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.scenario_log import (
    add_to_scenario_log,
    open_scenario_log,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.failure import failure_message, result_parts
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.playbook.shown_tasks import (
    ShownTask,
    can_decrypt,
    written_name,
)

DOCUMENTATION = r"""
name: nodenet_scenario_log
type: aggregate
short_description: Write a log of a Molecule scenario that can be published
description:
  - Names each task and its outcome. Only the tasks of the collection have diffs and warnings.
  - The message of another failed task is written only if Ansible has no vault password.
"""

_WIDTH = 80


class CallbackModule(CallbackBase):
    """The lines have the form of Ansible's default output, in which the scenario looks for changed tasks."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_scenario_log"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        open_scenario_log()
        self._title = ""

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Name the play."""
        self._begin(f"PLAY [{written_name(play)}]")

    def v2_playbook_on_no_hosts_matched(self) -> None:
        """Say that the play is left out."""
        add_to_scenario_log(stringc("skipping: no hosts matched", C.COLOR_SKIP))

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool = False) -> None:
        """Name the task."""
        self._begin(f"TASK [{ShownTask.of(task).name}]")

    def v2_playbook_on_handler_task_start(self, task: Any) -> None:
        """Name the handler."""
        self._begin(f"RUNNING HANDLER [{ShownTask.of(task).name}]")

    def v2_on_file_diff(self, result: Any) -> None:
        """Write the diffs of our own task."""
        _host, task, content = TaskResult.of(result)
        if ShownTask.of(task).is_ours:
            for part in result_parts(content):
                if part.get("changed") and part.get("diff"):
                    add_to_scenario_log(self._get_diff(part["diff"]))

    def v2_runner_on_ok(self, result: Any) -> None:
        """Say whether the task has changed something."""
        if TaskResult.of(result).content.get("changed"):
            self._end(result, "changed", C.COLOR_CHANGED)
        else:
            self._end(result, "ok", C.COLOR_OK)

    def v2_runner_on_skipped(self, result: Any) -> None:
        """Say that the task has not run."""
        self._end(result, "skipping", C.COLOR_SKIP)

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Say that the task has failed, and why if that is safe."""
        _host, task, content = TaskResult.of(result)
        is_shown = ShownTask.of(task).is_ours or not can_decrypt(os.environ)
        message = failure_message(content) if is_shown else "its message is not shown"
        self._end(result, "ignored" if ignore_errors else "fatal", C.COLOR_ERROR, f": FAILED! => {message}")

    v2_runner_on_unreachable = v2_runner_on_failed

    def v2_playbook_on_stats(self, stats: Any) -> None:
        """Write the recap."""
        self._begin("PLAY RECAP")
        for host in sorted(stats.processed):
            counts = stats.summarize(host)
            add_to_scenario_log(f"{host} : " + " ".join(
                f"{name.replace('failures', 'failed')}={counts[name]}"
                for name in ("ok", "changed", "unreachable", "failures", "skipped", "rescued", "ignored")))

    def _begin(self, title: str) -> None:
        self._title = title
        add_to_scenario_log("\n" + f"{title} ***".ljust(_WIDTH, "*"))

    def _end(self, result: Any, outcome: str, colour: str, details: str = "") -> None:
        host, task, content = TaskResult.of(result)
        shown = ShownTask.of(task)
        # With the strategy free, another task may have started meanwhile.
        if not shown.is_ours and not self._title.endswith(f" [{shown.name}]"):
            self._begin(f"TASK [{shown.name}]")
        if shown.is_ours:
            for warning in (warning for part in result_parts(content) for warning in part.get("warnings") or ()):
                add_to_scenario_log(f"[WARNING]: {warning_text(warning)}")
        add_to_scenario_log(stringc(f"{outcome}: [{host}]{details}", colour))
