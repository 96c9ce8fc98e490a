# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``change_step``."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from ..modules.change_step import DOCUMENTATION
from ..plugin_utils.change.look.host_record import HostRecord
from ..plugin_utils.change.look.modules import NodeModules
from ..plugin_utils.change.pin.window import Window
from ..plugin_utils.change.records.store import ReviewStore
from ..plugin_utils.change.role.guarded import begin_role_write, end_batch, note_failure, write_role_rules
from ..plugin_utils.change.role.host_tasks import HostReview
from ..plugin_utils.change.role.steps import RoleSteps
from ..plugin_utils.change.write.failure import failed_outcome
from ..plugin_utils.change.write.guarded import confirm_write, write_rules
from ..plugin_utils.change.write.run_probe import run_probe
from ..plugin_utils.change.write.runs import noting_failure
from ..plugin_utils.change.write.trials.steps import choose_senders, try_connections
from ..plugin_utils.common.arguments import documented_arguments
from ..plugin_utils.common.report.host_ranges import compact_hosts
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
            "check_variables": self._check_variables, "write": self._write, "confirm": self._confirm,
            "probe": partial(run_probe, self, self.variables), "try": self._try, "try_other": self._try_other,
            "choose_senders": lambda: {"hosts": choose_senders(self, self.variables)},
            "note_failure": self._note_failure}
        if step in steps:
            return steps[step](**arguments)
        review = HostReview(self, self.variables)
        if step == "refuse":
            return review.refuse()
        of_role = {"look": review.look, "join_modules": review.join_modules, "summarise": review.summarise,
                   "begin_write": lambda: begin_role_write(self._role()), "end_batch": lambda: end_batch(self._role())}
        if step not in of_role:
            raise ValueError(f"step: {step!r} is not check_variables, or a step of the collection's own tasks")
        return noting_failure(self.variables, of_role[step])

    def _check_variables(self) -> dict[str, Any]:
        check_variables(self.variables, self._task, self._loader)
        return {}

    def _role(self) -> RoleSteps:
        return RoleSteps(self, self.variables, HostRecord.read(self.host))

    def _write(self, cluster: str, run_id: str, has_trials: bool) -> dict[str, Any]:
        if PLAYBOOK not in self.variables.raw:
            return write_role_rules(self._role(), run_id, has_trials)
        if locked_out := ReviewStore.read().locked_out:
            # Ansible may reach that host through this one.
            return {"failed": True, "refused": True,
                    "msg": f"the run would lock Ansible out of {compact_hosts(locked_out)}, so its batch stops"}
        judged = HostRecord.read(self.host)
        record = HostRecord(self.host, approved=judged.approved, followed=judged.followed)
        return write_rules(NodeModules(self, self.variables, cluster, record), Window.of_host(self.host), run_id,
                           has_trials)

    def _try(self, phase: str) -> dict[str, Any]:
        error = try_connections(self, self.variables, self.host, phase)
        return {"failed": True, "msg": f"the connections cannot be tried after the write: {error}"} if error else {}

    def _try_other(self, host: str, phase: str) -> dict[str, Any]:
        """The task runs once, so it must not fail. The decision about the batch reads the sender's error."""
        with as_delegate(self, self.variables):
            try_connections(self, self.variables, host, phase)
        return {}

    def _confirm(self, run_id: str, has_trials: bool) -> dict[str, Any]:
        return confirm_write(NodeModules(self, self.variables), run_id, has_trials)

    def _note_failure(self, **arguments: Any) -> dict[str, Any]:
        note_failure(self.host, failed_outcome(self.host, **arguments)[0])
        return {}
