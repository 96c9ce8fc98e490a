# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conducts the guarded write of the role ``node``: chooses its batches, and ends the run after one that has failed.

``roles/node/tasks/guard/rollout.yml`` includes the tasks of a batch once for the hosts that have the same batch.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ....module_utils.messages import printable
from ...common.host_notes import HostNotes
from ...common.report.host_ranges import compact_hosts
from ...common.report.output import show_report
from ...common.report.values import first_of
from ...common.runtime.private_names import hide_source, task_of
from ..look.clearance import note_refusal, stop_if_refused
from ..look.host_record import HostRecord, HostWrite
from ..records.host_changes import HostChanges
from ..records.store import ReviewedUse, ReviewStore, VerdictNotes
from ..write import runs
from ..write.batches import ChangeKind
from ..write.failure import failed_outcome
from ..write.guarded import announce_run
from ..write.running_batch import RunningBatch, batches_of, limits_of
from .steps import RoleSteps

#: The hosts of the running batch that are not complete. Ansible runs no task on a host that has left the play.
_UNCONFIRMED = HostNotes("unconfirmed")
#: The hosts on which the last look has found the guard of another run.
GUARDED_BY_OTHERS = HostNotes("guarded-by-others")


def plan_rollout(role: RoleSteps, store: ReviewStore, use: ReviewedUse, records: Sequence[HostRecord],
                 changes: Mapping[str, HostChanges], notes: VerdictNotes) -> None:
    """Give each approved host that needs a guard its batch. The caller holds the lock, and saves the records."""
    by_host = {record.host: record for record in records if record.needs_guard}
    hosts = [host for host in map(str, role.variables.get("ansible_play_batch")) if host in by_host]
    if not hosts or _is_blocked(use):
        return
    limits = limits_of(role.window, role.variables, task_of(role.action))
    batches = batches_of(hosts, changes, notes.moves.values(), limits, use.written_batches)
    waves = max(RunningBatch(batch, limits.forks).waves for batch in batches)
    run_id = _run_of(store, hosts, role.window.guard_seconds(waves))
    for position, batch in enumerate(batches):
        title = f"batch {position + 1} of {len(batches)}, {compact_hosts(batch)}"
        for host in batch:
            by_host[host].write = HostWrite(batch, title, position == 0, limits.forks, run_id)
    # A batch that tests no edit is no canary for the next batch of the play.
    if any(ChangeKind.of(changes[host]) == ChangeKind.EDIT for host in hosts):
        use.written_batches += len(batches)


def _is_blocked(use: ReviewedUse) -> bool:
    """Refuse the run if the verdict has counted on rules that the guard of another run will undo."""
    guarded = sorted(GUARDED_BY_OTHERS.all().keys() & {*use.hosts})
    if guarded:
        message = printable(f"The guard of another run is armed on {compact_hosts(guarded)}, so this run writes "
                            "nothing. Roll that run back, or wait until its guard expires")
        note_refusal(use.hosts, message)
        show_report([message], red=[message])
    return bool(guarded)


def _run_of(store: ReviewStore, hosts: Sequence[str], guard_seconds: int) -> str:
    """Return the id of the run. A node can undo only its last run, so a second use of the role on it is a new one."""
    run_id = next(reversed(store.role_runs), "")
    if not run_id or not {*hosts}.isdisjoint(store.role_runs[run_id]):
        run_id = runs.new_run_id()
        announce_run(run_id, guard_seconds)
    store.role_runs.setdefault(run_id, []).extend(hosts)
    return run_id


def enter_batch(role: RoleSteps) -> None:
    """Begin the batch of a host, unless another of its hosts has done that, or an earlier batch has ended the run."""
    write = role.record.write
    with ReviewStore.locked():
        if role.host in _UNCONFIRMED:
            return
        stop_after_lost_batch(role.variables.raw["ansible_play_hosts_all"])
        stop_if_refused(role.host, task_of(role.action))
        RunningBatch(write.batch, write.forks).begin()
        for host in write.batch:
            _UNCONFIRMED.add(host)


def leave_batch(host: str) -> None:
    """Note that a host is confirmed and complete."""
    _UNCONFIRMED.discard(host)


def stop_after_lost_batch(hosts: Sequence[str]) -> str:
    """Stop all later writes on these hosts if the last batch is not confirmed. Return the reason, if there is one."""
    unconfirmed = sorted(_UNCONFIRMED.all())
    if not unconfirmed:
        return ""
    hosts_by_reason: dict[str, list[str]] = {}
    for record in map(HostRecord.read, unconfirmed):
        reason = "it has left the run before its confirmation"
        if record.write.failure:
            outcome, message = failed_outcome(record.host, record.write)
            record.write.outcome, reason = list(outcome), message.removeprefix(f"{record.host}: ").removesuffix(".")
            record.save()
        hosts_by_reason.setdefault(reason, []).append(record.host)
    _UNCONFIRMED.clear()
    reasons = first_of((f"{compact_hosts(failed)}: {reason}" for reason, failed in hosts_by_reason.items()), ". ")
    note_refusal(hosts, reasons)
    return reasons


def end_batch(role: RoleSteps) -> dict[str, Any]:
    """Fail unless each host of the last batch is confirmed. The task runs once, so that ends the play for all hosts.

    If the play rescues or ignores the failure, later writes still stop.
    """
    task = task_of(role.action)
    if reasons := stop_after_lost_batch(role.variables.raw["ansible_play_hosts_all"]):
        hide_source(task)
        return {"failed": True, "msg": reasons}
    stop_if_refused(role.host, task)
    return {}
