# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the renderers of both dataplanes do in the same way: they give rules their ids."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from functools import partial

from ..netfilter.model import LAST, Jump, RankedRule, SharedChain
from . import names
from .options import CalicoOptions
from .rule import Rule, jump
from .rule_ids import APPENDS, first_digest, id_of, next_digest, rule_ids
from .shared_chains import SIGNATURES


class Syntax(ABC):
    """The texts of rules in one table and address family of a dataplane. Arguments name chains as ``names.py`` does.

    A rule has two texts: the one that Felix writes, for the id, and the one that the tools list.
    """

    def __init__(self, table: str, family: str, options: CalicoOptions) -> None:
        self.table, self.family, self.options = table, family, options

    @abstractmethod
    def chain_name(self, chain: str) -> str:
        """Return the name of a chain in this dataplane."""

    @abstractmethod
    def felix_text(self, rule: Rule) -> str:
        """Return a rule as Felix writes it, without chain and id."""

    @abstractmethod
    def listed_text(self, rule: Rule, rule_id: str = "") -> str:
        """Return a rule as the tools list it, with an id if one is given."""

    @abstractmethod
    def hashed_text(self, seed: str, felix_text: str) -> str:
        """Return what Felix hashes of a rule in the chain with this seed."""

    @abstractmethod
    def guess_felix_text(self, listed: str) -> str:
        """Return how Felix probably wrote a listed rule without id. Only the id of the rule can prove it."""

    @abstractmethod
    def split_id(self, listed: str) -> tuple[str, str]:
        """Return a listed rule without its id, and the id; ``""`` if it has none."""

    @abstractmethod
    def join_id(self, listed: str, rule_id: str) -> str:
        """Return a listed rule with an id: the inverse of :meth:`split_id`."""

    @abstractmethod
    def is_like(self, listed: str, signature: Rule) -> bool:
        """Return whether a listed rule without id fits one of ``SIGNATURES``."""

    @abstractmethod
    def jump_position(self, chain: str) -> str:
        """Return the position of the jump to a shared chain."""

    def rules(self, chain: str, rules: Sequence[Rule], seed_suffix: str = "") -> list[str]:
        """Return the rules of a chain as the tools list them."""
        if not self.options.rule_hashes:
            return [self.listed_text(rule) for rule in rules]
        seed = self.chain_name(chain) + seed_suffix
        ids = rule_ids(seed, [self.hashed_text(seed, self.felix_text(rule)) for rule in rules])
        return [self.listed_text(rule, rule_id) for rule, rule_id in zip(rules, ids)]

    def shared_chain(self, chain: str, rules: Mapping[int, Rule | None]) -> SharedChain:
        """Return what one manager contributes to a shared chain; see ``ManagerRules.shared``."""
        desired = {rank: rule for rank in sorted(rules) if (rule := rules[rank])}
        felix_texts = {self.listed_text(rule): self.felix_text(rule) for rule in desired.values()}
        ranked = tuple(RankedRule(self.listed_text(rule), rank) for rank, rule in desired.items())
        return SharedChain(self.chain_name(chain), ranked, frozenset(rules), (self.jump_to(chain),),
                           partial(self.rank_of, chain), partial(self._add_ids, chain, felix_texts))

    def jump_to(self, chain: str) -> Jump:
        """Return the jump from the built-in or base chain to a shared chain."""
        parent, position = names.parent_of(chain), self.jump_position(chain)
        [text] = self.rules(parent, [jump(chain)], APPENDS if position == LAST else "")
        return Jump(self.chain_name(parent), text, position)

    def rank_of(self, chain: str, listed: str) -> int | None:
        """Return the rank of a rule in a shared chain, whatever its id; None for a rule that is not ours."""
        bare = self.split_id(listed)[0]
        return next((rank for rank, signature in SIGNATURES[chain].items() if self.is_like(bare, signature)), None)

    def _add_ids(self, chain: str, felix_texts: Mapping[str, str], rules: Sequence[str]) -> list[str]:
        """Return the rules of a shared chain with new ids for our rules, or without ids for them.

        Other rules keep their text. An id depends on all rules before it, so it counts those of Felix too, as far as we
        can tell how Felix wrote them: their own ids prove it. ``felix_texts``: how Felix writes our listed rules.
        """
        seed = self.chain_name(chain)
        digest = first_digest(seed)
        result = []
        for text in rules:
            bare, old_id = self.split_id(text)
            felix_text = felix_texts.get(bare) or self.guess_felix_text(bare)
            candidate = next_digest(digest, self.hashed_text(seed, felix_text))
            # A rule with a line break in its comment cannot be written, so it keeps its text.
            if self.rank_of(chain, text) is not None and "\n" not in text:
                digest = candidate
                text = self.join_id(bare, id_of(digest)) if self.options.rule_hashes else bare
            elif old_id == id_of(candidate):
                digest = candidate
            result.append(text)
        return result
