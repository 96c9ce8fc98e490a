# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the journal can say. Each thing that happens in a command has its own type of record."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils.text_enum import TextEnum


@dataclass(frozen=True)
class JournalRecord:
    """The base of all records. Their fields have only the types of JSON."""


# ---- of the command ----


@dataclass(frozen=True)
class CommandBegun(JournalRecord):
    """A play begins whose hosts get a result."""

    command: str
    hosts: Sequence[str]
    is_check: bool = False
    #: Seconds since the epoch.
    time: float = 0
    #: Where the result is saved, and whether that is done even if the command writes nothing.
    folder: str = ""
    is_wanted: bool = False
    #: The id of that result. It is no run's.
    result_id: str = ""
    #: The files of the inventory, and all its hosts.
    inventory: Sequence[str] = ()
    inventory_hosts: Sequence[str] = ()
    #: The ``sequence`` of the last result that was saved before it.
    sequence: int = 0


@dataclass(frozen=True)
class RunNamed(JournalRecord):
    """The role has named a run, or more hosts join it."""

    run_id: str
    hosts: Sequence[str]


@dataclass(frozen=True)
class BatchBegun(JournalRecord):
    """The hosts that are written together."""

    hosts: Sequence[str] = ()
    run_id: str = ""
    #: For a host in the move of a floating IP: all hosts of that move.
    partners: Mapping[str, Sequence[str]] = field(default_factory=dict)
    forks: int = 1
    #: Tells the batch from the one before it.
    name: str = ""
    #: How many batches in a row have been canaries, with this one.
    canaries: int = 0
    play: str = ""
    #: See ``ConfirmationOrder``. Without ``confirmations``, all hosts are confirmed at once.
    swapped: Sequence[str] = ()
    confirmations: Sequence[Sequence[str]] = ()
    #: Other hosts that run the tasks of the batch. Their processes open connections at the same time.
    helpers: Sequence[str] = ()


class BatchStep(TextEnum):
    """What the hosts of a batch do together. ``conductor/transaction.py`` has the order."""

    #: Install packages, and find the connections to try.
    PREPARE = "prepare"
    CHOOSE_SENDERS = "choose_senders"
    TRY_BEFORE = "try_before"
    ALLOW_WRITE = "allow_write"
    WRITE = "write"
    PROBE = "probe"
    TRY_AFTER = "try_after"
    ALLOW_CONFIRM = "allow_confirm"
    CONFIRM = "confirm"
    UNDO = "undo"
    TRY_AGAIN = "try_again"
    #: Undo a confirmed host, because the other node of its floating IP is not confirmed.
    TAKE_BACK = "take_back"


@dataclass(frozen=True)
class RoundBegun(JournalRecord):
    """These hosts are asked to take a step of the running batch."""

    #: A ``BatchStep``.
    step: str
    hosts: Sequence[str]
    #: Tells its task from the one before it.
    task: str = ""


@dataclass(frozen=True)
class SendersChosen(JournalRecord):
    """Who tries the running batch besides its own hosts. An empty name stands for the controller."""

    hosts: Sequence[str]


@dataclass(frozen=True)
class Stopped(JournalRecord):
    """No later step may write."""

    reason: str
    play: str = ""
    #: The hosts that have an own reason, and their ``Outcome``.
    outcomes: Mapping[str, Sequence[str]] = field(default_factory=dict)


@dataclass(frozen=True)
class Refused(Stopped):
    """A stop before a write, by a verdict or a plan."""

    hosts: Sequence[str] = ()


@dataclass(frozen=True)
class Resumed(JournalRecord):
    """The play has rescued the refusals so far, so these hosts are judged on their own again."""

    hosts: Sequence[str]


@dataclass(frozen=True)
class Noted(JournalRecord):
    """Lines for the end of the output."""

    lines: Sequence[str]
    #: Whether a signal has ended the command.
    is_interrupted: bool = False


@dataclass(frozen=True)
class RollbackTried(JournalRecord):
    """Whether the rollback of the running batch has helped."""

    text: str


@dataclass(frozen=True)
class CommandEnded(JournalRecord):
    """This record is not stored."""

    has_succeeded: bool


@dataclass(frozen=True)
class Reported(JournalRecord):
    """The result so far has been printed. A later playbook of the command gets a new one."""


# ---- of a host in the running batch, in their order ----


@dataclass(frozen=True)
class BatchRecord(JournalRecord):
    """A step that changes a node has one record before it is sent, and one with its outcome."""


@dataclass(frozen=True)
class Prepared(BatchRecord):
    """The host has its packages, and knows its connections."""

    writes: bool = True
    is_guarded: bool = True
    has_trials: bool = False
    has_probes: bool = False
    #: See ``marks_of`` and ``Reach``.
    marks: Sequence[str] = ()
    reach: Sequence[Any] = ()
    #: Each ``SystemChange`` of its review.
    system: Sequence[Sequence[str]] = ()
    #: The built-in connections that it cannot try, with the reasons. Empty if the user's entries are counted instead.
    untried: str = ""


@dataclass(frozen=True)
class WriteSent(BatchRecord):
    """The guard and the rules are on their way."""


