# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps with which the playbook rollback undoes a run: read the runs, select one, write, and try.

The write is the one that takes a failed batch back. It is urgent, so it reads no option of a module, concerns all
nodes at once, and is refused only for a lockout. The nodes look for that while they read their runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ....module_utils.harms.gate import Gate
from ....module_utils.runs.module_exit import WARNINGS
from ....module_utils.state_dir import DEFAULT_PATH
from ...common.command_state import STATE
from ...common.report.host_ranges import compact_hosts
from ...common.report.repeats import alike_on_all_nodes
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.runtime.time_limit import NodeTimeout
from ...common.variables.entry_lists import EXPECT, parts_of
from ...common.variables.resolver import resolve
from ...common.variables.settings import Variables
from ..journal import outcomes
from ..journal.entries import all_entries, enter
from ..journal.outcomes import Outcome
from ..journal.records import Done, Noted, RunsRead, RunUndone, StepSent, Stopped
from ..judge.gate_variables import names_of_command
from ..look.connection import server_of
from ..look.host_record import HostRecord
from ..look.host_settings import HostExpectations, HostSettings
from ..look.host_steps import GUARD, HostSteps, plain
from ..look.modules import NodeModules
from ..pin.window_settings import TRIES, WindowSettings
from ..write.armed_guards import enter_guard_result
from ..write.last_command import RollbackHosts, select_run
from ..write.result import save_running_result
from ..write.run_selection import LAST_PER_NODE, NEWEST, Choice, FleetRuns, SelectionError
from ..write.runs import controller_directory
from ..write.trials.after_rollback import finish_trials, try_on_node
from ..write.undo import roll_back_run
from ..write.undo_lockouts import LockoutError, check_lockouts
from .entry import HostEntry
from .play_hosts import with_other_hosts
from .request import RoleRequest
from .source_moves import hold_for_undo, note_undo, returning_sources


