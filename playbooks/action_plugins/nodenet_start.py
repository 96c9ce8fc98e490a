# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task that starts a batch of apply, rollback or remove."""

from __future__ import annotations

import time
from typing import Any

from ansible.errors import AnsibleError
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window, checked_windows
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import resolve_settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import (
    OF_APPLY,
    ReviewStore,
    begin_review,
    read_records,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.batches import BatchLimits, plan_batches
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.running_batch import (
    NEXT_CANARY,
    RunningBatch,
    forks_of,
    limits_of,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.batch import senders_of_batch
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.results import lacks_evidence
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.node_cluster import warn_if_replaced
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reading import (
    save_node_cluster,
    save_snapshot,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import INPUT_ERRORS, Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.access import wants_pod
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.near_misses import OF_ROLLBACK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.preview_variables import refuse_preview
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_checks import check_variables

#: What the start of a run decides for all batches.
_OF_RUN = ("run_id", "judges_losses", "compares_nodes")


class ActionModule(Step):
    """Name the hosts of the batch. For apply, also read the cluster and compare it with the plan."""

    # For apply: the result of this task at the start of the run.
    ARGUMENTS = {"run": {"type": "dict"}, "continues_batch": {"type": "bool", "default": False}}

    def step(self, run: dict[str, Any] | None, continues_batch: bool) -> dict[str, Any]:
        """Return all hosts if this is the first batch, and the time; for apply, the snapshot and ``_OF_RUN``."""
        playbook = self.variables.raw[PLAYBOOK]
        # The first play of remove has done this, before it has read the nodes.
        if not run and playbook != "remove":
            check_variables(self.variables, self._task, self._loader, is_window=playbook == "apply",
                            only=OF_ROLLBACK if playbook == "rollback" else None)
        batch, hosts = self.variables.get("ansible_play_batch"), self.variables.get("ansible_play_hosts_all")
        show(f"{compact_hosts(batch)}: {len(batch)} of {len(hosts)} nodes")
        result: dict[str, Any] = {"hosts": list(hosts) if hosts[0] in batch and not run else []}
        if playbook != "apply":
            return {**result, "time": time.time()}
        if not (run or self._task.check_mode):
            result["result_folder"] = runs.attempts_directory(self.variables, may_create_default=True)
        try:
            if not run:
                refuse_preview(self.variables)
            # This refuses the value that only a preview accepts.
            wants_pod(self.variables.get)
            snapshot = self._next_batch(run, continues_batch) if run else self._start()
        except (AnsibleError, *INPUT_ERRORS) as error:
            return {**result, "failed": True, "msg": getattr(error, "message", None) or str(error)}
        return {**snapshot, **result, "changed": False}

    def _start(self) -> dict[str, Any]:
        begin_review(OF_APPLY)
        settings = resolve_settings(self.variables, self._task.get_play())
        windows = checked_windows(settings, bool(self._task.check_mode))
        window = windows[self.host]
        snapshot = self._input(window)
        if window.is_strict and not snapshot.get("counts", {}).get("Node"):
            Display().warning("nodenet_strict: the input has no Nodes, so this run cannot refuse hosts that are none")
        run_id = runs.new_run_id()
        limits = limits_of(window, self.variables, self._task)
        # If the next play reads all nodes, it chooses again.
        batches = plan_batches(list(windows), {}, (), limits)
        with ReviewStore.locked() as store:
            store.batches = batches
        judges_losses = any(of_host.settings.refuses_losses or of_host.compares_losses or of_host.tries_connections
                            for of_host in windows.values())
        return {**snapshot, "run_id": run_id, "judges_losses": judges_losses,
                "compares_nodes": judges_losses or any(of_host.plan_name for of_host in windows.values())}

    def _next_batch(self, run: dict[str, Any], continues_batch: bool) -> dict[str, Any]:
        """Also return ``canary``, the hosts that are written before the rest, and those that are ``written``."""
        written = [*run["written"], *run["canary"]] if continues_batch else []
        hosts = [host for host in map(str, self.variables.get("ansible_play_batch")) if host not in written]
        canary = _next_canary(hosts) if lacks_evidence(senders_of_batch()) else []
        RunningBatch(canary or hosts, forks_of(self.variables, self._task)).begin()
        for host in canary or hosts:
            HostRecord(host).save()
        window = Window.of_host(self.host)
        if window.has_current_endpoints:
            run = {**self._input(window), **{key: run[key] for key in _OF_RUN}}
        return {**run, "canary": canary, "written": written}

    def _input(self, window: Window) -> dict[str, Any]:
        snapshot = self._snapshot(window)
        plan, hosts = window.plan, self.variables.get("ansible_play_hosts_all")
        if plan and not all(map(plan.is_followed, hosts)) and (problem := plan.input_problem(snapshot)):
            raise ValueError(problem + plan.about_play(self.host))
        return snapshot

    def _snapshot(self, window: Window) -> dict[str, Any]:
        source, dest = self.variables.get("fleet_source"), f"{self.variables.get('fleet_dir')}/snapshots"
        if source:
            warn_if_replaced(self.variables, source)
            return save_snapshot(self, self.variables, {**source, "dest": dest})
        # The hosts of a plan can have different clusters, even if those of this run share one.
        if window.plan and not window.plan.has_snapshot:
            return {}
        return save_node_cluster(self, self.variables, {"dest": dest})


def _next_canary(hosts: list[str]) -> list[str]:
    """Return the hosts of a batch that are written alone; none if the batch has no others."""
    show(NEXT_CANARY)
    first, *others = plan_batches(hosts, read_records(OF_APPLY, hosts), ReviewStore.read().verdict_notes.moves.values(),
                                  BatchLimits([1], is_given=True, forks=1, total=len(hosts)))
    return first if others else []
