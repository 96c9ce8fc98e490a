# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task that starts a batch of apply, rollback or remove."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleError
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.change import runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.commands import rollback_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.losses import refuses_losses
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.preview.variables import refuse_preview
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.access import wants_pod
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.node_cluster import warn_if_replaced
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reading import (
    save_node_cluster,
    save_snapshot,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.host_variables import variables_by_host
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.near_misses import OF_ROLLBACK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import INPUT_ERRORS, Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variable_checks import check_variables


class ActionModule(Step):
    """Name the hosts of the batch. For apply, also read the cluster and compare it with the plan."""

    ARGUMENTS = {
        "window": {"type": "dict"},
        # The source of cluster_snapshot, and the directory for its files.
        "source": {"type": "raw"}, "dest": {"type": "str"},
        # The result of this task at the start of the run.
        "run": {"type": "dict"},
        "rolls_back": {"type": "bool", "default": False}}

    def step(self, window: dict[str, Any] | None, source: Any, dest: str, run: dict[str, Any] | None,
             rolls_back: bool) -> dict[str, Any]:
        """Return all hosts if this is the first batch. For apply, also return the snapshot and ``run_id``."""
        if not run:
            check_variables(self.variables, self._task, self._loader, is_window=window is not None,
                            only=OF_ROLLBACK if rolls_back else None)
        batch, hosts = self.variables.get("ansible_play_batch"), self.variables.get("ansible_play_hosts_all")
        show(f"{compact_hosts(batch)}: {len(batch)} of {len(hosts)} nodes")
        result: dict[str, Any] = {"hosts": list(hosts) if hosts[0] in batch and not run else []}
        if window is None:
            return result
        try:
            if not run:
                refuse_preview(self.variables)
            # This refuses an invalid value.
            wants_pod(self.variables.get)
            snapshot = self._input(Window(window, bool(self._task.check_mode)), source, dest, run)
        except (AnsibleError, *INPUT_ERRORS) as error:
            return {**result, "failed": True, "msg": getattr(error, "message", None) or str(error)}
        return {**snapshot, **result, "changed": False}

    def _input(self, window: Window, source: Any, dest: str, run: dict[str, Any] | None) -> dict[str, Any]:
        if run and not window.has_current_endpoints:
            return run
        snapshot = self._snapshot(window, source, dest)
        problem = window.plan and window.plan.input_problem(snapshot)
        if problem:
            raise ValueError(problem)
        if run:
            return {**snapshot, "run_id": run["run_id"], "judges_losses": run["judges_losses"]}
        if window.is_strict and not snapshot.get("counts", {}).get("Node"):
            Display().warning("nodenet_strict: the input has no Nodes, so this run cannot refuse hosts that are none")
        run_id = runs.new_run_id()
        if window.has_guard and not self._task.check_mode:
            # A controller that is killed cannot say this later.
            show(f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
                 f"{window.guard_timeout} seconds after its change began. To undo the whole run:\n"
                 f"  {rollback_command(run_id)}")
        judges_losses = any(refuses_losses(of_host) for _host, of_host in variables_by_host(self.variables))
        return {**snapshot, "run_id": run_id, "judges_losses": judges_losses}

    def _snapshot(self, window: Window, source: Any, dest: str) -> dict[str, Any]:
        if source:
            warn_if_replaced(self.variables, source)
            return save_snapshot(self, self.variables, {**source, "dest": dest})
        # The hosts of a plan can have different clusters, even if those of this run share one.
        if window.plan and not window.plan.has_snapshot:
            return {}
        return save_node_cluster(self, self.variables, {"dest": dest})
