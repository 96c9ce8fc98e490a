# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks with which a role looks at a node before its steps, and has the changes of all hosts judged together.

In check mode, one summary ends the role for the whole play. A real run has one before its first write, if it is pinned
to a plan, or if a host with a gate changes. It covers the hosts of the batch, and those of an earlier play that has
reviewed all hosts with ``tasks_from: review``.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.utils.display import Display

from ...module_utils.commands.module_exit import LOST_VALUE
from ..common.evaluated_once import forget_values
from ..common.near_misses import refuse_near_misses
from ..common.report.results import error_of
from ..common.selection.host_pattern import count_beyond_limit
from ..common.settings import Variables
from ..common.step import INPUT_ERRORS
from ..common.task_result import shown_as_skipped
from ..common.variable_values import check_gate_values, warn_about_unused_entries, warn_about_window_variables
from .clearance import forget_handled_refusal, note_refusal, stop_if_refused, take_refusal
from .decision import NodePlan, check_node
from .host_record import HostRecord, ReviewStage
from .play_review import PlayReview, ReviewedPlay, finish_earlier_reviews, has_passed_review, statistics_of
from .role_plan import note_for_plan, pin_problem, remove_review
from .role_steps import RoleSteps

#: The strategies that finish a task on all hosts of a batch before they start the next.
_IN_STEP = ("linear", "debug", "mitogen_linear")
_LEFT = "an earlier task has failed, see above"


def warn_about_partial_review(role: str, host: str, reason: str) -> None:
    """Warn that a real run judges losses without all hosts, unless an earlier play has judged them."""
    if not has_passed_review(role, host):
        Display().warning(
            f"With {reason}, this run cannot judge the losses of all hosts before its first write. It can stop after "
            "some hosts have changed, and refuse a floating IP that only moves. Check all hosts in a first play, "
            f"which imports the role metal.nodenet.{role} with tasks_from: review")


