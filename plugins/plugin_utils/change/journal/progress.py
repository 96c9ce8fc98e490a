# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows one host through the journal, and says what has become of it. Nothing here reads a file.

A step that changes a node is entered before it is sent, and again with its outcome::

    not reached -> prepared -> written, guard armed -> checked -> confirmed -> changed

A host that ends before its write is refused, not reached or failed. After its write, it is rolled back if a step fails
on any host of its batch. If it cannot be reached then, it is unconfirmed until its guard expires. If the controller
ends, a host that is being written is interrupted.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ....module_utils.agent.commit_confirm.runs import RULES, SYSCTLS, has_undo
from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.system.system_change import SystemChange
from ...common.report.system_lines import short_text
from . import outcomes, records
from .outcomes import Outcome
from .permission import BatchMember
from .records import UndoCause

#: The work of a host in the playbook rollback, which only the record ``Done`` ends.
PLAYBOOK_WORK = "playbook"
#: The outcome of a host that leaves its batch without a guard. Any other cause is a failure.
_UNWRITTEN: dict[str, str] = {UndoCause.UNREACHABLE: outcomes.UNREACHABLE, UndoCause.HELD_BACK: outcomes.NOT_REACHED,
                              UndoCause.REFUSED: outcomes.REFUSED}


class HostTurn(NamedTuple):
    """The part of a host in one batch."""

    run_id: str
    member: BatchMember
    #: Its floating IPs before the batch.
    addresses: Sequence[str]
    #: All hosts in the move of its floating IPs.
    partners: Sequence[str] = ()

    @property
    def is_undone(self) -> bool:
        """Whether the node has its old rules again, or gets them when its guard expires."""
        return self.member.may_know_run and not self.member.is_confirmed

    @property
    def wrote(self) -> Sequence[str]:
        """What the node keeps of a guarded write; see ``Run.kinds``."""
        if not self.member.is_confirmed:
            return ()
        return self.member.confirmed.wrote if self.member.confirmed else [RULES]

    @property
    def has_edits(self) -> bool:
        """Whether the node has confirmed other options."""
        return bool(self.member.confirmed and self.member.confirmed.has_edits)

    @property
    def kept_write(self) -> records.WriteEnded:
        """The changes of the modules that the node keeps."""
        write = None if self.is_undone else self.member.write
        return write or records.WriteEnded(has_failed=False, may_be_armed=False)

    @property
    def rule_modules(self) -> list[str]:
        """Those of these modules that have changed rules."""
        return [module for module in self.kept_write.changes if module not in self.kept_write.only_stored]

    @property
    def is_uncertain(self) -> bool:
        """Whether the node may have rules of the run, although it is not confirmed."""
        undone = self.member.undone
        return self.is_undone and (undone is None or bool(undone.error) or undone.has_rules_left)


