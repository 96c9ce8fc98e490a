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
from ..look.host_record import GuardStage, HostRecord
from ..records.host_changes import HostChanges
from ..records.store import ReviewedUse, ReviewStore, read_records
from ..write import runs
from ..write.batches import ChangeKind
from ..write.commands import Reach, rollback_commands
from ..write.failure import failed_outcome
from ..write.guarded import announce_run
from ..write.running_batch import NEXT_CANARY, RunningBatch, batches_of, limits_of
from ..write.trials.batch import senders_of_batch
from ..write.trials.results import lacks_evidence
from .steps import RoleSteps

#: The hosts of the running batch that are not complete. Ansible runs no task on a host that has left the play.
_UNCONFIRMED = HostNotes("unconfirmed")
#: The hosts on which the last look has found the guard of another run.
GUARDED_BY_OTHERS = HostNotes("guarded-by-others")


def plan_rollout(role: RoleSteps, store: ReviewStore, use: ReviewedUse, records: Sequence[HostRecord],
                 changes: Mapping[str, HostChanges]) -> None:
    """Give each approved host that needs a guard its batch. The caller holds the lock, and saves the records."""
    writing = [record for record in records if record.needs_guard]
    if _is_blocked(use):
        return
    waves = _assign_batches(role, store, use, writing, changes)
    run_id = _run_of(store, [record.host for record in writing], role.window.guard_seconds(waves))
    for record in writing:
        record.write.run_id = run_id


def _assign_batches(role: RoleSteps, store: ReviewStore, use: ReviewedUse, records: Sequence[HostRecord],
                    changes: Mapping[str, HostChanges]) -> int:
    """Put the batch of each host into its record. Return the most waves that a batch has."""
    by_host = {record.host: record for record in records}
    limits = limits_of(role.window, role.variables, task_of(role.action))
    if role.record.write.batch:
        # Within the rollout, a task has the throttle of rollout.yml.
        limits = limits._replace(forks=role.record.write.forks)
    hosts = [host for host in map(str, role.variables.get("ansible_play_batch")) if host in by_host]
    batches = batches_of(hosts, changes, store.verdict_notes.moves.values(), limits, use.written_batches)
    for position, batch in enumerate(batches):
        for write in (by_host[host].write for host in batch):
            write.batch, write.forks, write.is_first = batch, limits.forks, position == 0
            write.title = f"batch {position + 1} of {len(batches)}, {compact_hosts(batch)}"
            write.is_late |= position > 0
    # A batch that tests no edit is no canary for the next batch of the play.
    if any(ChangeKind.of(changes[host]) == ChangeKind.EDIT for host in hosts):
        use.written_batches += len(batches)
    return max((RunningBatch(batch, limits.forks).waves for batch in batches), default=1)


def own_batch(host: str) -> dict[str, Any]:
    """Return the result that tells the tasks of the rollout when a host is written."""
    write = HostRecord.read(host).write
    is_due = write.batch and write.stage == GuardStage.NONE
    return {"batch": {"title": write.title, "forks": write.forks, "is_first": write.is_first} if is_due else {}}


def _choose_next_canary(role: RoleSteps) -> None:
    """Divide the hosts that remain again, so that the first of them is written alone."""
    show_report([NEXT_CANARY])
    with ReviewStore.locked() as store:
        use = store.use(role.record.review)
        records = [record for record in map(HostRecord.read, map(str, role.variables.get("ansible_play_batch")))
                   if record.review == role.record.review and own_batch(record.host)["batch"]]
        if use:
            use.written_batches = 0
            _assign_batches(role, store, use, records, read_records(use.name, (record.host for record in records)))
        for record in records:
            record.save()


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
    store.role_runs.setdefault(run_id, []).extend(hosts)
    announce_run(run_id, guard_seconds, rollback_commands(
        run_id, {host: Reach(*HostRecord.read(host).write.reach) for host in store.role_runs[run_id]}))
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


def end_batch(role: RoleSteps, is_first: bool = False) -> dict[str, Any]:
    """Fail unless each host of the last batch is confirmed. The task runs once, so that ends the play for all hosts.

    If the play rescues or ignores the failure, later writes still stop. ``is_first``: the batches that follow can
    still change. The result says in ``needs_canary`` whether they have.
    """
    task = task_of(role.action)
    if reasons := stop_after_lost_batch(role.variables.raw["ansible_play_hosts_all"]):
        hide_source(task)
        return {"failed": True, "msg": reasons}
    stop_if_refused(role.host, task)
    needs_canary = is_first and lacks_evidence(senders_of_batch())
    if needs_canary:
        _choose_next_canary(role)
    return {"needs_canary": needs_canary}