@dataclass(frozen=True)
class WriteEnded(BatchRecord):
    """The node has answered the write, or the answer is lost."""

    has_failed: bool
    may_be_armed: bool
    #: The modules that have changed something, and the steps that have only stored their configuration.
    changes: Sequence[str] = ()
    only_stored: Sequence[str] = ()
    #: Those of the modules that have added no rule.
    no_new_rules: Sequence[str] = ()


@dataclass(frozen=True)
class CheckPassed(BatchRecord):
    """The host has passed all its probes, or has tried its connections."""

    #: A ``BatchStep``.
    step: str


@dataclass(frozen=True)
class ConfirmSent(BatchRecord):
    """The confirmation is on its way."""


@dataclass(frozen=True)
class Confirmed(BatchRecord):
    """The node keeps the write."""

    #: See ``Run.kinds``.
    wrote: Sequence[str]
    #: The modules that had rules before the run; None if that is unknown.
    rules_before: Sequence[str] | None = None
    #: Whether modules have got other options.
    has_edits: bool = False


@dataclass(frozen=True)
class ConfirmFailed(BatchRecord):
    """Without an answer, the node may have confirmed."""

    is_answer_lost: bool


class UndoCause(TextEnum):
    """Why a host leaves its batch."""

    FAILED = "failed"
    REFUSED = "refused"
    UNREACHABLE = "unreachable"
    #: Another host has failed before this one was written.
    HELD_BACK = "held back"
    #: It is confirmed, but the other node of its floating IP is not.
    PARTNER = "partner"


@dataclass(frozen=True)
class StepFailed(BatchRecord):
    """Why a step has failed on the host, or why a decision keeps it from the next one."""

    error: str
    #: An ``UndoCause``.
    cause: str = UndoCause.FAILED


@dataclass(frozen=True)
class UndoSent(BatchRecord):
    """The host is rolled back, if it may have a guard."""

    error: str
    #: An ``UndoCause``.
    cause: str = UndoCause.FAILED


@dataclass(frozen=True)
class UndoEnded(BatchRecord):
    """The answer of ``commit_guard``."""

    #: Why the rollback has failed; empty if it has not.
    error: str = ""
    #: The node had got its confirmation, so it keeps the write.
    is_confirmed: bool = False
    has_timed_out: bool = False
    not_restored: Sequence[str] = ()
    #: Whether it has left rules to kube-proxy or Felix, which a later rollback can restore.
    has_rules_left: bool = False
    #: Why the node had rolled back by itself.
    own_reason: str = ""


# ---- of any host ----


@dataclass(frozen=True)
class Looked(JournalRecord):
    """A role has read the node, or has failed to."""

    #: The steps that have something to do.
    work: Sequence[str]
    error: str = ""
    is_refused: bool = False
    #: None if the node has not answered.
    has_other_guard: bool | None = None


@dataclass(frozen=True)
class StepSent(JournalRecord):
    """A step without a guard is on its way."""

    name: str


@dataclass(frozen=True)
class StepEnded(JournalRecord):
    """The outcome of that step."""

    name: str
    error: str = ""
    is_changed: bool = False
    only_stores: bool = False
    #: Each ``SystemChange`` that it has made.
    system: Sequence[Sequence[str]] = ()


@dataclass(frozen=True)
class OwnTaskWrote(JournalRecord):
    """A task of the user has changed the rules of a module."""

    module: str


@dataclass(frozen=True)
class RunsRead(JournalRecord):
    """The node has said which runs it can undo."""

    undoable: Sequence[str]


@dataclass(frozen=True)
class RunUndone(JournalRecord):
    """The playbook rollback has undone a run on the node."""

    run_id: str
    has_rules_left: bool = False
    had_no_rules: bool = False


@dataclass(frozen=True)
class AddressesHeld(JournalRecord):
    """The floating IPs of the host before and after a module."""

    before: Sequence[str]
    after: Sequence[str]


@dataclass(frozen=True)
class GuardArmed(JournalRecord):
    """A guard that the node has, or may have."""

    run_id: str
    #: By the node's clock. Only the answer of the node has it.
    deadline: str = ""
    controller: str = ""
    state_dir: str = ""


@dataclass(frozen=True)
class GuardEnded(JournalRecord):
    """The node no longer has the guard of a run. Without a run, it has none at all."""

    run_id: str = ""


@dataclass(frozen=True)
class RolledBackAlone(JournalRecord):
    """The node has rolled back the run of an earlier command by itself."""

    run_id: str
    reason: str


@dataclass(frozen=True)
class ArmingFailed(JournalRecord):
    """The node has not armed a guard. It may have one of the same run from before."""

    run_id: str


@dataclass(frozen=True)
class Told(JournalRecord):
    """A task has failed because of a stop."""

    #: In the first such record, the hosts of each handler that is pending.
    handlers: Mapping[str, Sequence[str]] = field(default_factory=dict)


@dataclass(frozen=True)
class Left(JournalRecord):
    """Ansible has taken the host out of the run."""

    is_unreachable: bool
    error: str = ""


@dataclass(frozen=True)
class Done(JournalRecord):
    """A playbook is done with the host."""

    #: Its ``Outcome``, unless the other records tell it.
    outcome: Sequence[str] = ()
