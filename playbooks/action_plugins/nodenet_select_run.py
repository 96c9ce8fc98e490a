# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of rollback.yml that chooses what each node undoes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import enter
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import (
    Noted,
    RunsRead,
    StepSent,
    Stopped,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.statistics import NO_RUN
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.commands import rollback_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.last_command import (
    NothingWrittenError,
    RollbackHosts,
    is_last_run,
    run_to_undo,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.result import save_running_result
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import (
    LAST_PER_NODE,
    NEWEST,
    RESTORE_VARIABLES,
    BlockedUndoError,
    Choice,
    FleetRuns,
    LaterChangesError,
    SelectionError,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.host_ranges import compact_hosts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step


class ActionModule(Step):
    """Find the run in the log, and in the histories of all nodes."""

    ARGUMENTS = {"run": {"type": "str", "required": True}, "dir": {"type": "str", "required": True},
                 # The variable in which each host has the status from commit_guard.
                 "status_variable": {"type": "str", "required": True}}

    def step(self, **arguments: Any) -> dict[str, Any]:
        """Return ``choices``, with the run of each host, and whether it ``undoes`` anything."""
        value, hostvars = self.variables.get, self.variables.raw["hostvars"]
        hosts, read = set(value("ansible_play_hosts_all")), value("ansible_play_hosts")
        left_out = set(value("groups")["all"]) - hosts if value("ansible_limit") else set()
        fleet = FleetRuns({host: hostvars[host][arguments["status_variable"]] for host in read})
        for host in read:
            enter(RunsRead(fleet.undoable(host)), host)
        selected, folder = arguments["run"], arguments["dir"]
        reason = f"nodenet_rollback_run is {NO_RUN}" if selected == NO_RUN else ""
        if not fleet.has(selected) and hosts <= set(read) and is_last_run(selected, folder, hosts):
            reason = f"run {selected} has changed none of these nodes"
        if reason:
            return _chosen(fleet.keep_all(), [f"There is nothing to roll back, because {reason}."])
        return self._select(fleet, selected, folder, RollbackHosts(hosts - set(read), left_out))

    def _select(self, fleet: FleetRuns, given: str, folder: str, hosts: RollbackHosts) -> dict[str, Any]:
        selected, read = given, self.variables.get("ansible_play_hosts")
        is_default, notes = selected == NEWEST, []
        try:
            if is_default:
                selected = run_to_undo(fleet, folder, hosts, bool(self._task.check_mode))
                notes.append(f"The newest run{' within --limit' if hosts.left_out else ''} is "
                             f"{fleet.describe(selected)}.")
            if given in (NEWEST, LAST_PER_NODE):
                fleet.check_later_changes(selected)
            choices = fleet.choose(selected)
        except NothingWrittenError as nothing:
            return _chosen(fleet.keep_all(), [str(nothing), "There is nothing to roll back. No node was changed.",
                                              *_earlier_undo(fleet)])
        except SelectionError as error:
            notes = [f"{error} No node was changed.", *_advice(fleet, selected, error)]
            enter(Noted(notes))
            enter(Stopped(str(error), outcomes=dict.fromkeys(read, [outcomes.NOT_REACHED])))
            return {"failed": True, "msg": notes}
        if not any(choice.undo for choice in choices.values()):
            notes.append("There is nothing to roll back. To undo an earlier run, name it in nodenet_rollback_run.")
            notes += _earlier_undo(fleet) if is_default else []
        return _chosen(choices, [*notes, *fleet.passed_over(choices)])


def _chosen(choices: Mapping[str, Choice], notes: Sequence[str]) -> dict[str, Any]:
    enter(Noted(notes))
    undone = [host for host, choice in choices.items() if choice.undo]
    for host in undone:
        enter(StepSent("rollback"), host)
    save_running_result()
    return {"choices": {host: choice._asdict() for host, choice in choices.items()}, "undoes": bool(undone)}


def _earlier_undo(fleet: FleetRuns) -> list[str]:
    earlier = fleet.last_change()
    return [f"To undo the earlier {fleet.describe(earlier)}:", f"  {rollback_command(earlier)}"] if earlier else []


def _advice(fleet: FleetRuns, selected: str, error: SelectionError) -> list[str]:
    """Return the commands with which the user can go on, after the later changes that they undo."""
    if isinstance(error, LaterChangesError):
        commands = [rollback_command(run_id, hosts if selected == LAST_PER_NODE else ())
                    for run_id, hosts in error.hosts_by_run.items()]
        return [*fleet.describe_later_changes(selected), "To undo them all:", *(f"  {command}" for command in commands)]
    if isinstance(error, BlockedUndoError):
        return list(_ways_past(selected, error))
    if not error.run_id:
        return []
    target = "the last change of each node" if error.run_id == LAST_PER_NODE else "that run"
    return [*fleet.describe_later_changes(error.run_id), f"To undo {target}:", f"  {rollback_command(error.run_id)}"]


def _ways_past(selected: str, error: BlockedUndoError) -> Iterator[str]:
    for run_id, hosts in error.guarded.items():
        yield from (f"Roll back run {run_id} first, then repeat this command:", f"  {rollback_command(run_id, hosts)}")
    if error.replaced:
        yield f"To take the change back, {RESTORE_VARIABLES}."
    if error.able:
        yield from (f"To undo it only on {compact_hosts(error.able)}:", f"  {rollback_command(selected, error.able)}")
