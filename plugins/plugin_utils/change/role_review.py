# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks with which a role looks at a node before its steps, and has the changes of all hosts judged together.

With ``--check``, one summary follows the last role. A real run has one before the first write of each, if it is pinned
to a plan, or if a host with a gate changes. It covers the hosts of the batch, and those of an earlier play that has
reviewed all hosts with ``tasks_from: review``.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.utils.display import Display

from ...module_utils.agent.last_applied import MODULE_ORDER
from ...module_utils.commands.module_exit import LOST_VALUE
from ..common.evaluated_once import forget_values
from ..common.near_misses import refuse_near_misses
from ..common.report.results import error_of
from ..common.selection.host_pattern import count_beyond_limit
from ..common.settings import Variables
from ..common.step import INPUT_ERRORS
from ..common.task_result import shown_as_skipped
from ..common.variable_values import check_gate_values, warn_about_unused_entries, warn_about_window_variables
from ..common.written import written_modules
from .clearance import forget_handled_refusal, note_refusal, stop_if_refused, take_refusal
from .command_review import CommandReview, finish_earlier_reviews
from .decision import NodePlan, check_node
from .host_record import HostRecord, ReviewStage
from .play_review import CLUSTER, SENT, PlayReview, ReviewedPlay, failed_hosts, passed_hosts, statistics_of
from .role_plan import note_for_plan, pin_problem, remove_last_review
from .role_steps import RoleSteps
from .role_uses import later_hosts, role_uses

#: The strategies that finish a task on all hosts of a batch before they start the next.
_IN_STEP = ("linear", "debug", "mitogen_linear")
_LEFT = "an earlier task has failed, see above"


def warn_about_partial_review(role: str, host: str, reason: str) -> None:
    """Warn that a real run judges losses without all hosts, unless an earlier play has judged them."""
    if host not in passed_hosts(role):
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
        #: What the review of the command needs of the host besides its changes, by file.
        self._texts: dict[str, str] = {}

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
            self._prepare(role, has_modules)
        role.look_at_steps(role.demands(is_look=True), self._is_check)
        changing = [name for name in role.names()
                    if name not in record.results or record.results[name].result.get("changed")]
        if has_modules and not role.is_removal:
            warn_about_window_variables(role.variables, bool(changing), role.is_plan_given)
        if self._is_check:
            return role.with_ansible_fields({"is_check": True})
        changes_under_gate = role.needs_verdict and bool(changing)
        return self._end_real_look(role, judges=changes_under_gate or (has_modules and role.is_pinned))

    def _prepare(self, role: RoleSteps, has_modules: bool) -> None:
        finish_earlier_reviews(str(self._play._uuid), self._hosts("ansible_play_hosts") if self._is_check else ())
        stop_if_refused(self._host, self._action._task)
        if has_modules:
            if role.report_folder:
                with PlayReview.locked():
                    remove_last_review(role)
            check_gate_values(role.variables, role.is_plan_given)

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
                                             role.is_pinned, count_beyond_limit(self._variables, self._action._task),
                                             is_part=self._is_check and not role.is_removal))
                if plan:
                    review.add(self._host, plan, role.gate, role.window.shown_losses(self._host))
                    for name, text in self._texts.items():
                        review.add_text(self._host, name, text)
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
        if self._is_check and not role.is_removal:
            plan = self._as_part(role, plan)
        return plan._replace(results=role.with_causes(*plan))

    def _as_part(self, role: RoleSteps, plan: NodePlan) -> NodePlan:
        """Return the changes together with those that earlier roles have found on the host."""
        with PlayReview.locked():
            others = CommandReview().other_modules(self._host, plan.results)
        if role.report_folder:
            self._texts[CLUSTER] = note_for_plan(role, plan, is_later_part=bool(others))
        role.sent.update({name: sent for name, (sent, _result) in others.items()})
        self._texts[SENT] = json.dumps(role.sent, default=str)
        if not others:
            return plan
        results = {name: plan.results.get(name) or others[name][1] for name in MODULE_ORDER if name in role.sent}
        self._record.outlook = None
        return NodePlan(results, role.outlook(results, is_gate=True))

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
        later = later_hosts(sum(name.startswith(str(self._play._uuid)) for name in self._record.reviews))
        if not self._is_check:
            return self._judge_writes(review, records, [*remaining, *later])
        fleet = review.read(hosts)
        refusal = CommandReview().end_part(review, fleet, later)
        review.close(kept=() if refusal else review.hosts())
        return statistics_of(fleet)

    def _judge_writes(self, review: PlayReview, records: list[HostRecord], to_write: list[str]) -> Any:
        """Judge the hosts with those that have been written or will be, as far as an earlier review has read them."""
        own, passed = review.hosts(), passed_hosts(review.play.role)
        review.add_from_passed({*to_write, *written_modules()} - failed_hosts())
        fleet = review.read(dict.fromkeys([*review.play.hosts, *passed]), is_whole=len(role_uses()) < 2)
        refusal = review.refusal_of(fleet)
        # An earlier play has shown the changes of all hosts.
        is_known = review.hosts() != own and {*own} <= {*passed} and not refusal
        if not is_known:
            review.show(fleet, refusal)
        if refusal:
            note_refusal(review.play.hosts, refusal)
            review.close()
            return statistics_of(fleet)
        for record in records:
            if record.host not in fleet.failed:
                record.approved = record.judged
                record.save()
        review.close(kept={host for floating in fleet.verdict.floating_ips for host in floating.joined})
        return {} if is_known else statistics_of(fleet)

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
        """Return whether no more host can join a review. If that is unknown, ``finish_command`` ends it."""
        remaining, reason = self._hosts("ansible_play_hosts"), self._reason_for_parts()
        if not reason or all(map(review.has, reversed(remaining))):
            return True
        is_in_order = reason == "serial" and self._play.order in (None, "inventory")
        return is_in_order and remaining[-1] in self._hosts("ansible_play_batch")

    def _hosts(self, variable: str) -> list[str]:
        return list(map(str, self._variables.get(variable)))
