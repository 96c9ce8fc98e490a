# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``change_step``."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from ..modules.change_step import DOCUMENTATION
from ..plugin_utils.change.look.host_record import GuardStage, HostRecord
from ..plugin_utils.change.look.modules import NodeModules
from ..plugin_utils.change.pin.window import Window
from ..plugin_utils.change.records.store import ReviewStore
from ..plugin_utils.change.role.guarded import begin_role_write, write_role_rules
from ..plugin_utils.change.role.host_tasks import HostReview
from ..plugin_utils.change.role.rollout import end_batch, leave_batch, own_batch
from ..plugin_utils.change.role.steps import RoleSteps
from ..plugin_utils.change.write.guarded import confirm_write, undo_write, write_rules
from ..plugin_utils.change.write.run_probe import run_probe
from ..plugin_utils.change.write.running_batch import RunningBatch
from ..plugin_utils.change.write.runs import noting_failure
from ..plugin_utils.change.write.trials.steps import choose_senders, try_connections
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.report.host_ranges import compact_hosts
from ..plugin_utils.common.runtime.delegation import as_delegate
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.step import Step
from ..plugin_utils.common.variables.resolver import PLAYBOOK
from ..plugin_utils.common.variables.variable_checks import check_variables


class ActionModule(Step):
    """Check the variables of a playbook, or take a step in the review of a role or in a guarded write."""

    ARGUMENTS = documented_arguments(DOCUMENTATION)

    def step(self, step: str, arguments: dict[str, Any]) -> dict[str, Any]:
        """Return the result of the step."""
        steps: dict[str, Callable[..., dict[str, Any]]] = {
            "check_variables": self._check_variables, "write": self._write, "confirm": self._confirm,
            "probe": partial(run_probe, self, self.variables), "try": self._try, "try_other": self._try_other,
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
        writes = [HostRecord.read(host).write for host in RunningBatch.read().hosts]
        return {"hosts": choose_senders(self, self.variables), "has_probes": any(write.has_probes for write in writes),
                "has_trials": any(write.has_trials for write in writes)}

    def _write(self, cluster: str) -> dict[str, Any]:
        if PLAYBOOK not in self.variables.raw:
            return write_role_rules(self._role())
        if locked_out := ReviewStore.read().locked_out:
            # Ansible may reach that host through this one.
            return {"failed": True, "refused": True,
                    "msg": f"the run would lock Ansible out of {compact_hosts(locked_out)}, so its batch stops"}
        return write_rules(self._modules(cluster), Window.of_host(self.host))

    def _try(self, phase: str) -> dict[str, Any]:
        error = try_connections(self, self.variables, self.host, phase)
        return {"failed": True, "msg": f"the connections cannot be tried after the write: {error}"} if error else {}

    def _try_other(self, host: str, phase: str) -> dict[str, Any]:
        """The task runs once, so it must not fail. The decision about the batch reads the sender's error."""
        with as_delegate(self, self.variables):
            try_connections(self, self.variables, host, phase)
        return {}

    def _confirm(self) -> dict[str, Any]:
        modules = self._modules()
        if modules.record.write.stage != GuardStage.ARMED or self._task.check_mode:
            return shown_as_skipped()
        result = confirm_write(modules)
        if not result.get("failed"):
            leave_batch(self.host)
        return result
