# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names what a change does to connections."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from ..model.rules import ACCEPT, DROP, REJECT

if TYPE_CHECKING:
    from .classes import Outcome, Shares

#: What happens to connections. ``DELIVERED``: an endpoint gets them. ``UNTRANSLATED``: they keep their destination.
DELIVERED, UNTRANSLATED, DROPPED, REJECTED, UNKNOWN = "delivered", "untranslated", "dropped", "rejected", "unknown"
#: Other effects of a change. ``REFUSED``: connections are rejected that were dropped, or the reverse.
UNMASQUERADED, MASQUERADED, ENDPOINTS, REFUSED = "unmasqueraded", "masqueraded", "endpoints", "refused"
#: Connections to addresses that no host has are no longer dropped or rejected. They can loop.
UNBLOCKED = "unblocked"
#: All effects, the most harmful first.
EFFECTS = (DROPPED, REJECTED, UNTRANSLATED, UNKNOWN, UNMASQUERADED, UNBLOCKED, MASQUERADED, ENDPOINTS, DELIVERED,
           REFUSED)

_RESULTS = {DROP: DROPPED, REJECT: REJECTED}
#: Differences between shares that come from rounding in the kernel are smaller.
_TOLERANCE = 0.001


def result_of(outcome: Outcome) -> str:
    """Return what happens to connections."""
    if outcome.verdict != ACCEPT:
        return _RESULTS.get(outcome.verdict, UNKNOWN)
    return DELIVERED if outcome.address else UNTRANSLATED


def effects(before: Shares, after: Shares, is_unused: bool = False) -> tuple[str, ...]:
    """Return the effects of a change, the most harmful first. ``is_unused``: no host has the destination."""

    def grows(results: Iterable[str]) -> bool:
        old, new = (_share(shares, lambda one: result_of(one) in results) for shares in (before, after))
        return new > old + _TOLERANCE

    found = {result for result in (DROPPED, REJECTED, UNKNOWN, DELIVERED) if grows((result,))}
    if not _loses(before, after) and found & {DROPPED, REJECTED}:
        found = found - {DROPPED, REJECTED} | {REFUSED}
    if grows((UNTRANSLATED,)):
        if not grows((UNTRANSLATED, DELIVERED)):
            # An endpoint got these connections before.
            found.add(UNTRANSLATED)
        else:
            found.add(UNBLOCKED if is_unused else DELIVERED)
    if not found:
        found = _source_effects(before, after)
    if not found or (DELIVERED not in found and _endpoints(before) != _endpoints(after) and _endpoints(after)):
        found.add(ENDPOINTS)
    return tuple(name for name in EFFECTS if name in found)


def _loses(before: Shares, after: Shares) -> bool:
    """Return whether fewer connections arrive."""
    old, new = (_share(shares, lambda one: one.verdict == ACCEPT) for shares in (before, after))
    return new < old - _TOLERANCE


def _share(shares: Shares, applies: Callable[[Outcome], bool]) -> float:
    return sum(share for outcome, share in shares.items() if applies(outcome))


def _source_effects(before: Shares, after: Shares) -> set[str]:
    """Return whether more or fewer connections get a new source."""
    changes = [_share(after, changed) - _share(before, changed) for changed in (
        lambda one: bool(one.new_source), lambda one: bool(one.new_source_of_itself))]
    return ({UNMASQUERADED} if min(changes) < -_TOLERANCE else set()) | (
        {MASQUERADED} if max(changes) > _TOLERANCE else set())


def _endpoints(shares: Shares) -> dict[object, float]:
    found: dict[object, float] = {}
    for outcome, share in shares.items():
        if outcome.address:
            found[outcome.address, outcome.port] = round(found.get((outcome.address, outcome.port), 0) + share, 2)
    return found
