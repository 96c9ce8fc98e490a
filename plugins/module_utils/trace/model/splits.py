# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Functions that split packets into those that match a condition and all others."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from .assumptions import Assumption
from .packets import DESTINATION, DESTINATION_PORT, Branch
from .ranges import Ranges, intersect, only, subtract

#: The packets that match, and all others.
Parts = tuple["Branch | None", "Branch | None"]
Split = Callable[[Branch], Parts]


def always(branch: Branch) -> Parts:
    """Match all packets."""
    return branch, None


def never(branch: Branch) -> Parts:
    """Match no packets."""
    return None, branch


def assume(condition: str | Assumption) -> Split:
    """Return a split for a condition that cannot be evaluated. A text is the condition of a rule."""
    assumption = Assumption(condition) if isinstance(condition, str) else condition

    def split(branch: Branch) -> Parts:
        known = dict(branch.assumptions)
        if assumption in known:
            return (branch, None) if known[assumption] else (None, branch)
        return (branch._replace(assumptions=(*branch.assumptions, (assumption, True))),
                branch._replace(assumptions=(*branch.assumptions, (assumption, False))))

    return split


def negate(split: Split) -> Split:
    def negated(branch: Branch) -> Parts:
        matching, others = split(branch)
        return others, matching

    return negated


def in_field(position: int, values: Ranges) -> Split:
    return lambda branch: branch.split(position, values)


def in_any(text: str, sets: Sequence[Mapping[int, Ranges]]) -> Split:
    """Match packets that are in any of the sets. If that gives more than two branches, ``text`` is assumed."""
    assumed = assume(Assumption(text, sets=sets))
    return lambda branch: branch.split_any(sets) or assumed(branch)


def decided(branch: Branch, matches: object) -> Parts:
    """Return the parts for a condition that is true or false for all packets."""
    return (branch, None) if matches else (None, branch)


def at_random(share: float) -> Split:
    """Match a share of the connections."""
    def split(branch: Branch) -> Parts:
        matching = branch._replace(share=branch.share * share) if share > 0 else None
        if share >= 1 or (matching and branch.is_sample):
            return matching, None
        return matching, branch._replace(share=branch.share * (1 - share))

    return split


def split_all(branch: Branch, splits: Iterable[Split]) -> tuple[Branch | None, list[Branch]]:
    """Return the packets that match all conditions, and all others."""
    others = []
    for split in splits:
        matching, other = split(branch)
        if other is not None:
            others.append(other)
        if matching is None:
            return None, others
        branch = matching
    return branch, others


def split_original(branch: Branch, index: int, position: int, values: Ranges) -> Parts:
    """Split by a value that the packets had before translation."""
    if branch.original is None or not branch.original[index]:
        return branch.split(position, values)
    found = branch.original[index]
    branch.observe(found, values)
    parts = []
    for part in (intersect(found, values), subtract(found, values)):
        original = (part, branch.original[1]) if index == 0 else (branch.original[0], part)
        parts.append(branch._replace(original=original) if part else None)
    return parts[0], parts[1]


def divide_by_translation(branch: Branch) -> list[Branch]:
    """Divide packets into those with a new destination, and those whose destination was translated to itself."""
    if branch.any_history:
        return [branch]
    found = []
    rest: Branch | None = branch
    for index, position in enumerate((DESTINATION, DESTINATION_PORT)):
        if rest is not None and branch.original is not None and branch.original[index]:
            if only(branch.packets[position]) is None:
                return [branch]
            rest, changed = split_original(rest, index, position, branch.packets[position])
            found += [changed] if changed is not None else []
    return found + ([rest] if rest is not None else [])
