# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Summarise plans for tables of nftables: their changes by owner, a diff, counts and a hash."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from ..diff_entry import DiffEntry, Section, changed_names
from ..rule_ids import with_equal_kept_rules
from .listing import element_text
from .model import DORMANT, NftChain, NftSet
from .plan import ChainChange, TablePlan
from .spelling import meaning_with_comment, with_zero_counters

#: Returns what the name of a chain or the text of an element belongs to, such as a service; empty if unknown.
OwnerOf = Callable[[str], str]


class OwnedChange(NamedTuple):
    """The lines of one set or chain that differ and have the same owner."""

    #: The owner; the name of the set or chain if it has none.
    owner: str
    #: ``table``, ``set``, ``map`` or ``chain``, and its name; empty for the table.
    kind: str
    name: str
    removed: Sequence[str]
    added: Sequence[str]

    @property
    def place(self) -> str:
        """What a diff shows before each line."""
        return f"{self.kind} {self.name}" if self.name else self.kind


def owned_changes(plan: TablePlan, owner_of: OwnerOf) -> Iterator[OwnedChange]:
    """Yield what changes in a table. An element without a known owner belongs to the owner of its address."""
    if plan.changes_flags:
        yield OwnedChange(DORMANT, "table", "", *_flags(plan))
    addresses: dict[str, str] = {}
    for one in plan.sets:
        for key, rest in (*one.removed.items(), *one.added.items()):
            owner = owner_of(rest)
            if owner:
                addresses.setdefault(key.partition(" ")[0], owner)
    for one in plan.sets:
        kind = (one.after or one.before or NftSet("set", (), {})).kind
        found: dict[str, tuple[list[str], list[str]]] = {}
        for index, elements in enumerate((one.removed, one.added)):
            for key, rest in elements.items():
                owner = owner_of(rest) or owner_of(one.name) or addresses.get(key.partition(" ")[0]) or one.name
                found.setdefault(owner, ([], []))[index].append(element_text(key, rest))
        if one.before is None or one.after is None or one.is_replaced:
            lines = found.setdefault(owner_of(one.name) or one.name, ([], []))
            for index, state in enumerate((one.before, one.after)):
                lines[index][:0] = state.declaration if state else ()
        for owner, (removed, added) in found.items():
            yield OwnedChange(owner, kind, one.name, removed, added)
    for chain in plan.chains:
        yield OwnedChange(owner_of(chain.name) or chain.name, "chain", chain.name, *_chain_lines(chain))


def _chain_lines(chain: ChainChange) -> tuple[Sequence[str], Sequence[str]]:
    """Return the lines of a chain before and after its change. A declaration that stays is the listed one."""
    before, after = chain.before, chain.after
    if before and after and not chain.is_replaced:
        after = after._replace(declaration=before.declaration)
    old, new = (side.rules if side and chain.is_excerpt else _lines(side) for side in (before, after))
    return with_equal_kept_rules(old, new, meaning_with_comment)


def _flags(plan: TablePlan) -> list[list[str]]:
    """Return the flags before and after a plan; an empty list if they stay."""
    if not plan.changes_flags:
        return []
    return [[DORMANT] if table and table.is_dormant else [] for table in (plan.before, plan.after)]


def _lines(chain: NftChain | None) -> list[str]:
    """Return the rules of a chain, or its existence if it has none."""
    if chain is None:
        return []
    return [*chain.declaration, *chain.rules] or ["(no rules)"]


def table_diff(plan: TablePlan, name: str, owner_of: OwnerOf, limit: int = 0) -> list[DiffEntry]:
    """Return a diff entry for a table that changes, with a section for each owner.

    ``name``: the address family and the table. ``limit``: with more lines than this, there are only counts; 0 means no
    limit.
    """
    if not plan:
        return []
    changes = sorted(owned_changes(plan, owner_of), key=lambda one: ("/" not in one.owner, one.owner))
    lines = sum(len(one.removed) + len(one.added) for one in changes)
    if limit and lines > limit:
        owners = len({one.owner for one in changes})
        return [DiffEntry(name, note=f"{owners} services, sets and chains differ (not shown: {lines} lines are more "
                                     f"than diff_limit, {limit})")]
    sections = []
    for owner, group in groupby(changes, lambda change: change.owner):
        owned = list(group)
        sections.append(Section(owner, [f"{change.place}: {line}" for change in owned for line in change.removed],
                                [f"{change.place}: {line}" for change in owned for line in change.added]))
    return [DiffEntry(name, sections, changed_names(
        [Section(change.name, change.removed, change.added) for change in changes if change.name]))]


def count_table_changes(plans: Iterable[TablePlan]) -> dict[str, dict[str, int]]:
    """Count added, changed and removed chains, rules and elements of sets and maps."""
    counts = {name: {"added": 0, "changed": 0, "removed": 0} for name in ("chains", "rules", "set_members")}
    for plan in plans:
        for chain in plan.chains:
            counts["chains"]["added" if chain.before is None else "removed" if chain.after is None else "changed"] += 1
            old, new = (side.rules if side else () for side in (chain.before, chain.after))
            old, new = with_equal_kept_rules(old, new, meaning_with_comment)
            _count(counts["rules"], set(old), set(new))
        for one in plan.sets:
            changed = len(one.removed.keys() & one.added.keys())
            counts["set_members"]["changed"] += changed
            counts["set_members"]["added"] += len(one.added) - changed
            counts["set_members"]["removed"] += len(one.removed) - changed
    return counts


def _count(total: dict[str, int], before: set[str], after: set[str]) -> None:
    removed, added = len(before - after), len(after - before)
    replaced = min(removed, added)
    total["changed"] += replaced
    total["added"] += added - replaced
    total["removed"] += removed - replaced


def hash_tables(plans: Iterable[tuple[str, TablePlan]]) -> str:
    """Return a hash of all changes including the state before them, or ``""`` if nothing changes.

    ``plans``: each with its address family. Counters and the clients in dynamic sets do not count.
    """
    changes = [[family, plan.before is None, plan.after is None,
                [[one.name, *map(_set_parts, (one.before, one.after)),
                  [] if one.before and one.before.is_dynamic else sorted(one.removed.items()),
                  sorted(one.added.items())] for one in sorted(plan.sets)],
                [[one.name, one.before, one.after] for one in sorted(plan.chains)], *_flags(plan)]
               for family, plan in plans if plan]
    text = with_zero_counters(json.dumps(changes))
    return hashlib.sha256(text.encode("utf-8", "surrogateescape")).hexdigest() if changes else ""


def _set_parts(one: NftSet | None) -> list[str] | None:
    return None if one is None else [one.kind, *one.declaration]
