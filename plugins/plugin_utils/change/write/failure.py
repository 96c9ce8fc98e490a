# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says what has become of a host on which a task of a write has failed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...common.report.host_ranges import compact_hosts
from ...common.report.results import error_of
from ...common.runtime.time_limit import TIMED_OUT
from ...common.written import note_rollback
from ..look.host_record import GuardStage, HostWrite
from . import outcomes
from .outcomes import Outcome
from .trials.batch import senders_of_batch
from .trials.results import effect_of_rollback


def describe_failure(failure: Mapping[str, Any]) -> dict[str, Any]:
    """Return what the outcome needs of the name, the action and the result of a task."""
    result = failure["result"]
    return {"error": _error_of_task(failure).removesuffix("."), "refused": bool(result.get("refused")),
            "unreachable_node": bool(result.get("unreachable_node"))}


def failed_outcome(host: str, write: HostWrite) -> tuple[Outcome, str]:
    """Return the outcome for the table, and the whole message."""
    error = write.failure["error"] + ("" if write.stage == GuardStage.NONE else _delay_of_batch(host))
    outcome, note = _after_failure(host, write.failure, write.rollback, write.stage == GuardStage.CONFIRMED)
    if outcome != outcomes.ROLLED_BACK:
        return Outcome(outcome, error + note), f"{host}: {error}{note}"
    note_rollback(host)
    if effect := effect_of_rollback(senders_of_batch()):
        return Outcome(outcome, f"{error}. {effect}"), f"{host}: {error}{note} {effect}."
    return Outcome(outcome, error), f"{host}: {error}{note}"


def _delay_of_batch(host: str) -> str:
    """Return what to add to the error of a host whose guard has kept running while other hosts did not answer."""
    silent = TIMED_OUT.all()
    if not silent or host in silent:
        return ""
    return f". Its guard kept running while the batch waited for {compact_hosts(list(silent))}"


def _after_failure(host: str, result: Mapping[str, Any], rollback: Mapping[str, Any],
                   is_confirmed: bool) -> tuple[str, str]:
    """Return the outcome of a host on which a task has failed, and what to add to the error."""
    # The node may have confirmed the run although its answer never arrived.
    if is_confirmed or rollback.get("is_confirmed"):
        return outcomes.FAILED, ". The node keeps its new rules."
    if rollback.get("failed") and TIMED_OUT.get(host):
        return outcomes.FAILED, ". The node rolls back by itself when its guard expires."
    if rollback.get("failed"):
        return outcomes.UNCONFIRMED, (f". The controller could not roll the node back ({error_of(rollback)}). The "
                                      "node rolls back by itself when its guard expires.")
    if rollback.get("not_restored"):
        return outcomes.FAILED, f". The guard has ended, but {'; '.join(rollback['not_restored'])}."
    if not rollback.get("not_armed"):
        return outcomes.ROLLED_BACK, ". The node was rolled back."
    if result.get("unreachable_node"):
        return outcomes.UNREACHABLE, ""
    return outcomes.REFUSED if result.get("refused") else outcomes.FAILED, ""


def _error_of_task(failure: Mapping[str, Any]) -> str:
    result = failure["result"]
    result = next((item for item in result.get("results", ()) if item.get("failed")), result)
    message = str(result.get("msg") or "no message")
    # These messages are complete without the name of the task.
    is_complete = failure["action"].startswith(("ansible.builtin.fail", "metal.nodenet.change_step", "nodenet_"))
    return message if is_complete else f"{failure['name']}: {message}"