@dataclass
class HostProgress:
    """All that the journal says about one host."""

    #: Whether a role or playbook has come to it.
    is_seen: bool = False
    #: The steps that have something to do, and those that were sent and have not ended.
    work: set[str] = field(default_factory=set)
    running: set[str] = field(default_factory=set)
    #: The steps without a guard that have changed something.
    changed: list[str] = field(default_factory=list)
    #: What they have changed besides rules.
    system: list[Sequence[str]] = field(default_factory=list)
    #: Each module that has changed rules without a guard, also in a user's task, and the number of turns before that.
    unguarded_rules: list[tuple[str, int]] = field(default_factory=list)
    turns: list[HostTurn] = field(default_factory=list)
    #: What a step without a guard or a playbook has said about it, and why Ansible has dropped it.
    outcome: Outcome | None = None
    left: Outcome | None = None
    is_told: bool = False
    #: The guards that it has or may have, by run.
    guards: dict[str, records.GuardArmed] = field(default_factory=dict)
    #: The runs whose guard has ended, and whether the node has said which guard it has.
    ended_guards: set[str] = field(default_factory=set)
    has_told_guards: bool = False
    #: The runs that the node can undo, and the one that the playbook rollback has undone.
    undoable_runs: Sequence[str] | None = None
    undone: records.RunUndone | None = None
    #: The reason for each run of an earlier command that the node has rolled back by itself.
    own_rollbacks: dict[str, str] = field(default_factory=dict)
    #: Its floating IPs when the command first read it, and after its last write.
    old_addresses: Sequence[str] | None = None
    addresses: Sequence[str] = ()

    def begin_turn(self, run_id: str, partners: Sequence[str]) -> None:
        """Note that a batch with this host begins."""
        self.turns.append(HostTurn(run_id, BatchMember(), self.addresses, partners))

    def add(self, record: records.JournalRecord) -> None:
        """Take the next record of the host."""
        match record:
            case records.BatchRecord() if self.turns:
                self.turns[-1].member.add(record)
                if isinstance(record, records.Confirmed) and self.turns[-1].member.is_complete:
                    self.work = set()
            case records.Looked():
                self._add_look(record)
            case records.StepSent():
                self.is_seen = True
                self.running.add(record.name)
            case records.StepEnded():
                self._add_step(record)
            case records.AddressesHeld():
                self._add_addresses(record)
            case records.OwnTaskWrote():
                self.unguarded_rules.append((record.module, len(self.turns)))
            case records.Told() | records.Left() | records.Done() | records.RunsRead() | records.RunUndone():
                self._add_end(record)
            case _:
                self._add_guard(record)

    def _add_look(self, look: records.Looked) -> None:
        self.is_seen = True
        self.has_told_guards |= look.has_other_guard is not None
        if look.error:
            self.outcome = Outcome(outcomes.REFUSED if look.is_refused else outcomes.FAILED, look.error)
        else:
            self.work, self.outcome = {*look.work}, None

    def _add_step(self, step: records.StepEnded) -> None:
        self.running.discard(step.name)
        if step.is_changed:
            self.changed.append(step.name)
            self.system += step.system
            if step.name in MODULE_ORDER and not step.only_stores:
                self.unguarded_rules.append((step.name, len(self.turns)))
        if step.error:
            self.outcome = Outcome(outcomes.FAILED, step.error)
        else:
            self.work.discard(step.name)

    def _add_addresses(self, held: records.AddressesHeld) -> None:
        if self.old_addresses is None:
            self.old_addresses = held.before
            self.turns = [turn._replace(addresses=held.before) for turn in self.turns]
        self.addresses = held.after

    def _add_end(self, record: records.JournalRecord) -> None:
        match record:
            case records.Told():
                self.is_told = True
            case records.Left() if not (self.is_told or self.left):
                self.left = Outcome(outcomes.UNREACHABLE if record.is_unreachable else outcomes.FAILED, record.error)
            case records.Done():
                self.work, self.running = set(), set()
                self.outcome = Outcome(*record.outcome) if record.outcome else self.outcome
            case records.RunsRead():
                self.undoable_runs = record.undoable
            case records.RunUndone():
                self.undone = record

    def _add_guard(self, record: records.JournalRecord) -> None:
        match record:
            case records.GuardArmed(run_id) if record.deadline or run_id not in self.guards:
                self.guards[run_id] = record
                self.has_told_guards |= bool(record.deadline)
            case records.GuardEnded(run_id):
                self.guards = {other: guard for other, guard in self.guards.items() if run_id not in ("", other)}
                self.ended_guards.add(run_id)
                self.has_told_guards = True
            case records.RolledBackAlone(run_id, reason):
                self.own_rollbacks[run_id] = reason
            case records.ArmingFailed(run_id) if run_id in self.guards and not self.guards[run_id].deadline:
                del self.guards[run_id]

    @property
    def held_addresses(self) -> Sequence[str]:
        """The floating IPs that it has once its guard has ended."""
        return self.turns[-1].addresses if self.turns and self.turns[-1].is_undone else self.addresses

    @property
    def undoable_turn(self) -> HostTurn | None:
        """Its last confirmed turn that has an undo."""
        for turn in reversed(self.turns):
            if turn.member.is_taken_back or has_undo(turn.wrote):
                return None if turn.member.is_taken_back else turn
        return None

    def modules(self) -> list[str]:
        """Return the modules whose changes the node keeps."""
        changed = {*self.changed, *(module for turn in self.turns for module in turn.kept_write.changes)}
        return [module for module in MODULE_ORDER if module in changed]

    def rule_modules(self) -> str:
        """Return the names of those that have changed rules."""
        changed = {module for module, _turns in self.unguarded_rules if module in self.changed}
        changed.update(*(turn.rule_modules for turn in self.turns))
        return ", ".join(module for module in MODULE_ORDER if module in changed)

    def kept_system(self) -> list[SystemChange]:
        """Return what the node keeps besides its rules."""
        of_turns = [change for turn in self.turns if turn.member.is_confirmed for change in turn.member.turn.system]
        return list(map(SystemChange._make, [*of_turns, *self.system]))

    def kept(self) -> Outcome:
        """Return what the node keeps of the command."""
        system = short_text(self.kept_system())
        rules = self.rule_modules()
        if rules or system:
            return Outcome(outcomes.CHANGED, "; ".join(filter(None, [rules or "no rules", system])))
        if self.modules():
            return Outcome(outcomes.CHANGED, "only the stored configuration")
        has_changes = self.changed or any(SYSCTLS in turn.wrote for turn in self.turns)
        return outcomes.WITHOUT_RULES if has_changes else Outcome(outcomes.UNCHANGED)

    def of_last_turn(self, effect: str, is_interrupted: bool = False) -> Outcome | None:
        """Return the outcome if its last batch has failed on it, or has left its guard armed. Otherwise return None.

        ``effect``: whether the rollback of that batch has helped. ``is_interrupted``: a signal has ended the command.
        """
        member = self.turns[-1].member if self.turns else BatchMember()
        if member.undo and member.undone:
            return _undone_outcome(member, member.undo, member.undone, effect)
        if member.undo and member.is_taken_back:
            return Outcome(outcomes.INTERRUPTED, f"{member.undo.error}. It may keep its new rules")
        if not member.may_be_armed:
            return None
        result, reason = self._unconfirmed(member, is_interrupted)
        return Outcome(result, f"{reason}. {_future(member)}")

    def _unconfirmed(self, member: BatchMember, is_interrupted: bool) -> Outcome:
        if not member.write:
            return Outcome(outcomes.INTERRUPTED, "the run has stopped during its write, so it may have the new rules")
        if member.is_confirm_sent and not member.confirm_failure:
            return Outcome(outcomes.INTERRUPTED, "the run has stopped during its confirmation")
        if self.left and self.left.result == outcomes.UNREACHABLE and self.left.details:
            return Outcome(outcomes.UNREACHABLE, self.left.details.removesuffix("."))
        if is_interrupted:
            return Outcome(outcomes.INTERRUPTED, "the run has stopped before its confirmation")
        return Outcome(outcomes.UNCONFIRMED,
                       member.undo.error if member.undo else "it has left the run before its confirmation")


