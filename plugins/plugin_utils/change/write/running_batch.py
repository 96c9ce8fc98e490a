# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The batch that is being written, and the time that its guards need.

Ansible serves as many hosts at once as it has forks. A larger batch takes each step in several *waves*, and the guards
of the first wave run while the others are written.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ...common.report.host_ranges import compact_hosts
from ...common.runtime.running_playbook import running_play_id
from ...common.terminal import show_warning
from ..journal.entries import current_entries, enter
from ..journal.permission import JournalBatch
from ..journal.records import BatchBegun, BatchStep, JournalRecord, RoundBegun
from ..journal.result import is_milestone
from ..pin.window import Window
from ..pin.window_settings import GUARD_TIMEOUT, SERIAL, WindowSettings
from ..records.host_changes import HostChanges
from ..records.store import ReviewStore
from ..report.entries import counted_as
from .batches import BatchLimits, all_at_once, groups_of, oversized_batches, plan_batches
from .confirmation_order import ConfirmationOrder
from .result import save_running_result
from .trials.batch import put_senders_aside, senders_of_batch
from .trials.results import had_no_connection, lacks_evidence

#: A sender gets at least so many seconds for its connections, so a wave can take as long.
LEAST_SECONDS = 16
#: A new cluster has no node on which a connection works before the write, and must not be written one by one.
_MOST_CANARIES = 3


class RunningBatch(NamedTuple):
    """The hosts that are written together."""

    hosts: Sequence[str] = ()
    forks: int = 1

    @classmethod
    def of(cls, batch: JournalBatch) -> RunningBatch:
        """Return the hosts and forks of a batch in the journal."""
        return cls(batch.begun.hosts, batch.begun.forks)

    def begin(self, run_id: str, is_canary: bool, name: str, helpers: Sequence[str]) -> None:
        """Make this the running batch, and begin its first round. For the arguments, see ``BatchBegun``."""
        notes, earlier = ReviewStore.read().verdict_notes, running_batch().begun
        groups = groups_of(self.hosts, notes.moves.values())
        partners = {host: group for group in groups for host in group if len(group) > 1}
        canaries = earlier.canaries + 1 if is_canary and needs_canary() else int(is_canary)
        put_senders_aside()
        order = ConfirmationOrder(self.hosts, notes)
        enter_of_batch(BatchBegun(self.hosts, run_id, partners, self.forks, name, canaries, running_play_id(),
                                  order.swapped, order.rounds, helpers))
        enter(RoundBegun(BatchStep.PREPARE, self.hosts))

    @property
    def waves(self) -> int:
        """In how many turns Ansible runs one task on all hosts."""
        return max(1, -(-len(self.hosts) // self.forks))

    def warn_if_too_slow(self, window: Window, seconds: float) -> None:
        """Warn if the user's time for the guard is too short. ``seconds``: what one host is expected to need."""
        needed = seconds if self.waves == 1 else self.waves * max(seconds, LEAST_SECONDS)
        if not window.is_timeout_given or needed <= window.guard_timeout:
            return
        text = f"{GUARD_TIMEOUT}: {window.guard_timeout} seconds may not be enough"
        if self.waves == 1:
            text += ", because a look at a node and its connections take about as long. Raise it, or remove it"
        else:
            text += (f" for a batch of {len(self.hosts)} nodes, which takes {self.waves} turns with "
                     f"{counted_as(self.forks, 'fork', 'forks')}. Raise it or --forks, lower {SERIAL}, or remove it")
        show_warning(f"{text}. A node that is not confirmed in time is rolled back")


def running_batch() -> JournalBatch:
    """Return the batch that has begun last."""
    return JournalBatch(current_entries())


def enter_of_batch(record: JournalRecord, host: str = "") -> None:
    """Add an entry of the running batch, and save the result if the saved one is no longer enough."""
    enter(record, host)
    if is_milestone(current_entries(), record):
        save_running_result()


def needs_canary() -> str:
    """Return why the node after the last batch is written alone; an empty text if it is not."""
    senders = senders_of_batch()
    if lacks_evidence(senders):
        reason = "The source pods of an expectation have ended during the last write"
    elif 0 < running_batch().begun.canaries < _MOST_CANARIES and had_no_connection(senders):
        reason = "No connection has worked on the canary before its write"
    else:
        return ""
    return f"{reason}, so it has shown nothing. The next node is a canary again"


def batches_of(hosts: Sequence[str], records: Mapping[str, HostChanges], moves: Iterable[Sequence[str]],
               limits: BatchLimits, written: int = 0) -> list[list[str]]:
    """Return the result of ``plan_batches``, and warn if it cannot keep a size that the user has set."""
    batches = plan_batches(hosts, records, moves, limits, written)
    for batch in oversized_batches(batches, limits, written):
        show_warning(f"{SERIAL}: {compact_hosts(batch)} are written in one batch, because a floating IP "
                     "moves between them. It would be down between two batches")
    return batches


def limits_of(settings: WindowSettings) -> BatchLimits:
    """Return the limits for the play of a host."""
    return BatchLimits(settings.values.get(SERIAL) or [], SERIAL in settings.given, settings.play.forks,
                       settings.play.hosts)


def with_batch_warning(record: HostChanges, settings: WindowSettings) -> HostChanges:
    """Return the record of a host, with a warning if its write would have no canary."""
    limits = limits_of(settings)
    if not (all_at_once(limits) and any(module.changed for module in record.modules)):
        return record
    return record._replace(warnings=[*record.warnings, f"{SERIAL} is {json.dumps(limits.sizes)}, so all nodes are "
                                     "written at once, without a canary. Remove it to get the default batches"])