class HostReview:
    """The part of one host in the review of a role."""

    def __init__(self, action: Any, variables: Variables) -> None:
        """``action``: the plugin of the task."""
        self._action, self._variables = action, variables
        self._is_check, self._play = bool(action._task.check_mode), action._task.get_play()
        self._host = str(variables.raw["inventory_hostname"])
        self._record = HostRecord.read(self._host)

    def look(self) -> dict[str, Any]:
        """Get the results of all steps in one execution. The result tells the tasks when to judge the changes."""
        record = self._record = HostRecord(self._host, reviews=self._record.reviews)
        record.save()
        forget_values(self._host)
        forget_handled_refusal(self._host)
        # With nodenet_results_only, the play makes its own report from the results of the modules.
        has_own_report = self._variables.is_on("nodenet_results_only")
        # A review stores results in a directory with the name of the host.
        if has_own_report or Path(self._host).name != self._host or self._host == "..":
            return shown_as_skipped()
        role = RoleSteps(self._action, self._variables, record)
        if role.is_removal and not role.gate.refused:
            return shown_as_skipped()
        record.begin_review(f"{self._play._uuid}-{role.name}")
        try:
            record.steps = role.expected_steps()
        except (AnsibleError, ValueError):
            record.are_steps_known = False
        try:
            return self._look(role)
        except (AnsibleError, *INPUT_ERRORS) as error:
            record.error = str(getattr(error, "message", error))
            raise
        finally:
            record.save()

    def _look(self, role: RoleSteps) -> dict[str, Any]:
        record = self._record
        has_modules = bool(role.names()) or not record.are_steps_known
        if has_modules or record.steps:
            # In check mode, the remaining hosts would replace the refused review with one that lacks the loss.
            finish_earlier_reviews(str(self._play._uuid))
            stop_if_refused(self._host, self._action._task)
        if has_modules:
            if role.report_folder:
                remove_review(role.report_folder, role.name)
            check_gate_values(role.variables)
        role.look_at_steps(role.demands(is_look=True), self._is_check)
        changing = [name for name in role.names()
                    if name not in record.results or record.results[name].result.get("changed")]
        if has_modules and not role.is_removal:
            warn_about_window_variables(role.variables, has_changes=bool(changing))
        if self._is_check:
            return role.with_ansible_fields({"is_check": True})
        changes_under_gate = role.needs_verdict and bool(changing)
        return self._end_real_look(role, judges=changes_under_gate or (has_modules and role.is_pinned))

    def _end_real_look(self, role: RoleSteps, judges: bool) -> dict[str, Any]:
        """Return the result of a real run's look. ``judges``: whether the host needs a verdict before it writes."""
        record = self._record
        for step, known in record.results.items():
            if known.result.get(LOST_VALUE):
                return {"failed": True, "msg": f"{step}: {error_of(known.result)}"}
        marker = PlayReview(record.review).marker
        if judges:
            marker.touch()
            if reason := self._reason_for_parts():
                warn_about_partial_review(role.name, self._host, reason)
        return role.with_ansible_fields({"judges": judges, "marker": str(marker)})

    def join_modules(self) -> dict[str, Any]:
        """Add the changes of all modules, their joint effect, and the entries of the node to the review."""
        record = self._record
        if record.stage != ReviewStage.OPEN:
            return shown_as_skipped()
        role, review = RoleSteps(self._action, self._variables, record), PlayReview(record.review)
        plan = None
        try:
            if not record.error:
                plan = self._plan(role, review)
        except (AnsibleError, *INPUT_ERRORS) as error:
            record.error = str(getattr(error, "message", error))
            raise
        finally:
            record.stage = ReviewStage.JOINED
            if self._is_check:
                record.results = {}
            with review.locked():
                record.save()
                review.describe(ReviewedPlay(role.name, self._hosts("ansible_play_hosts_all"), role.report_folder,
                                             role.is_pinned, count_beyond_limit(self._variables, self._action._task)))
                if plan:
                    review.add(self._host, plan, role.gate, role.window.shown_losses(self._host))
                elif record.error:
                    review.add_error(self._host, record.error)
        return role.with_ansible_fields({} if role.names() else shown_as_skipped())

    def _plan(self, role: RoleSteps, review: PlayReview) -> NodePlan | None:
        """Return the changes of the host; None if it has no module, or if it is not as its plan says."""
        record = self._record
        if not record.are_steps_known and not role.names():
            record.steps = role.expected_steps()
        if not role.names():
            return None
        # The entry point ``review`` lacks the tasks of the modules, which make these checks.
        refuse_near_misses(role.variables)
        if role.name == "node":
            warn_about_unused_entries(role.variables)
        record.error = pin_problem(role) if role.is_pinned else ""
        if record.error:
            return None
        # The entries and routes of an unchanged host matter for the changes of others, which may not be known yet.
        plan, failure = check_node(role, role.window, review.marker.exists() or bool(self._reason_for_parts()),
                                   is_summarised=True)
        if failure and not failure.get("refused"):
            raise AnsibleActionFail(error_of(failure))
        if failure:
            record.error = error_of(failure)
            return None
        if role.report_folder:
            note_for_plan(role, plan)
        return plan._replace(results=role.with_causes(*plan))

    def summarise(self) -> dict[str, Any]:
        """Judge the changes, unless the task of another host has done that. Return ``refusal``, and the statistics."""
        review, statistics = PlayReview(self._record.review), {}
        with review.locked():
            if self._record.review and review.has(self._host) and (not self._is_check or self._is_complete(review)):
                statistics = dict(self._judge(review))
        return {"refusal": take_refusal(self._host), **statistics}

    def refuse(self) -> dict[str, Any]:
        """Fail on a host whose summary has a refusal."""
        stop_if_refused(self._host, self._action._task)
        return {}

    def _judge(self, review: PlayReview) -> Any:
        hosts, remaining = self._hosts("ansible_play_hosts_all"), self._hosts("ansible_play_hosts")
        records = self._covered_records(review, hosts, remaining)
        fleet = own = review.read(hosts)
        if not self._is_check:
            count = len(review.hosts())
            review.add_from_passed(remaining)
            fleet = review.read(hosts) if len(review.hosts()) > count else own
        refusal = review.refusal_of(fleet)
        # An earlier play has shown the changes of all hosts.
        is_shown = fleet is own or bool(refusal)
        if is_shown:
            review.show(fleet, refusal)
        if refusal:
            note_refusal(hosts, refusal)
        elif not self._is_check:
            for record in records:
                if record.host not in fleet.failed:
                    record.approved = record.judged
                    record.save()
        review.close(has_passed=self._is_check and not refusal)
        return statistics_of(fleet) if is_shown else {}

    def _covered_records(self, review: PlayReview, hosts: list[str], remaining: list[str]) -> list[HostRecord]:
        """Add the hosts that have failed to a review, and return the records of those that have begun it."""
        records = [record for record in map(HostRecord.read, hosts) if record.review == self._record.review]
        review.add_absent(set(hosts).difference(remaining, (record.host for record in records)))
        for record in records:
            if record.stage == ReviewStage.OPEN and record.host not in remaining:
                review.add_error(record.host, record.error or _LEFT)
        return [record for record in records if review.has(record.host)]

    def _reason_for_parts(self) -> str:
        """Return why other hosts may reach the role only after this one has left it; an empty text if none can."""
        strategy = str(self._play.strategy).rpartition(".")[2]
        if strategy not in _IN_STEP:
            return f"the strategy {strategy}"
        return "serial" if len(self._hosts("ansible_play_batch")) < len(self._hosts("ansible_play_hosts")) else ""

    def _is_complete(self, review: PlayReview) -> bool:
        """Return whether no more host can join a review. If that is unknown, ``finish_open_reviews`` ends it."""
        remaining, reason = self._hosts("ansible_play_hosts"), self._reason_for_parts()
        if not reason or all(map(review.has, reversed(remaining))):
            return True
        is_in_order = reason == "serial" and self._play.order in (None, "inventory")
        return is_in_order and remaining[-1] in self._hosts("ansible_play_batch")

    def _hosts(self, variable: str) -> list[str]:
        return list(map(str, self._variables.get(variable)))
