# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Change a long chain in use, such as ``KUBE-SERVICES``, faster than by writing it as a whole.

A few changes are made rule by rule. Otherwise, the nft backend gets the chain in parts, because the run time of
``iptables-nft-restore`` grows with the square of the number of chains that its input names. The new rules are first
appended below the old ones, which decide about each packet until the last input deletes all of them at once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from itertools import groupby

from ..model import AtomicGroups
from ..plan.tables import ChainWrite
from ..rules.compare import changed_rules
from ..rules.text import target_of

#: How many rules one input may contain.
MAX_RULES = 2000

#: A chain is edited rule by rule if it has at least this many rules, and at most this many changes. On nft, a deletion
#: by text costs more than an insertion, and each costs less than writing a long chain again.
_LONG_CHAIN = 100
_MAX_DELETIONS = 5
_MAX_INSERTIONS = 50


def edit_rules(write: ChainWrite) -> tuple[list[str], list[tuple[int, str]]] | None:
    """Return the rules to delete and to insert in a long unordered chain, None if replacing the chain is faster.

    ``iptables-restore`` searches the chain for each deletion, so only a few are worthwhile. A new rule is inserted
    below the rule that precedes it in the desired state: if two services use the same address, the same one wins on
    all nodes.
    """
    chain, before = write.chain, write.before
    if chain.ordered or before is None or len(before) < _LONG_CHAIN:
        return None
    removed, added = changed_rules(before, chain.rules)
    if any(map(is_unwritable, removed)):
        return None
    tail = list(chain.rules[len(chain.rules) - chain.tail:])
    if (len(removed) > _MAX_DELETIONS or len(added) > _MAX_INSERTIONS
            or list(before[len(before) - chain.tail:]) != tail):
        return None
    rules = list(before)
    for rule in removed:
        rules.remove(rule)
    missing = Counter(added)
    insertions: list[tuple[int, str]] = []
    previous: str | None = None
    for rule in chain.rules:
        if missing[rule]:
            missing[rule] -= 1
            index = rules.index(previous) + 1 if previous is not None else 0
            rules.insert(index, rule)
            insertions.append((index + 1, rule))
        previous = rule
    return removed, insertions


def is_replaced_in_parts(write: ChainWrite) -> bool:
    """Return True if the nft backend should get the chain in parts."""
    return (write.before is not None and not write.chain.ordered and len(write.chain.rules) > MAX_RULES
            and edit_rules(write) is None)


def replace_in_parts(write: ChainWrite, atomic_groups: AtomicGroups,
                     changing: Collection[str]) -> tuple[list[list[str]], list[str]]:
    """Return the lines of each input that appends rules, and the lines that complete the change.

    ``changing``: the atomic groups whose chains change together with the latter. They get their rules there, too.
    """
    name, rules = write.chain.name, write.chain.rules
    end = len(rules) - write.chain.tail
    groups = atomic_groups(dict.fromkeys(map(target_of, rules), ()))
    parts: list[list[str]] = [[]]
    last: list[str] = []
    for group, group_rules in groupby(rules[:end], lambda rule: groups.get(target_of(rule), rule)):
        lines = [f"-A {name} {rule}" for rule in group_rules]
        if group in changing:
            last += lines
            continue
        if len(parts[-1]) + len(lines) > MAX_RULES:
            parts.append([])
        parts[-1] += lines
    old = [f"-D {name} 1"] * len(write.before or ())
    return parts, [*old, *last, *(f"-A {name} {rule}" for rule in rules[end:])]


def is_unwritable(rule: str) -> bool:
    """Return True if ``iptables-restore`` cannot read the rule. Foreign rules may have line breaks in comments."""
    return "\n" in rule or "\0" in rule
