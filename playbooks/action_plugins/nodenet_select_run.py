# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of rollback.yml that chooses what each node undoes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import outcomes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import enter
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import (
    Noted,
    RunsRead,
    StepSent,
    Stopped,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.statistics import NO_RUN
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.commands import rollback_command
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
    """Find the run in the histories of all nodes."""

    ARGUMENTS = {"run": {"type": "str", "required": True}, "dir": {"type": "str", "required": True},
                 # The variable in which each host has the status from commit_guard.
                 "status_variable": {"type": "str", "required": True},
                 # The time of the controller before it read the first status.
                 "reading_began": {"type": "float", "required": True}}

    def step(self, **arguments: Any) -> dict[str, Any]:
        """Return ``choices``, with the run of each host, and whether it ``undoes`` anything."""
        value, hostvars = self.variables.get, self.variables.raw["hostvars"]
        hosts, read = set(value("ansible_play_hosts_all")), value("ansible_play_hosts")
        left_out = set(value("groups")["all"]) - hosts if value("ansible_limit") else set()
        fleet = FleetRuns({host: hostvars[host][arguments["status_variable"]] for host in read},
                          arguments["reading_began"])
        for host in read:
            enter(RunsRead(fleet.undoable(host)), host)
        selected, folder = arguments["run"], arguments["dir"]
        reason = f"nodenet_rollback_run is {NO_RUN}" if selected == NO_RUN else ""
        if not fleet.has(selected) and hosts <= set(read) and _is_own_last_run(selected, folder, hosts):
            reason = f"run {selected} has ended before it changed a node"
        if reason:
            return _chosen(fleet.keep_all(), [f"There is nothing to roll back, because {reason}."])
        return self._select(fleet, selected, folder, hosts, left_out)

    def _select(self, fleet: FleetRuns, given: str, folder: str, hosts: set[str],
                left_out: set[str]) -> dict[str, Any]:
        selected, read = given, self.variables.get("ansible_play_hosts")
        is_default, notes = selected == NEWEST, []
        try:
            if is_default:
                selected = fleet.newest(hosts - set(read), runs.last_run_on(folder, left_out) if left_out else "")
                notes.append(f"The newest run{' within --limit' if left_out else ''} is {fleet.describe(selected)}.")
            if given in (NEWEST, LAST_PER_NODE):
                fleet.check_later_changes(selected)
            choices = fleet.choose(selected)
        except SelectionError as error:
            failures = _failure_after(fleet, error.run_id or selected, folder, hosts | left_out) if is_default else []
            notes = [*failures, f"{error} No node was changed.", *_advice(fleet, selected, error)]
            enter(Noted(notes))
            enter(Stopped(str(error), outcomes=dict.fromkeys(read, [outcomes.NOT_REACHED])))
            return {"failed": True, "msg": "\n".join(notes)}
        if not any(choice.undo for choice in choices.values()):
            notes.append("There is nothing to roll back. To undo an earlier run, name it in nodenet_rollback_run.")
            if is_default and (earlier := fleet.last_change()):
                notes += [f"To undo the earlier {fleet.describe(earlier)}:", f"  {rollback_command(earlier)}"]
        elif is_default and (failures := _failure_after(fleet, selected, folder, hosts | left_out)):
            choices = fleet.keep_all()
            notes = [*failures, "There is nothing to roll back. No node was changed.",
                     f"To undo the earlier {fleet.describe(selected)}:", f"  {rollback_command(selected)}"]
        return _chosen(choices, [*notes, *fleet.passed_over(choices)])


def _chosen(choices: Mapping[str, Choice], notes: Sequence[str]) -> dict[str, Any]:
    enter(Noted(notes))
    undone = [host for host, choice in choices.items() if choice.undo]
    for host in undone:
        enter(StepSent("rollback"), host)
    save_running_result()
    return {"choices": {host: choice._asdict() for host, choice in choices.items()}, "undoes": bool(undone)}


def _is_own_last_run(run_id: str, folder: str, hosts: set[str]) -> bool:
    # A file that cannot be read must not stop the rollback of a named run.
    with suppress(OSError, StateError):
        return runs.last_run_on(folder, hosts) == run_id
    return False


def _failure_after(fleet: FleetRuns, run_id: str, folder: str, hosts: set[str]) -> list[str]:
    """Return a line about the last failed attempt on these hosts if it came after a run; otherwise no line."""
    attempts = {host: attempt for host, attempt in runs.failed_attempts(folder).items() if host in hosts}
    if not attempts:
        return []
    last = max(attempts.values(), key=lambda attempt: attempt.time)
    if not fleet.is_before(run_id, last, runs.last_run_on(folder, hosts)):
        return []
    return [last.describe([host for host, attempt in attempts.items() if attempt == last])]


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
