# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The order of the write of one batch, as a function of the journal. Nothing here reads a file.

For a canary with expectations, the rounds are::

    prepare node1 -> try node1, node2 -> write node1 -> try node1, node2 -> confirm node1

Each host is asked for each step once. If it has been asked and the journal has no success, it has failed, so a lost
host and a killed task need no record. After the first failure, only the way back remains.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ..journal.entries import JournalEntry
from ..journal.permission import JournalBatch, failed_beside, stop_of
from ..journal.records import BatchStep, StepFailed, UndoCause


class Round(NamedTuple):
    """One step, and the hosts that take it at the same time."""

    step: BatchStep
    hosts: Sequence[str]


#: A decision is taken on the controller, once for the batch. An empty name stands for the controller.
_CONTROLLER = ("",)


def next_round(entries: Sequence[JournalEntry]) -> Round | None:
    """Return what follows when all hosts have ended the last round; None if the batch is over."""
    batch = JournalBatch(entries)
    has_failed = bool(batch.failed_hosts or _stop_reason(entries, batch))
    for step, hosts in _way_back(batch) if has_failed else _transaction(batch):
        if due := [host for host in hosts if not batch.was_asked(step, host)]:
            return Round(step, due)
    return None


def _transaction(batch: JournalBatch) -> Iterator[Round]:
    """Yield the rounds of a batch in which nothing fails."""
    turns = {host: member.turn for host, member in batch.members.items()}
    yield Round(BatchStep.PREPARE, list(turns))
    if batch.has_trials:
        yield Round(BatchStep.CHOOSE_SENDERS, _CONTROLLER)
        yield Round(BatchStep.TRY_BEFORE, batch.senders)
        yield Round(BatchStep.ALLOW_WRITE, _CONTROLLER)
    yield Round(BatchStep.WRITE, [host for host, turn in turns.items() if turn.writes])
    yield Round(BatchStep.PROBE, [host for host, turn in turns.items() if turn.has_probes])
    if batch.has_trials:
        yield Round(BatchStep.TRY_AFTER, batch.senders)
        yield Round(BatchStep.ALLOW_CONFIRM, _CONTROLLER)
    # The new node of a floating IP comes first. If the controller is lost then, the old one rolls back and keeps it.
    for hosts in batch.begun.confirmations or [list(turns)]:
        yield Round(BatchStep.CONFIRM, [host for host in hosts if turns[host].is_guarded])


def _way_back(batch: JournalBatch) -> Iterator[Round]:
    """Yield the rounds after a failure."""
    yield Round(BatchStep.UNDO, [host for host in batch.unconfirmed if not batch.members[host].is_taken_back])
    if any(member.may_be_armed and member.turn.has_trials for member in batch.members.values()):
        yield Round(BatchStep.TRY_AGAIN, batch.senders)
    yield Round(BatchStep.TAKE_BACK, [host for host in batch.members if batch.stranded_partners(host)])


def why_undone(entries: Sequence[JournalEntry], host: str) -> StepFailed:
    """Return why a host of the round ``UNDO`` leaves its batch."""
    batch = JournalBatch(entries)
    if failure := batch.members[host].failure:
        return failure
    if host in batch.failed_hosts or not (batch.failed_hosts or _stop_reason(entries, batch)):
        return StepFailed("Ansible has not run all its tasks")
    return StepFailed(_stop_reason(entries, batch) or failed_beside(batch.failed_hosts), UndoCause.HELD_BACK)


def _stop_reason(entries: Sequence[JournalEntry], batch: JournalBatch) -> str:
    return next((stop.reason for host in batch.members if (stop := stop_of(entries, host))), "")
