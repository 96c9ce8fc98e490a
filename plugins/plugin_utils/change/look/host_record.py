# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the tasks of a role, or of apply, know about one host. Each task runs in a process of its own."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ansible import context
from ansible.utils.display import Display

from ....module_utils.system.end_state import HostItem
from ....module_utils.system.localnet import BEFORE_RULES
from ....module_utils.system.system_change import SYSTEM_CHANGES, SystemChange
from ....module_utils.text_enum import TextEnum
from ...common.host_notes import HostNotes

#: The step that finds out which modules have a last-applied configuration before the first write.
STORED = "stored"
#: The key of ``HostRecord.written`` with the result of the package manager.
PACKAGES = "packages"
_RECORDS = HostNotes("host-records")
#: From this number of ``-v`` on, Ansible shows the arguments of a module.
_SHOWS_ARGUMENTS = 3


class ReviewStage(TextEnum):
    """Where a host is in the review of a role."""

    #: No role has looked at the host.
    NONE = "none"
    #: Its changes are not complete yet. In a real run, nothing has been written.
    OPEN = "open"
    #: A summary has covered its changes, or the next one does.
    JOINED = "joined"


@dataclass
class HostWrite:
    """The turn that the role has planned for a host. The journal has what becomes of it."""

    #: The hosts of its batch, and how the output calls that. Its turn empties the list.
    batch: list[str] = field(default_factory=list)
    title: str = ""
    #: Whether it is the first of the batches that remain, and whether another one has followed the look before it.
    is_first: bool = False
    is_late: bool = False
    forks: int = 1
    run_id: str = ""
    #: Its ``Reach``.
    reach: list[Any] = field(default_factory=list)


class StepResult(NamedTuple):
    """The result of a step, from an execution that may have been that of an earlier task."""

    #: See :func:`digest_of`. The result holds only for these options.
    digest: str
    #: The arguments that the node has got.
    sent: dict[str, Any]
    result: dict[str, Any]
    is_check: bool

    def answers(self, options: Mapping[str, Any], is_check: bool) -> bool:
        """Return whether a task with these options needs no execution."""
        if self.digest != digest_of(options) or (options.get("review") and not self.sent.get("review")):
            return False
        if self.result.get("changed") or self.result.get("failed"):
            # Only a check has no work left, and its result depends on what it refuses.
            return is_check and self.is_check and self.sent.get("refuse") == options.get("refuse")
        # A real run without changes also answers a check. A check does not answer a real run, which records its input.
        is_real_run = not self.is_check
        return is_check or is_real_run

    def for_task(self) -> dict[str, Any]:
        """Return the result as that of a task, which shows its arguments with ``-vvv``."""
        if Display().verbosity < _SHOWS_ARGUMENTS or not self.sent:
            return self.result
        return {"invocation": {"module_args": self.sent}, **self.result}


def digest_of(options: Mapping[str, Any]) -> str:
    """Return a hash of the options of a step, without those that only concern changes or their review."""
    of_changes = dict.fromkeys(("refuse", "expect_followed", "keep_reachable", "review"))
    text = json.dumps(sorted({**options, **of_changes}.items()), default=str)
    return hashlib.sha256(text.encode()).hexdigest()


