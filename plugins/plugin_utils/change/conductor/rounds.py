# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns a task of Ansible into a round of the conductor.

The process of each host asks for the round of its task. The first one enters it in the journal, and the others read
it there, so a host that waits for a fork gets the same answer although other hosts have already taken their step.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Any, Protocol

from ..journal.entries import current_entries, enter, round_lock
from ..journal.permission import JournalBatch
from ..journal.records import BatchStep, RoundBegun, StepFailed
from .transaction import next_round, why_undone

DECISIONS = (BatchStep.CHOOSE_SENDERS, BatchStep.ALLOW_WRITE, BatchStep.ALLOW_CONFIRM)


class Node(Protocol):
    """One host of the running batch. Each method enters what it does in the journal, and returns a task's result."""

    host: str

    def decide(self, step: BatchStep) -> None:
        """Take one of the ``DECISIONS`` for the batch. A problem is entered as a failure of its hosts."""

    def write(self) -> dict[str, Any]:
        """Arm the guard, and write the rules."""

    def confirm(self) -> dict[str, Any]:
        """Keep the rules, and end the guard."""

    def undo(self, failure: StepFailed) -> dict[str, Any]:
        """Restore the old rules, if the node may have a guard."""

    def take_back(self) -> dict[str, Any]:
        """Restore the old rules of a node that is confirmed."""


def begin_round(task: str, steps: Collection[BatchStep], decide: Callable[[BatchStep], None]) -> RoundBegun | None:
    """Return the round of a task; None if none of the ``steps`` that it can take is due.

    ``task``: a text that all its hosts have. ``decide``: takes those of the steps that are ``DECISIONS``.
    """
    with round_lock():
        entries = current_entries()
        if (last := JournalBatch(entries).last_round) and last.task == task:
            return last
        while (due := next_round(entries)) and due.step in steps:
            if due.step not in DECISIONS:
                begun = RoundBegun(due.step, due.hosts, task)
                enter(begun)
                return begun
            # A decision that ends with an error stays due.
            decide(due.step)
            enter(RoundBegun(due.step, due.hosts))
            entries = current_entries()
    return None


def take_step(node: Node, task: str, steps: Collection[BatchStep]) -> dict[str, Any] | None:
    """Return the result of a host's step in the round of a task; None if it has nothing to do."""
    if node.host not in JournalBatch(current_entries()).members:
        return None
    begun = begin_round(task, steps, node.decide)
    if begun is None or node.host not in begun.hosts:
        return None
    actions: dict[str, Callable[[], dict[str, Any]]] = {
        BatchStep.WRITE: node.write, BatchStep.CONFIRM: node.confirm, BatchStep.TAKE_BACK: node.take_back,
        BatchStep.UNDO: lambda: node.undo(why_undone(current_entries(), node.host))}
    # Any other step had a task of its own, which Ansible has skipped. It now counts as failed.
    return actions[begun.step]() if begun.step in actions else None


def why_held_back(host: str) -> str:
    """Return why a host must take the way back, at the end of the last task of a write; empty if it need not."""
    entries = current_entries()
    batch = JournalBatch(entries)
    is_confirming = batch.last_round is not None and batch.last_round.step == BatchStep.CONFIRM
    return "" if is_confirming or host not in batch.unconfirmed else why_undone(entries, host).error


def share_senders(senders: Sequence[str], members: Collection[str], present: Sequence[str]) -> dict[str, list[str]]:
    """Return the senders for which the process of each host opens connections.

    ``present``: the hosts that run the task. Each sends for itself. The controller and the other hosts go to those
    with the least to do, which reach them by delegation. A member that has left the play sends nothing.
    """
    shares = {host: [host] if host in senders else [] for host in present}
    for sender in senders:
        if shares and sender not in shares and sender not in members:
            min(shares.values(), key=len).append(sender)
    return {host: share for host, share in shares.items() if share}
