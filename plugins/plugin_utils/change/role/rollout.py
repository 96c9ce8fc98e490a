# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conducts the write: chooses the batches, begins each, and ends the run after one that has failed.

``roles/node/tasks/rollout.yml`` includes the tasks of a batch once for the hosts that have the same batch.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.messages import printable
from ...common.report.host_ranges import compact_hosts
from ...common.report.output import show_report
from ...common.report.values import first_of
from ...common.runtime.private_names import hide_source, task_of
from ...common.runtime.task_result import shown_as_skipped
from ...common.step import INPUT_ERRORS
from ..journal.entries import JournalStep, all_entries, current_entries, enter
from ..journal.permission import stop_of
from ..journal.records import Looked, RunNamed
from ..journal.result import batch_failures
from ..look.clearance import note_refusal, note_told, stop_unless_allowed
from ..look.host_record import HostBatch, HostRecord
from ..look.host_settings import HostSettings
from ..look.host_steps import failure_of_execution
from ..look.modules import NodeModules
from ..look.node_plan import HostRefusedError
from ..records.host_changes import HostChanges
from ..records.store import ReviewedUse, ReviewStore, read_records
from ..write import runs
from ..write.batches import ChangeKind
from ..write.commands import Reach, undo_commands_for
from ..write.decision import judge_again
from ..write.guarded import announce_run, begin_write, can_try
from ..write.node_write import NodeWrite, install_packages, refused_task
from ..write.run_ids import new_run_id
from ..write.running_batch import RunningBatch, batches_of, limits_of, needs_canary, running_batch

_Hosts = Mapping[str, tuple[HostRecord, HostSettings]]


def _with_settings(records: Sequence[HostRecord]) -> dict[str, tuple[HostRecord, HostSettings]]:
    return {record.host: (record, record.settings) for record in records if record.settings}


def plan_rollout(store: ReviewStore, use: ReviewedUse, records: Sequence[HostRecord],
                 changes: Mapping[str, HostChanges], order: Sequence[str]) -> None:
    """Give each approved host that has work its batch. The caller holds the lock, and saves the records."""
    approved = _with_settings(records)
    if not any(record.work or settings.is_removal for record, settings in approved.values()):
        return
    # Endpoints that move during the run also concern a host that has no changes now.
    writing = {host: (record, settings) for host, (record, settings) in approved.items()
               if record.work or settings.is_removal or settings.window.has_current_endpoints}
    guarded = {host: (record, settings) for host, (record, settings) in writing.items()
               if settings.window.has_guard and (record.changes_traffic or settings.window.has_current_endpoints)}
    if guarded and _is_blocked(use):
        return
    waves = _assign_batches(store, use, writing, changes, order)
    use.run_id = _run_of(guarded, waves) if guarded else new_run_id()


def _assign_batches(store: ReviewStore, use: ReviewedUse, writing: _Hosts, changes: Mapping[str, HostChanges],
                    order: Sequence[str]) -> int:
    """Put the batch of each host into its record. Return the most waves that a batch has."""
    hosts = [host for host in order if host in writing]
    limits = limits_of(writing[hosts[0]][1].window_settings)
    ranked = {host: _with_built_in(changes[host], writing[host][0]) for host in hosts if host in changes}
    batches = batches_of(hosts, ranked, store.verdict_notes.moves.values(), limits, use.written_batches)
    for position, batch in enumerate(batches):
        title = f"batch {position + 1} of {len(batches)}, {compact_hosts(batch)}"
        for host in batch:
            writing[host][0].batch = HostBatch(batch, title, is_first=position == 0)
    # A batch that tests no edit is no canary for the next batch of the play.
    if any(ChangeKind.of(changes[host]) == ChangeKind.EDIT for host in hosts):
        use.written_batches += len(batches)
    return max(RunningBatch(batch, limits.forks).waves for batch in batches)


def _with_built_in(changes: HostChanges, record: HostRecord) -> HostChanges:
    """Return the changes of a host, with its built-in connections as one more entry that a canary can try."""
    return changes._replace(joint=changes.joint._replace(triable=changes.joint.triable + bool(record.built_in)))


def _waiting_hosts(review: str, hosts: Sequence[str]) -> _Hosts:
    records = map(HostRecord.read, hosts)
    return _with_settings([record for record in records if record.review == review and record.batch])


def batches_result(review: str, hosts: Sequence[str]) -> dict[str, Any]:
    """Return the result that tells the tasks of the rollout when each host is written, and which tasks it needs."""
    waiting = _waiting_hosts(review, hosts)
    batches = {host: record.batch for host, (record, _settings) in waiting.items() if record.batch}
    all_settings = [settings for _record, settings in waiting.values()]
    return {"canary": {host: batch.title for host, batch in batches.items() if batch.is_first},
            "later": {host: batch.title for host, batch in batches.items() if not batch.is_first},
            "forks": min((settings.window_settings.play.forks for settings in all_settings), default=1),
            "write": _write_tasks(waiting), "has_moves": bool(ReviewStore.read().verdict_notes.moves)}


def _may_try(record: HostRecord, settings: HostSettings) -> bool:
    """Return whether a waiting host needs the tasks for trials. Only a look that finds changes knows that."""
    gets_changes_later = record.missing or (settings.window.has_current_endpoints and not record.changes_traffic)
    return can_try(record, settings) or bool(gets_changes_later and settings.window.tries_connections)


