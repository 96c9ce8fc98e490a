# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the rules of a node that no run has written, and that this run removes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice

from ..netfilter.model import Table
from ..netfilter.nftables.egress_rules import rule_in
from ..netfilter.nftables.own_table import EGRESS
from ..netfilter.nftables.spelling import meaning_with_comment
from ..netfilter.rule_ids import in_listed_spelling
from ..netfilter.rules.meaning import meaning_or_text
from ..trace.evaluate.rule_set import RuleSet

_MOST_RULES = 100


def stray_rules(present: Sequence[RuleSet], planned: Sequence[Sequence[RuleSet]]) -> list[list[str]]:
    """Return chain and text of the present rules that no planned state has. Each state has all families."""
    stray = (pair for rules, *states in zip(present, *planned) for pair in _of_family(rules, states))
    return list(islice(stray, _MOST_RULES))


def _of_family(present: RuleSet, planned: Sequence[RuleSet]) -> Iterator[list[str]]:
    for name, model in present.models.items():
        is_iptables = isinstance(present.tables[name], Table)
        meaning_of = partial(meaning_or_text, family=present.family) if is_iptables else meaning_with_comment
        for chain, listed in model.chains.items():
            # A run can move a chain to the other backend of iptables.
            texts = (other.chains.get(chain, ()) for state in planned for other in state.models.values())
            known = {rule for rules in texts for rule in in_listed_spelling(listed, rules, meaning_of)}
            yield from ([chain, rule] for rule in listed if rule not in known and not _comes_with_pods(chain, rule))


def _comes_with_pods(chain: str, rule: str) -> bool:
    return chain == EGRESS and (rule.endswith(" return") or rule_in(rule) is not None)
