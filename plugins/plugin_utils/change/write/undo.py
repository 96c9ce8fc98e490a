# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rolls back a host whose batch has failed. The end of the batch reports the errors, so nothing here fails."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...common.report.host_ranges import compact_hosts
from ...common.runtime.time_limit import TIMED_OUT
from ..journal.entries import JournalStep, StepStatus, enter
from ..look.modules import NodeModules
from .running_batch import running_batch
from .trials.steps import note_effect


def undo_write(modules: NodeModules, failure: Mapping[str, Any]) -> dict[str, Any]:
    """Roll back a host on which a task has failed. ``failure``: the name, the action and the result of that task."""
    batch, result = running_batch(), failure["result"]
    member = batch.members[modules.host]
    delay = _delay_of_batch(modules.host) if member.may_be_armed else ""
    enter(JournalStep.UNDO, modules.host, StepStatus.SENT, error=_error_of_task(failure).removesuffix(".") + delay,
          **{name: True for name in ("refused", "unreachable_node", "is_held_back") if result.get(name)})
    shown = _roll_back(modules, {"run_id": batch.details["run_id"]} if member.may_be_armed else {})
    tries_again = member.may_be_armed and member.details["has_trials"]
    if tries_again:
        note_effect()
    return {**shown, "tries_again": tries_again}


def take_back(modules: NodeModules) -> dict[str, Any]:
    """Roll back a confirmed host if the other node of its floating IP is not confirmed."""
    batch = running_batch()
    partners = batch.stranded_partners(modules.host)
    if not partners:
        return {}
    enter(JournalStep.UNDO, modules.host, StepStatus.SENT, takes_back=True,
          error=f"it shares a floating IP with {compact_hosts(partners)}, which is not confirmed")
    return _roll_back(modules, {"run_id": batch.details["run_id"], "undo_confirmed": True})


def _roll_back(modules: NodeModules, arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Run ``commit_guard`` unless there are no arguments. Return the part of its result that the task shows."""
    modules.record.written = {}
    modules.record.save()
    result = modules.guard({"state": "rolled_back", **arguments}) if arguments else {}
    enter(JournalStep.UNDO, modules.host, StepStatus.FAILED if result.get("failed") else StepStatus.PASSED,
          rollback={key: result[key] for key in ("failed", "msg", "is_confirmed", "not_restored", "reason")
                    if key in result},
          has_timed_out=modules.host in TIMED_OUT)
    return {key: value for key, value in result.items() if key in ("changed", "diff", "warnings")}


def _delay_of_batch(host: str) -> str:
    """Return what to add to the error of a host whose guard has kept running while other hosts did not answer."""
    silent = TIMED_OUT.all()
    if not silent or host in silent:
        return ""
    return f". Its guard kept running while the batch waited for {compact_hosts(list(silent))}"


def _error_of_task(failure: Mapping[str, Any]) -> str:
    result = failure["result"]
    result = next((item for item in result.get("results", ()) if item.get("failed")), result)
    message = str(result.get("msg") or "no message")
    # These messages are complete without the name of the task.
    is_complete = failure["action"].startswith(("ansible.builtin.fail", "metal.nodenet.change_step", "nodenet_"))
    return message if is_complete else f"{failure['name']}: {message}"
