# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_persist_rules``."""

from __future__ import annotations

from functools import partial
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

from ..plugin_utils.change.journal.entries import JournalStep
from ..plugin_utils.change.journal.written import entered_step
from ..plugin_utils.change.look.clearance import stop_unless_allowed
from ..plugin_utils.change.look.connection import failing_if_lost
from ..plugin_utils.change.look.host_record import HostRecord, ReviewStage
from ..plugin_utils.change.look.host_steps import PERSISTENCE, needs_persistence
from ..plugin_utils.common.node.role_arguments import persist_arguments
from ..plugin_utils.common.node.role_task import shown_result
from ..plugin_utils.common.runtime.python import NEWER_PYTHON, run_on_node
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.variables.evaluated_once import HAS_LOOK
from ..plugin_utils.common.variables.option_variables import replacing_options, rewrite_messages
from ..plugin_utils.common.variables.resolver import PLAYBOOK
from ..plugin_utils.common.variables.settings import Variables
from ..plugin_utils.common.variables.unknown_variables import warn_about_unknown


class ActionModule(ActionBase):
    """Run the module with the variables of the roles."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        variables = task_vars or {}
        warn_about_unknown(variables)
        return failing_if_lost(lambda: self._run_module(variables), variables)

    def _run_module(self, variables: dict[str, Any]) -> dict[str, Any]:
        super().run(None, variables)
        settings = Variables.of_task(self, variables)
        is_of_node = bool(settings.get("nodenet_node_options"))
        try:
            if is_of_node and not needs_persistence(settings):
                return {"changed": False, **shown_as_skipped()}
        except ValueError as error:
            raise AnsibleActionFail(str(error)) from None
        host, is_check = variables["inventory_hostname"], bool(self._task.check_mode)
        if not is_check:
            stop_unless_allowed(host, JournalStep.UNGUARDED, self._task)
        record = HostRecord.read(host)
        run = partial(self._result, record, persist_arguments(self._task.args, settings, is_of_node), variables,
                      is_of_node)
        # The table of a playbook also shows what a check would change.
        result = run() if is_check and PLAYBOOK not in variables else entered_step(host, PERSISTENCE, run)
        return shown_result(result, host, collects_notes=record.stage != ReviewStage.NONE and HAS_LOOK in variables)

    def _result(self, record: HostRecord, arguments: dict[str, Any], variables: dict[str, Any],
                is_of_node: bool) -> dict[str, Any]:
        result = record.take_written(PERSISTENCE) if is_of_node and HAS_LOOK in variables else None
        if result is None:
            result = record.take_checked(PERSISTENCE, arguments, bool(self._task.check_mode))
        if result is None:
            try:
                result = run_on_node(self, None, arguments, variables)
            finally:
                self._remove_tmp_path(self._connection._shell.tmpdir)
        result.pop(NEWER_PYTHON, None)
        return rewrite_messages(result, replacing_options({"state_dir": "persistence_state_dir"}))
