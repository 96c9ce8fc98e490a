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
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.host_pattern import check_variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.reading import save_snapshot
from ansible_collections.metal.nodenet.plugins.plugin_utils.pod_access.variables import wants_pod
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.step import INPUT_ERRORS, Step


class ActionModule(Step):
    """Name the hosts of the batch. For apply, also read the cluster and compare it with the plan."""

    ARGUMENTS = {
        "window": {"type": "dict"},
        # The source of cluster_snapshot, and the directory for its files.
        "source": {"type": "raw"}, "dest": {"type": "str"},
        # The result of this task at the start of the run.
        "run": {"type": "dict"}}

    def step(self, window: dict[str, Any] | None, source: Any, dest: str, run: dict[str, Any] | None) -> dict[str, Any]:
        """Return all hosts if this is the first batch. For apply, also return the snapshot and ``run_id``."""
        check_variables(self.variables, self._task)
        batch, hosts = self.variables.get("ansible_play_batch"), self.variables.get("ansible_play_hosts_all")
        show(f"{compact_hosts(batch)}: {len(batch)} of {len(hosts)} nodes")
        result: dict[str, Any] = {"hosts": list(hosts) if hosts[0] in batch and not run else []}
        if window is None:
            return result
        try:
            # This refuses an invalid value.
            wants_pod(self.variables.get)
            snapshot = self._input(Window(window, bool(self._task.check_mode)), source, dest, run)
        except (AnsibleError, *INPUT_ERRORS) as error:
            return {**result, "failed": True, "msg": getattr(error, "message", None) or str(error)}
        return {**snapshot, **result, "changed": False}

    def _input(self, window: Window, source: Any, dest: str, run: dict[str, Any] | None) -> dict[str, Any]:
        if run and not window.has_current_endpoints:
            return run
        snapshot = save_snapshot(self, self.variables, {**source, "dest": dest}) if source else {}
        problem = window.plan and window.plan.input_problem(snapshot)
        if problem:
            raise ValueError(problem)
        if run:
            return {**snapshot, "run_id": run["run_id"]}
        if window.is_strict and not snapshot.get("counts", {}).get("Node"):
            Display().warning("nodenet_strict: the input has no Nodes, so this run cannot refuse hosts that are none")
        run_id = runs.new_run_id()
        if window.has_guard and not self._task.check_mode:
            # A controller that is killed cannot say this later.
            show(f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
                 f"{window.guard_timeout} seconds after its change began. To undo the whole run:\n"
                 f"  {rollback_command(run_id)}")
        return {**snapshot, "run_id": run_id}
