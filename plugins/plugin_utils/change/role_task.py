# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the task of a module in a role, as one of the role's steps."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleError

from ...module_utils.agent.last_applied import MODULE_ORDER
from ..common.module_task import run_task
from ..common.report.diff import IS_SUMMARISED
from ..common.report.results import error_of
from ..common.settings import KUBE_PROXY, STORED_BEFORE, Options, Variables
from .host_record import HostRecord, ReviewStage
from .play_review import PlayReview
from .role_review import warn_about_partial_review
from .role_steps import RoleSteps


def run_role_task(action: Any, variables: Variables) -> dict[str, Any]:
    """Return the result of a task. ``action``: its plugin, that of ``kube_nat_chains``."""
    module, host = action._task.action.rpartition(".")[2], str(variables.raw["inventory_hostname"])
    is_check, is_removal = bool(action._task.check_mode), bool(variables.raw.get("fleet_removes"))
    # A removal has no review, and must not continue one that has failed.
    record = HostRecord.read(host)
    if is_removal:
        record.stage = ReviewStage.NONE
    if record.stage in (ReviewStage.NONE, ReviewStage.REPORTED):
        record.steps, record.results = [], {}
    role = RoleSteps(action, variables, record)
    is_reviewed = is_check and record.stage == ReviewStage.OPEN

    def find_stored() -> Variables:
        """Return the variables with ``STORED_BEFORE``. A stored configuration would undo a run that stores none."""
        if not variables.get("nodenet_node_options") or (variables.is_on("node_persistence") and not is_removal):
            return variables
        role.values[STORED_BEFORE] = stored = role.steps.stored()
        return variables.with_values({STORED_BEFORE: stored})

    def run_module(options: Options) -> dict[str, Any]:
        if record.stage == ReviewStage.NONE and not (is_check or is_removal) and role.refuses_losses:
            warn_about_partial_review(role.name, host, '--start-at-task, or tags that skip "Look at the node"')
        result = role.steps.with_of_ansible(role.steps.result(module, role.adjusted(module, options), is_check).result)
        if is_reviewed:
            _add_to_review(record, module, result)
        return dict(action.with_loop_warning(result, options, variables.raw))

    try:
        result = run_task(action._task, variables, run_module, find_stored)
    except AnsibleError as error:
        # The summary names the error, also if the play ignores or rescues it.
        record.error = f"{module}: {error.message}" if is_reviewed else ""
        raise
    finally:
        if not is_check:
            # A repeated task must look again.
            record.results.pop(module, None)
        record.save()
    result.pop(IS_SUMMARISED, None)
    return result


def _add_to_review(record: HostRecord, module: str, result: dict[str, Any]) -> None:
    if module not in record.reviewed:
        record.reviewed.append(module)
    if result.get("failed"):
        record.error = f"{module}: {error_of(result)}"
    elif result.get("changed"):
        PlayReview(record.review).marker.touch()
    # A module knows only the old rules of the others, and nothing of other nodes.
    if [step for step in record.steps if step in MODULE_ORDER] != [KUBE_PROXY]:
        result[IS_SUMMARISED] = True
