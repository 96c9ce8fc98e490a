# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks with which a role looks at a node before its steps, and has the changes of all hosts judged together.

With ``--check``, one summary follows the last role. A real run has one before the first write of each, if it is pinned
to a plan, or if a host with a gate changes. It covers the hosts of the batch, and those of an earlier play that has
reviewed all hosts with ``tasks_from: review``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import ansible.constants as C
from ansible import context
from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.commands.module_exit import STOPS_ROLE
from ....module_utils.reconcile.result import CUT_BRIDGES
from ...common.files import once_per_run
from ...common.report.groups import ModuleResult
from ...common.report.results import error_of
from ...common.runtime.private_names import play_id, task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.selection.host_pattern import count_beyond_limit
from ...common.step import INPUT_ERRORS
from ...common.variables.evaluated_once import forget_values
from ...common.variables.near_misses import refuse_near_misses
from ...common.variables.settings import Variables
from ...common.variables.variable_values import (
    check_gate_values,
    warn_about_unused_entries,
    warn_about_window_variables,
)
from ..journal.entries import JournalStep, all_entries, current_entries, enter
from ..journal.permission import untold_refusal, why_not
from ..journal.records import Looked
from ..journal.result import ROLE, written_modules
from ..look.clearance import StoppedError, stop_unless_allowed
from ..look.host_record import STORED, HostRecord, ReviewStage
from ..look.node_plan import NodePlan, check_node, plain, system_failure
from ..records.host_changes import HostChanges
from ..records.machines import noted_machines
from ..records.store import ReviewedUse, ReviewStore, VerdictNotes, add_record, marker_of, read_record, read_records
from ..write.commands import Reach
from ..write.earlier_runs import guard_problem, with_earlier_runs
from ..write.result import begin_result
from ..write.running_batch import with_batch_warning
from .guarded import check_guard, needs_guard
from .plan import cluster_note, pin_problem, pins_of_role, remove_last_review
from .playbook_uses import later_hosts, role_uses, serial_batches
from .rollout import own_batch, plan_rollout
from .steps import RoleSteps, strategy_out_of_step
from .summary import PINNED_CHECK, RUN, add_failed_hosts, end_use, finish_earlier_uses, show_review, statistics_of
from .uses import RecordedUse, joined_record, review_uses

_LEFT = "an earlier task has failed, see above"


def warn_about_partial_review(role: str, host: str, reason: str) -> None:
    """Warn that a real run judges losses without all hosts, unless an earlier play has judged them."""
    if host not in ReviewStore.read().passed(role):
        Display().warning(
            f"With {reason}, this run cannot judge the losses of all hosts before its first write. It can stop after "
            "some hosts have changed, and refuse a floating IP that only moves. Check all hosts in a first play, "
            f"which imports the role metal.nodenet.{role} with tasks_from: review")


