# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin ``plan_report``. It runs on the controller and does not connect to the host of the task."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.plugins.action import ActionBase

from ..module_utils.stored.format import StateError
from ..modules.plan_report import DOCUMENTATION
from ..plugin_utils.change.report.write import report_plan
from ..plugin_utils.common.arguments import documented_arguments, validated_arguments
from ..plugin_utils.common.command_state import STATE
from ..plugin_utils.common.report.groups import ReportError
from ..plugin_utils.common.report.pending import read_pending
from ..plugin_utils.common.report.results import results_folder
from ..plugin_utils.common.report.write import begin_report
from ..plugin_utils.common.terminal import escaping

ARGUMENTS = documented_arguments(DOCUMENTATION)
_INTERRUPTED = "the playbook was interrupted before this node was finished"


class ActionModule(ActionBase):
    """Print the changes on all hosts as a table, and write them to files."""

    _requires_connection = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Print the table and return the module's result."""
        super().run(tmp, task_vars)
        arguments = validated_arguments(self, ARGUMENTS, required_one_of=[("results_dir", "merge", "begin")],
                                        required_if=[("begin", True, ["dest"])])
        errors = {str(host): str(text) for host, text in arguments["errors"].items()}
        results = results_folder(arguments["results_dir"] or "")
        variables = (task_vars or {}).get("hostvars", {})
        for host in arguments["hosts"] if arguments["error_variable"] else ():
            # Computing the variables of a host is slow, and node_audit records its own errors.
            if host in variables and not (results / host / "node_audit.json").exists():
                errors.setdefault(host, str(variables[host].get(arguments["error_variable"], "")))
        return write_report({**arguments, "errors": errors})


def write_report(arguments: Mapping[str, Any], lacks_connections: bool = False) -> dict[str, Any]:
    """Write and print a report, and return the module's result. Raises ``AnsibleActionFail``."""
    dest = Path(arguments["dest"]) if arguments["dest"] else None
    try:
        if arguments["begin"] and dest:
            return begin_report(arguments, dest)
        if arguments["merge"] is None and not arguments["readiness"] and not arguments["audit"]:
            if arguments["snapshot"].get("preview"):
                from ..plugin_utils.preview.report import report_preview
                return report_preview(arguments, dest)
            return report_plan(arguments, dest)
        # A plan does not load the diagnosis.
        from ..plugin_utils.diagnose.report.write import report_audit

        return report_audit(arguments, dest, lacks_connections)
    except (ReportError, StateError, OSError) as error:
        raise AnsibleActionFail(f"plan_report: {error}") from error


def write_interrupted_report(snapshot: Mapping[str, Any]) -> dict[str, Any]:
    """Write the report that the running playbook has begun. Hosts that are not finished have failed in it."""
    pending, connects = read_pending()
    checked = ArgumentSpecValidator(ARGUMENTS).validate(pending)
    if checked.error_messages:
        raise AnsibleActionFail("; ".join(checked.error_messages))
    finished = STATE.finished.all()
    errors = {host: _INTERRUPTED for host in pending["hosts"] if host not in finished}
    return write_report({**checked.validated_parameters, "errors": errors, "snapshot": snapshot}, connects)
