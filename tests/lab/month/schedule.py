# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws what happens in each night. The same seed and numbers give the same nights."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from lab.month.outages import OUTAGES
from lab.month.workloads import NUMBERS

#: Events that no managed rule reads. ``Month`` has a method for each name.
_OF_PODS = ("replace_app_pod", "replace_job", "replace_job_with_host_port", "toggle_service")
_RESTARTS = ("restart_proxy", "restart_cni")
#: Events that can give the run something to write. They happen every third day, so that most runs are idle.
_RARE = ("drain", "move_smtp", "add_floating_ip")


class NightEvent(NamedTuple):
    """Something that happens on a node."""

    name: str
    number: int
    #: During a command: when it happens, as a share of the time that the command has last taken.
    moment: float = 0

    def __str__(self) -> str:
        return f"{self.name}({self.number})"


class Night(NamedTuple):
    """A day and the night after it. An outage begins after the run, and is repaired after the audit."""

    by_day: Sequence[NightEvent]
    during_run: Sequence[NightEvent]
    outage: NightEvent | None
    during_audit: Sequence[NightEvent]

    def __str__(self) -> str:
        parts = {**self._asdict(), "outage": [self.outage] if self.outage else []}
        return "; ".join(f"{name}: {' '.join(map(str, events))}" for name, events in parts.items() if events)


def draw_nights(seed: int, count: int, outages: int) -> Iterator[Night]:
    """Yield the nights. The last one has no outage unless all have one, so that an audit follows each repair."""
    pick = random.Random(seed)
    with_outage = set(pick.sample(range(max(count - 1, outages)), outages))
    of_pods, restarts, rare, faults = (deck_of(pick, names) for names in (_OF_PODS, _RESTARTS, _RARE, list(OUTAGES)))
    anything = deck_of(pick, _OF_PODS + _RESTARTS)

    def events(*decks: Iterator[str]) -> list[NightEvent]:
        moments = sorted(pick.random() for _deck in decks)
        return [NightEvent(next(deck), pick.choice(NUMBERS), moment)
                for deck, moment in zip(decks, moments, strict=True)]

    for night in range(count):
        by_day = events(of_pods, restarts, rare) if night % 3 == 1 else events(of_pods, restarts)
        if night in with_outage:
            # A restart would repair some of the outages.
            yield Night(by_day, events(of_pods, anything), *events(faults), events(of_pods, of_pods))
        else:
            yield Night(by_day, events(of_pods, anything), None, events(of_pods, anything))


def deck_of(pick: random.Random, names: Sequence[str]) -> Iterator[str]:
    """Yield all names in a random order, again and again."""
    while True:
        yield from pick.sample(names, len(names))
