# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin ``plan_report``. It runs on the controller and does not connect to the host of the task."""

from __future__ import annotations

from typing import Any

from ansible.plugins.action import ActionBase

from ..plugin_utils.report.results import results_folder
from ..plugin_utils.report.write import ARGUMENTS, write_report


class ActionModule(ActionBase):
    """Print the changes on all hosts as a table, and write them to files."""

    TRANSFERS_FILES = False
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Print the table and return the module's result."""
        super().run(tmp, task_vars)
        _result, arguments = self.validate_argument_spec(argument_spec=ARGUMENTS,
                                                         required_one_of=[("results_dir", "merge", "begin")],
                                                         required_if=[("begin", True, ["dest"])])
        errors = {str(host): str(text) for host, text in arguments["errors"].items()}
        results = results_folder(arguments["results_dir"] or "")
        variables = (task_vars or {}).get("hostvars", {})
        for host in arguments["hosts"] if arguments["error_variable"] else ():
            # Computing the variables of a host is slow, and node_audit records its own errors.
            if host in variables and not (results / host / "node_audit.json").exists():
                errors.setdefault(host, str(variables[host].get(arguments["error_variable"], "")))
        return write_report({**arguments, "errors": errors}, variables)