class Undo:
    """The task of one host. Each method returns its result."""

    def __init__(self, action: Any, variables: Variables) -> None:
        self._action, self._variables, self._host = action, variables, str(variables.raw["inventory_hostname"])
        self._steps, self._is_check = HostSteps(action, variables.raw), bool(task_of(action).check_mode)

    def read_runs(self) -> dict[str, Any]:
        """Ask the node for its runs, and for the lockouts of the undo. Raises ``AnsibleError``."""
        node, given = self._node(), resolve(self._variables, "nodenet_rollback_run")
        arguments: dict[str, Any] = {"state": "gathered", "takeover": node.settings.takeover}
        run_id = "" if given in (NEWEST, LAST_PER_NODE) else given
        if server := server_of(self._action, self._variables):
            arguments["keep_reachable"] = {"connection": server, "run_id": run_id}
        options = node.guard_options(arguments)
        results, fields = self._steps.execute({GUARD: options}, {}, is_check=True, sources={
            "state_dir": node.settings.state_dir, "undone_run": run_id})
        result = results[GUARD].result
        if error := error_of(result):
            return {"failed": True, "msg": error}
        enter_guard_result(self._host, options.values, result, self._is_check)
        enter(RunsRead(plain(result["undoable"])), self._host)
        STATE.runs_of_nodes.set(self._host, plain(result))
        note_undo(self._host, plain(fields["sources"]))
        return self._steps.with_ansible_fields({})

    def select(self) -> dict[str, Any]:
        """Choose what each host undoes. The result says whether any ``undoes`` something."""
        value = self._variables.get
        hosts, read = set(value("ansible_play_hosts_all")), list(map(str, value("ansible_play_hosts")))
        left_out = set(value("groups")["all"]) - hosts if value("ansible_limit") else set()
        runs = STATE.runs_of_nodes.all()
        fleet = FleetRuns({host: runs[host] for host in read})
        given = resolve(self._variables, "nodenet_rollback_run")
        try:
            choices, notes = select_run(fleet, given, controller_directory(self._variables),
                                        RollbackHosts(read, hosts - set(read), left_out), self._is_check)
            notes += check_lockouts(choices, runs, given, names_of_command(self._variables))
        except SelectionError as error:
            reasons = error.reasons if isinstance(error, LockoutError) else {}
            enter(Noted(error.lines))
            enter(Stopped(str(error), outcomes={host: [outcomes.REFUSED, reasons[host]] if host in reasons
                                                else [outcomes.NOT_REACHED] for host in read}))
            return {"failed": True, "msg": error.lines}
        enter(Noted(notes))
        for host, choice in choices.items():
            STATE.rollback_choices.set(host, choice)
            enter(StepSent("rollback") if choice.undo else Done(Outcome(outcomes.UNCHANGED, choice.details)), host)
        save_running_result()
        undoing = [] if self._is_check else [host for host, choice in choices.items() if choice.undo]
        return {"undoes": bool(undoing), "sources": returning_sources(undoing, left_out)}

    def hold_sources(self, addresses: Sequence[str]) -> dict[str, Any]:
        """Let in the source addresses that pods get back. No failure stops the rollback."""
        return hold_for_undo(self._steps, self._host, self._node().settings.state_dir, addresses)

    def write(self) -> dict[str, Any]:
        """Undo the chosen run. A node with dead endpoints still tries its connections, so it fails only later."""
        choice, node = Choice(*STATE.rollback_choices.get(self._host) or ()), self._node()
        if not choice.undo:
            return shown_as_skipped()
        arguments = {"run_id": choice.run_id or None, "undo_confirmed": True, "takeover": node.settings.takeover}
        if self._is_check:
            result = self._steps.check(GUARD, node.guard_options({"state": "rolled_back", **arguments}))
        else:
            write = roll_back_run(node, arguments)
            result = write.results.get(GUARD, write.failure)
        shown = alike_on_all_nodes({"changed": bool(result.get("changed")), "diff": result.get("diff", []),
                                    "warnings": result.get(WARNINGS, [])})
        if "restored" not in result:
            return {**shown, "unreachable" if result.get("unreachable_node") else "failed": True,
                    "msg": error_of(result)}
        if not self._is_check:
            enter(RunUndone(choice.run_id, result["rules_left"], result["rules_before"] == []), self._host)
        enter(Done(self._outcome(choice, result)), self._host)
        return self._steps.with_ansible_fields(shown)

    def _outcome(self, choice: Choice, result: Mapping[str, Any]) -> Outcome:
        details = ". ".join([f"{choice.details}: {', '.join(result['restored']) or 'nothing to restore'}",
                             *result["not_restored"]])
        if result.get("failed"):
            return Outcome(outcomes.FAILED, f"{choice.details}: {error_of(result)}")
        if result["rules_left"]:
            return Outcome(outcomes.RULES_LEFT, details)
        if not result["changed"]:
            return Outcome(outcomes.UNCHANGED, details)
        return Outcome(outcomes.CHANGED if self._is_check else outcomes.ROLLED_BACK, details)

    def try_connections(self) -> dict[str, Any]:
        """Open the expected connections of the host."""
        names = (EXPECT, *parts_of(EXPECT, self._variables.raw))
        if not (any(map(self._variables.raw.get, names)) and resolve(self._variables, TRIES)):
            return shown_as_skipped()
        try_on_node(self._host, self._node_with_modules)
        return {}

    def end(self) -> dict[str, Any]:
        """Name the connections that fail, and fail if a node has dead endpoints."""
        entries = all_entries()
        without_rules = [host for record, host in entries if isinstance(record, RunUndone) and record.had_no_rules]
        enter(Noted(finish_trials(without_rules, server_of(self._action, self._variables) is None)))
        failed: Sequence[str] = [host for record, host in entries if isinstance(record, Done) and record.outcome
                                 and record.outcome[0] == outcomes.FAILED]
        return {"failed": True, "msg": f"Services have dead endpoints on {compact_hosts(failed)}."} if failed else {}

    def _node(self) -> NodeModules:
        variables = self._variables.with_defaults()
        return NodeModules(self._steps, HostRecord(self._host), HostSettings(
            self._host, {}, {}, "", str(variables.read("node_state_dir") or DEFAULT_PATH),
            variables.is_on("node_takeover"), Gate(), HostExpectations(), WindowSettings({}, {}),
            NodeTimeout(None, 0)))

    def _node_with_modules(self) -> NodeModules:
        record = HostRecord(self._host)
        entry = HostEntry(self._action, self._variables, RoleRequest(), record)
        settings = entry.settings(reads_source=False)
        return NodeModules(self._steps, record, settings._replace(
            expectations=with_other_hosts(self._action, entry.variables, settings)))
