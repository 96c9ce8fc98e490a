# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_change_step``."""

from __future__ import annotations

import gc
from collections.abc import Callable
from functools import cached_property
from typing import Any

from ..modules._change_step import DOCUMENTATION
from ..plugin_utils.change.conductor.rounds import take_step, why_held_back
from ..plugin_utils.change.journal.entries import JournalStep
from ..plugin_utils.change.journal.records import BatchStep, CheckPassed
from ..plugin_utils.change.look.clearance import stop_unless_allowed
from ..plugin_utils.change.look.host_record import HostRecord
from ..plugin_utils.change.look.host_steps import HostSteps
from ..plugin_utils.change.look.modules import NodeModules
from ..plugin_utils.change.role.entry import HostEntry
from ..plugin_utils.change.role.judging import PlayHosts, join_unchanged, summarise
from ..plugin_utils.change.role.left_out import fail_left_out, failing_hosts
from ..plugin_utils.change.role.looking import HostLook
from ..plugin_utils.change.role.membership import is_left_out
from ..plugin_utils.change.role.new_nodes import choose_hosts, read_offer
from ..plugin_utils.change.role.protections import free_strategy
from ..plugin_utils.change.role.request import REQUEST, RoleRequest
from ..plugin_utils.change.role.rollout import begin_turn, choose_next_canary, end_batch, note_failure, write_alone
from ..plugin_utils.change.role.source_moves import take_source_step
from ..plugin_utils.change.role.undoing import Undo
from ..plugin_utils.change.write.guarded import BatchNode
from ..plugin_utils.change.write.run_probe import run_probe
from ..plugin_utils.change.write.running_batch import enter_of_batch
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.node.membership import NO_NODE
from ..plugin_utils.common.runtime.delegation import as_delegate
from ..plugin_utils.common.runtime.private_names import hide_source, task_id
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.runtime.time_limit import set_timeout
from ..plugin_utils.common.step import Step
from ..plugin_utils.common.variables.unknown_variables import warn_about_unknown
from ..plugin_utils.common.variables.variable_checks import check_variables


