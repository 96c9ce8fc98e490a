# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The last task of apply and remove on each node. The callback ``nodenet_report`` makes a table of its results."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import error_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.time_limit import TIMED_OUT
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import prefix_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.written import note_rollback


class ActionModule(Step):
    """Return the outcome of a host, and fail if it or another host of the run has failed."""

    ARGUMENTS = {
        # The modules that have changed rules. The default comes from the results that the roles register.
        "changes": {"type": "list", "elements": "str"},
        # The name, the action and the result of the task that has failed.
        "failure": {"type": "dict", "default": {}},
        # The result of the rollback after it.
        "rollback": {"type": "dict", "default": {}},
        "is_armed": {"type": "bool", "default": False}, "is_confirmed": {"type": "bool", "default": False}}

    def step(self, changes: list[str] | None, failure: dict[str, Any], rollback: dict[str, Any], is_armed: bool,
             is_confirmed: bool) -> dict[str, Any]:
        """Return ``outcome``: the result and the details for the table."""
        if failure:
            error = _error_of_task(failure).removesuffix(".") + (self._delay_of_batch() if is_armed else "")
            outcome, note = self._after_failure(failure["result"], rollback, is_confirmed)
            if outcome == outcomes.ROLLED_BACK:
                note_rollback(self.host)
            return {"failed": True, "msg": f"{self.host}: {error}{note}",
                    "outcome": [outcome, error if outcome == outcomes.ROLLED_BACK else error + note]}
        if changes is None:
            changes = [name for name in MODULE_ORDER
                       if (self.variables.get(f"{prefix_of(name)}_result") or {}).get("changed")]
        completed = {"outcome": [outcomes.CHANGED if changes else outcomes.UNCHANGED, ", ".join(changes)]}
        # Ansible removes a host from the run if a task cannot reach it. No rescue section handles that.
        lost = sorted(set(self.variables.get("ansible_play_hosts_all")) - set(self.variables.get("ansible_play_hosts")))
        if lost:
            return {**completed, "failed": True,
                    "msg": f"{compact_hosts(lost)}: the connection was lost. If a guard is armed on the node, the node "
                           "rolls back when the guard expires"}
        return completed

    def _delay_of_batch(self) -> str:
        """Return what to add to the error of a host whose guard has kept running while other hosts did not answer."""
        silent = TIMED_OUT.all()
        if not silent or self.host in silent:
            return ""
        return f". Its guard kept running while the batch waited for {compact_hosts(list(silent))}"

    def _after_failure(self, result: Mapping[str, Any], rollback: Mapping[str, Any],
                       is_confirmed: bool) -> tuple[str, str]:
        """Return the outcome of a host on which a task has failed, and what to add to the error."""
        # The node may have confirmed the run although its answer never arrived.
        if is_confirmed or rollback.get("is_confirmed"):
            return outcomes.FAILED, ". The node keeps its new rules."
        if rollback.get("failed") and TIMED_OUT.get(self.host):
            return outcomes.FAILED, ". The node rolls back by itself when its guard expires."
        if rollback.get("failed"):
            return outcomes.UNCONFIRMED, (f". The controller could not roll the node back ({error_of(rollback)}). The "
                                          "node rolls back by itself when its guard expires.")
        if rollback.get("not_restored"):
            return outcomes.FAILED, f". The guard has ended, but {'; '.join(rollback['not_restored'])}."
        if not rollback.get("skipped"):
            return outcomes.ROLLED_BACK, ". The node was rolled back."
        if result.get("unreachable_node"):
            return outcomes.UNREACHABLE, ""
        return outcomes.REFUSED if result.get("refused") else outcomes.FAILED, ""


def _error_of_task(failure: Mapping[str, Any]) -> str:
    result = failure["result"]
    result = next((item for item in result.get("results", ()) if item.get("failed")), result)
    message = str(result.get("msg") or "no message")
    # These messages are complete without the name of the task.
    is_complete = failure["action"] == "ansible.builtin.fail" or failure["action"].startswith("nodenet_")
    return message if is_complete else f"{failure['name']}: {message}"
