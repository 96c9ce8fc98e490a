# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Place the rules of one module in a chain that it shares with other modules.

All modules know the ranks of all rules, so the result does not depend on the order in which modules run.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ..model import SharedChain
from ..rules.meaning import same_rule
from .jumps import Placement

_FOREIGN_RANK = 0


class _Line(NamedTuple):
    rank: int
    rule: str
    #: True if the rule already exists.
    exists: bool


def arrange_shared_chain(rules: Sequence[str], shared: SharedChain, family: str,
                         same: Callable[[str, str, str], bool] = same_rule) -> Placement:
    """Return the chain with this module's rules in their places and without its stale rules.

    All other rules keep their order. Rule ids are computed again only if a rule changes: a difference in the ids alone
    is ignored. ``same``: returns whether two rules of a family are equal.
    """
    ranks = [shared.rank_of(rule) or _FOREIGN_RANK for rule in rules]
    lines = [_Line(ranks[index], rule, True) for index, rule in enumerate(rules)
             if ranks[index] not in shared.own_ranks or _is_in_place(index, rules, ranks, shared, family, same)]
    existing = {line.rank for line in lines}
    missing = [ranked for ranked in shared.rules if ranked.rank not in existing]
    if not missing and len(lines) == len(rules):
        return Placement(list(rules), frozenset())
    for ranked in sorted(missing, key=lambda ranked: ranked.rank):
        index = next((index for index, line in enumerate(lines) if line.rank > ranked.rank), len(lines))
        lines.insert(index, _Line(ranked.rank, ranked.rule, False))
    with_ids = shared.add_ids([line.rule for line in lines])
    unchanged = Counter(line.rule for line, rule in zip(lines, with_ids) if line.exists and line.rule == rule)
    return Placement(with_ids, frozenset(rule for rule, count in Counter(rules).items() if count != unchanged[rule]))


def _is_in_place(index: int, rules: Sequence[str], ranks: Sequence[int], shared: SharedChain, family: str,
                 same: Callable[[str, str, str], bool]) -> bool:
    """Return True if a rule is a desired rule of this module, the first with its rank, and in the right place."""
    rank = ranks[index]
    return (any(ranked.rank == rank and same(rules[index], ranked.rule, family) for ranked in shared.rules)
            and all(above < rank for above in ranks[:index]) and all(below >= rank for below in ranks[index + 1:]))
