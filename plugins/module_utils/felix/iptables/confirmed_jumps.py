# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Places a jump for the node agent, which writes without a guard and without trials.

A foreign rule that stood above the jump when a run or a rollback last wrote is no reason to move the jump up. If it
overrules an entry, no run has confirmed the effect of that entry, so the jump also returns below it. Any other rule
counts as in a run. That includes the rule of a CNI that stood below the jump until the CNI has restarted.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from ...netfilter.model import BETWEEN, HEAD, Jump

#: ``JumpPlaces.place`` for one shared chain. A place is the number of foreign rules above the jump.
Place = Callable[[Sequence[str], "int | None", int], Jump]


def confirmed_jump(jump: Jump, place: Place, confirmed: Collection[str], foreign: Sequence[str], current: int | None,
                   lowest: int) -> Jump:
    """Return the jump with its position. ``confirmed``: the foreign rules that stood above it."""
    if confirmed_rules_from(lowest, foreign, confirmed) and jump.position == HEAD:
        index = _near_head(place, confirmed, foreign, current or 0)
        if not index:
            return jump
        return jump._replace(position=BETWEEN, follows=frozenset(foreign[:index]),
                             precedes=frozenset(foreign[index:]).difference(foreign[:index]))
    while confirmed_rules_from(lowest, foreign, confirmed):
        # The best place is directly above the first rule that overrules an entry.
        best = index_of(place(foreign, None, lowest), foreign)
        if best == len(foreign) or foreign[best] not in confirmed:
            break
        lowest = next((index for index in range(best, len(foreign)) if foreign[index] not in confirmed), len(foreign))
    return place(foreign, current, lowest)


def confirmed_rules_from(index: int, foreign: Sequence[str], confirmed: Collection[str]) -> list[str]:
    """Return the confirmed rules below a place."""
    return [rule for rule in foreign[index:] if rule in confirmed]


def index_of(jump: Jump, foreign: Sequence[str]) -> int:
    """Return the place of a jump."""
    if jump.position == BETWEEN:
        return next((index for index, rule in enumerate(foreign) if rule in jump.precedes), len(foreign))
    return 0 if jump.position == HEAD else len(foreign)


def _near_head(place: Place, confirmed: Collection[str], foreign: Sequence[str], current: int) -> int:
    """Return the place of a jump that Felix puts at the top."""
    def is_harmless(rules: Sequence[str], index: int) -> bool:
        return not index or index_of(place(rules, index, 0), rules) > 0

    def has_only_harmless_news_above(index: int) -> bool:
        return is_harmless([rule for rule in foreign if rule not in confirmed],
                           sum(rule not in confirmed for rule in foreign[:index]))

    last = max(index for index, rule in enumerate(foreign, 1) if rule in confirmed)
    if current < last and not is_harmless(foreign, last) and has_only_harmless_news_above(last):
        return last
    if has_only_harmless_news_above(current):
        return current
    return last if last < current and has_only_harmless_news_above(last) else 0
