# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps Ansible's output short, and shows progress, in the plays of the directory above.

It changes only what is printed. Results of tasks, exit codes and the plays of users stay as they are.
"""

from __future__ import annotations

import os
import threading
from pathlib import Path
from time import monotonic, sleep
from typing import Any

import ansible.constants as C
from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.command_state import STATE
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import flush, show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.processes import start_without_signals
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import TaskResult

DOCUMENTATION = r"""
name: nodenet_console
type: aggregate
short_description: Keep the output of the playbooks short, and show their progress
description:
  - Leaves out the warning about the discovered interpreter, and the source excerpt of a task that only reports a
    negative result.
  - Prints how many nodes are done while a task takes long, and which nodes it waits for.
"""

_PLAYBOOKS = Path(__file__).resolve().parents[1]
_INTERPRETER = "ANSIBLE_PYTHON_INTERPRETER"
_HOSTS = "ansible_play_hosts_all"
#: The actions whose failure is a result, and no error.
_NEGATIVE_RESULTS = ("ansible.builtin.fail",)
#: Seconds between two lines of progress, and between two equal ones.
_INTERVAL, _REPETITION = 10, 60


class CallbackModule(CallbackBase):
    """Follow the plays and tasks. Ansible calls the stdout callback before this one."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_console"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._has_default_interpreter = C.config.get_config_value_and_origin("INTERPRETER_PYTHON")[1] == "default"
        #: The number of hosts of the play; 0 if they are not counted.
        self._total = 0
        self._done, self._shown_at, self._shown = 0, 0.0, ""
        self._is_on_all_hosts = False
        # Ansible calls no callback while it waits.
        self._ticker = threading.Thread(target=self._tick, daemon=True)
        #: The hosts on which one of our fail tasks is running.
        self._failing: set[str] = set()

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Discover interpreters silently in our plays, and count their hosts."""
        is_ours = _is_ours(play)
        # Each variable has precedence over the environment, so an interpreter of the inventory is still used.
        if self._has_default_interpreter and is_ours:
            os.environ[_INTERPRETER] = "auto_silent"
        elif self._has_default_interpreter:
            os.environ.pop(_INTERPRETER, None)
        self._total = len(play.get_variable_manager().get_vars(play)[_HOSTS]) if is_ours else 0
        if is_ours and not self._ticker.ident:
            start_without_signals(self._ticker)

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool = False) -> None:
        """Begin to count."""
        self._done, self._shown_at, self._shown = 0, monotonic(), ""
        # A write names each of its batches.
        self._is_on_all_hosts = task.run_once is not True and not task.throttle

    def v2_runner_on_start(self, host: Any, task: Any) -> None:
        """Hide Ansible's error block for a fail task. The stdout callback still prints its message."""
        if task.action in _NEGATIVE_RESULTS and _is_ours(task):
            self._failing.add(host.get_name())
            # Ansible has no setting for this. If it renames the method, the block is printed again.
            self._display._error = lambda *_arguments, **_options: None

    def v2_runner_on_ok(self, result: Any, ignore_errors: bool = False) -> None:
        """Note that a task has ended on a host."""
        host, task, _content = TaskResult.of(result)
        self._failing.discard(host)
        if not self._failing:
            vars(self._display).pop("_error", None)
        self._done += 1
        if not task.run_once:
            self._show_progress()

    v2_runner_on_failed = v2_runner_on_skipped = v2_runner_on_unreachable = v2_runner_on_ok

    def _tick(self) -> None:
        while True:
            sleep(1)
            if STATE.waiting.all():
                self._show_progress()

    def _show_progress(self) -> None:
        quiet = monotonic() - self._shown_at
        if quiet < _INTERVAL:
            return
        parts = []
        if self._done < self._total and self._is_on_all_hosts:
            parts.append(f"{self._done:,} of {self._total:,} nodes")
        if waiting := STATE.waiting.all():
            parts.append(f"waiting for {compact_hosts(sorted(set(waiting.values())))}")
        line = ", ".join(parts)
        if line and (line != self._shown or quiet >= _REPETITION):
            self._shown_at, self._shown = monotonic(), line
            show(printable(line))
            flush()


def _is_ours(play_or_task: Any) -> bool:
    return Path(play_or_task.get_path().rpartition(":")[0]).resolve().is_relative_to(_PLAYBOOKS)
