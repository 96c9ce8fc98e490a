# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The first task of the playbooks that write a report. It returns the result of ``cluster_snapshot``."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.node_cluster import warn_if_replaced
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reading import (
    save_node_cluster,
    save_snapshot,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.pending import note_pending
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.inner_action import run_action
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.host_pattern import ignored_pattern
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import show_warning
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import audits_saves, wants_pod
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.preview_variables import preview_variable
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK, resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unloaded_variables import check_unloaded
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_playbook_values,
)


class ActionModule(Step):
    """Remove the report of the last run, save a snapshot of the cluster, and start the pods of ``nodenet_access``."""

    def step(self) -> dict[str, Any]:
        """Return the snapshot; a result without a path if the hosts have their own input, and for a preview."""
        playbook, dest = self.variables.raw[PLAYBOOK], self.variables.get("fleet_dest")
        is_plan, is_audit = playbook == "plan", playbook in ("verify", "collect")
        # The old report must go even if another variable is invalid.
        report = {"hosts": self.variables.get("ansible_play_hosts_all"), "dest": dest, "audit": is_audit,
                  "readiness": playbook == "nftables_readiness"}
        run_action(self, "plan_report", {**report, "begin": True}, self.variables.raw)
        check_playbook_values(self.variables)
        check_unloaded(self.variables, self._loader)
        if is_plan and not preview_variable(self.variables):
            if problem := ignored_pattern(self.variables, self._task):
                show_warning(problem)
            # The role reads the cluster.
            return {}
        note_pending(report, self.variables, can_connect=playbook == "verify")
        has_pods = not is_plan and wants_pod(self.variables.get)
        source, of_saves = self.variables.get("fleet_source"), audits_saves(self.variables)
        rechecks = is_audit and not of_saves and resolve(self.variables, "nodenet_recheck_delay") > 0
        snapshot = {"dest": f"{dest}/snapshots", "audit": True, "workloads": is_audit,
                    "record_changes": rechecks}
        if is_plan:
            from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.input import read_input

            return {**read_input(self, self.variables, source), "changed": False}
        if of_saves:
            # A support bundle may lack objects. Its snapshots must not displace those of plans.
            snapshot = {**snapshot, "dest": f"{snapshot['dest']}-of-saves", "allow_empty": True}
        if source:
            warn_if_replaced(self.variables, source)
            result = save_snapshot(self, self.variables, {**source, **snapshot})
        else:
            result = save_node_cluster(self, self.variables, snapshot)
        if result:
            show(printable(f"{result['services']} services, sha256 {result['sha256']}: {result['path']}"))
        # Computing the variables of all hosts is slow. If the first host needs no pod, others get theirs one by one.
        if has_pods:
            from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.connection import start_pods

            start_pods(self.variables)
        # A playbook with a report changes no node.
        return {**result, "changed": False}