class HostReview:
    """The part of one host in the review of a role."""

    def __init__(self, action: Any, variables: Variables) -> None:
        """``action``: the plugin of the task."""
        self._action, self._variables = action, variables
        self._is_check, self._play = bool(task_of(action).check_mode), task_of(action).get_play()
        self._host = str(variables.raw["inventory_hostname"])
        self._record = HostRecord.read(self._host)

    def look(self) -> dict[str, Any]:
        """Get the results of all steps in one execution. The result tells the tasks when to judge the changes."""
        record = self._record = HostRecord(self._host, reviews=self._record.reviews)
        record.save()
        forget_values(self._host)
        # With nodenet_results_only, the play makes its own report from the results of the modules.
        if self._variables.is_on("nodenet_results_only"):
            return shown_as_skipped()
        role = RoleSteps(self._action, self._variables, record)
        if role.is_removal and not role.gate.refused:
            return shown_as_skipped()
        record.begin_review(f"{play_id(self._play)}-{role.name}")
        try:
            record.steps = role.expected_steps()
        except (AnsibleError, ValueError):
            record.are_steps_known = False
        try:
            result = self._look(role)
        except StoppedError as error:
            record.error = error.message
            raise
        except (AnsibleError, *INPUT_ERRORS) as error:
            record.error = str(getattr(error, "message", error))
            self._enter_look()
            raise
        finally:
            record.save()
        self._enter_look()
        return result

    def _enter_look(self) -> None:
        """Enter what the host has to do, or why it cannot. Nothing that a mere check finds is part of a result."""
        record = self._record
        if context.CLIARGS.get("check"):
            return
        known = {step: of_step.result for step, of_step in record.results.items()}
        work = [step for step in record.steps if step != STORED and (
            step not in known or known[step].get("changed") or known[step].get("failed"))]
        has_other_guard = bool(record.other_guard) if known or record.other_guard else None
        enter(Looked(work, record.error, record.is_refused, has_other_guard), self._host)

    def _look(self, role: RoleSteps) -> dict[str, Any]:
        record = self._record
        has_modules = bool(role.names()) or not record.are_steps_known
        if has_modules or record.steps:
            self._prepare(role, has_modules)
        changing = self._read_node(role, is_judged=has_modules and not self._is_check)
        if has_modules and not role.is_removal:
            warn_about_window_variables(role.variables, changing, role.is_plan_given, role.is_guarded)
        if self._is_check:
            if record.has_looked and role.names():
                # The tasks of the steps use up their results, and report their errors.
                system_failure(role)
            return role.with_ansible_fields({"is_check": True})
        changes_under_gate = record.concerns_others or (role.needs_verdict and changing)
        return self._end_real_look(role, judges=changes_under_gate or (has_modules and role.is_pinned))

    def _read_node(self, role: RoleSteps, is_judged: bool) -> bool:
        """Return whether there is work to judge. ``is_judged``: a verdict follows, if the variables ask for one."""
        record, is_judged = self._record, is_judged and (role.needs_verdict or role.is_pinned)
        role.counts_triable = is_judged and role.is_guarded
        role.look_at_steps(role.demands(is_look=True), self._is_check, self._seeks_lockouts(role), is_judged)
        if role.names() and (self._is_check or is_judged):
            role.note_machine()
        results = [record.results[name].result for name in role.names() if name in record.results]
        record.has_looked = len(results) == len(role.names())
        has_work = any(result.get("changed") or result.get("failed") or CUT_BRIDGES in result for result in results)
        return has_work or not record.has_looked or (role.counts_triable and record.sets_sysctls)

    def _seeks_lockouts(self, role: RoleSteps) -> bool:
        """Without a verdict, only the host itself would refuse. Ansible may reach it through one that writes."""
        return len(self._hosts("ansible_play_hosts")) > 1 and not (self._is_check or role.needs_verdict)

    def _prepare(self, role: RoleSteps, has_modules: bool) -> None:
        finish_earlier_uses(play_id(self._play), waits=self._is_check)
        if role.name == "node" and not role.is_removal:
            self._begin_result(role)
        stop_unless_allowed(self._host, JournalStep.LOOK, task_of(self._action))
        if has_modules:
            if role.report_folder:
                remove_last_review(role)
            elif self._is_check and role.is_pinned:
                PINNED_CHECK.add(self._host)
            check_gate_values(role.variables, role.is_plan_given)

    def _begin_result(self, role: RoleSteps) -> None:
        """Let a command in which the role may write under a guard end with a result, also for its later plays."""
        def begin(_path: str) -> None:
            later = later_hosts(self._uses_so_far())
            if later or not self._is_check:
                begin_result(ROLE, sorted({*self._hosts("ansible_play_hosts_all"), *later}), self._variables)

        if not context.CLIARGS.get("check") and role.is_guarded:
            once_per_run(C.DEFAULT_LOCAL_TMP, f"result {self._record.review}", (), begin)

    def _uses_so_far(self) -> int:
        return sum(name.startswith(play_id(self._play)) for name in self._record.reviews)

    def _end_real_look(self, role: RoleSteps, judges: bool) -> dict[str, Any]:
        """Return the result of a real run's look. ``judges``: whether the host needs a verdict before it writes."""
        record = self._record
        errors = [f"{step}: {error_of(known.result)}" for step, known in record.results.items()
                  if known.result.get(STOPS_ROLE)]
        record.error = errors[0] if errors else guard_problem(role)
        if record.error:
            return {"failed": True, "msg": record.error}
        marker = marker_of(record.review)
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
        role, found = RoleSteps(self._action, self._variables, record), None
        try:
            if not record.error and (plan := self._plan(role)):
                found = self._with_guard(role, self._use_record(role, plan))
        except (AnsibleError, *INPUT_ERRORS) as error:
            record.error = str(getattr(error, "message", error))
            raise
        finally:
            record.stage = ReviewStage.JOINED
            if record.error:
                self._enter_look()
            if self._is_check:
                record.results, record.outlook = {}, None
            with ReviewStore.locked() as store:
                record.save()
                if found or record.error:
                    add_record(self._use(store, role), found or _failed_changes(record))
        return role.with_ansible_fields({} if role.names() else shown_as_skipped())

    def _with_guard(self, role: RoleSteps, found: HostChanges) -> HostChanges:
        """Decide whether the host is written under a guard. A check fails where the real run would."""
        record = self._record
        if role.is_guarded and not self._is_check:
            found = found._replace(sets_sysctls=record.sets_sysctls)
            record.needs_guard = needs_guard(role, found)
            if record.needs_guard:
                record.write.reach = list(Reach.of(self._variables, task_of(self._action)))
        elif role.is_guarded and context.CLIARGS.get("check") and not role.is_review_only:
            check_guard(role, found)
        return found

    def _use(self, store: ReviewStore, role: RoleSteps) -> ReviewedUse:
        """Return the running use, with what this host knows about it."""
        use = store.use(self._record.review)
        if use is None:
            use = ReviewedUse(self._record.review, role.name, self._hosts("ansible_play_hosts_all"),
                              later_hosts(self._uses_so_far()), self._is_check and not role.is_removal,
                              count_beyond_limit(self._variables, task_of(self._action)))
            use.serial_batches = serial_batches() if use.is_part else []
            store.uses.append(use)
        use.report_folder = role.report_folder or use.report_folder
        use.is_pinned |= role.is_pinned
        return use

    def _plan(self, role: RoleSteps) -> NodePlan | None:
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
            record.is_refused = True
            return None
        # The entries and routes of an unchanged host matter for the changes of others, which may not be known yet.
        needs_outlook = marker_of(record.review).exists() or bool(self._reason_for_parts())
        plan, failure = check_node(role, role.window, needs_outlook, is_summarised=True)
        if failure and not failure.get("refused"):
            raise AnsibleActionFail(error_of(failure))
        if failure:
            record.error, record.is_refused = error_of(failure), True
            return None
        return plan

    def _use_record(self, role: RoleSteps, plan: NodePlan) -> HostChanges:
        """Return the changes, with their effects together with those that earlier roles have found on the host."""
        earlier, sent = self._earlier_record(role), plain(role.sent)
        others = {name: module for name, module in earlier.by_module.items() if name not in plan.results}
        pins, cluster = (pins_of_role(role, plan, bool(others)), cluster_note(role)) if role.report_folder else ({}, "")
        if others:
            role.sent, self._record.outlook = {**earlier.sent, **role.sent}, None
            results = {name: plan.results.get(name) or _for_outlook(others[name])
                       for name in MODULE_ORDER if name in role.sent}
            plan = NodePlan(results, role.outlook(results, is_gate=True))
        plan = plan._replace(results=role.with_causes(*plan))
        record = plan.record(self._host, role.gate, role.window.shown_losses(self._host))
        modules = [replace(others.get(module.name, module), causes=module.causes) for module in record.modules]
        record = with_earlier_runs(role, record._replace(modules=modules, sent=sent, pins=pins, cluster=cluster,
                                                         system=self._record.system_changes))
        return with_batch_warning(record, role.window.settings, self._variables) if role.is_guarded else record

    def _earlier_record(self, role: RoleSteps) -> HostChanges:
        if not self._is_check or role.is_removal or self._has_written():
            return HostChanges(self._host)
        records = (read_record(use.name, self._host) for use in ReviewStore.read().parts)
        return joined_record(self._host, list(filter(None, records)))

    def _has_written(self) -> bool:
        return not context.CLIARGS.get("check") and self._host in written_modules(all_entries())

    def summarise(self) -> dict[str, Any]:
        """Judge the changes, unless the task of another host has done that. Return ``refusal``, and the statistics."""
        statistics = {}
        with ReviewStore.locked() as store:
            use = store.use(self._record.review)
            if use and self._host in use.waiting and (not self._is_check or self._is_complete(use)):
                records = self._covered_records(use)
                if self._is_check:
                    end_use(store, use, waits=bool(use.later_hosts))
                else:
                    self._judge_writes(store, use, records)
                statistics = statistics_of(store)
        entries = current_entries()
        refusal = (untold_refusal(entries, self._host) if self._is_check
                   else why_not(entries, self._host, JournalStep.BATCH))
        return {"refusal": refusal, "has_batches": bool(use and use.has_batches), **own_batch(self._host), **statistics}

    def refuse(self) -> dict[str, Any]:
        """Fail on a host whose summary has a refusal."""
        stop_unless_allowed(self._host, JournalStep.BATCH, task_of(self._action))
        return {}

    def _judge_writes(self, store: ReviewStore, use: ReviewedUse, records: list[HostRecord]) -> None:
        """Approve the waiting hosts unless they are refused, and give those that need a guard their batches."""
        changes, use.waiting, use.has_batches = read_records(use.name, use.waiting), [], False
        marker_of(use.name).unlink(missing_ok=True)
        notes = self._earlier_verdict(store, use, changes) or self._new_verdict(store, use, changes)
        if notes is None:
            return
        store.note_verdict(notes)
        approved = [record for record in records if not changes[record.host].error]
        if any(record.needs_guard for record in approved):
            plan_rollout(RoleSteps(self._action, self._variables, self._record), store, use, approved, changes)
        use.has_batches = any(record.write.batch for record in approved)
        for record in approved:
            record.approved = record.judged
            record.save()

    def _earlier_verdict(self, store: ReviewStore, use: ReviewedUse,
                         changes: Mapping[str, HostChanges]) -> VerdictNotes | None:
        """Return the verdict of an earlier play, if that has judged the same changes with the same other hosts."""
        reviews = [other for other in store.uses if other.role == use.role and other.passed]
        if len(reviews) != 1 or not reviews[0].notes:
            return None
        [review], writing = reviews, {*self._hosts("ansible_play_hosts"), *use.later_hosts}
        if not changes.keys() <= {*review.passed} <= writing.difference(RUN.failed_hosts() or ()):
            return None
        for host, reviewed in read_records(review.name, changes).items():
            if changes[host].error or reviewed.error or changes[host].evidence() != reviewed.evidence():
                return None
        return VerdictNotes(*review.notes)

    def _new_verdict(self, store: ReviewStore, use: ReviewedUse,
                     changes: Mapping[str, HostChanges]) -> VerdictNotes | None:
        """Judge the hosts with those that have been written or will be, as far as an earlier review has read them.

        Return None if they are refused.
        """
        passed = store.passed(use.role)
        writing = {*self._hosts("ansible_play_hosts"), *use.later_hosts, *written_modules(all_entries())}
        others = sorted(writing.intersection(passed).difference(changes, RUN.failed_hosts() or ()))
        known = {host: read_records(passed[host].name, [host])[host] for host in others}
        [review] = review_uses([RecordedUse(use, {**known, **changes})], is_whole=len(role_uses()) < 2,
                               machines=noted_machines())
        is_shown_by_earlier_play = bool(others) and all(host in passed for host in changes)
        if review.is_refused or not is_shown_by_earlier_play:
            show_review(store, review)
        if review.is_refused:
            return None
        verdict = review.fleet.verdict
        use.passed += {host for floating in verdict.floating_ips for host in floating.joined} & changes.keys()
        return VerdictNotes.of(verdict)

    def _covered_records(self, use: ReviewedUse) -> list[HostRecord]:
        """Add the hosts that have failed to a use, and return the records of those that wait for a verdict."""
        left = set(use.hosts).difference(self._hosts("ansible_play_hosts"))
        hosts = [host for host in use.hosts if host in left or host in use.waiting]
        records = [record for record in map(HostRecord.read, hosts) if record.review == use.name]
        add_failed_hosts(use, left.difference(record.host for record in records))
        for record in records:
            if record.stage == ReviewStage.OPEN and record.host in left:
                add_record(use, _failed_changes(record))
        return [record for record in records if record.host in use.waiting]

    def _reason_for_parts(self) -> str:
        """Return why other hosts may reach the role only after this one has left it; an empty text if none can."""
        if strategy := strategy_out_of_step(self._play):
            return f"the strategy {strategy}"
        return "serial" if len(self._hosts("ansible_play_batch")) < len(self._hosts("ansible_play_hosts")) else ""

    def _is_complete(self, use: ReviewedUse) -> bool:
        """Return whether no more host can join a review. If that is unknown, ``finish_command`` ends it."""
        remaining, reason = self._hosts("ansible_play_hosts"), self._reason_for_parts()
        if not reason or {*remaining} <= {*use.waiting}:
            return True
        is_in_order = reason == "serial" and self._play.order in (None, "inventory")
        return is_in_order and remaining[-1] in self._hosts("ansible_play_batch")

    def _hosts(self, variable: str) -> list[str]:
        return list(map(str, self._variables.get(variable)))


def _failed_changes(record: HostRecord) -> HostChanges:
    return HostChanges(record.host, error=record.error or _LEFT, has_wrong_cluster=record.has_wrong_cluster)


def _for_outlook(module: ModuleResult) -> dict[str, Any]:
    """Return the fields of an earlier role's result that decide what the node compares."""
    return {"plan_sha256": module.plan_sha256, "traffic": module.traffic, "option_changes": module.option_changes,
            "followed": module.is_followed, "findings": []}
