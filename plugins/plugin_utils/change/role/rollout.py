# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides a write into batches, begins each, and ends the run after one that has failed.

``roles/node/tasks/judge.yml`` includes the tasks of a batch once for its hosts and its helpers.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.messages import printable
from ...common.command_state import STATE
from ...common.report.host_ranges import compact_hosts
from ...common.report.output import show_report
from ...common.report.values import first_of
from ...common.runtime.private_names import hide_source, task_of
from ...common.runtime.running_playbook import running_play_id
from ...common.runtime.task_result import shown_as_skipped
from ...common.step import INPUT_ERRORS
from ..journal.entries import JournalStep, all_entries, current_entries, enter
from ..journal.permission import JournalBatch, stop_of
from ..journal.records import Looked, RunNamed, Stopped
from ..journal.result import batch_failures
from ..look.clearance import note_refusal, note_told, stop_unless_allowed
from ..look.host_record import HostRecord
from ..look.host_settings import HostSettings
from ..look.host_steps import failure_of_execution
from ..look.modules import NodeModules
from ..look.node_plan import HostRefusedError
from ..records.host_changes import HostChanges
from ..records.store import PlannedBatch, ReviewedUse, ReviewStore, read_records
from ..write import runs
from ..write.batches import ChangeKind, groups_of
from ..write.commands import Reach, undo_commands_for
from ..write.decision import judge_again
from ..write.guarded import BatchNode, announce_run
from ..write.node_write import NodeWrite, install_packages, refused_task
from ..write.run_ids import new_run_id
from ..write.running_batch import RunningBatch, batches_of, limits_of, needs_canary, running_batch
from ..write.undo import failure_of_task

_Hosts = Mapping[str, tuple[HostRecord, HostSettings]]
#: A canary is usually tried by two other hosts and by the controller.
_MOST_HELPERS = 3


def _with_settings(records: Sequence[HostRecord]) -> dict[str, tuple[HostRecord, HostSettings]]:
    return {record.host: (record, record.settings) for record in records if record.settings}


def plan_rollout(store: ReviewStore, use: ReviewedUse, records: Sequence[HostRecord],
                 changes: Mapping[str, HostChanges]) -> None:
    """Give each approved host that has work its batch. ``records``: in the play's order. The caller has the lock."""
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
    waves = _assign_batches(store, use, writing, changes, list(approved))
    use.run_id = _run_of(guarded, waves) if guarded else new_run_id()


def _assign_batches(store: ReviewStore, use: ReviewedUse, writing: _Hosts, changes: Mapping[str, HostChanges],
                    order: Sequence[str]) -> int:
    """Plan the batches of a use. Return the most waves that one has. ``order``: all hosts that can run their tasks."""
    hosts = [host for host in order if host in writing]
    limits = limits_of(writing[hosts[0]][1].window_settings)
    ranked = {host: _with_built_in(changes[host], writing[host][0]) for host in hosts if host in changes}
    moves = store.verdict_notes.moves.values()
    batches = batches_of(hosts, ranked, moves, limits, use.written_batches)
    use.batches = list(_planned(batches, writing, order, moves, limits.forks))
    # A batch that tests no edit is no canary for the next batch of the play.
    if any(ChangeKind.of(changes[host]) == ChangeKind.EDIT for host in hosts):
        use.written_batches += len(batches)
    return max(RunningBatch(batch, limits.forks).waves for batch in batches)


def _planned(batches: Sequence[Sequence[str]], writing: _Hosts, order: Sequence[str], moves: Collection[Sequence[str]],
             forks: int) -> Iterator[PlannedBatch]:
    has_senders = any(settings.expectations.entries and settings.window.tries_connections
                      for _record, settings in writing.values())
    for position, batch in enumerate(batches):
        # Ansible runs includes in the order in which it first sees them, so the first host takes part in all.
        needs_order = position > 0 and len(batches) > 2 and order[0] not in batch
        helpers = [host for host in order if host not in batch][:_MOST_HELPERS if has_senders else int(needs_order)]
        windows = [writing[host][1].window for host in batch]
        yield PlannedBatch(f"batch {position + 1} of {len(batches)}, {compact_hosts(batch)}", batch, helpers,
                           is_canary=position == 0, forks=forks, has_moves=len(groups_of(batch, moves)) < len(batch),
                           has_probes=any(window.probes or window.probe_tasks for window in windows))


def _with_built_in(changes: HostChanges, record: HostRecord) -> HostChanges:
    """Return the changes of a host, with its built-in connections as one more entry that a canary can try."""
    return changes._replace(joint=changes.joint._replace(triable=changes.joint.triable + bool(record.built_in)))