def _write_tasks(hosts: _Hosts) -> str:
    """Return the name of the shortest file of tasks that has the checks of all hosts."""
    if any(_may_try(record, settings) for record, settings in hosts.values()) or ReviewStore.read().verdict_notes.moves:
        return "checked_write"
    has_probes = any(settings.window.probes or settings.window.probe_tasks for _record, settings in hosts.values())
    return "probed_write" if has_probes else "write"


def _choose_next_canary(review: str, hosts: Sequence[str]) -> bool:
    """Divide the hosts that remain again, so that the first of them is written alone. Return whether any remain."""
    with ReviewStore.locked() as store:
        use, waiting = store.use(review), _waiting_hosts(review, hosts)
        if use and waiting:
            use.written_batches = 0
            _assign_batches(store, use, waiting, read_records(review, waiting), hosts)
        for record, _settings in waiting.values():
            record.save()
    return bool(waiting)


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


def _run_of(guarded: _Hosts, waves: int) -> str:
    """Return the id of the run. A node can undo only its last run, so a second use of the role on it is a new one."""
    run_id, earlier = next(reversed(runs.runs_of_role().items()), ("", []))
    if not run_id or not guarded.keys().isdisjoint(earlier):
        run_id, earlier = new_run_id(), []
    enter(RunNamed(run_id, list(guarded)))
    for folder in {record.folder for record, _settings in guarded.values()}:
        runs.enter_run(folder, run_id, guarded)
    of_run = {**guarded, **_with_settings(list(map(HostRecord.read, earlier)))}
    commands = undo_commands_for(run_id, {host: Reach(*settings.reach) for host, (_record, settings) in of_run.items()})
    seconds = max(settings.window.guard_seconds(waves) for _record, settings in guarded.values())
    announce_run(run_id, seconds, [undo.command for undo in commands])
    return run_id


def begin_turn(modules: NodeModules, read_again: Callable[[HostSettings, str], HostSettings]) -> dict[str, Any]:
    """Begin the batch of a host, and return the result of ``begin_write``. Raises ``StoppedError``.

    ``read_again``: returns the settings with the objects of this moment, which hosts with the same text share.
    """
    record, settings = modules.record, modules.settings
    name, may_try = _enter_batch(modules), _may_try(record, settings)
    try:
        if settings.window.has_current_endpoints and settings.clusters:
            record.settings = read_again(settings, name)
            modules = NodeModules(modules.steps, record, record.settings)
        installed = install_packages(modules)
        # With new commands, the modules can read rules that the look could not.
        if installed.get("changed") or modules.settings.checksums != settings.checksums:
            judge_again(modules)
        if not may_try:
            # The batch may lack the tasks for connections that only the second look has found.
            record.built_in = ""
        record.save()
        return modules.steps.with_ansible_fields({**installed, **begin_write(modules)})
    except HostRefusedError as error:
        return refused_task(str(error))
    except AnsibleError as error:
        return failure_of_execution(error)
    except INPUT_ERRORS as error:
        return {"failed": True, "msg": str(error)}


def _enter_batch(modules: NodeModules) -> str:
    """Begin the batch of a host, unless another of its hosts has done that. Return its name."""
    record = modules.record
    batch, record.batch = record.batch or HostBatch([modules.host], "", False), None
    name = f"{record.review} {min(batch.hosts)}"
    with ReviewStore.locked() as store:
        use = store.use(record.review)
        if use and running_batch().begun.name != name:
            stop_unless_allowed(modules.host, JournalStep.BATCH, task_of(modules.action))
            forks = modules.settings.window_settings.play.forks
            RunningBatch(batch.hosts, forks).begin(use.run_id, batch.is_first, name)
    record.save()
    return name


def write_alone(modules: NodeModules) -> dict[str, Any]:
    """Write an approved host in a play that cannot have batches. Raises ``AnsibleError`` and ``HostRefusedError``."""
    record = modules.record
    if not (record.is_approved and (record.work or modules.settings.is_removal)):
        return shown_as_skipped()
    stop_unless_allowed(modules.host, JournalStep.UNGUARDED, task_of(modules.action))
    installed = install_packages(modules)
    write = NodeWrite(modules)
    write.run_unguarded()
    result = write.task_result()
    return {**result, "changed": bool(result.get("changed") or installed.get("changed"))}


def end_batch(record: HostRecord, task: Any, hosts: Sequence[str], is_first: bool) -> dict[str, Any]:
    """Fail unless each host of the last batch is confirmed. The task runs once, so that ends the play for all hosts.

    If the play rescues or ignores the failure, later writes still stop. ``is_first``: the batches that follow can
    still change. The result says in ``needs_canary`` whether they have.
    """
    entries = current_entries()
    if not stop_of(entries, record.host) and (failures := batch_failures(entries)):
        hosts_by_reason: dict[str, list[str]] = {}
        for host, reason in failures.items():
            hosts_by_reason.setdefault(reason, []).append(host)
        note_told(record.host)
        hide_source(task)
        reasons = (f"{compact_hosts(failed)}: {reason}" for reason, failed in hosts_by_reason.items())
        return {"failed": True, "msg": first_of(reasons, ". ")}
    stop_unless_allowed(record.host, JournalStep.BATCH, task)
    reason = needs_canary() if is_first else ""
    has_new_batches = bool(reason) and _choose_next_canary(record.review, hosts)
    if has_new_batches:
        show_report([reason])
    return {"needs_canary": has_new_batches}
