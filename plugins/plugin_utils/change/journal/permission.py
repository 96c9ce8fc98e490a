# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the journal whether a host may take a step now. Nothing here reads a file.

- After a stop, or while the last batch is not confirmed, nothing else is written.
- Only a refusal can be rescued. Each later use of a role is then judged on its own.
- The hosts of a batch are written only if all are prepared, and confirmed only if all have passed their checks.
- A host that is confirmed is taken back if the other node of its floating IP is not.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from ...common.report.host_ranges import compact_hosts
from . import records
from .entries import JournalEntry, JournalStep
from .records import BatchStep, UndoCause


@dataclass
class BatchMember:
    """How far one host of a batch has got. A field is None until its step has come so far."""

    prepared: records.Prepared | None = None
    is_write_sent: bool = False
    write: records.WriteEnded | None = None
    #: The steps of ``CheckPassed``.
    passed_checks: set[str] = field(default_factory=set)
    failure: records.StepFailed | None = None
    is_confirm_sent: bool = False
    confirmed: records.Confirmed | None = None
    confirm_failure: records.ConfirmFailed | None = None
    undo: records.UndoSent | None = None
    undone: records.UndoEnded | None = None

    def add(self, record: records.BatchRecord) -> None:
        """Take the next record of the host."""
        match record:
            case records.Prepared():
                self.prepared = record
            case records.WriteSent():
                self.is_write_sent = True
            case records.WriteEnded():
                self.write = record
            case records.CheckPassed():
                self.passed_checks.add(record.step)
            case records.StepFailed():
                self.failure = self.failure or record
            case records.ConfirmSent():
                self.is_confirm_sent = True
            case records.Confirmed():
                self.confirmed = record
            case records.ConfirmFailed():
                self.confirm_failure = record
            case records.UndoSent():
                self.undo, self.undone = record, None
            case records.UndoEnded():
                self.undone = record

    @property
    def turn(self) -> records.Prepared:
        """What it has to do. Until that is known, it counts as a host with a guarded write."""
        return self.prepared or records.Prepared()

    def has_passed(self, step: BatchStep) -> bool:
        """Return whether it has taken a step of a write with success, or does not need that step."""
        turn = self.turn
        match step:
            case BatchStep.PREPARE:
                return self.prepared is not None
            case BatchStep.TRY_BEFORE | BatchStep.TRY_AFTER:
                return not turn.has_trials or step in self.passed_checks
            case BatchStep.WRITE:
                return not turn.writes or bool(self.write and not self.write.has_failed)
            case BatchStep.PROBE:
                return not turn.has_probes or step in self.passed_checks
            case BatchStep.CONFIRM:
                return not turn.is_guarded or self.confirmed is not None
        return True

    @property
    def is_prepared(self) -> bool:
        """Whether it has passed all steps before the write, and has failed in none."""
        has_failed = self.failure or self.undo or self.confirm_failure or (self.write and self.write.has_failed)
        return not has_failed and all(map(self.has_passed, (BatchStep.PREPARE, BatchStep.TRY_BEFORE)))

    @property
    def is_checked(self) -> bool:
        """Whether it has passed all steps before the confirmation."""
        return self.is_prepared and all(map(self.has_passed, (BatchStep.WRITE, BatchStep.PROBE, BatchStep.TRY_AFTER)))

    @property
    def is_complete(self) -> bool:
        """Whether it has passed all steps."""
        return self.is_checked and self.has_passed(BatchStep.CONFIRM)

    @property
    def is_taken_back(self) -> bool:
        """Whether it is rolled back after its confirmation, for the sake of a floating IP."""
        return bool(self.undo and self.undo.cause == UndoCause.PARTNER)

    @property
    def is_confirmed(self) -> bool:
        """Whether the node keeps its new rules. It may have confirmed although its answer was lost."""
        return not self.is_taken_back and bool(self.confirmed or (self.undone and self.undone.is_confirmed))

    @property
    def may_have_confirmed(self) -> bool:
        """Whether the confirmation was sent, and the node has not refused it."""
        return self.confirm_failure.is_answer_lost if self.confirm_failure else self.is_confirm_sent

    @property
    def may_know_run(self) -> bool:
        """Whether the node has armed the guard of this run, or may have."""
        return self.write.may_be_armed if self.write else self.is_write_sent and self.turn.is_guarded

    @property
    def may_be_armed(self) -> bool:
        """Whether the controller must roll the node back after a failure."""
        return self.may_know_run and not self.confirmed


