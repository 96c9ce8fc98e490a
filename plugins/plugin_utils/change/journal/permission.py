# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the journal whether a host may take a step now. Nothing here reads a file.

- After a stop, or while the last batch is not confirmed, nothing else is written.
- The hosts of a batch are written only if all are prepared, and confirmed only if all have passed their checks.
- A host that is confirmed is taken back if the other node of its floating IP is not.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...common.report.host_ranges import compact_hosts
from .entries import BATCH_STEPS, JournalEntry, JournalStep, StepStatus


@dataclass
class BatchMember:
    """How far one host of a batch has got."""

    #: The details of all its entries.
    details: dict[str, Any] = field(default_factory=dict)
    #: The steps that it has passed, and those that have passed or failed.
    passed: list[str] = field(default_factory=list)
    ended: list[str] = field(default_factory=list)
    has_failed: bool = False

    def add(self, entry: JournalEntry) -> None:
        """Take the next entry of the host."""
        self.details.update(entry.details)
        self.has_failed |= entry.status == StepStatus.FAILED or entry.step == JournalStep.UNDO
        if entry.status != StepStatus.SENT:
            self.ended.append(entry.step)
        if entry.status == StepStatus.PASSED:
            self.passed.append(entry.step)

    @property
    def writes(self) -> bool:
        """Whether it has something to write, or that is not known yet."""
        return bool(self.details.get("writes", True))

    @property
    def is_prepared(self) -> bool:
        """Whether it has passed all steps before the write."""
        return JournalStep.PREPARE in self.passed and not self.has_failed

    @property
    def is_checked(self) -> bool:
        """Whether it has passed all steps before the confirmation."""
        has_checks = self.passed.count(JournalStep.CHECK) >= self.details.get("checks", 0)
        return self.is_prepared and (not self.writes or (JournalStep.WRITE in self.passed and has_checks))

    @property
    def is_complete(self) -> bool:
        """Whether it has passed all steps."""
        return self.is_checked and (JournalStep.CONFIRM in self.passed or not self.details.get("is_guarded"))

    @property
    def is_confirmed(self) -> bool:
        """Whether the node keeps its new rules. It may have confirmed although its answer was lost."""
        if self.details.get("takes_back"):
            return False
        return JournalStep.CONFIRM in self.passed or bool(self.details.get("rollback", {}).get("is_confirmed"))

    @property
    def may_be_armed(self) -> bool:
        """Whether the controller must roll the node back after a failure."""
        return bool(self.details.get("may_be_armed")) and JournalStep.CONFIRM not in self.passed


class JournalBatch:
    """The batch that has begun last. It has no members before the first one."""

    def __init__(self, entries: Sequence[JournalEntry]) -> None:
        self.details: Mapping[str, Any] = {}
        self.members: dict[str, BatchMember] = {}
        for entry in entries:
            if entry.step == JournalStep.BATCH:
                self.details, self.members = entry.details, {host: BatchMember() for host in entry.details["hosts"]}
            elif entry.step in BATCH_STEPS and entry.host in self.members:
                self.members[entry.host].add(entry)

    @property
    def unconfirmed(self) -> list[str]:
        """The hosts that have not passed all steps."""
        return [host for host, member in self.members.items() if not member.is_complete]

    def stranded_partners(self, host: str) -> list[str]:
        """Return the hosts for whose sake a confirmed host must be taken back."""
        if not self.members[host].is_confirmed:
            return []
        return [other for other in self.details["partners"].get(host, ())
                if self.members[other].writes and not self.members[other].is_confirmed]


def why_not(entries: Sequence[JournalEntry], host: str, step: JournalStep) -> str:
    """Return why a host must not take a step now; an empty text if it may. Nothing ever stops a rollback."""
    if step == JournalStep.UNDO:
        return ""
    if stop := first_stop(entries):
        return str(stop["reason"])
    batch = JournalBatch(entries)
    member = batch.members.get(host)
    if member and step in BATCH_STEPS:
        behind = [name for name, other in batch.members.items()
                  if (step == JournalStep.WRITE and not other.is_prepared)
                  or (step == JournalStep.CONFIRM and not other.is_checked)]
        return f"{compact_hosts(behind)} has failed in the same batch" if behind else ""
    if not batch.unconfirmed or (step == JournalStep.UNGUARDED and member and member.is_complete):
        return ""
    return f"the run has stopped, because {compact_hosts(batch.unconfirmed)} is not confirmed"


def first_stop(entries: Sequence[JournalEntry]) -> Mapping[str, Any]:
    """Return the details of the entry that has stopped the command; none if it goes on."""
    return next((entry.details for entry in entries if entry.step == JournalStep.STOP), {})


def untold_refusal(entries: Sequence[JournalEntry], host: str = "") -> str:
    """Return the last refusal of a host with which none of its tasks has failed yet. Without a host, any task counts.

    Check mode writes nothing, so it may go on after a refusal that the play has rescued.
    """
    reason = ""
    for entry in entries:
        if entry.step == JournalStep.STOP and "hosts" in entry.details and host in ("", *entry.details["hosts"]):
            reason = entry.details["reason"]
        elif entry.step == JournalStep.TOLD and host in ("", entry.host):
            reason = ""
    return reason
