# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plan the changes of one module in a shared table. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

from .model import EMPTY_TABLE, NftChain, NftTable
from .part import DesiredPart
from .part_target import PartTarget
from .plan import ChainChange, SetChange, TablePlan, set_changes
from .shared_chains import is_jump
from .spelling import without_counts


class ChainEdit(NamedTuple):
    """The changes in a shared or base chain. All other rules stay in the kernel, with their handles and counters."""

    name: str
    before: Sequence[str]
    after: Sequence[str]
    #: For each rule that stays: its index after the change, and its index before.
    kept: Mapping[int, int]

    @property
    def deleted(self) -> list[int]:
        """The indexes in ``before`` of the rules to delete."""
        return sorted(set(range(len(self.before))).difference(self.kept.values()))

    @property
    def inserted(self) -> list[int]:
        """The indexes in ``after`` of the rules to insert."""
        return [index for index in range(len(self.after)) if index not in self.kept]

    def excerpt(self) -> ChainChange:
        """Return only the rules that change, with their positions."""
        old, new = (NftChain((), [f"{rules[index]}  # position {index + 1}" for index in indexes])
                    for rules, indexes in ((self.before, self.deleted), (self.after, self.inserted)))
        return ChainChange(self.name, old, new, is_excerpt=True)


class PartPlan(NamedTuple):
    """Everything that one module changes in one table. False if nothing changes."""

    part: DesiredPart
    #: The whole table before and after the run, and the changes. Of edited chains, it has excerpts.
    changes: TablePlan
    edits: Sequence[ChainEdit]
    warnings: Sequence[str]

    def __bool__(self) -> bool:
        return bool(self.changes)

    @property
    def before(self) -> NftTable:
        """The table before the run; empty if it does not exist."""
        return self.changes.before or EMPTY_TABLE

    @property
    def after(self) -> NftTable:
        """The table after the run; empty if it does not exist."""
        return self.changes.after or EMPTY_TABLE

    @property
    def names(self) -> list[str]:
        """The chains and sets that change."""
        return [*(chain.name for chain in self.changes.chains), *(change.name for change in self.changes.sets)]


def plan_part(current: NftTable | None, part: DesiredPart, label: str) -> PartPlan:
    """Return the changes that give a module its desired state. None: the table does not exist.

    ``label``: family and table, for messages. Raises ``PlanError`` if foreign rules prevent a repair.
    """
    before = _without_packet_counts(current or EMPTY_TABLE, part)
    target = PartTarget(before, part, label)
    after = target.table()
    sets = list(set_changes(before.sets, after.sets))
    changed = _changed_chains(before, after, _users_of_replaced_sets(part, sets))
    edits = _common_chain_edits(changed, part)
    excerpts = {edit.name: edit.excerpt() for edit in edits}
    chains = [excerpts.get(change.name, change) for change in changed]

    # The table goes with its last content. One that was already empty stays.
    has_content = bool(after.chains or after.sets or after.other_objects)
    is_untouched = current is not None and not sets and not chains
    changes = TablePlan(None if current is None else before, after if has_content or is_untouched else None,
                        sets, chains)
    return PartPlan(part, changes, edits, target.warnings)


def _without_packet_counts(table: NftTable, part: DesiredPart) -> NftTable:
    """Return the table without the numbers of counters in the chains that the module compares."""
    common = part.common_chains
    chains = dict(table.chains)
    for name, chain in table.chains.items():
        if part.owns_chain(name) or name in common:
            chains[name] = chain._replace(rules=without_counts(chain.rules))
    return table._replace(chains=chains)


def _users_of_replaced_sets(part: DesiredPart, sets: Sequence[SetChange]) -> set[str]:
    """Return the owned chains that use a set which is deleted and created again. The kernel deletes no set in use."""
    references = [f"@{change.name} " for change in sets if change.is_replaced]
    return {name for reference in references for name, chain in part.chains.items()
            if any(reference in f"{rule} " for rule in chain.rules)}


def _changed_chains(before: NftTable, after: NftTable, rewritten: Collection[str]) -> list[ChainChange]:
    """Return the chains that are new, differ or are deleted, and those in ``rewritten`` even if they are equal."""
    changes = (ChainChange(name, before.chains.get(name), after.chains.get(name))
               for name in {**after.chains, **before.chains})
    return [change for change in changes if change.before != change.after or change.name in rewritten]


def _common_chain_edits(changes: Sequence[ChainChange], part: DesiredPart) -> list[ChainEdit]:
    """Return an edit for each shared or base chain that stays. It can have foreign rules, so it is never flushed."""
    common = part.common_chains
    return [_edit(change.name, change.before.rules, change.after.rules, part) for change in changes
            if change.name in common and change.before and change.after and not change.is_replaced]


def _edit(name: str, before: Sequence[str], after: Sequence[str], part: DesiredPart) -> ChainEdit:
    """Keep all foreign rules, and between them those of the modules that need no change."""
    def is_foreign(rule: str) -> bool:
        return not any(shared.rank_of(rule) is not None if shared.name == name
                       else any(jump.parent == name and is_jump(rule, jump) for jump in shared.jumps)
                       for shared in part.shared_chains)

    old, new = ([index for index, rule in enumerate(rules) if is_foreign(rule)] for rules in (before, after))
    kept = dict(zip(new, old))
    for old_above, old_below, new_above, new_below in zip([-1, *old], [*old, len(before)], [-1, *new],
                                                          [*new, len(after)]):
        matcher = SequenceMatcher(None, before[old_above + 1:old_below], after[new_above + 1:new_below], False)
        kept.update((new_above + 1 + block.b + offset, old_above + 1 + block.a + offset)
                    for block in matcher.get_matching_blocks() for offset in range(block.size))
    return ChainEdit(name, before, after, kept)
