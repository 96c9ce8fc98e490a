# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The first task of the playbooks that need the cluster. It returns the result of ``cluster_snapshot``."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.inner_action import run_action
from ansible_collections.metal.nodenet.plugins.plugin_utils.pod_access.connection import start_pods
from ansible_collections.metal.nodenet.plugins.plugin_utils.pod_access.variables import wants_pod
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.settings import Variables, snapshot_options


class ActionModule(ActionBase):
    """Remove the report of the last run, save a snapshot of the cluster, and start the pods of ``nodenet_access``."""

    TRANSFERS_FILES = False
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Return the snapshot; a result without a path if the hosts have their own input."""
        super().run(tmp, task_vars)
        variables = Variables.of_task(self, task_vars)
        has_report = "fleet_dest" in variables.raw
        if has_report:
            self._begin_report(variables)
        has_pods = wants_pod(variables.get)
        snapshot = self._snapshot(variables, has_report)
        # Computing the variables of all hosts is slow. If the first host needs no pod, others get theirs one by one.
        if has_pods:
            start_pods(variables)
        return snapshot

    def _snapshot(self, variables: Variables, has_report: bool) -> dict[str, Any]:
        options = snapshot_options(variables)
        if options is None:
            return {"changed": False}
        try:
            snapshot = run_action(self, "cluster_snapshot", options.values, variables.raw)
        except AnsibleActionFail as error:
            raise AnsibleActionFail(options.name_variables(error.message)) from None
        if not has_report:
            return snapshot
        show(printable(f"{snapshot['services']} services, sha256 {snapshot['sha256']}: {snapshot['path']}"))
        # A playbook with a report changes no node.
        return {**snapshot, "changed": False}

    def _begin_report(self, variables: Variables) -> None:
        plan = variables.get("fleet_input_plan")
        run_action(self, "plan_report", {
            "begin": True, "hosts": variables.get("ansible_play_hosts_all"), "dest": variables.get("fleet_dest"),
            "audit": variables.is_on("fleet_audit"), "readiness": variables.is_on("fleet_readiness"),
            "keep": [plan] if plan else []}, variables.raw)
