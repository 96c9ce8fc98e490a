# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names what a change does to connections.

A change is judged on the first node that translates or masquerades the packet, and counts if it occurs on any
interface. An effect on a network does not list single addresses that have rules of their own. If one table drops a
connection and another of the same priority rejects it, either can be named.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from itertools import product
from typing import TYPE_CHECKING

from ...text_enum import TextEnum
from ..model.rules import ACCEPT, DROP, REJECT

if TYPE_CHECKING:
    from .classes import Outcome, Shares


class Effect(TextEnum):
    """What happens to connections, or how that changes. The most harmful effect is first."""

    DROPPED = "dropped"
    REJECTED = "rejected"
    #: They keep their destination.
    UNTRANSLATED = "untranslated"
    UNKNOWN = "unknown"
    UNMASQUERADED = "unmasqueraded"
    #: Connections to addresses that no host has are no longer dropped or rejected. They can loop.
    UNBLOCKED = "unblocked"
    MASQUERADED = "masqueraded"
    ENDPOINTS = "endpoints"
    #: Clients begin or cease to keep their endpoint.
    AFFINITY = "affinity"
    #: An endpoint gets them.
    DELIVERED = "delivered"
    #: Connections are rejected that were dropped, or the reverse.
    REFUSED = "refused"


#: The value of the option ``refuse`` for all changes that are losses, whatever their effect.
LOSSES = "losses"
REFUSABLE = [*(effect.value for effect in Effect), LOSSES]
STOPS = frozenset({Effect.DROPPED, Effect.REJECTED})
#: The effects that only concern the source address.
OF_SOURCES = frozenset({Effect.MASQUERADED, Effect.UNMASQUERADED})
_RESULTS = {DROP: Effect.DROPPED, REJECT: Effect.REJECTED}
#: Differences between shares that come from rounding in the kernel are smaller.
TOLERANCE = 0.001


def result_of(outcome: Outcome) -> Effect:
    """Return what happens to connections."""
    if outcome.verdict != ACCEPT:
        return _RESULTS.get(outcome.verdict, Effect.UNKNOWN)
    return Effect.DELIVERED if outcome.address else Effect.UNTRANSLATED


def effects(before: Shares, after: Shares, is_unused: bool = False) -> tuple[Effect, ...]:
    """Return the effects of a change, the most harmful first. ``is_unused``: no host has the destination."""
    growth = _growth(before, after)

    def grows(*results: Effect) -> bool:
        return sum(share for result, share in growth if result in results) > TOLERANCE

    changes = set(filter(grows, (*STOPS, Effect.UNKNOWN, Effect.DELIVERED)))
    if not _loses(before, after) and changes & STOPS:
        changes = changes - STOPS | {Effect.REFUSED}
    if grows(Effect.UNTRANSLATED):
        if not grows(Effect.UNTRANSLATED, Effect.DELIVERED):
            # An endpoint got these connections before.
            changes.add(Effect.UNTRANSLATED)
        else:
            changes.add(Effect.UNBLOCKED if is_unused else Effect.DELIVERED)
    if not changes:
        changes = _source_effects(before, after)
    if _endpoints(before) and _endpoints(after) and has_affinity(before) != has_affinity(after):
        changes.add(Effect.AFFINITY)
    if not changes or (Effect.DELIVERED not in changes and _endpoints(after) not in ({}, _endpoints(before))):
        changes.add(Effect.ENDPOINTS)
    return tuple(effect for effect in Effect if effect in changes)


def has_affinity(shares: Shares) -> bool:
    """Return whether clients keep their endpoint."""
    return any(outcome.has_affinity for outcome in shares)


def new_sources(shares: Shares) -> set[str]:
    """Return the source addresses that rules give to connections."""
    return {outcome.new_source for outcome in shares} - {""}


def _loses(before: Shares, after: Shares) -> bool:
    """Return whether fewer connections arrive."""
    old, new = (_share(shares, lambda one: one.verdict == ACCEPT) for shares in (before, after))
    return new < old - TOLERANCE


def _growth(before: Shares, after: Shares) -> list[tuple[Effect, float]]:
    """Return the result of each outcome with its share, which is negative for those before the change."""
    return [(result_of(outcome), sign * share) for sign, shares in ((-1, before), (1, after))
            for outcome, share in shares.items()]


def _share(shares: Shares, applies: Callable[[Outcome], bool]) -> float:
    return sum(share for outcome, share in shares.items() if applies(outcome))


def _source_effects(before: Shares, after: Shares) -> set[Effect]:
    """Return whether fewer connections get a new source, and whether more do or they get another one."""
    # What an endpoint sees of itself can only be compared for the same endpoints.
    fields = ["new_source", "new_source_of_itself"] if _endpoints(before) == _endpoints(after) else ["new_source"]
    growth: dict[tuple[str, str], float] = defaultdict(float)
    for sign, shares in ((-1, before), (1, after)):
        for (outcome, share), field in product(shares.items(), fields):
            growth[field, getattr(outcome, field)] += sign * share
    return {Effect.MASQUERADED if source else Effect.UNMASQUERADED
            for (_field, source), share in growth.items() if share > TOLERANCE}


def _endpoints(shares: Shares) -> dict[object, float]:
    found: dict[object, float] = {}
    for outcome, share in shares.items():
        if outcome.address:
            found[outcome.address, outcome.port] = round(found.get((outcome.address, outcome.port), 0) + share, 2)
    return found
