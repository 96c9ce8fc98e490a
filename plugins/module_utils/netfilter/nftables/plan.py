# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compare the current and the desired state of a table. Pure functions."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from .model import EMPTY_TABLE, NftChain, NftSet, NftTable
from .spelling import same_rules, without_comment


class SetChange(NamedTuple):
    """A set or map that is created, changed or deleted."""

    name: str
    #: None if it does not exist before or after the change.
    before: NftSet | None
    after: NftSet | None
    #: The elements to delete and to add, as in :class:`NftSet`. An element with another value is in both.
    removed: Mapping[str, str]
    added: Mapping[str, str]

    @property
    def is_replaced(self) -> bool:
        """Whether the set must be deleted and created again, because its type or its flags change."""
        return self.before is not None and self.after is not None and not _same_declaration(self.before, self.after)


class ChainChange(NamedTuple):
    """A chain that is created, changed or deleted."""

    name: str
    before: NftChain | None
    after: NftChain | None
    #: The chain has other rules, too, which stay. Both sides have only the rules that change.
    is_excerpt: bool = False

    @property
    def is_replaced(self) -> bool:
        """Whether the chain must be deleted and created again, because its hook or its priority changes."""
        return self.before is not None and self.after is not None and not _same_declaration(self.before, self.after)


class TablePlan(NamedTuple):
    """Everything that changes in one table. False if nothing does."""

    #: None if the table does not exist before or after the change.
    before: NftTable | None
    after: NftTable | None
    sets: Sequence[SetChange] = ()
    chains: Sequence[ChainChange] = ()

    def __bool__(self) -> bool:
        return bool(self.sets or self.chains) or (self.before is None) != (self.after is None) or self.changes_flags

    @property
    def changes_flags(self) -> bool:
        """Whether an existing table is switched on or off."""
        return self.before is not None and self.after is not None and self.before.is_dormant != self.after.is_dormant


def plan_table(current: NftTable | None, desired: NftTable | None, may_stay: Callable[[str], bool]) -> TablePlan:
    """Return what changes a table to its desired state. None: the table does not exist.

    ``may_stay``: returns whether a chain may exist without rules although it is not in the desired state.
    """
    before, after = current or EMPTY_TABLE, desired or EMPTY_TABLE
    sets = [*set_changes(before.sets, after.sets)]
    replaced = [f"@{one.name} " for one in sets if one.before is not None and (one.after is None or one.is_replaced)]
    chains = []
    for name, chain in after.chains.items():
        old = before.chains.get(name)
        # The kernel deletes a set only if no rule refers to it.
        if old is None or not same_chain(old, chain) or (replaced and any(
                reference in f"{rule} " for reference in replaced for rule in old.rules)):
            chains.append(ChainChange(name, old, chain))
    chains += [ChainChange(name, chain, None) for name, chain in before.chains.items()
               if name not in after.chains and (chain.rules or not may_stay(name))]
    return TablePlan(current, desired, sets, chains)


def set_changes(before: Mapping[str, NftSet], after: Mapping[str, NftSet]) -> Iterator[SetChange]:
    """Yield the sets that differ."""
    for name, new in after.items():
        old = before.get(name)
        if old is None or not _same_declaration(old, new):
            yield SetChange(name, old, new, old.elements if old else {}, new.elements)
        elif not new.is_dynamic and old.elements != new.elements:
            removed, added = _changed_elements(old.elements, new.elements)
            if removed or added:
                yield SetChange(name, old, new, removed, added)
    for name, old in before.items():
        if name not in after:
            yield SetChange(name, old, None, old.elements, {})


def _changed_elements(before: Mapping[str, str], after: Mapping[str, str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the elements that only one side has. Comments do not matter."""
    removed = {key: rest for key, rest in before.items()
               if key not in after or (after[key] != rest and without_comment(after[key]) != without_comment(rest))}
    added = {key: rest for key, rest in after.items() if key not in before or key in removed}
    return removed, added


def _same_declaration(one: NftSet | NftChain, other: NftSet | NftChain) -> bool:
    """Old kernels have no comments, and the size of a set with clients depends on the version of nft."""
    return one.declaration == other.declaration or essential(one.declaration) == essential(other.declaration)


def essential(declaration: Sequence[str]) -> list[str]:
    """Return the lines of a declaration that are compared."""
    return [line for line in declaration if not line.startswith(("comment ", "size "))]


def same_chain(one: NftChain, other: NftChain) -> bool:
    """Return whether two chains have the same hook, policy and rules."""
    return _same_declaration(one, other) and same_rules(one.rules, other.rules)
