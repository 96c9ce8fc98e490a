# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the task of a module in a role, as one of the role's steps."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleError

from ...common.module_task import run_task
from ...common.report.diff import IS_SUMMARISED
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.variables.evaluated_once import HAS_LOOK
from ...common.variables.settings import KUBE_PROXY, STORED_BEFORE, Options, Variables
from ..journal.entries import JournalStep
from ..journal.written import entered_step
from ..look.clearance import StoppedError, stop_unless_allowed
from ..look.host_record import HostRecord, ReviewStage
from ..look.host_steps import needs_stored
from ..records.store import marker_of
from ..write.runs import end_failed_attempt
from .guarded import forbid_changes
from .host_tasks import warn_about_partial_review
from .steps import RoleSteps


def run_role_task(action: Any, variables: Variables) -> dict[str, Any]:
    """Return the result of a task. ``action``: its plugin, that of ``kube_nat_chains``."""
    module, host = task_of(action).action.rpartition(".")[2], str(variables.raw["inventory_hostname"])
    is_check, record = bool(task_of(action).check_mode), HostRecord.read(host)
    if HAS_LOOK not in variables.raw:
        # The record belongs to an earlier use of a role.
        record = HostRecord(host, reviews=record.reviews)
    role = RoleSteps(action, variables, record)
    is_reviewed = is_check and record.stage == ReviewStage.OPEN

    def find_stored() -> Variables:
        """Return the variables with ``STORED_BEFORE``. A stored configuration would undo a run that stores none."""
        if role.name != "node" or not needs_stored(variables):
            return variables
        return variables.with_values({STORED_BEFORE: role.find_stored(role.demands())})

    def run_module(options: Options) -> dict[str, Any]:
        if module in record.written:
            end_failed_attempt(variables)
            return record.written[module]
        if is_check:
            return run_step(options)
        stop_unless_allowed(host, JournalStep.UNGUARDED, task_of(action))
        return entered_step(host, module, lambda: run_step(options), title=f"{module}: ")

    def run_step(options: Options) -> dict[str, Any]:
        if role.is_guarded and not is_check:
            forbid_changes(role, module, options)
        if record.stage == ReviewStage.NONE and not is_check and role.needs_verdict:
            warn_about_partial_review(role.name, host, '--start-at-task, or tags that skip "Look at the node"')
        result = role.run_for_task(module, options, role.demands())
        if is_reviewed:
            _add_to_review(role, module, result)
        elif result.get("failed"):
            record.error = f"{module}: {error_of(result)}"
        elif not is_check and role.names()[-1:] in ([], [module]):
            end_failed_attempt(variables)
        return dict(action.with_loop_warning(result, options, variables.raw))

    try:
        result = run_task(task_of(action), variables, run_module, find_stored)
    except AnsibleError as error:
        # The summary names the error, also if the play ignores or rescues it.
        record.error = "" if isinstance(error, StoppedError) else f"{module}: {error.message}"
        raise
    finally:
        if not is_reviewed:
            # A repeated task must look again.
            record.results.pop(module, None)
        record.save()
    result.pop(IS_SUMMARISED, None)
    result.update(shown_as_skipped("skip_reason" in result))
    return result


def _add_to_review(role: RoleSteps, module: str, result: dict[str, Any]) -> None:
    record = role.record
    if module not in record.steps:
        # Its switch uses the result of an earlier step.
        record.steps.append(module)
    if result.get("failed"):
        record.error = f"{module}: {error_of(result)}"
    elif result.get("changed"):
        marker_of(record.review).touch()
    # A module knows only the old rules of the others, and nothing of other nodes.
    if role.names() != [KUBE_PROXY] or not record.are_steps_known:
        result[IS_SUMMARISED] = True
