# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the harms in the comparison of a node's traffic, for a role and for a user's task."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator

from ..trace.compare.effects import REFUSABLE, Effect
from .cause import Cause
from .connections import Change, Traffic
from .gate import Gate
from .harm import Harm, HarmKind, Risk

#: The subject of a gap that only the default gate refuses. No name accepts one that a variable refuses.
_GAP = "unknown-effects"


def lost_connections(traffic: Traffic, cause_of: Callable[[Change], Cause | None],
                     moved: Collection[str] = ()) -> list[Harm]:
    """Return a harm for each subject and cause. ``moved``: the floating IPs that another host takes over."""
    lost = defaultdict(list)
    for change in traffic.known_changes:
        if change.after_move_of(moved).is_loss:
            for subject in change.causes:
                lost[subject, cause_of(change)].append(change)
    return [Harm(HarmKind.CONNECTIONS, subject, cause=cause, connections=tuple(changes))
            for (subject, cause), changes in lost.items()]


def gap_harm(reason: str, cause: Cause | None, gate: Gate) -> Harm:
    """Return the harm of a gap, which can hide any effect of any subject."""
    has_name = cause and cause.is_refused_by_default and gate.is_default and not gate.has_own_effects
    return Harm(HarmKind.GAP, _GAP if has_name else "", reason, cause, Risk.UNKNOWN, tuple(REFUSABLE))


def other_effects(traffic: Traffic, gate: Gate) -> Iterator[Harm]:
    """Yield the unknown effects, and those that the gate names."""
    for effect in dict.fromkeys([Effect.UNKNOWN.value, *gate.refused]):
        changes = [change for change in traffic.known_changes if effect in change.effects]
        risk = Risk.UNKNOWN if effect == Effect.UNKNOWN else Risk.NO_LOSS
        for change in changes:
            if risk == Risk.NO_LOSS and not gate.refuses(effect, change):
                continue
            for subject in change.causes if risk == Risk.UNKNOWN else [""]:
                yield Harm(HarmKind.CONNECTIONS, subject, f"{change.subject} has the effect {effect}", None, risk,
                           (effect,), connections=(change,))
        if traffic.effects.get(effect, 0) > len(changes):
            yield Harm(HarmKind.GAP, "", f"more connections than a plan lists have the effect {effect}", None, risk,
                       (effect,))
