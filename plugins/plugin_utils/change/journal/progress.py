# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows one host through the journal, and says what has become of it. Nothing here reads a file."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ....module_utils.agent.commit_confirm.writes import RULES, SYSCTLS
from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.system.system_change import SystemChange
from ...common.report.results import error_of
from ...common.report.system_lines import short_text
from . import outcomes
from .entries import BATCH_STEPS, JournalEntry, JournalStep, StepStatus
from .outcomes import Outcome
from .permission import BatchMember

#: The work of a host in a playbook, which only ``JournalStep.DONE`` ends.
PLAYBOOK_WORK = "playbook"


class HostTurn(NamedTuple):
    """The part of a host in one batch."""

    run_id: str
    member: BatchMember
    #: Its floating IPs before the batch.
    addresses: Sequence[str]

    @property
    def is_undone(self) -> bool:
        """Whether the node has its old rules again, or gets them when its guard expires."""
        return bool(self.member.details.get("may_be_armed")) and not self.member.is_confirmed

    @property
    def wrote(self) -> Sequence[str]:
        """What the node keeps of a guarded write; see ``RunWrites.kinds``."""
        return self.member.details.get("wrote", [RULES]) if self.member.is_confirmed else ()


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
    #: Those that have done more than to store a configuration, and what they have changed besides rules.
    effective: set[str] = field(default_factory=set)
    system: list[Sequence[str]] = field(default_factory=list)
    turns: list[HostTurn] = field(default_factory=list)
    #: What a step without a guard or a playbook has said about it, and why Ansible has dropped it.
    outcome: Outcome | None = None
    left: Outcome | None = None
    is_told: bool = False
    #: The guards that it has or may have, by run.
    guards: dict[str, Mapping[str, Any]] = field(default_factory=dict)
    #: Its floating IPs when the command first read it, and after its last write.
    old_addresses: Sequence[str] | None = None
    addresses: Sequence[str] = ()

    def begin_turn(self, run_id: str) -> None:
        """Note that a batch with this host begins."""
        self.turns.append(HostTurn(run_id, BatchMember(), self.addresses))

    def add(self, entry: JournalEntry) -> None:
        """Take the next entry of the host."""
        step, _host, _status, details = entry
        if step in BATCH_STEPS and self.turns:
            self.turns[-1].member.add(entry)
            if step == JournalStep.CONFIRM and self.turns[-1].member.is_complete:
                self.work &= {PLAYBOOK_WORK}
        elif step in (JournalStep.LOOK, JournalStep.UNGUARDED):
            self._add_step(entry)
        elif step == JournalStep.ADDRESSES:
            self._add_addresses(details)
        elif step == JournalStep.GUARD:
            self._add_guard(details)
        elif step == JournalStep.TOLD:
            self.is_told = True
        elif step == JournalStep.LEFT and not self.is_told:
            result = outcomes.UNREACHABLE if details["is_unreachable"] else outcomes.FAILED
            self.left = self.left or Outcome(result, details.get("error", ""))
        elif step == JournalStep.DONE:
            self.work, self.running = set(), set()
            self.outcome = Outcome(*details["outcome"]) if "outcome" in details else self.outcome

    def _add_step(self, entry: JournalEntry) -> None:
        step, _host, status, details = entry
        name, self.is_seen = details.get("name", ""), True
        if status == StepStatus.SENT:
            self.running.add(name)
            return
        self.running.discard(name)
        if details.get("changed"):
            self.changed.append(name)
            self.effective.update(() if details.get("only_stored") else [name])
            self.system += details.get("system", ())
        if status == StepStatus.FAILED:
            self.outcome = Outcome(outcomes.REFUSED if details.get("refused") else outcomes.FAILED, details["error"])
        elif step == JournalStep.LOOK:
            self.work, self.outcome = {*details["work"]}, None
        else:
            self.work.discard(name)

    def _add_addresses(self, details: Mapping[str, Any]) -> None:
        if self.old_addresses is None:
            self.old_addresses = details["before"]
            self.turns = [turn._replace(addresses=details["before"]) for turn in self.turns]
        self.addresses = details["after"]

    def _add_guard(self, details: Mapping[str, Any]) -> None:
        if guard := details.get("guard"):
            # Only the answer of the node has the deadline.
            if guard["deadline"] or guard["run_id"] not in self.guards:
                self.guards[guard["run_id"]] = guard
            return
        self.guards = {run_id: guard for run_id, guard in self.guards.items()
                       if details["ended"] not in ("", run_id) or (details.get("was_not_armed") and guard["deadline"])}

    @property
    def held_addresses(self) -> Sequence[str]:
        """The floating IPs that it has once its guard has ended."""
        return self.turns[-1].addresses if self.turns and self.turns[-1].is_undone else self.addresses

    def modules(self) -> list[str]:
        """Return the modules whose changes the node keeps."""
        changed = {*self.changed, *(module for turn in self.turns if not turn.is_undone
                                    for module in turn.member.details.get("changes", ()))}
        return [module for module in MODULE_ORDER if module in changed]

    def rule_modules(self) -> str:
        """Return the names of those that have changed rules."""
        writes = (turn.member.details for turn in self.turns if not turn.is_undone)
        effective = self.effective.union(module for write in writes for module in write.get("changes", ())
                                         if module not in write.get("only_stored", ()))
        return ", ".join(module for module in MODULE_ORDER if module in effective)

    def kept(self) -> Outcome:
        """Return what the node keeps of the command."""
        turns = [turn.member for turn in self.turns if not turn.is_undone]
        of_turns = [change for member in turns if member.is_confirmed for change in member.details.get("system", ())]
        system = short_text(map(SystemChange._make, [*of_turns, *self.system]))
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
        if JournalStep.UNDO in member.ended:
            return undone_outcome(member, effect)
        if "takes_back" in member.details:
            return Outcome(outcomes.INTERRUPTED, f"{member.details['error']}. It may keep its new rules")
        if not member.may_be_armed:
            return None
        if JournalStep.WRITE not in member.ended:
            return Outcome(outcomes.INTERRUPTED, "the run has stopped during its write, so it may have the new rules. "
                                                 f"{_future(member)}")
        if "is_confirming" in member.details and JournalStep.CONFIRM not in member.ended:
            return Outcome(outcomes.INTERRUPTED, f"the run has stopped during its confirmation. {_future(member)}")
        if self.left and self.left.result == outcomes.UNREACHABLE and self.left.details:
            return Outcome(outcomes.UNREACHABLE, f"{self.left.details.removesuffix('.')}. {_future(member)}")
        if is_interrupted:
            return Outcome(outcomes.INTERRUPTED, f"the run has stopped before its confirmation. {_future(member)}")
        reason = member.details.get("error", "it has left the run before its confirmation")
        return Outcome(outcomes.UNCONFIRMED, f"{reason}. {_future(member)}")