def lacks_canary(use: ReviewedUse) -> str:
    """Return why the next node is a canary again; an empty text if it is not."""
    batch = running_batch()
    is_after_canary = batch.begun.name.startswith(f"{use.name} ") and batch.begun.canaries and not batch.unconfirmed
    is_planned = any(planned.is_canary for planned in use.batches)
    return needs_canary() if is_after_canary and use.batches and not is_planned else ""


def choose_next_canary(review: str, order: Sequence[str]) -> None:
    """Divide the hosts that remain again, so that the first of them is written alone."""
    with ReviewStore.locked() as store:
        use = store.use(review)
        if not (use and (reason := lacks_canary(use))):
            return
        approved = _with_settings([record for record in map(HostRecord.read, order)
                                   if record.review == review and record.is_approved])
        waiting = {host: approved[host] for batch in use.batches for host in batch.hosts if host in approved}
        if not waiting:
            use.batches = []
            return
        use.written_batches = 0
        _assign_batches(store, use, waiting, read_records(review, waiting), list(approved))
    show_report([reason])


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


def begin_turn(modules: NodeModules, title: str, read_again: Callable[[HostSettings, str], HostSettings],
               remaining: Collection[str]) -> dict[str, Any]:
    """Begin a batch, and return the result of ``BatchNode.prepare`` for one of its hosts. Raises ``StoppedError``.

    ``read_again``: returns the settings with the objects of this moment, which hosts with the same text share.
    ``remaining``: the hosts that are still in the play.
    """
    record, settings = modules.record, modules.settings
    name = batch_name(record.review, title)
    if not _enter_batch(modules, title, name):
        return {**shown_as_skipped(), "is_helper": True}
    try:
        if settings.window.has_current_endpoints and settings.clusters:
            record.settings = read_again(settings, name)
            modules = NodeModules(modules.steps, record, record.settings)
        installed = install_packages(modules)
        # With new commands, the modules can read rules that the look could not.
        if installed.get("changed") or modules.settings.checksums != settings.checksums:
            judge_again(modules)
        record.save()
        return modules.steps.with_ansible_fields({**installed, **BatchNode(modules, remaining).prepare()})
    except HostRefusedError as error:
        return refused_task(str(error))
    except AnsibleError as error:
        return failure_of_execution(error)
    except INPUT_ERRORS as error:
        return {"failed": True, "msg": str(error)}


def batch_name(review: str, title: str) -> str:
    """Return what tells a batch from all others of the command."""
    return f"{review} {title}"


def _enter_batch(modules: NodeModules, title: str, name: str) -> bool:
    """Begin a batch, unless another of its hosts has done that. Return False for a helper."""
    with ReviewStore.locked() as store:
        use = store.use(modules.record.review)
        planned = next((batch for batch in use.batches if batch.title == title), None) if use else None
        if not (use and planned):
            return modules.host in running_batch().members
        if modules.host not in planned.hosts:
            return False
        stop_unless_allowed(modules.host, JournalStep.BATCH, task_of(modules.action))
        use.batches.remove(planned)
        RunningBatch(planned.hosts, planned.forks).begin(use.run_id, planned.is_canary, name, planned.helpers)
    return True


def note_failure(record: HostRecord, title: str, failure: Mapping[str, Any]) -> None:
    """Enter that a task of a batch has failed on a host. ``failure``: see ``failure_of_task``."""
    entries, failed = current_entries(), failure_of_task(failure)
    batch = JournalBatch(entries)
    STATE.running_guards.discard(record.host)
    if batch.begun.name == batch_name(record.review, title) and record.host in batch.members:
        enter(failed, record.host)
    elif not stop_of(entries, record.host):
        enter(Stopped(f"{record.host}: {failed.error}", running_play_id()))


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


def end_batch(host: str, task: Any) -> dict[str, Any]:
    """Fail unless each host of the last batch is confirmed. The task runs once, so that ends the play for all hosts.

    If the play rescues or ignores the failure, later writes still stop.
    """
    entries = current_entries()
    if not stop_of(entries, host) and (failures := batch_failures(entries)):
        hosts_by_reason: dict[str, list[str]] = {}
        for failed_host, reason in failures.items():
            hosts_by_reason.setdefault(reason, []).append(failed_host)
        note_told(host)
        hide_source(task)
        reasons = (f"{compact_hosts(failed)}: {reason}" for reason, failed in hosts_by_reason.items())
        return {"failed": True, "msg": first_of(reasons, ". ")}
    stop_unless_allowed(host, JournalStep.BATCH, task)
    return {}