def _undone_outcome(member: BatchMember, undo: records.UndoSent, undone: records.UndoEnded, effect: str) -> Outcome:
    """Return the outcome of a host on which a task of its batch has failed."""
    if member.is_confirmed or (member.is_taken_back and undone.error):
        return Outcome(outcomes.FAILED, f"{undo.error}. The node keeps its new rules.")
    if undone.error and undone.has_timed_out:
        return Outcome(outcomes.FAILED, f"{undo.error}. {_future(member)}.")
    if undone.error:
        return Outcome(outcomes.UNCONFIRMED, f"{undo.error}. The controller could not roll the node back "
                                             f"({undone.error}). {_future(member)}.")
    if undone.not_restored:
        return Outcome(outcomes.FAILED, f"{undo.error}. The guard has ended, but {'; '.join(undone.not_restored)}.")
    if member.may_know_run:
        return Outcome(outcomes.ROLLED_BACK, ". ".join(filter(None, [undo.error, effect, _own_rollback(undo, undone)])))
    if member.write and not member.write.has_failed:
        return Outcome(outcomes.FAILED, f"{undo.error}. The node has no guard, and keeps its new rules.")
    return Outcome(_UNWRITTEN.get(undo.cause, outcomes.FAILED), undo.error)


def _own_rollback(undo: records.UndoSent, undone: records.UndoEnded) -> str:
    """Return the sentence about a node that has not waited for the controller. It names no connection twice."""
    if not undone.own_reason:
        return ""
    return "The node had rolled back by itself" + ("" if undone.own_reason in undo.error else f": {undone.own_reason}")


def _future(member: BatchMember) -> str:
    if member.may_have_confirmed:
        return "Unless the node has got its confirmation, it rolls back by itself when its guard expires"
    return "The node rolls back by itself when its guard expires"
