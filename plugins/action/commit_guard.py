# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``commit_guard`` and, through ``meta/runtime.yml``, of ``node_agent``."""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase

from ..plugin_utils.change.judge.gate_variables import names_of_command
from ..plugin_utils.change.look.connection import reconnect, server_of
from ..plugin_utils.change.write.armed_guards import enter_guard_result, enter_guard_step, user_and_host
from ..plugin_utils.change.write.runs import enter_own_guard
from ..plugin_utils.common.arguments import given_arguments
from ..plugin_utils.common.node.agent import agent_arguments, execute_module
from ..plugin_utils.common.report.diff import without_hidden_diff
from ..plugin_utils.common.report.repeats import alike_on_all_nodes
from ..plugin_utils.common.terminal import escaping
from ..plugin_utils.common.variables.option_variables import rewrite_messages
from ..plugin_utils.common.variables.resolver import PLAYBOOK
from ..plugin_utils.common.variables.settings import Variables, task_options
from ..plugin_utils.common.variables.unknown_variables import warn_about_unknown


class ActionModule(ActionBase):
    """Run the module, and keep track of the guards that it arms."""

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        warn_about_unknown(task_vars or {})
        super().run(None, task_vars)
        module = self._task.action.rpartition(".")[2]
        options = task_options(module, self._task.args, Variables.of_task(self, task_vars))
        arguments = options.values
        if module == "node_agent":
            arguments = given_arguments({"modules": {"type": "list"}}, arguments)
        state = arguments.get("state") or "present"  # the default of node_agent; commit_guard has none
        try:
            if state == "confirmed" and not self._task.check_mode:
                reconnect(self._connection)
            if state == "armed":
                arguments.setdefault("controller", user_and_host())
            arguments.update(self._keep_reachable(state, task_vars))
            if state in ("armed", "present"):
                arguments.update(agent_arguments())
            host = str(self._task.delegate_to or (task_vars or {})["inventory_hostname"])
            is_guard, is_check = module == "commit_guard", bool(self._task.check_mode)
            if is_guard and not is_check:
                enter_guard_step(host, arguments)
                enter_own_guard(Variables.of_task(self, task_vars), arguments, host)
            result = execute_module(self, arguments, task_vars)
            if is_guard:
                enter_guard_result(host, arguments, result, is_check)
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        if PLAYBOOK in (task_vars or {}):
            result = alike_on_all_nodes(result)
        return without_hidden_diff(rewrite_messages(result, options.name_variables), self._task)

    def _keep_reachable(self, state: str, task_vars: dict[str, Any] | None) -> dict[str, Any]:
        """Return the option with which the node refuses an undo that locks Ansible out; none for a local connection."""
        if state != "rolled_back":
            return {}
        variables = Variables.of_task(self, task_vars)
        server = server_of(self, variables)
        return {"keep_reachable": {"connection": server, "accepted": names_of_command(variables)}} if server else {}
