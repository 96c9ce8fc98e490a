# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_change_step``."""

from __future__ import annotations

import gc
from collections.abc import Callable
from functools import cached_property
from typing import Any

from ..module_utils.expectations.trials.records import TrialPhase
from ..modules._change_step import DOCUMENTATION
from ..plugin_utils.change.journal.entries import JournalStep
from ..plugin_utils.change.journal.records import CheckPassed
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
from ..plugin_utils.change.role.rollout import batches_result, begin_turn, end_batch, write_alone
from ..plugin_utils.change.role.undoing import Undo
from ..plugin_utils.change.write.guarded import confirm_write, write_in_batch
from ..plugin_utils.change.write.run_probe import run_probe
from ..plugin_utils.change.write.running_batch import enter_of_batch, running_batch
from ..plugin_utils.change.write.trials.steps import choose_senders, try_connections
from ..plugin_utils.change.write.undo import take_back, undo_write
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.node.membership import NO_NODE
from ..plugin_utils.common.runtime.delegation import as_delegate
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
            "summarise": self._summarise, "refuse": self._refuse,
            "fail_left_out": lambda: fail_left_out(self.host, self._hosts, self._task),
            "batches": lambda: batches_result(self._record.review, self._hosts.batch),
            "begin": lambda: begin_turn(self._modules, self._entry().with_current_objects),
            "choose_senders": self._choose_senders, "try_other": self._try_other,
            "write": lambda: write_in_batch(self._modules), "write_alone": self._write_alone,
            "probe": self._probe, "checked": self._checked, "try": self._try,
            "confirm": lambda: confirm_write(self._modules), "undo": lambda failure: undo_write(self._modules, failure),
            "take_back": lambda: take_back(self._modules),
            "read_runs": lambda: Undo(self, self.variables).read_runs(),
            "select_run": lambda: Undo(self, self.variables).select(),
            "undo_run": lambda: Undo(self, self.variables).write(),
            "try_undone": lambda: Undo(self, self.variables).try_connections(),
            "end_undo": lambda: Undo(self, self.variables).end(),
            "end_batch": lambda is_first=False: end_batch(self._record, self._task, self._hosts.batch, is_first)}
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

    def _summarise(self) -> dict[str, Any]:
        return {**summarise(self._record, self._hosts), "left_out": failing_hosts(self._hosts)}

    def _refuse(self) -> dict[str, Any]:
        stop_unless_allowed(self.host, JournalStep.BATCH, self._task)
        return {}

    def _write_alone(self) -> dict[str, Any]:
        return shown_as_skipped() if self._record.error else write_alone(self._modules)

    def _choose_senders(self) -> dict[str, Any]:
        """Also say what the batch needs, so that Ansible skips the other tasks once, and not for each host."""
        batch = running_batch()
        return {"hosts": choose_senders(self._modules, self._hosts.remaining), "has_trials": batch.has_trials,
                "has_probes": any(member.turn.probes for member in batch.members.values())}

    def _checked(self) -> dict[str, Any]:
        enter_of_batch(CheckPassed(), self.host)
        return {}

    def _probe(self, probe: dict[str, Any], kind: str) -> dict[str, Any]:
        result = run_probe(self, self._modules.steps.task_vars, probe, kind)
        return result if result["failed"] else {**result, **self._checked()}

    def _try(self, phase: str) -> dict[str, Any]:
        if error := try_connections(self._modules, self.host, phase):
            return {"failed": True, "msg": f"the connections cannot be tried after the write: {error}"}
        return self._checked() if phase == TrialPhase.AFTER else {}

    def _try_other(self, host: str) -> dict[str, Any]:
        """The task runs once, so it must not fail. The decision about the batch reads the sender's error."""
        members = running_batch().members.values()
        phase = TrialPhase.AFTER if any(member.write for member in members) else TrialPhase.BEFORE
        is_undone = any(member.undone for member in members)
        with as_delegate(self, self.variables):
            try_connections(self._modules, host, TrialPhase.AGAIN if is_undone else phase)
        return {}