@dataclass
class HostRecord:
    """The state of one host."""

    host: str
    stage: ReviewStage = ReviewStage.NONE
    #: The names of the reviews that the host has begun. The last is the current one.
    reviews: list[str] = field(default_factory=list)
    #: The steps that the look expects, in their order.
    steps: list[str] = field(default_factory=list)
    #: False if a switch could not be evaluated at the look. It is invalid, or it uses the result of a step.
    are_steps_known: bool = True
    #: Whether the look has got an answer about each module.
    has_looked: bool = False
    #: By step. A write replaces all of them.
    results: dict[str, StepResult] = field(default_factory=dict)
    #: The outlook, if the last execution has returned it.
    outlook: dict[str, Any] | None = None
    #: The warnings about entries without effect, after the last module of a real run.
    effect_warnings: list[str] = field(default_factory=list)
    #: Whether the last execution, in a real run, has found a reason to stop all hosts: a lockout, or a wrong export.
    concerns_others: bool = False
    #: Whether a module has failed because the node shows that its cluster file is partial or old.
    has_wrong_cluster: bool = False
    #: What each step besides the modules changes, as far as ``note_system_changes`` has found it.
    changes_by_step: dict[str, list[Any]] = field(default_factory=dict)
    #: The state in which each of these steps leaves the host.
    items_by_step: dict[str, list[Any]] = field(default_factory=dict)
    #: The ``judged_digest`` of the options of each module that the next verdict covers.
    judged: dict[str, str] = field(default_factory=dict)
    #: The same after a verdict has let the host write.
    approved: dict[str, str] = field(default_factory=dict)
    #: Whether each of these modules was judged with the objects of the follower.
    followed: dict[str, bool] = field(default_factory=dict)
    #: The result of ``guard_of_other_run`` in the last execution, and the seconds that this has taken.
    other_guard: dict[str, Any] = field(default_factory=dict)
    seconds: float = 0
    #: Whether the role writes its changes under a guard, before the tasks of its steps.
    needs_guard: bool = False
    write: HostWrite = field(default_factory=HostWrite)
    #: The result of each step that has run in that write, which its task returns.
    written: dict[str, dict[str, Any]] = field(default_factory=dict)
    #: Why the host has failed, and whether that is a difference from its plan.
    error: str = ""
    is_refused: bool = False

    @classmethod
    def read(cls, host: str) -> HostRecord:
        """Return the record of a host; an empty one if it has none."""
        text = _RECORDS.get(host)
        if not text:
            return cls(host)
        fields = json.loads(text)
        record = cls(**fields)
        record.stage, record.write = ReviewStage(record.stage), HostWrite(**fields["write"])
        record.results = {step: StepResult(*result) for step, result in record.results.items()}
        # A person decides when the next task runs, and may change the node before.
        if context.CLIARGS.get("step"):
            record.forget_results()
        return record

    @property
    def sets_sysctls(self) -> bool:
        """Whether the look has found that the prerequisites change sysctls, a kernel module or their files."""
        known = self.results.get(BEFORE_RULES)
        return bool(known and known.result.get(SYSTEM_CHANGES))

    @property
    def system_changes(self) -> list[SystemChange]:
        """The changes of all those steps."""
        return list(dict.fromkeys(SystemChange(*change) for found in self.changes_by_step.values() for change in found))

    @property
    def end_state(self) -> list[HostItem]:
        """The items of all those steps."""
        return [HostItem(*item) for items in self.items_by_step.values() for item in items]

    @property
    def review(self) -> str:
        """The name of the current review; empty if there is none."""
        return self.reviews[-1] if self.reviews else ""

    def begin_review(self, prefix: str) -> None:
        """Begin the next review of a role in a play. It has the same name on the hosts of all batches."""
        self.stage = ReviewStage.OPEN
        self.reviews.append(f"{prefix}-{sum(name.startswith(prefix) for name in self.reviews)}")

    def save(self) -> None:
        """Store the record for the later tasks."""
        _RECORDS.add(self.host, json.dumps({**vars(self), "write": vars(self.write)}, default=str))

    def take_checked(self, step: str, options: Mapping[str, Any], is_check: bool) -> dict[str, Any] | None:
        """Return the result of a step that an earlier execution has checked, unless a real run has work to do."""
        known = self.results.pop(step, None)
        if known is None:
            return None
        self.save()
        has_work = not is_check and (known.result.get("changed") or known.result.get("failed"))
        return known.for_task() if known.answers(options, is_check=True) and not has_work else None

    def take_written(self, step: str) -> dict[str, Any] | None:
        """Return the result of a step that has run in the guarded write; None if it has not."""
        result = self.written.pop(step, None)
        if result is not None:
            self.save()
        return result

    def forget_results(self) -> None:
        """Drop the results because the node may have changed. That of ``STORED`` is about the time before."""
        self.outlook = None
        self.results = {step: known for step, known in self.results.items() if step == STORED}
