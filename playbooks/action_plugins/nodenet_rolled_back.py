# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The last tasks of rollback.yml."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import all_entries, enter
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.outcomes import Outcome
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import Done, Noted, RunUndone
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.connection import server_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_steps import HostSteps
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.modules import NodeModules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import TRIES
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.entry import HostEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.play_hosts import with_other_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.request import RoleRequest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.trials.after_rollback import (
    finish_trials,
    try_on_node,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.task_result import shown_as_skipped
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.entry_lists import EXPECT, parts_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import resolve


class ActionModule(Step):
    """Describe what the rollback has done, or try the expected connections after it."""

    ARGUMENTS = {"choice": {"type": "dict"}, "rollback": {"type": "dict"},
                 "tries": {"type": "str", "choices": ["node", "controller"]}}

    def step(self, choice: dict[str, Any], rollback: dict[str, Any], tries: str | None) -> dict[str, Any]:
        """Add the outcome of a host to the journal, or the lines about all connections."""
        if tries == "node":
            names = (EXPECT, *parts_of(EXPECT, self.variables.raw))
            if not (any(map(self.variables.raw.get, names)) and resolve(self.variables, TRIES)):
                return shown_as_skipped()
            try_on_node(self.host, self._modules)
            return {}
        if tries:
            without_rules = [host for record, host in all_entries()
                             if isinstance(record, RunUndone) and record.had_no_rules]
            enter(Noted(finish_trials(without_rules, server_of(self, self.variables) is None)))
        else:
            if choice["undo"] and not self._task.check_mode:
                enter(RunUndone(choice["run_id"], bool(rollback.get("rules_left")), rollback.get("rules_before") == []),
                      self.host)
            enter(Done(self._outcome(choice, rollback)), self.host)
        return {}

    def _modules(self) -> NodeModules:
        record = HostRecord(self.host)
        entry = HostEntry(self, self.variables, RoleRequest(), record)
        settings = entry.settings(reads_source=False)
        settings = settings._replace(expectations=with_other_hosts(self, entry.variables, settings))
        return NodeModules(HostSteps(self, self.variables.raw), record, settings)

    def _outcome(self, choice: dict[str, Any], rollback: dict[str, Any]) -> Outcome:
        if not choice["undo"]:
            return Outcome(outcomes.UNCHANGED, choice["details"])
        details = ". ".join([f"{choice['details']}: {', '.join(rollback['restored']) or 'nothing to restore'}",
                             *rollback["not_restored"]])
        if rollback.get("rules_left"):
            return Outcome(outcomes.RULES_LEFT, details)
        if not rollback["changed"]:
            return Outcome(outcomes.UNCHANGED, details)
        return Outcome(outcomes.CHANGED if self._task.check_mode else outcomes.ROLLED_BACK, details)
