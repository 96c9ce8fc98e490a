# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Summarise what a plan changes by name, for reports about many nodes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ...netfilter.rules.compare import changed_rules
from ...netfilter.rules.text import target_of
from ..differences import Differences, summarize_kinds
from .change import PlannedChange

_counter = re.compile(r"-m nfacct --nfacct-name +\S+ ")


class RuleChange(NamedTuple):
    """Rules that differ in one place."""

    chain: str
    #: What the chain stands for, such as ``default/web:http (tcp)``; empty if its name is readable.
    title: str
    removed: Sequence[str]
    added: Sequence[str]


#: Returns readable titles for removed chains, see ``IptablesDataplane.titles``.
Titles = Callable[[Mapping[str, Sequence[str]]], "dict[str, str]"]
#: Returns the names of what the rules belong to, each with the removed and the added rules.
Owners = Callable[[RuleChange], "Iterator[tuple[str, Sequence[str], Sequence[str]]]"]


def chain_owner(change: RuleChange) -> Iterator[tuple[str, Sequence[str], Sequence[str]]]:
    """Yield the name of the chain as the owner of all rules."""
    yield change.chain, change.removed, change.added


def summarize_differences(changes: Sequence[PlannedChange], titles: Titles,
                          owners: Owners = chain_owner) -> Differences:
    """Return number and names of what is missing, changed and left over."""
    return summarize_kinds(entry for change in changes for entry in _by_name(change, titles, owners))


def _by_name(change: PlannedChange, titles: Titles, owners: Owners) -> Iterator[tuple[str, object, object]]:
    for one in _rule_changes(change, titles):
        yield from owners(one)
    for item in change.sets:
        yield item.name, item.before is not None, item.after is not None


def changed_without_counters(before: Sequence[str], after: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the removed and the added rules, without those that only count packets (see ``rules/compare.py``)."""
    removed, added = changed_rules(before, after)
    counted = {_counter.sub("", rule) for rule in removed if "nfacct" in rule}
    return [rule for rule in removed if "nfacct" not in rule], [rule for rule in added if rule not in counted]


def _rule_changes(change: PlannedChange, titles: Titles) -> Iterator[RuleChange]:
    """Yield all changes of a plan. For a jump, ``chain`` also says where it leads to."""
    for table in change.plan.tables:
        for write in table.writes:
            removed, added = changed_without_counters(write.before or (), write.chain.rules)
            yield RuleChange(write.chain.name, write.chain.title, removed, added)
        removed_titles = titles(table.removals)
        for name, rules in table.removals.items():
            yield RuleChange(name, removed_titles.get(name, ""), rules or ("",), ())
        for edit in table.edits:
            removed, added = changed_rules(edit.before, edit.after)
            for rule in removed:
                yield RuleChange(f"{edit.parent}->{target_of(rule)}", "", (rule,), ())
            for rule in added:
                yield RuleChange(f"{edit.parent}->{target_of(rule)}", "", (), (rule,))
