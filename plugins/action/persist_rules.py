# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``persist_rules``."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

from ..module_utils.commands.persist_rules import PersistOptions
from ..plugin_utils.change.connection import failing_if_lost
from ..plugin_utils.common.node.agent import agent_arguments
from ..plugin_utils.common.node.python import NEWER_PYTHON, run_on_node
from ..plugin_utils.common.node.role_task import checked_arguments, shown_result
from ..plugin_utils.common.option_variables import replacing_options, rewrite_messages
from ..plugin_utils.common.settings import Variables, unstored_modules
from ..plugin_utils.common.unknown_variables import warn_about_unknown


class ActionModule(ActionBase):
    """Run the module with the variables of the roles."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        variables = task_vars or {}
        warn_about_unknown(variables)
        return failing_if_lost(lambda: self._run_module(variables), variables)

    def _run_module(self, variables: dict[str, Any]) -> dict[str, Any]:
        super().run(None, variables)
        arguments = checked_arguments(self._task.args, PersistOptions.argument_spec(), "persistence_")
        settings = Variables.of_task(self, variables)
        # The role node passes node_state_dir. As for its modules, only an extra variable has precedence over that.
        if "persistence_state_dir" in settings.extra and arguments["state"] in ("present", "absent"):
            arguments["state_dir"] = settings.get("persistence_state_dir")
        if settings.get("nodenet_node_options"):
            try:
                arguments["modules"] = unstored_modules(settings)
            except ValueError as error:
                raise AnsibleActionFail(str(error)) from None
        if arguments["state"] == "present" and not arguments["only_units"]:
            arguments.update(agent_arguments())
        try:
            result = run_on_node(self, None, arguments, variables)
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        result.pop(NEWER_PYTHON, None)
        result = rewrite_messages(result, replacing_options({"state_dir": "persistence_state_dir"}))
        return shown_result(result, variables["inventory_hostname"])
