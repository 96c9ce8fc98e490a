# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Place a module's rules in the shared chains of a table, and their jumps in the base chains. Pure functions.

Foreign rules keep their texts and their order.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..model import HEAD, LAST, Jump, RankedRule, SharedChain
from ..plan.jumps import with_earlier_places
from ..plan.shared_chain import arrange_shared_chain
from .spelling import same_rule, without_comment


def with_own_rules(rules: Sequence[str], shared: SharedChain) -> list[str]:
    """Return a shared chain with the desired rules of this module in their places, and without its stale ones."""
    return arrange_shared_chain(rules, shared, "", lambda one, other, _family: same_rule(one, other)).rules


def with_earlier_rules(rules: Sequence[str], shared: SharedChain, earlier: Sequence[str]) -> list[str]:
    """Return a shared chain with the rules that this module had earlier."""
    def key(rule: str) -> str:
        return rule if shared.rank_of(rule) is None else without_comment(rule)

    restored = with_earlier_places(rules, earlier, lambda rule: is_own(rule, shared), key)
    keys = list(map(key, restored))
    if keys == list(map(key, earlier)):
        return list(earlier)
    if keys == list(map(key, rules)):
        return list(rules)
    if set(map(key, rules)).issubset(map(key, earlier)) or not any(is_own(rule, shared) for rule in earlier):
        return shared.add_ids(restored)
    # Others have added rules since then, so the ranks decide.
    ranked = {shared.rank_of(rule) or 0: rule for rule in earlier if is_own(rule, shared)}
    return with_own_rules(rules, shared._replace(rules=tuple(RankedRule(rule, rank) for rank, rule in ranked.items())))


def is_own(rule: str, shared: SharedChain) -> bool:
    """Return whether a rule of a shared chain belongs to this module."""
    return shared.rank_of(rule) in shared.own_ranks


def is_jump(rule: str, jump: Jump) -> bool:
    """Return whether a rule is this jump, whatever its id. One with a condition is foreign."""
    return same_rule(rule.removeprefix("counter "), jump.rule.removeprefix("counter "))


def without_jump(rules: Sequence[str], jump: Jump) -> list[str]:
    """Return the foreign rules of a base chain."""
    return [rule for rule in rules if not is_jump(rule, jump)]


def with_jump(rules: Sequence[str], jump: Jump) -> list[str]:
    """Return a base chain that has the jump once, in its position."""
    foreign = without_jump(rules, jump)
    existing = [index for index, rule in enumerate(rules) if is_jump(rule, jump)]
    if existing and jump.position not in (HEAD, LAST):
        index = existing[0]
    else:
        index = 0 if jump.position == HEAD else len(foreign)
    text = rules[existing[-1 if jump.position == LAST else 0]] if existing else jump.rule
    return [*foreign[:index], text, *foreign[index:]]


def with_earlier_jumps(rules: Sequence[str], jump: Jump, earlier: Sequence[str]) -> list[str]:
    """Return a base chain with the jumps that it had earlier."""
    return with_earlier_places(rules, earlier, lambda rule: is_jump(rule, jump))