def undone_outcome(member: BatchMember, effect: str) -> Outcome:
    """Return the outcome of a host on which a task of its batch has failed."""
    details, error, rollback = member.details, member.details["error"], member.details["rollback"]
    if member.is_confirmed or (details.get("takes_back") and rollback.get("failed")):
        return Outcome(outcomes.FAILED, f"{error}. The node keeps its new rules.")
    if rollback.get("failed") and details.get("has_timed_out"):
        return Outcome(outcomes.FAILED, f"{error}. {_future(member)}.")
    if rollback.get("failed"):
        return Outcome(outcomes.UNCONFIRMED, f"{error}. The controller could not roll the node back "
                                             f"({error_of(rollback)}). {_future(member)}.")
    if rollback.get("not_restored"):
        return Outcome(outcomes.FAILED, f"{error}. The guard has ended, but {'; '.join(rollback['not_restored'])}.")
    if details.get("may_be_armed"):
        return Outcome(outcomes.ROLLED_BACK, ". ".join(filter(None, [error, effect, _own_rollback(details)])))
    if details.get("unreachable_node"):
        return Outcome(outcomes.UNREACHABLE, error)
    if details.get("is_held_back"):
        return Outcome(outcomes.NOT_REACHED, error)
    return Outcome(outcomes.REFUSED if details.get("refused") else outcomes.FAILED, error)


def _own_rollback(details: Mapping[str, Any]) -> str:
    """Return the sentence about a node that has not waited for the controller. It names no connection twice."""
    reason = details["rollback"].get("reason")
    if not reason:
        return ""
    return "The node had rolled back by itself" + ("" if reason in details["error"] else f": {reason}")


def _future(member: BatchMember) -> str:
    if member.details.get("is_confirming"):
        return "Unless the node has got its confirmation, it rolls back by itself when its guard expires"
    return "The node rolls back by itself when its guard expires"
