# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of apply.yml that arms the guard of one node and writes its rules."""

from __future__ import annotations

import time
from typing import Any

from ansible.errors import AnsibleError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.connection import reconnect
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import (
    Demands,
    NodeModules,
    failure_of,
    task_result,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.running_guards import note_guard
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.diff import with_explained_diff
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step


class ActionModule(Step):
    """Do both in one task, so that a guard does not run while its node waits for the others of the batch."""

    _requires_connection = True
    ARGUMENTS = {"cluster": {"type": "str", "default": ""}, "run_id": {"type": "str", "required": True}}

    def step(self, cluster: str, run_id: str) -> dict[str, Any]:
        """Return the diffs of all modules. ``armed`` is the run whose guard is armed, also after a failure."""
        settings, judged = Window.of_host(self.host), HostRecord.read(self.host)
        modules = NodeModules(self, self.variables, cluster,
                              HostRecord(self.host, approved=judged.approved, followed=judged.followed))
        armed, start = "", time.monotonic()
        if settings.has_guard:
            result = modules.guard({"state": "armed", "run_id": run_id, "timeout": settings.guard_timeout},
                                   {"timeout": "nodenet_commit_confirm_timeout"})
            if result.get("failed"):
                return failure_of("commit_guard", result)
            armed = run_id
        demands = Demands(is_judged_later=False, guard=armed, is_pinned=bool(settings.plan_name))
        try:
            result = self._write(modules, demands)
        except AnsibleError as error:
            result = {"failed": True, "msg": error.message}
        if armed and not result.get("failed") and not self._task.check_mode:
            note_guard(self.host, start, float(settings.guard_timeout))
        return {**result, "armed": armed}

    def _write(self, modules: NodeModules, demands: Demands) -> dict[str, Any]:
        results: dict[str, dict[str, Any]] = {}
        for name, result in modules.run(demands):
            results[name] = result
            if result.get("failed"):
                # Ansible prints the whole result of a failed task.
                return {**failure_of(name, result), **task_result(results, modules.facts), "modules": {}}
        # The next task then proves that new connections work.
        reconnect(self._connection)
        changes = [name for name, result in results.items() if result.get("changed")]
        diff = [entry for result in results.values() for entry in with_explained_diff(result).get("diff") or ()]
        return {**task_result(results, modules.facts), "changed": bool(changes), "changes": changes, "diff": diff}
