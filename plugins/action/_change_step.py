# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_change_step``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..module_utils.expectations.trials.records import TrialPhase
from ..modules._change_step import DOCUMENTATION
from ..plugin_utils.change.journal.records import CheckPassed
from ..plugin_utils.change.look.host_record import HostRecord
from ..plugin_utils.change.look.modules import NodeModules
from ..plugin_utils.change.pin.window import Window
from ..plugin_utils.change.role.guarded import begin_role_write, write_role_rules
from ..plugin_utils.change.role.host_tasks import HostReview
from ..plugin_utils.change.role.rollout import end_batch, own_batch
from ..plugin_utils.change.role.steps import RoleSteps
from ..plugin_utils.change.write.guarded import confirm_write, write_rules
from ..plugin_utils.change.write.run_probe import run_probe
from ..plugin_utils.change.write.running_batch import enter_of_batch, running_batch
from ..plugin_utils.change.write.runs import noting_failure
from ..plugin_utils.change.write.trials.steps import choose_senders, try_connections
from ..plugin_utils.change.write.undo import take_back, undo_write
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.runtime.delegation import as_delegate
from ..plugin_utils.common.step import Step
from ..plugin_utils.common.variables.resolver import PLAYBOOK
from ..plugin_utils.common.variables.variable_checks import check_variables


class ActionModule(Step):
    """Check the variables of a playbook, or take a step in the review of a role or in a guarded write."""

    ARGUMENTS = documented_arguments(DOCUMENTATION)

    def step(self, step: str, arguments: dict[str, Any]) -> dict[str, Any]:
        """Return the result of the step."""
        steps: dict[str, Callable[..., dict[str, Any]]] = {
            "check_variables": self._check_variables, "write": self._write,
            "confirm": lambda: confirm_write(self._modules()),
            "probe": self._probe, "checked": self._checked, "take_back": lambda: take_back(self._modules()),
            "try": self._try, "try_other": self._try_other,
            "choose_senders": self._choose_senders, "undo": lambda failure: undo_write(self._modules(), failure)}
        if step in steps:
            return steps[step](**arguments)
        review = HostReview(self, self.variables)
        if step == "refuse":
            return review.refuse()
        of_role = {"look": review.look, "join_modules": review.join_modules, "summarise": review.summarise,
                   "begin_write": lambda: begin_role_write(self._role()), "own_batch": lambda: own_batch(self.host),
                   "end_batch": lambda: end_batch(self._role(), **arguments)}
        if step not in of_role:
            raise ValueError(f"step: {step!r} is not check_variables, or a step of the collection's own tasks")
        return noting_failure(self.variables, of_role[step])

    def _check_variables(self) -> dict[str, Any]:
        check_variables(self.variables, self._task, self._loader)
        return {}

    def _role(self) -> RoleSteps:
        return RoleSteps(self, self.variables, HostRecord.read(self.host))

    def _modules(self, cluster: str = "") -> NodeModules:
        """Return the steps of the host, in the role or in apply."""
        if PLAYBOOK not in self.variables.raw:
            return self._role()
        return NodeModules(self, self.variables, cluster, HostRecord.read(self.host))

    def _choose_senders(self) -> dict[str, Any]:
        """Also say what the batch needs, so that Ansible skips the other tasks once, and not for each host."""
        batch = running_batch()
        return {"hosts": choose_senders(self, self.variables), "has_partners": bool(batch.begun.partners),
                "has_probes": any(member.turn.probes for member in batch.members.values()),
                "has_trials": batch.has_trials}

    def _write(self, cluster: str) -> dict[str, Any]:
        if PLAYBOOK not in self.variables.raw:
            return write_role_rules(self._role())
        return write_rules(self._modules(cluster), Window.of_host(self.host))

    def _checked(self) -> dict[str, Any]:
        enter_of_batch(CheckPassed(), self.host)
        return {}

    def _probe(self, probe: dict[str, Any], kind: str) -> dict[str, Any]:
        result = run_probe(self, self.variables, probe, kind)
        return result if result["failed"] else {**result, **self._checked()}

    def _try(self, phase: str) -> dict[str, Any]:
        if error := try_connections(self, self.variables, self.host, phase):
            return {"failed": True, "msg": f"the connections cannot be tried after the write: {error}"}
        return self._checked() if phase == TrialPhase.AFTER else {}

    def _try_other(self, host: str) -> dict[str, Any]:
        """The task runs once, so it must not fail. The decision about the batch reads the sender's error."""
        members = running_batch().members.values()
        phase = TrialPhase.AFTER if any(member.write for member in members) else TrialPhase.BEFORE
        is_undone = any(member.undone for member in members)
        with as_delegate(self, self.variables):
            try_connections(self, self.variables, host, TrialPhase.AGAIN if is_undone else phase)
        return {}
