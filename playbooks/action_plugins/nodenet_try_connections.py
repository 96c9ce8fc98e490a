# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of verify.yml in which a node does its part of one round of connections."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import error_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.python import run_on_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import escaping
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.store import SurveyFiles
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.connection import use_pod


class ActionModule(ActionBase):
    """Run ``connection_probe`` if the host has a request. An error is a result, and the task does not fail."""

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Keep the response for the next task."""
        super().run(tmp, task_vars)
        variables, files = Variables.of_task(self, task_vars), SurveyFiles(str(self._task.args["survey"]))
        host = str(variables.raw["inventory_hostname"])
        request = files.request_of(host)
        if not request:
            return {"changed": False, **shown_as_skipped()}
        result: dict[str, Any] = {"failed": True, "msg": "nodenet_connect is off for this host"}
        try:
            if variables.is_on("nodenet_connect"):
                use_pod(self, variables, task_vars)
                result = run_on_node(self, "metal.nodenet.connection_probe", {"request": request}, task_vars)
                self._remove_tmp_path(self._connection._shell.tmpdir)
        except (AnsibleError, ValueError) as error:
            result = {"failed": True, "msg": str(error)}
        files.respond(host, result.get("response", ""), one_line(error_of(result)))
        return {"changed": False, **shown_as_skipped(bool(result.get("failed")))}
