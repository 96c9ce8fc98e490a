# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the trials that a node may judge alone. Nothing here reads a file.

A node cannot know how far the other nodes of its batch have got. A connection that passes one of them can fail while
only one of the two is written, and work once both are.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from .....module_utils.expectations.trials.records import ExpectedTrial
from .batch import SenderTrials


def with_independent_trials(writers: Sequence[SenderTrials]) -> list[SenderTrials]:
    """Return the hosts of a batch, each with the positions of the trials that have worked and pass no other one."""
    entries = {trial.entry for writer in writers for trial in writer.order.trials}
    hosts: dict[str, set[str]] = defaultdict(set)
    for writer in writers:
        for destination in _destinations_on(writer, entries):
            hosts[destination].add(writer.host)

    def is_independent(trial: ExpectedTrial, host: str) -> bool:
        is_moving = trial.target.is_moving or trial.target.is_at_new_node
        stays_off_others = hosts[trial.entry] <= {host} and hosts[trial.target.address] <= {host}
        return trial.has_worked and stays_off_others and not is_moving

    return [writer._replace(independent=[position for position, trial in enumerate(writer.order.trials)
                                         if is_independent(trial, writer.host)]) for writer in writers]


def _destinations_on(writer: SenderTrials, entries: Collection[str]) -> Iterator[str]:
    """Yield the addresses that a host has or may have, and the entries whose Services may have an endpoint on it."""
    targets = {entry.expectation.text: entry.targets for entry in writer.order.entries}
    yield from writer.floating_ips or ()
    for text in entries:
        if not targets.get(text) or any(target.ends_here for target in targets[text]):
            yield text
        for target in targets.get(text, ()):
            may_float = writer.floating_ips is None and target.passes_here and not target.is_frontend
            if target.is_own_address or may_float:
                yield target.address
