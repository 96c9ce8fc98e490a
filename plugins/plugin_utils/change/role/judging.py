# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks with which a role has the changes of all hosts judged together.

With ``--check``, one summary follows the last role. A real run has one before the first write of each. It covers the
hosts of the batch, and those of an earlier play that has reviewed all hosts with ``tasks_from: review``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ansible.errors import AnsibleError

from ...common.command_state import STATE
from ...common.runtime.task_result import shown_as_skipped
from ...common.selection.same_machines import wrong_machines
from ...common.step import INPUT_ERRORS
from ..journal.entries import JournalStep, all_entries, current_entries
from ..journal.permission import untold_refusal, why_not
from ..journal.result import written_modules
from ..look.host_record import HostRecord
from ..look.modules import NodeModules
from ..look.node_plan import node_plan
from ..records.host_changes import HostChanges
from ..records.machines import noted_machines
from ..records.store import ReviewedUse, ReviewStore, VerdictNotes, add_record, read_records
from ..write.earlier_runs import with_earlier_runs
from .playbook_uses import role_uses
from .rollout import plan_rollout
from .summary import RUN, add_failed_hosts, end_use, show_review, statistics_of
from .uses import RecordedUse, review_uses

_LEFT = "an earlier task has failed, see above"


class PlayHosts(NamedTuple):
    """Where Ansible is in a play."""

    #: The hosts that have not failed, and those of them in the running batch of ``serial``.
    remaining: Sequence[str]
    batch: Sequence[str]
    #: Whether the batches follow the order of the inventory, and whether each task ends on all hosts before the next.
    is_in_order: bool
    is_in_step: bool

    def are_all_in(self, use: ReviewedUse) -> bool:
        """Return whether no more host can join a review. If that is unknown, ``finish_command`` ends it."""
        has_serial = len(self.batch) < len(self.remaining)
        if (self.is_in_step and not has_serial) or {*self.remaining} <= {*use.waiting}:
            return True
        return self.is_in_step and self.is_in_order and self.remaining[-1] in self.batch


def join_unchanged(modules: NodeModules) -> dict[str, Any]:
    """Add a host without changes to the review. Its entries and routes matter for the changes of others."""
    record = modules.record
    if record.is_joined or not modules.settings.modules:
        return shown_as_skipped()
    try:
        changes = with_earlier_runs(modules, node_plan(modules).changes(modules))
    except (AnsibleError, *INPUT_ERRORS) as error:
        record.error = str(getattr(error, "message", error))
        record.save()
        raise
    record.results, record.outlook, record.is_joined = {}, None, True
    with ReviewStore.locked() as store:
        record.save()
        if use := store.use(record.review):
            add_record(use, changes)
    return modules.steps.with_ansible_fields({})


def summarise(record: HostRecord, hosts: PlayHosts) -> dict[str, Any]:
    """Judge the changes, unless the task of another host has done that.

    Return the statistics, and in ``end`` the step of the role's last task; an empty text if it has none.
    """
    statistics = {}
    with ReviewStore.locked() as store:
        use = store.use(record.review)
        if use is None:
            return {"end": ""}
        is_due = hosts.are_all_in(use) if use.is_check else hosts.is_in_step or record.host in use.waiting
        if use.waiting and is_due:
            records = _covered_records(use, hosts)
            if use.is_check:
                end_use(store, use, waits=bool(use.later_hosts))
            else:
                _judge_writes(store, use, records, hosts)
            statistics = statistics_of(store)
    entries, asking = current_entries(), hosts.batch if hosts.is_in_step else [record.host]
    if any(untold_refusal(entries, host) if use.is_check else why_not(entries, host, JournalStep.BATCH)
           for host in asking):
        return {"end": "refuse", **statistics}
    if use.is_check:
        return {"end": "", **statistics}
    if not hosts.is_in_step:
        return {"end": "write_alone", **statistics}
    return {"end": "end_batch" if use.run_id else "", **statistics}


def _judge_writes(store: ReviewStore, use: ReviewedUse, records: list[HostRecord], hosts: PlayHosts) -> None:
    """Approve the waiting hosts unless they are refused, and give those that have work their batches."""
    changes, use.waiting, use.run_id, use.batches = read_records(use.name, use.waiting), [], "", []
    store.looks_of(use.name).needs_verdict = False
    notes: VerdictNotes | None = VerdictNotes()
    if any(own.needs_verdict or own.error for own in changes.values()):
        notes = _earlier_verdict(store, use, changes, hosts) or _new_verdict(store, use, changes, hosts)
    if notes is None:
        return
    store.note_verdict(notes)
    approved = [record for record in records if not changes[record.host].error]
    if hosts.is_in_step:
        by_host = {record.host: record for record in approved}
        plan_rollout(store, use, [by_host[host] for host in hosts.batch if host in by_host], changes)
    for record in approved:
        record.is_approved = True
        record.save()


def _earlier_verdict(store: ReviewStore, use: ReviewedUse, changes: Mapping[str, HostChanges],
                     hosts: PlayHosts) -> VerdictNotes | None:
    """Return the verdict of an earlier play, if that has judged the same changes with the same other hosts."""
    reviews = [other for other in store.uses if other.role == use.role and other.passed]
    if len(reviews) != 1 or not reviews[0].notes:
        return None
    if wrong_machines(noted_machines(), [use.hosts]):
        # The earlier review has only warned about these.
        return None
    [review], writing = reviews, {*hosts.remaining, *use.later_hosts}
    if not changes.keys() <= {*review.passed} <= writing.difference(RUN.failed_hosts() or ()):
        return None
    for host, reviewed in read_records(review.name, changes).items():
        if changes[host].error or reviewed.error or changes[host].evidence() != reviewed.evidence():
            return None
    return VerdictNotes(*review.notes)


def _new_verdict(store: ReviewStore, use: ReviewedUse, changes: Mapping[str, HostChanges],
                 hosts: PlayHosts) -> VerdictNotes | None:
    """Judge the hosts with those that have been written or will be, as far as an earlier review has read them.

    Return None if they are refused.
    """
    passed = store.passed(use.role)
    writing = {*hosts.remaining, *use.later_hosts, *written_modules(all_entries())}
    others = sorted(writing.intersection(passed).difference(changes, RUN.failed_hosts() or ()))
    known = {host: read_records(passed[host].name, [host])[host] for host in others}
    [review] = review_uses([RecordedUse(use, {**known, **changes})], is_whole=len(role_uses()) < 2,
                           machines=noted_machines(), without_node=STATE.without_node.all())
    is_shown_by_earlier_play = bool(others) and all(host in passed for host in changes)
    if review.is_refused or not is_shown_by_earlier_play:
        show_review(store, review)
    if review.is_refused:
        return None
    verdict = review.fleet.verdict
    use.passed += {host for floating in verdict.floating_ips for host in floating.joined} & changes.keys()
    return VerdictNotes.of(verdict)


def _covered_records(use: ReviewedUse, hosts: PlayHosts) -> list[HostRecord]:
    """Add the hosts that have failed to a use, and return the records of those that wait for a verdict."""
    left, waiting = set(use.hosts).difference(hosts.remaining), set(use.waiting)
    of_batch = hosts.batch if hosts.is_in_step else ()
    records = [record for record in map(HostRecord.read, sorted({*left, *waiting, *of_batch}, key=use.hosts.index))
               if record.review == use.name]
    add_failed_hosts(use, left.difference(record.host for record in records))
    for record in records:
        if not record.is_joined and (record.error or record.host in left):
            add_record(use, HostChanges(record.host, error=record.error or _LEFT))
    return [record for record in records if record.host in use.waiting]
