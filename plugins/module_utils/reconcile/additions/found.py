# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the chains, sets and rules that a newer kube-proxy or Felix may have added."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from ...finding import Finding
from ...messages import one_line
from ...netfilter.model import SharedChain
from ..newer import UNKNOWN_ADDITIONS, NewerVersion

_MOST_NAMED = 10
#: Beyond the ranks of all rules in shared chains.
_OUTERMOST_RANK = 100


class Additions:
    """What one comparison has left out."""

    def __init__(self, version: NewerVersion) -> None:
        self.version = version
        #: What a run would otherwise remove or move, and what it never touches. The keys are texts for people.
        self.owned: dict[str, None] = {}
        self.others: dict[str, None] = {}

    def add_rule(self, chain: str, rule: str) -> None:
        """Record a rule in a known chain."""
        self.owned[f"a rule in {chain} ({rule})"] = None

    def unknown_rules(self, chain: str, current: Sequence[str], desired: Sequence[str],
                      same: Callable[[str, str], bool]) -> list[int]:
        """Record the rules of a chain that are neither desired nor of a known kind, and return their indexes."""
        texts, is_known = set(desired), self.version.is_known_rule
        candidates = [index for index, rule in enumerate(current) if rule not in texts and not is_known(chain, rule)]
        fixed = [rule for rule in desired if not is_known(chain, rule)] if candidates else []
        indexes = [index for index in candidates if not any(same(current[index], rule) for rule in fixed)]
        for index in indexes:
            self.add_rule(chain, current[index])
        return indexes

    def shared_chain(self, shared: SharedChain, current: Sequence[str]) -> SharedChain:
        """Return a shared chain that allows other rules above our first ones and below our last ones."""
        ranks = [shared.rank_of(rule) for rule in current]
        own = [(index, rank) for index, rank in enumerate(ranks) if rank is not None and rank in shared.own_ranks]
        moved = {current[index]: _OUTERMOST_RANK if own_rank > 0 else -_OUTERMOST_RANK
                 for own_index, own_rank in own for index, rank in enumerate(ranks)
                 if rank is None and (index > own_index) == (own_rank > 0)}
        for rule in moved:
            self.add_rule(shared.name, rule)
        return shared._replace(rank_of=lambda rule: moved.get(rule) or shared.rank_of(rule)) if moved else shared

    def notes(self) -> list[Finding]:
        """Return the note that names everything, if there is anything."""
        names = {**self.owned, **self.others}
        return [UNKNOWN_ADDITIONS.message(
            f"not checked, because {self.version.program} may have added them: {listed(names)}")] if names else []


def listed(names: Collection[str]) -> str:
    """Return the first names, and how many more there are."""
    more = f", and {len(names) - _MOST_NAMED} more" if len(names) > _MOST_NAMED else ""
    return ", ".join(map(one_line, list(names)[:_MOST_NAMED])) + more


def with_rules(desired: Sequence[str], current: Sequence[str], indexes: Sequence[int], tail: int = 0) -> list[str]:
    """Return the desired rules with some of the current ones in their places. The ``tail`` stays together."""
    rules = list(desired)
    for count, index in enumerate(indexes):
        is_at_end = len(current) - index == len(indexes) - count
        rules.insert(len(rules) if is_at_end else min(index, len(desired) + count - tail), current[index])
    return rules
