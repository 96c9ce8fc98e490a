# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task that reports the results of all nodes. It has the options and the result of ``plan_report``.

Further options: ``survey`` is the directory with the results of real connections. ``publish`` passes the report on to
``merge_reports.yml``.
"""

from __future__ import annotations

from typing import Any

from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.command_state import STATE
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import read_host
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import results_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.inner_action import run_action
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.host_pattern import (
    ignored_pattern,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import escaping, show_warning
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import READS_THROUGH_PODS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK, resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_playbook_values,
)


class ActionModule(ActionBase):
    """Delete the pods of ``nodenet_access``, write the report, and pass it on to the playbook that uses it."""

    _requires_connection = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Return the report."""
        super().run(tmp, task_vars)
        variables = Variables.of_task(self, task_vars)
        if READS_THROUGH_PODS in variables.raw:
            from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.client import delete_pods

            delete_pods()
        # The other playbooks have checked their variables before they read the cluster.
        if variables.raw[PLAYBOOK] == "merge_reports":
            check_playbook_values(variables)
        problem = ignored_pattern(variables, self._task)
        if problem:
            show_warning(problem)
        # A merge has none of these.
        arguments = {"survey": "", "publish": False, "audit": True, **self._task.args}
        arguments.update({option: resolve(variables, f"nodenet_{option}") for option in ("ignore", "fail_on")})
        survey, publishes = arguments.pop("survey"), arguments.pop("publish")
        if survey:
            arguments["snapshot"] = {**arguments["snapshot"], "survey": survey}
        # A node can also hang after its result is recorded, as during real connections.
        results = results_folder(arguments.get("results_dir", ""))
        arguments["errors"] = {host: message for host, message in STATE.timed_out.all().items()
                               if not any(module.error for module in read_host(results / host))}
        report = run_action(self, "plan_report", arguments, variables.raw)
        if boolean(publishes):
            # This is the result of the module set_stats. merge_reports.yml reads it.
            report["ansible_stats"] = {"data": report["stats"], "per_host": False, "aggregate": False}
        return report
