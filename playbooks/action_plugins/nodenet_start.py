# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task that starts a batch of apply, rollback or remove."""

from __future__ import annotations

import time
from typing import Any

from ansible.errors import AnsibleError
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import (
    JournalStep,
    current_entries,
    enter,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.permission import why_not
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import StepSent
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import ANNOUNCED
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.clearance import (
    note_refusal,
    note_told,
    resume_if_rescued,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import (
    NotAsPlannedError,
    Window,
    checked_windows,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import resolve_settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.machines import note_machines, noted_machines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import (
    OF_APPLY,
    ReviewStore,
    begin_review,
    read_records,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.batches import BatchLimits, plan_batches
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.result import begin_result, save_running_result
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.running_batch import (
    RunningBatch,
    forks_of,
    limits_of,
    needs_canary,
    running_batch,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.node_cluster import warn_if_replaced
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reading import (
    save_node_cluster,
    save_snapshot,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.output import show
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.same_machines import same_machine_warnings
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
        """Return the time; for apply, the snapshot and ``_OF_RUN``."""
        playbook = self.variables.raw[PLAYBOOK]
        batch, hosts = self.variables.get("ansible_play_batch"), self.variables.get("ansible_play_hosts_all")
        if not run and (hosts[0] in batch or playbook != "remove"):
            begin_result(playbook, hosts, self.variables, bool(self._task.check_mode))
        # The first play of remove has done this, before it has read the nodes.
        if not run and playbook != "remove":
            check_variables(self.variables, self._task, self._loader, is_window=playbook == "apply",
                            only=OF_ROLLBACK if playbook == "rollback" else None)
        show(f"{compact_hosts(batch)}: {len(batch)} of {len(hosts)} nodes")
        if playbook == "remove":
            for host in batch:
                enter(StepSent(ANNOUNCED), host)
            save_running_result()
        if playbook != "apply":
            return {"time": time.time()}
        return self._of_apply(hosts, run, continues_batch)

    def _of_apply(self, hosts: list[str], run: dict[str, Any] | None, continues_batch: bool) -> dict[str, Any]:
        if not run:
            resume_if_rescued(hosts)
        if reason := why_not(current_entries(), self.host, JournalStep.BATCH):
            return {"failed": True, "msg": reason}
        try:
            if not run:
                refuse_preview(self.variables)
            # This refuses the value that only a preview accepts.
            wants_pod(self.variables.get)
            return {**(self._next_batch(run, continues_batch) if run else self._start()), "changed": False}
        except NotAsPlannedError as error:
            note_refusal(hosts, str(error))
            note_told(self.host)
            return {"failed": True, "msg": str(error)}
        except (AnsibleError, *INPUT_ERRORS) as error:
            return {"failed": True, "msg": getattr(error, "message", None) or str(error)}

    def _start(self) -> dict[str, Any]:
        begin_review(OF_APPLY)
        settings = resolve_settings(self.variables, self._task.get_play())
        windows = checked_windows(settings, bool(self._task.check_mode))
        window = windows[self.host]
        snapshot = self._input(window)
        if window.is_strict and not snapshot.get("counts", {}).get("Node"):
            Display().warning("nodenet_strict: the input has no Nodes, so this run cannot refuse hosts that are none")
        note_machines(self, self.variables)
        for warning, hosts in same_machine_warnings(noted_machines(snapshot.get("path") or ""), windows).items():
            Display().warning(f"{compact_hosts(hosts)}: {warning}")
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
        is_first = running_batch().begun.run_id != run["run_id"]
        reason = "" if is_first else needs_canary()
        canary = _next_canary(hosts, reason) if reason else []
        window = Window.of_host(self.host)
        if window.has_current_endpoints:
            run = {**self._input(window), **{key: run[key] for key in _OF_RUN}}
        batch = RunningBatch(canary or hosts, forks_of(self.variables, self._task))
        batch.begin(run["run_id"], is_canary=is_first or bool(reason))
        return {**run, "canary": canary, "written": written,
                "has_trials": any(Window.of_host(host).tries_connections for host in batch.hosts)}

    def _input(self, window: Window) -> dict[str, Any]:
        snapshot = self._snapshot(window)
        plan, hosts = window.plan, self.variables.get("ansible_play_hosts_all")
        if plan and any(map(plan.pins_objects, hosts)) and (problem := plan.input_problem(snapshot)):
            raise NotAsPlannedError(problem + plan.about_play(self.host))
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


def _next_canary(hosts: list[str], reason: str) -> list[str]:
    """Return the hosts of a batch that are written alone; none if the batch has no others."""
    show(reason)
    first, *others = plan_batches(hosts, read_records(OF_APPLY, hosts), ReviewStore.read().verdict_notes.moves.values(),
                                  BatchLimits([1], is_given=True, forks=1, total=len(hosts)))
    return first if others else []