class JournalBatch:
    """The batch that has begun last. It has no members before the first one."""

    def __init__(self, entries: Sequence[JournalEntry]) -> None:
        self.begun = records.BatchBegun()
        self.members: dict[str, BatchMember] = {}
        self._rounds: list[records.RoundBegun] = []
        self._other_senders: Sequence[str] = ()
        for record, host in entries:
            match record:
                case records.BatchBegun():
                    self.begun, self.members = record, {name: BatchMember() for name in record.hosts}
                    self._rounds, self._other_senders = [], ()
                case records.RoundBegun():
                    self._rounds.append(record)
                case records.SendersChosen():
                    self._other_senders = record.hosts
                case records.BatchRecord() if host in self.members:
                    self.members[host].add(record)

    @property
    def last_round(self) -> records.RoundBegun | None:
        """The round that has begun last."""
        return self._rounds[-1] if self._rounds else None

    def was_asked(self, step: BatchStep, host: str) -> bool:
        """Return whether a round has given a host this step."""
        return any(begun.step == step and host in begun.hosts for begun in self._rounds)

    @property
    def failed_hosts(self) -> list[str]:
        """Between two rounds: the hosts that have failed, or have not passed a step for which they were asked."""
        missed = {host for begun in self._rounds for host in begun.hosts
                  if host in self.members and not self.members[host].has_passed(BatchStep(begun.step))}
        return [host for host, member in self.members.items() if member.failure or host in missed]

    @property
    def senders(self) -> list[str]:
        """All who try connections. An empty name stands for the controller."""
        return [*(host for host, member in self.members.items() if member.turn.has_trials), *self._other_senders]

    @property
    def unconfirmed(self) -> list[str]:
        """The hosts that have not passed all steps."""
        return [host for host, member in self.members.items() if not member.is_complete]

    @property
    def has_trials(self) -> bool:
        """Whether a host tries real connections."""
        return any(member.turn.has_trials for member in self.members.values())

    def stranded_partners(self, host: str) -> list[str]:
        """Return the hosts for whose sake a confirmed host must be taken back."""
        if not self.members[host].is_confirmed:
            return []
        return [other for other in self.begun.partners.get(host, ())
                if self.members[other].turn.writes and not self.members[other].is_confirmed]


def why_not(entries: Sequence[JournalEntry], host: str, step: JournalStep) -> str:
    """Return why a host must not take a step now; an empty text if it may. A rollback need not ask."""
    if stop := stop_of(entries, host):
        return stop.reason
    batch = JournalBatch(entries)
    member = batch.members.get(host)
    if member and step in (JournalStep.WRITE, JournalStep.CONFIRM):
        behind = [name for name, other in batch.members.items()
                  if not (other.is_prepared if step == JournalStep.WRITE else other.is_checked)]
        return failed_beside(behind) if behind else ""
    if not batch.unconfirmed or (step == JournalStep.UNGUARDED and member and member.is_complete):
        return ""
    return f"the run has stopped, because {compact_hosts(batch.unconfirmed)} is not confirmed"


def failed_beside(hosts: Sequence[str]) -> str:
    """Return the reason of a host that is held back by other hosts."""
    return f"{compact_hosts(hosts)} has failed in the same batch"


def stop_of(entries: Sequence[JournalEntry], host: str = "") -> records.Stopped | None:
    """Return the first stop that holds for a host; without a host, the first that holds for all."""
    return next(iter(_stops_of(entries, host)), None)


def _stops_of(entries: Sequence[JournalEntry], host: str) -> list[records.Stopped]:
    stops: list[records.Stopped] = []
    for record, _host in entries:
        if isinstance(record, records.Stopped):
            stops.append(record)
        elif isinstance(record, records.Resumed) and host in ("", *record.hosts):
            stops = [stop for stop in stops if not isinstance(stop, records.Refused)]
    return stops


def is_rescued(entries: Sequence[JournalEntry], host: str, failed: Collection[str]) -> bool:
    """Return whether only refusals stop a host, and a task has failed with each on a host that is still in the run.

    ``failed``: the hosts that have left the run. A refused host must itself have failed with its refusal.
    """
    stops = _stops_of(entries, host)
    if not stops or untold_refusal(entries) or untold_refusal(entries, host):
        return False
    rescued = {told for record, told in entries if isinstance(record, records.Told)}.difference(failed)
    return all(isinstance(stop, records.Refused) and not rescued.isdisjoint(stop.hosts) for stop in stops)


def untold_refusal(entries: Sequence[JournalEntry], host: str = "") -> str:
    """Return the last refusal of a host with which none of its tasks has failed yet. Without a host, any task counts.

    Check mode writes nothing, so it may go on after a refusal that the play has rescued.
    """
    reason = ""
    for record, told in entries:
        if isinstance(record, records.Refused) and host in ("", *record.hosts):
            reason = record.reason
        elif isinstance(record, records.Told) and host in ("", told):
            reason = ""
    return reason
