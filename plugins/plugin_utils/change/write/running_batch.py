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
from typing import Any, NamedTuple

from ansible.utils.display import Display

from ....module_utils.messages import printable
from ...common.host_notes import HostNotes
from ...common.report.host_ranges import compact_hosts
from ...common.variables.settings import Variables
from ..pin.window import Window
from ..pin.window_settings import GUARD_TIMEOUT, SERIAL
from ..records.host_changes import HostChanges
from ..report.entries import counted_as
from .batches import BatchLimits, oversized_batches, plan_batches
from .trials.batch import put_senders_aside

_RUNNING = HostNotes("running-batch")
#: A sender gets at least so many seconds for its connections, so a wave can take as long.
LEAST_SECONDS = 16
NEXT_CANARY = ("The source pods of an expectation have ended during the last write, so it has shown nothing. The next "
               "node is a canary again")


class RunningBatch(NamedTuple):
    """The hosts that are written together."""

    hosts: Sequence[str] = ()
    forks: int = 1

    @classmethod
    def read(cls) -> RunningBatch:
        """Return the batch that has begun last."""
        return cls(*json.loads(_RUNNING.get("") or "[]"))

    def begin(self) -> None:
        """Make this the running batch."""
        put_senders_aside()
        _RUNNING.add("", json.dumps(self))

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
        Display().warning(f"{text}. A node that is not confirmed in time is rolled back")


def forks_of(variables: Variables, task: Any) -> int:
    """Return how many hosts Ansible serves at once. The keyword ``throttle`` of a play or role lowers that."""
    forks, throttle = int(variables.get("ansible_forks") or 1), int(task.throttle or 0)
    return min(forks, throttle) if throttle > 0 else forks


def batches_of(hosts: Sequence[str], records: Mapping[str, HostChanges], moves: Iterable[Sequence[str]],
               limits: BatchLimits, written: int = 0) -> list[list[str]]:
    """Return the result of ``plan_batches``, and warn if it cannot keep a size that the user has set."""
    batches = plan_batches(hosts, records, moves, limits, written)
    for batch in oversized_batches(batches, limits, written):
        Display().warning(printable(f"{SERIAL}: {compact_hosts(batch)} are written in one batch, because a floating IP "
                                    "moves between them. It would be down between two batches"))
    return batches


def limits_of(window: Window, variables: Variables, task: Any) -> BatchLimits:
    """Return the limits for the play of a task."""
    return BatchLimits(window.batches, SERIAL in window.settings.given, forks_of(variables, task),
                       len(variables.raw["ansible_play_hosts_all"]))
