# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks at a node before the steps of a role, and summarises the changes of all hosts as a plan does.

In check mode, the summary ends the role. A real run has one before its first write, if a host that refuses losses
changes. Each task runs on each host, and relies on the strategy ``linear`` to finish it on all hosts before the next.
With ``free``, a summary covers the hosts that are ready.
"""

from __future__ import annotations

import fcntl
import shutil
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError

from ...module_utils.agent.last_applied import MODULE_ORDER
from ...module_utils.commands.module_exit import LOST_VALUE
from ..common.report.output import show_report
from ..common.report.results import error_of, results_folder
from ..common.settings import STORED_BEFORE, Variables, prefix_of
from ..common.task_result import shown_as_skipped
from .decision import NodePlan
from .gate import Gate
from .host_record import HostRecord, ReviewStage
from .host_steps import STORED
from .modules import NodeModules
from .report.fleet import Fleet, read_fleet
from .report.formats import format_lines, format_summary, format_table
from .report.outcome import plan_failure_message
from .role_steps import RoleSteps

_RESULTS = "nodenet-review-results"


def comparison_marker() -> Path:
    """Return a file that exists if a change of some host needs the entries and routes of all hosts."""
    return results_folder("nodenet-review-compares")


class HostReview:
    """The part of one host in the review of a role."""

    def __init__(self, action: Any, variables: Variables) -> None:
        """``action``: the plugin of the task."""
        self._action, self._variables = action, variables
        self._is_check = bool(action._task.check_mode)
        self._host = str(variables.raw["inventory_hostname"])
        self._record = HostRecord.read(self._host)

    def look(self) -> dict[str, Any]:
        """Get the results of all steps in one execution. Return ``is_check``, and the path of ``comparison_marker``."""
        record = self._record = HostRecord(self._host)
        record.save()
        # The first kind of play writes its own report. Results are stored under the name of the host.
        if self._variables.is_on("nodenet_results_only") or Path(self._host).name != self._host or self._host == "..":
            return shown_as_skipped()
        shutil.rmtree(results_folder(_RESULTS) / self._host, ignore_errors=True)
        role = RoleSteps(self._action, self._variables, record)
        record.stage, record.steps = ReviewStage.OPEN, role.expected_steps()
        try:
            role.steps.look(self._is_check)
        finally:
            record.save()
        if self._is_check:
            return role.steps.with_of_ansible({"is_check": True})
        for step, known in record.results.items():
            if known.result.get(LOST_VALUE):
                return {"failed": True, "msg": f"{step}: {error_of(known.result)}"}
        if role.refuses_losses and any(step in MODULE_ORDER and step not in record.results for step in record.steps):
            comparison_marker().touch()
        return role.steps.with_of_ansible({"marker": str(comparison_marker())})

    def join_modules(self) -> dict[str, Any]:
        """Record the changes of all modules, their joint effect, and the entries of the node."""
        record = self._record
        if record.stage != ReviewStage.OPEN:
            return shown_as_skipped()
        role = RoleSteps(self._action, self._variables, record)
        try:
            if not self._is_check:
                self._check_modules(role)
            if record.reviewed and not record.error:
                self._record_plan(role.refuses_losses)
        except AnsibleError as error:
            record.error = error.message
            raise
        finally:
            if record.reviewed or record.error:
                record.stage = ReviewStage.READY
            if self._is_check:
                record.results = {}
            record.save()
        return {} if record.reviewed else shown_as_skipped()

    def _check_modules(self, role: RoleSteps) -> None:
        """Before a real run, get the result of each module in check mode. Raises ``AnsibleError``."""
        record, values = self._record, role.variables.raw
        for step in record.steps:
            if step == STORED:
                values[STORED_BEFORE] = role.steps.stored()
            elif step in MODULE_ORDER:
                result = role.steps.result(step, role.options(step, role.variables), is_check=True).result
                if result.get("failed"):
                    raise AnsibleActionFail(f"{step}: {error_of(result)}")
                record.reviewed.append(step)
                values[f"{prefix_of(step)}_result"] = result

    def _record_plan(self, is_gate: bool) -> None:
        known = {module: self._record.results[module] for module in self._record.reviewed}
        results, outlook = {module: step.result for module, step in known.items()}, None
        # The entries and routes of an unchanged host matter for the changes of others.
        if comparison_marker().exists() or any(result.get("changed") for result in results.values()):
            modules = NodeModules(self._action, self._variables, "")
            modules.sent.update({module: step.sent for module, step in known.items()})
            outlook = modules.outlook(results, is_gate)
        NodePlan(results, outlook).record(_RESULTS, self._host, Gate.of(self._variables))

    def summarise(self) -> dict[str, Any]:
        """Print the summary, unless the task of another host has done that. Return ``refusal``, and the statistics."""
        statistics = {}
        with results_folder("nodenet-review-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if HostRecord.read(self._host).stage == ReviewStage.READY:
                statistics = _statistics(self._summarise_all())
        return {"refusal": HostRecord.read(self._host).refusal, **statistics}

    def _summarise_all(self) -> Fleet:
        records = self._covered_records()
        errors = {record.host: record.error for record in records}
        fleet = read_fleet(results_folder(_RESULTS), errors, errors)
        changes = format_lines(fleet)
        show_report([*changes, *([""] if changes else []), *format_table(fleet), "", format_summary(fleet)],
                    red=[line for line, is_loss in changes.items() if is_loss])
        # All hosts stop, because the change of one can depend on that of another.
        refusal = plan_failure_message(fleet, ()) if fleet.verdict.refused else ""
        for record in records:
            # If the play ignores an error or a refusal, each module must refuse its own losses.
            is_approved = not (self._is_check or refusal or record.host in fleet.failed)
            record.stage = ReviewStage.APPROVED if is_approved else ReviewStage.REPORTED
            record.refusal = refusal
            record.save()
        comparison_marker().unlink(missing_ok=True)
        return fleet

    def _covered_records(self) -> list[HostRecord]:
        """Return the hosts of the summary in the order of the play. One that has left the play is named only once."""
        remaining, covered = set(self._variables.get("ansible_play_hosts")), []
        for host in self._variables.get("ansible_play_hosts_all"):
            record = HostRecord.read(str(host))
            has_left = host not in remaining and record.stage not in (ReviewStage.REPORTED, ReviewStage.APPROVED)
            if has_left:
                record.error = record.error or "an earlier task has failed, see above"
            if has_left or record.stage == ReviewStage.READY:
                covered.append(record)
        return covered


def _statistics(fleet: Fleet) -> dict[str, Any]:
    """Return the result of the module ``set_stats``. Ansible adds up the numbers of all batches."""
    counts = {"changes": len(fleet.changes), "losses": sum(line.is_loss for line in fleet.changes),
              "changed_hosts": len(fleet.changed_hosts), "failed_hosts": len(fleet.failed)}
    return {"ansible_stats": {"data": {f"nodenet_review_{name}": count for name, count in counts.items()},
                              "per_host": False, "aggregate": True}}
