# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of apply.yml that determines the changes of one node, and fails if they are not allowed."""

from __future__ import annotations

from typing import Any

import ansible.constants as C
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.messages import printable
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import (
    NodeModules,
    failure_of,
    task_result,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.node_plan import (
    demands_of_check,
    system_failure,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.store import ReviewStore
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.commands import rollback_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.decision import check_and_approve
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import (
    guard_problem,
    marks_of,
    rollback_warnings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.guarded import (
    announce_run,
    begin_write,
    install_packages,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.running_batch import (
    RunningBatch,
    running_batch,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.selection import IGNORED_BY_FOLLOW
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import once_per_run
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.python import NEWER_PYTHON
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.evaluated_once import forget_values


class ActionModule(Step):
    """Run the modules in check mode, and compare their results with the plan."""

    _requires_connection = True
    ARGUMENTS = {"cluster": {"type": "str", "default": ""},
                 "dir": {"type": "str"},
                 "selects_objects": {"type": "bool", "default": False},
                 # Whether an earlier play has compared all nodes.
                 "was_compared": {"type": "bool", "default": False}}

    def step(self, **arguments: Any) -> dict[str, Any]:
        """Return ``changes``, the modules that must write, the probes, and ``python`` if Ansible needs a newer one."""
        window = Window.of_host(self.host)
        # The batch writes the values with which all nodes were compared, unless it must read the endpoints again.
        if window.has_current_endpoints or not arguments["was_compared"]:
            forget_values(self.host)
        modules = NodeModules(self, self.variables, arguments["cluster"])
        modules.is_reviewed = True
        failure = modules.look(demands_of_check(window))
        return modules.with_ansible_fields(failure or self._decide(modules, window, arguments))

    def _decide(self, modules: NodeModules, window: Window, arguments: dict[str, Any]) -> dict[str, Any]:
        # The result needs the list of the changes. Without a plan, the task of a step reports its failure.
        if (failure := system_failure(modules, window)) and window.plan:
            return failure
        installed = {} if self._task.check_mode else install_packages(modules)
        if installed.get("failed"):
            return installed
        if installed.get("changed"):
            # The modules may now read what they could not.
            modules.record.forget_results()
            modules.look_at_steps(demands_of_check(window), is_check=True)
        sets_sysctls = modules.record.sets_sysctls and window.has_guard and not self._task.check_mode
        return self._begin(modules, window, sets_sysctls, arguments)

    def _begin(self, modules: NodeModules, window: Window, sets_sysctls: bool,
               arguments: dict[str, Any]) -> dict[str, Any]:
        plan, failure = check_and_approve(modules, window)
        record, results = modules.record, plan.results
        changes = [name for name, result in results.items() if result.get("changed")]
        failure = failure or _node_failure(modules, bool(changes) and window.has_guard, arguments["selects_objects"])
        record.save()
        if failure:
            return failure
        found = plan.record(self.host, modules.gate) if changes else HostChanges(self.host)
        found = found._replace(sent=modules.sent, sets_sysctls=sets_sysctls)
        # With changes, the write returns the warnings about entries without effect.
        of_entries = [] if changes else modules.checked_effect_warnings()
        for warning in (*rollback_warnings(arguments["dir"], marks_of(found.modules)), *of_entries):
            Display().warning(printable(warning))
        begun = begin_write(modules, window, found, arguments["dir"])
        if begun.get("failed"):
            return begun
        if begun["writes"] and window.has_guard and not self._task.check_mode:
            batch = running_batch().begun
            once_per_run(C.DEFAULT_LOCAL_TMP, batch.run_id, (),
                         lambda _path: _announce(window, batch.run_id, batch.forks))
        python = next((result[NEWER_PYTHON] for result in results.values() if NEWER_PYTHON in result), "")
        return {**task_result(results, modules.facts), **begun, "python": python}


def _announce(window: Window, run_id: str, forks: int) -> None:
    largest = RunningBatch(max(ReviewStore.read().batches, key=len), forks)
    announce_run(run_id, window.guard_seconds(largest.waves), [rollback_command(run_id)])


def _node_failure(modules: NodeModules, arms: bool, selects_objects: bool) -> dict[str, Any] | None:
    """Return the result of a failed task if the node has the guard of another run, or its status cannot be read."""
    # Arming finds that guard, too, and rolls it back if it has expired.
    if not arms and (problem := guard_problem(modules)):
        return {"failed": True, "msg": problem}
    if not selects_objects:
        return None
    result = modules.guard_status()
    if result.get("failed"):
        return failure_of("commit_guard", result)
    if result["status"].get("follow"):
        Display().warning(IGNORED_BY_FOLLOW)
    return None