class ActionModule(Step):
    """Take one step of the role ``node``, or check the variables of a playbook."""

    ARGUMENTS = documented_arguments(DOCUMENTATION)
    READS_VARIABLES = False

    def step(self, step: str, arguments: dict[str, Any]) -> dict[str, Any]:
        """Return the result of the step."""
        # This process is a fork. A collection of garbage would copy all memory of the main process.
        gc.freeze()
        steps: dict[str, Callable[..., dict[str, Any]]] = {
            "check_variables": self._check_variables, "find_node": self._find_node,
            "look": self._look, "finish_look": self._finish_look, "join": self._join,
            "choose_offers": lambda: choose_hosts(self, self.variables, self._record.review),
            "read_offer": lambda host: read_offer(self, self.variables, host),
            "move_sources": lambda action, host: take_source_step(self, self.variables, self._record.review, action,
                                                                  host),
            "summarise": self._summarise, "end": self._end,
            "begin": lambda title: begin_turn(self._modules, title, self._entry().with_current_objects,
                                              self._hosts.remaining),
            "try": self._try, "probe": self._probe, "pass_probes": self._pass_probes,
            "write": lambda: self._take_step(BatchStep.ALLOW_WRITE, BatchStep.WRITE),
            "confirm": self._confirm,
            "finish": lambda: self._take_step(*set(BatchStep) - {BatchStep.TRY_AGAIN}),
            "note_failure": self._note_failure, "end_batch": lambda: end_batch(self.host, self._task),
            "read_runs": lambda: Undo(self, self.variables).read_runs(),
            "select_run": lambda: Undo(self, self.variables).select(),
            "hold_for_undo": lambda addresses: Undo(self, self.variables).hold_sources(addresses),
            "undo_run": lambda: Undo(self, self.variables).write(),
            "try_undone": lambda: Undo(self, self.variables).try_connections(),
            "end_undo": lambda: Undo(self, self.variables).end()}
        if step not in steps:
            raise ValueError(f"step: {step!r} is not a step of the collection's own tasks")
        return steps[step](**arguments)

    @cached_property
    def _record(self) -> HostRecord:
        return HostRecord.read(self.host)

    @cached_property
    def _modules(self) -> NodeModules:
        if (settings := self._record.settings) is None:
            raise ValueError('the task "Look at the node" has not run on this host. Run the whole role')
        set_timeout(self, self.host, settings.timeout)
        return NodeModules(HostSteps(self, self.variables.raw), self._record, settings)

    @property
    def _hosts(self) -> PlayHosts:
        play, raw = self._task.get_play(), self.variables.raw
        return PlayHosts(list(map(str, raw["ansible_play_hosts"])), list(map(str, raw["ansible_play_batch"])),
                         play.order in (None, "inventory"), not free_strategy(play))

    def _request(self) -> RoleRequest:
        return RoleRequest(**self.variables.get(REQUEST) or {})

    def _entry(self) -> HostEntry:
        return HostEntry(self, self.variables, self._request(), self._record)

    def _check_variables(self) -> dict[str, Any]:
        warn_about_unknown(self.variables.raw)
        check_variables(self.variables, self._task, self._loader)
        return {}

    def _find_node(self) -> dict[str, Any]:
        if is_left_out(self, self.variables.with_defaults(), {}):
            return {"is_node": False, "warnings": [f"{self.host}: {NO_NODE}"]}
        return {"is_node": True}

    def _look(self) -> dict[str, Any]:
        warn_about_unknown(self.variables.raw)
        return HostLook(self, self.variables, self._request()).run()

    def _finish_look(self) -> dict[str, Any]:
        return HostLook(self, self.variables, self._request(), self._record).run()

    def _join(self) -> dict[str, Any]:
        return shown_as_skipped() if self._record.error else join_unchanged(self._modules)

    def _summarise(self, is_next_canary: bool = False) -> dict[str, Any]:
        if is_next_canary:
            choose_next_canary(self._record.review, self._hosts.batch)
        return {**summarise(self._record, self._hosts), "left_out": failing_hosts(self._hosts)}

    def _end(self, step: str, left_out: list[str]) -> dict[str, Any]:
        """Take the last step that the verdict has named. A host with an entry that is left out fails after it."""
        result = shown_as_skipped()
        if step == "refuse":
            stop_unless_allowed(self.host, JournalStep.BATCH, self._task)
        elif step == "write_alone" and not self._record.error:
            result = write_alone(self._modules)
        elif step == "end_batch":
            result = end_batch(self.host, self._task)
        if self.host in left_out and not result.get("failed"):
            return {"changed": bool(result.get("changed")), **fail_left_out(self.host, self._hosts, self._task)}
        return result

    @property
    def _node(self) -> BatchNode:
        return BatchNode(self._modules, self._hosts.remaining)

    def _take_step(self, *steps: BatchStep) -> dict[str, Any]:
        result = take_step(self._node, task_id(self._task), steps)
        return shown_as_skipped() if result is None else result

    def _confirm(self) -> dict[str, Any]:
        """Only a host whose task fails runs the rescue section with the rollback."""
        result = self._take_step(BatchStep.ALLOW_CONFIRM, BatchStep.CONFIRM)
        if reason := why_held_back(self.host):
            hide_source(self._task)
            return {"failed": True, "msg": reason, "is_held_back": True}
        return result

    def _try(self, sender: str, step: str) -> dict[str, Any]:
        with as_delegate(self, self.variables):
            return self._node.try_connections(sender, BatchStep(step))

    def _probe(self, probe: dict[str, Any], kind: str) -> dict[str, Any]:
        return run_probe(self, self._modules.steps.task_vars, probe, kind)

    def _pass_probes(self) -> dict[str, Any]:
        enter_of_batch(CheckPassed(BatchStep.PROBE), self.host)
        return {}

    def _note_failure(self, title: str, failure: dict[str, Any]) -> dict[str, Any]:
        note_failure(self._record, title, failure)
        return {}
