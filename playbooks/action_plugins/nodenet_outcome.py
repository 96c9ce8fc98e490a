# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The last task of apply and remove on each node."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import current_entries, enter
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.outcomes import Outcome
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import Done
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import batch_failures
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.undo import take_back
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import prefix_of


class ActionModule(Step):
    """End the turn of a host, and fail if it or another host of the run has failed."""

    _requires_connection = True

    def step(self) -> dict[str, Any]:
        """Return the result of the task."""
        if self.variables.raw[PLAYBOOK] == "remove":
            enter(Done(self._of_removal()), self.host)
            return {}
        undone = take_back(NodeModules(self, self.variables, record=HostRecord.read(self.host)))
        enter(Done(), self.host)
        if failure := batch_failures(current_entries()).get(self.host):
            return {**undone, "failed": True, "msg": f"{self.host}: {failure}."}
        # Ansible removes a host from the run if a task cannot reach it. No rescue section handles that.
        lost = sorted(set(self.variables.get("ansible_play_hosts_all")) - set(self.variables.get("ansible_play_hosts")))
        if lost:
            return {"failed": True, "msg": f"{compact_hosts(lost)}: the connection was lost. If a guard is armed on "
                                           "the node, the node rolls back when the guard expires"}
        return {}

    def _of_removal(self) -> Outcome:
        results = {name: self.variables.get(f"{prefix_of(name)}_result") or {} for name in MODULE_ORDER}
        left: dict[str, list[str]] = {}
        for name, result in results.items():
            if result.get("left_to"):
                left.setdefault(result["left_to"], []).append(name)
        removed = ", ".join(name for name, result in results.items()
                            if result.get("changed") and not result.get("left_to"))
        details = [removed, *(f"the rules of {', '.join(names)} are left to {owner}" for owner, names in left.items())]
        is_changed = any(result.get("changed") for result in results.values())
        return Outcome(outcomes.CHANGED if is_changed else outcomes.UNCHANGED, "; ".join(filter(None, details)))
