# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a rule that a change keeps the same text on both sides of diffs and counts.

Felix's id is a hash of its rule and of all rules above it. So one new rule changes the ids of all later ones.
The tools also list some rules in another spelling than they read, such as ``10.0.0.0/8`` for ``{ 10.0.0.0/8 }``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Sequence

_ID = r"cali:[A-Za-z0-9_-]{16}"
#: As iptables-save prints it; as the only comment of nft; and before a remark in that comment.
_SPELLINGS = re.compile(rf'-m comment --comment (?:"{_ID}"|{_ID}) | comment "{_ID};"|(?<= comment "){_ID}; ')
#: Returns the same value for all spellings of a rule with its comment.
MeaningOf = Callable[[str], Hashable]


def in_listed_spelling(listed: Sequence[str], planned: Sequence[str], meaning_of: MeaningOf) -> Sequence[str]:
    """Return planned rules, in which each one that is among the listed rules has their text."""
    gone, new = set(listed).difference(planned), set(planned).difference(listed)
    if not (gone and new):
        return planned
    texts = {meaning_of(rule): rule for rule in listed if rule in gone}
    return [texts.get(meaning_of(rule), rule) if rule in new else rule for rule in planned]


def with_equal_kept_rules(before: Sequence[str], after: Sequence[str],
                          meaning_of: MeaningOf) -> tuple[Sequence[str], Sequence[str]]:
    """Return the rules of a chain before and after a change. A rule on both sides has one text, without its id."""
    if not (before and after and any("cali:" in rule for rule in (*before, *after))):
        return before, in_listed_spelling(before, after, meaning_of)
    plain_old, plain_new = ([_SPELLINGS.sub("", rule) for rule in rules] for rules in (before, after))
    plain = plain_old, in_listed_spelling(plain_old, plain_new, meaning_of)
    kept = set(plain[0]).intersection(plain[1])
    old, new = ([text if text in kept else rule for rule, text in zip(rules, texts)]
                for rules, texts in zip((before, after), plain))
    # A rollback restores the ids, too. If nothing else differs, they are the change.
    return (before, in_listed_spelling(before, after, meaning_of)) if old == new else (old, new)
