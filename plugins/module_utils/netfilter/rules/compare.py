# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compare the rules of two chains by meaning. Equal texts are recognised without parsing."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Callable

from ..model import Chain
from .meaning import Meaning, meanings, same_rule
from .text import without_comment


def same_chain(current: Sequence[str], desired: Chain, family: str) -> bool:
    """Return True if the current rules have the same effect as the desired ones.

    The order is compared only if it matters (``Chain.ordered``). Rules that only count packets are ignored.
    """
    if desired.exists_only:
        return True
    if not desired.comments_matter:
        current = [without_comment(rule) for rule in current]
        desired = desired._replace(rules=[without_comment(rule) for rule in desired.rules])
    if desired.allow_duplicates:
        current = _without_repetitions(current, family)
    if desired.ordered:
        return list(current) == list(desired.rules) or _same_meanings(current, desired.rules, family, list)
    split = len(desired.rules) - desired.tail
    current_split = len(current) - desired.tail
    return (current_split >= 0 and _same_in_any_order(current[:current_split], desired.rules[:split], family)
            and _same_in_any_order(current[current_split:], desired.rules[split:], family))


def _without_repetitions(rules: Sequence[str], family: str) -> list[str]:
    """Drop each rule that means the same as the rule above it."""
    return [rule for index, rule in enumerate(rules) if index == 0 or not same_rule(rule, rules[index - 1], family)]


def _same_in_any_order(current: Sequence[str], desired: Sequence[str], family: str) -> bool:
    difference = Counter(current)
    difference.subtract(Counter(desired))
    if not any(difference.values()):
        return True
    # A rule that only counts packets can be recognised only together with the rule below it.
    if any("nfacct" in rule for rule in difference):
        return _same_meanings(current, desired, family, Counter)
    # Parse only the rules whose texts differ.
    return _same_meanings(list(difference.elements()), list((-difference).elements()), family, Counter)


def _same_meanings(current: Sequence[str], desired: Sequence[str], family: str,
                   collect: Callable[[list[Meaning]], object]) -> bool:
    try:
        return collect(meanings_without_counters(current, family)) == collect(
            meanings_without_counters(desired, family))
    except ValueError:
        # We write only valid rules, so an invalid one is a difference.
        return False


def meanings_without_counters(rules: Sequence[str], family: str) -> list[Meaning]:
    """Return the meanings of the rules without everything that only counts packets.

    kube-proxy 1.36 counts packets with ``-m nfacct``, either as an additional match or as an additional rule. Such a
    rule has the target of the rule below it and at least its conditions, so it changes nothing for the packet.
    """
    all_meanings = [meaning for rule in rules for meaning in meanings(rule, family)]
    result: list[Meaning] = []
    for index, meaning in enumerate(all_meanings):
        if meaning.counters:
            if index + 1 < len(all_meanings) and _covers(all_meanings[index + 1], meaning):
                continue
            meaning = meaning._replace(counters=frozenset())
        result.append(meaning)
    return result


def _covers(following: Meaning, rule: Meaning) -> bool:
    """Return True if ``following`` sends all packets of ``rule`` to the same target."""
    return (following.target == rule.target and following.head <= rule.head
            and set(following.matches) <= set(rule.matches))


def changed_rules(before: Sequence[str], after: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the removed and the added rules, each in their order. A duplicate counts as a rule of its own."""
    if not before or not after:
        return list(before), list(after)
    removed, added = Counter(before), Counter(after)
    removed.subtract(Counter(after))
    added.subtract(Counter(before))
    return _take(before, removed), _take(after, added)


def _take(rules: Sequence[str], count: Counter[str]) -> list[str]:
    taken = []
    for rule in rules:
        if count[rule] > 0:
            count[rule] -= 1
            taken.append(rule)
    return taken
