# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rolls back a host whose batch has failed. The end of the batch reports the errors, so nothing here fails."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.runs.module_exit import WARNINGS
from ...common.command_state import STATE
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.runtime.task_result import masked
from ..journal.entries import enter
from ..journal.records import StepFailed, UndoCause, UndoEnded, UndoSent
from ..look.host_steps import GUARD
from ..look.modules import NodeModules
from .node_write import NodeWrite
from .running_batch import running_batch
from .trials.steps import note_effect

#: The keys with which the result of a failed task tells its cause.
_CAUSES = {"unreachable_node": UndoCause.UNREACHABLE, "is_held_back": UndoCause.HELD_BACK, "refused": UndoCause.REFUSED}


def failure_of_task(failure: Mapping[str, Any]) -> StepFailed:
    """Return the record for a task that has failed. ``failure``: its name, its action and its result."""
    cause = next((cause for key, cause in _CAUSES.items() if failure["result"].get(key)), UndoCause.FAILED)
    return StepFailed(_error_of_task(failure), cause)


def undo_write(modules: NodeModules, failure: StepFailed) -> dict[str, Any]:
    """Roll back a host that leaves its batch."""
    batch = running_batch()
    member = batch.members[modules.host]
    error = failure.error.removesuffix(".") + (_delay_of_batch(modules.host) if member.may_be_armed else "")
    enter(UndoSent(error, failure.cause), modules.host)
    shown = _roll_back(modules, {"run_id": batch.begun.run_id} if member.may_be_armed else {}, error)
    if member.may_be_armed and member.turn.has_trials:
        note_effect()
    return shown


def take_back(modules: NodeModules) -> dict[str, Any]:
    """Roll back a confirmed host if the other node of its floating IP is not confirmed."""
    batch = running_batch()
    partners = batch.stranded_partners(modules.host)
    error = f"it shares a floating IP with {compact_hosts(partners)}, which is not confirmed"
    enter(UndoSent(error, UndoCause.PARTNER), modules.host)
    return _roll_back(modules, {"run_id": batch.begun.run_id, "undo_confirmed": True,
                                "takeover": modules.settings.takeover}, error)


def _roll_back(modules: NodeModules, arguments: Mapping[str, Any], cause: str) -> dict[str, Any]:
    """Run ``commit_guard`` unless there are no arguments. Return the part of its result that the task shows."""
    write = roll_back_run(modules, arguments, cause) if arguments else NodeWrite(modules)
    result = write.results.get(GUARD, write.failure)
    # Dead endpoints are no reason to count the rules of the run as present.
    error = "" if "restored" in result else error_of(result)
    enter(UndoEnded(error, bool(result.get("is_confirmed")), modules.host in STATE.timed_out,
                    result.get("not_restored") or (), bool(result.get("rules_left")), result.get("reason") or ""),
          modules.host)
    return {"changed": bool(result.get("changed")), "diff": result.get("diff", []),
            "warnings": [f"{modules.host}: {text}" for text in result.get(WARNINGS) or ()]}


def roll_back_run(modules: NodeModules, arguments: Mapping[str, Any], cause: str = "") -> NodeWrite:
    """Return the execution of ``commit_guard`` with ``state: rolled_back`` and these arguments. The node notes why."""
    write = NodeWrite(modules, {"cause": masked(cause)} if cause else None)
    write.run({GUARD: modules.guard_options({"state": "rolled_back", **arguments})})
    return write


def _delay_of_batch(host: str) -> str:
    """Return what to add to the error of a host whose guard has kept running while other hosts did not answer."""
    silent = STATE.timed_out.all()
    if not silent or host in silent:
        return ""
    return f". Its guard kept running while the batch waited for {compact_hosts(list(silent))}"


def _error_of_task(failure: Mapping[str, Any]) -> str:
    result = failure["result"]
    result = next((item for item in result.get("results", ()) if item.get("failed")), result)
    message = str(result.get("msg") or "no message")
    # These messages are complete without the name of the task.
    is_complete = failure["action"].startswith(("ansible.builtin.fail", "metal.nodenet._change_step"))
    return message if is_complete else f"{failure['name']}: {message}"
