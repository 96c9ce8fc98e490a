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
from ...common.report.host_ranges import compact_hosts
from ...common.report.output import show_report
from ...common.report.values import first_of
from ...common.runtime.private_names import hide_source, task_of
from ..journal.entries import JournalStep, all_entries, current_entries, enter
from ..journal.permission import stop_of
from ..journal.records import Looked, RunNamed
from ..journal.result import batch_failures
from ..look.clearance import note_refusal, note_told, stop_unless_allowed
from ..look.host_record import HostRecord
from ..records.host_changes import HostChanges
from ..records.store import ReviewedUse, ReviewStore, read_records
from ..write import runs
from ..write.batches import ChangeKind
from ..write.commands import Reach, undo_commands_for
from ..write.guarded import announce_run
from ..write.running_batch import RunningBatch, batches_of, limits_of, needs_canary, running_batch
from .steps import RoleSteps


def plan_rollout(role: RoleSteps, store: ReviewStore, use: ReviewedUse, records: Sequence[HostRecord],
                 changes: Mapping[str, HostChanges]) -> None:
    """Give each approved host that needs a guard its batch. The caller holds the lock, and saves the records."""
    writing = [record for record in records if record.needs_guard]
    if _is_blocked(use):
        return
    waves = _assign_batches(role, store, use, writing, changes)
    run_id = _run_of(writing, role.window.guard_seconds(waves))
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
    return {"batch": {"title": write.title, "forks": write.forks, "is_first": write.is_first} if write.batch else {}}


def _choose_next_canary(role: RoleSteps) -> bool:
    """Divide the hosts that remain again, so that the first of them is written alone. Return whether any remain."""
    with ReviewStore.locked() as store:
        use = store.use(role.record.review)
        records = [record for record in map(HostRecord.read, map(str, role.variables.get("ansible_play_batch")))
                   if record.review == role.record.review and own_batch(record.host)["batch"]]
        if use:
            use.written_batches = 0
            _assign_batches(role, store, use, records, read_records(use.name, (record.host for record in records)))
        for record in records:
            record.save()
    return bool(records)


def _is_blocked(use: ReviewedUse) -> bool:
    """Refuse the run if the verdict has counted on rules that the guard of another run will undo."""
    is_guarded = {host: record.has_other_guard for record, host in all_entries()
                  if isinstance(record, Looked) and record.has_other_guard is not None}
    guarded = sorted(filter(is_guarded.get, use.hosts))
    if guarded:
        message = printable(f"The guard of another run is armed on {compact_hosts(guarded)}, so this run writes "
                            "nothing. Roll that run back, or wait until its guard expires")
        note_refusal(use.hosts, message)
        show_report([message], red=[message])
    return bool(guarded)


def _run_of(records: Sequence[HostRecord], guard_seconds: int) -> str:
    """Return the id of the run. A node can undo only its last run, so a second use of the role on it is a new one."""
    reach = {record.host: Reach(*record.write.reach) for record in records}
    run_id, earlier = next(reversed(runs.runs_of_role().items()), ("", []))
    if not run_id or not reach.keys().isdisjoint(earlier):
        run_id, earlier = runs.new_run_id(), []
    enter(RunNamed(run_id, list(reach)))
    reach.update({host: Reach(*HostRecord.read(host).write.reach) for host in earlier})
    announce_run(run_id, guard_seconds, [undo.command for undo in undo_commands_for(run_id, reach)])
    return run_id


def enter_batch(role: RoleSteps) -> None:
    """Begin the batch of a host, unless another of its hosts has done that. Raises ``StoppedError``."""
    write, task = role.record.write, task_of(role.action)
    name = f"{role.record.review} {min(write.batch)}"
    with ReviewStore.locked():
        if running_batch().begun.name != name:
            stop_unless_allowed(role.host, JournalStep.BATCH, task)
            RunningBatch(write.batch, write.forks).begin(write.run_id, is_canary=write.is_first, name=name)
    write.batch = []
    role.record.save()


def end_batch(role: RoleSteps, is_first: bool = False) -> dict[str, Any]:
    """Fail unless each host of the last batch is confirmed. The task runs once, so that ends the play for all hosts.

    If the play rescues or ignores the failure, later writes still stop. ``is_first``: the batches that follow can
    still change. The result says in ``needs_canary`` whether they have.
    """
    task, entries = task_of(role.action), current_entries()
    if not stop_of(entries, role.host) and (failures := batch_failures(entries)):
        hosts_by_reason: dict[str, list[str]] = {}
        for host, reason in failures.items():
            hosts_by_reason.setdefault(reason, []).append(host)
        note_told(role.host)
        hide_source(task)
        reasons = (f"{compact_hosts(hosts)}: {reason}" for reason, hosts in hosts_by_reason.items())
        return {"failed": True, "msg": first_of(reasons, ". ")}
    stop_unless_allowed(role.host, JournalStep.BATCH, task)
    reason = needs_canary() if is_first else ""
    has_new_batches = bool(reason) and _choose_next_canary(role)
    if has_new_batches:
        show_report([reason])
    return {"needs_canary": has_new_batches}
