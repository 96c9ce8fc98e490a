# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Place our jumps in a chain that also contains foreign rules.

The position of a jump (``model.py``) says whether it may stand below or above foreign rules. Foreign rules never move.

kube-proxy inserts a missing jump, but never moves an existing one, so its position is not compared. Otherwise, we and
other programs would keep moving our jumps to the top. Calico's jumps are put where Felix puts them. Its jump in
POSTROUTING comes last, after kube-proxy has cleared its mark. ``felix/effects/places.py`` can choose other places.

A jump at the top or at the end is written without reference to foreign rules, which their owners can delete at any
time. An undo puts a jump below the foreign rule that it followed, and leaves newer foreign rules where they are.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from ..model import APPEND, BETWEEN, HEAD, INSERT, LAST, DesiredTable, Jump
from ..rules.meaning import same_rule
from ..rules.text import target_of, without_comment

#: Roles of rules that are not a desired jump. The role of a desired jump is its index in the list of jumps.
_FOREIGN = -1
_STALE = -2


class Placement(NamedTuple):
    """The new content of a chain with foreign rules."""

    #: All rules. Foreign rules keep their order.
    rules: list[str]
    #: Rules of ours to delete first. iptables deletes the first rule with a given text, so to remove one of two equal
    #: rules, both are deleted and one is inserted again.
    deleted: frozenset[str]
    #: Foreign rules above a jump with position ``INSERT``.
    in_front: tuple[str, ...] = ()


def own_targets(table: DesiredTable, stale: AbstractSet[str]) -> frozenset[str]:
    """Return the chains to which only our rules in built-in chains lead. This decides it for runs and for rollbacks.

    ``stale``: the chains that are deleted. Their jumps go with them, unless other programs may call the chain.
    """
    return table.jump_targets.union(stale) - table.public_chains


def is_own_jump(rule: str, table: DesiredTable, targets: AbstractSet[str]) -> bool:
    """Return whether a rule of a built-in chain leads to one of ``own_targets``, or is the jump to a shared chain."""
    target = target_of(rule)
    return target in targets or (any(shared.name == target for shared in table.shared_chains)
                                 and without_comment(rule).split() == ["-j", target])


def place_jumps(rules: Sequence[str], jumps: Sequence[Jump], ours: AbstractSet[str], tolerated_targets: tuple[str, ...],
                family: str) -> Placement:
    """Return a chain with all ``jumps`` in their places and without other rules that lead to a chain of ``ours``."""
    roles = [_role(rule, jumps, ours, family) for rule in rules]
    kept = _kept_jumps(rules, roles, jumps)
    #: Role and text of each rule.
    result = [(role, rule) for index, (role, rule) in enumerate(zip(roles, rules)) if index in kept or role == _FOREIGN]
    existing = {role for role, _rule in result}
    for role, jump in enumerate(jumps):
        if role not in existing:
            result.insert(_index_of_missing(role, jump, result, tolerated_targets), (role, jump.rule))
    deleted = frozenset(rule for index, rule in enumerate(rules) if roles[index] != _FOREIGN and index not in kept)
    lowest = max((index for index, (role, _rule) in enumerate(result)
                  if role != _FOREIGN and jumps[role].position == INSERT), default=0)
    return Placement([rule for _role, rule in result], deleted,
                     tuple(rule for role, rule in result[:lowest] if role == _FOREIGN))


def with_earlier_places(rules: Sequence[str], earlier: Sequence[str], is_ours: Callable[[str], bool],
                        key: Callable[[str], str] = str) -> list[str]:
    """Return the current foreign rules of a chain and our earlier ones, each below the rule that it followed.

    A rule that another program has inserted above ours since then stays there. ``key``: what identifies a rule.
    """
    foreign = [rule for rule in rules if not is_ours(rule)]
    keys, earlier_keys = list(map(key, foreign)), set(map(key, earlier))
    current_places = {key(rule): place for rule, place in reversed(places_of(rules, is_ours))}
    result: list[str] = []
    start = 0
    for rule in earlier:
        if is_ours(rule):
            above = keys[start:current_places.get(key(rule), start)]
            end = start + len(above) if earlier_keys.isdisjoint(above) else start
            result += [*foreign[start:end], rule]
            start = end
        elif key(rule) in keys[start:]:
            end = keys.index(key(rule), start) + 1
            result += foreign[start:end]
            start = end
    return result + foreign[start:]


def places_of(rules: Sequence[str], is_ours: Callable[[str], bool]) -> list[tuple[str, int]]:
    """Return each of our rules in a chain with the number of foreign rules above it."""
    indexes = [index for index, rule in enumerate(rules) if is_ours(rule)]
    return [(rules[index], index - ours_above) for ours_above, index in enumerate(indexes)]


def _role(rule: str, jumps: Sequence[Jump], ours: AbstractSet[str], family: str) -> int:
    target = target_of(rule)
    for index, jump in enumerate(jumps):
        if rule == jump.rule or (target == target_of(jump.rule) and same_rule(rule, jump.rule, family)):
            return index
    return _STALE if target in ours else _FOREIGN


def _kept_jumps(rules: Sequence[str], roles: Sequence[int], jumps: Sequence[Jump]) -> frozenset[int]:
    """Return the indexes of all rules that are a desired jump in the right place."""
    foreign = [index for index, role in enumerate(roles) if role == _FOREIGN]
    kept: dict[int, int] = {}
    for index, role in enumerate(roles):
        if role in (_FOREIGN, _STALE) or role in kept:
            continue
        if _is_in_place(jumps[role], [rules[other] for other in foreign if other < index],
                        [rules[other] for other in foreign if other > index]):
            kept[role] = index
    return frozenset(kept.values())


def _is_in_place(jump: Jump, above: Sequence[str], below: Sequence[str]) -> bool:
    if jump.position == BETWEEN:
        # A rule can be on both sides. Its first copy decides.
        return jump.precedes.isdisjoint(above) and jump.follows.intersection(below).issubset(above)
    return not ((jump.position == HEAD and above) or (jump.position == LAST and below))


def _index_of_missing(role: int, jump: Jump, rules: Sequence[tuple[int, str]],
                      tolerated_targets: tuple[str, ...]) -> int:
    """Return where to insert a jump: at the bottom, or at the top below the jumps that precede it."""
    if jump.position in (APPEND, LAST):
        return len(rules)
    if jump.position == BETWEEN:
        return next((index for index, (_role, rule) in enumerate(rules) if rule in jump.precedes), len(rules))
    may_follow = tolerated_targets if jump.position == INSERT and jump.below_tolerated else ()
    for index, (other, rule) in enumerate(rules):
        if not 0 <= other < role and not (other == _FOREIGN and target_of(rule).startswith(may_follow)):
            return index
    return len(rules)
