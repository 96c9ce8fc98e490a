# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives each task in the plays of the directory above the limit ``nodenet_node_timeout``."""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase
from ansible.plugins.callback import CallbackBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.command_state import STATE
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import TaskResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.time_limit import limit_connection
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables

DOCUMENTATION = r"""
name: nodenet_time_limit
type: aggregate
short_description: Fail a node that does not answer
description: Limits each command and file transfer on a node, in the plays of the collection only.
"""

_UNLIMITED_INIT = ActionBase.__init__


def _limited_init(action: Any, *arguments: Any, **options: Any) -> None:
    """Replace the constructor of all action plugins, because Ansible has no hook for all connections."""
    _UNLIMITED_INIT(action, *arguments, **options)
    limit_connection(action, Variables.of_task(action, action._templar.available_variables))


class CallbackModule(CallbackBase):
    """Follow the plays. Ansible forks the processes of their tasks from this one."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_time_limit"

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Switch the limit on or off. A play of the user may have repaired a node since it has timed out."""
        STATE.timed_out.clear()
        STATE.running_guards.clear()
        works_on_nodes = play.get_ds().get("hosts") == "{{ fleet_hosts }}"
        ActionBase.__init__ = _limited_init if works_on_nodes else _UNLIMITED_INIT

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        """Stop hurrying for a host that will not be confirmed."""
        if not ignore_errors:
            STATE.running_guards.discard(TaskResult.of(result).host)

    v2_runner_on_unreachable = v2_runner_on_failed
