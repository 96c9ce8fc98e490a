# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Summarise plans: count their changes and compute their hash."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping, Sequence
from functools import partial

from ..rule_ids import with_equal_kept_rules
from ..rules.compare import changed_rules
from ..rules.meaning import meaning_or_text
from .sets import SetChange
from .tables import FamilyPlan, TablePlan


def count_changes(plans: Sequence[FamilyPlan]) -> dict[str, dict[str, int]]:
    """Count added, changed and removed chains and rules: ``{"chains": {"added": 2, …}, "rules": {…}}``."""
    chains = {"added": 0, "changed": 0, "removed": 0}
    rules = {"added": 0, "changed": 0, "removed": 0}
    for family, table in [(plan.family, table) for plan in plans for table in plan.tables]:
        for write in table.writes:
            chains["added" if write.before is None else "changed"] += 1
            _count_rules(rules, write.before or (), write.chain.rules, family)
        for removed in table.removals.values():
            chains["removed"] += 1
            _count_rules(rules, removed, (), family)
        for edit in table.edits:
            chains["changed"] += 1
            _count_rules(rules, edit.before, edit.after, family)
    return {"chains": chains, "rules": rules}


def _count_rules(total: dict[str, int], before: Sequence[str], after: Sequence[str], family: str) -> None:
    # Fast path for the many new chains of a first run.
    if not before or not after:
        total["added"] += len(after)
        total["removed"] += len(before)
        return
    before, after = with_equal_kept_rules(before, after, partial(meaning_or_text, family=family))
    removed, added = changed_rules(before, after)
    moved = 1 if not removed and not added and list(before) != list(after) else 0
    replaced = min(len(removed), len(added))
    total["changed"] += replaced + moved
    total["added"] += len(added) - replaced
    total["removed"] += len(removed) - replaced


def count_members(changes: Sequence[SetChange]) -> dict[str, int]:
    """Count added and removed members of ipsets. A member cannot change."""
    return {"added": sum(len(change.added) for change in changes), "changed": 0,
            "removed": sum(len(change.removed) for change in changes)}


def plan_hash(plans: Iterable[tuple[str, FamilyPlan, Sequence[SetChange]]]) -> str:
    """Return a hash of all changes including the state before them, or ``""`` if nothing changes.

    ``plans`` has the label, the rules and the ipsets of each address family.
    """
    digest = hashlib.sha256()
    changes = [item for item in plans if item[1] or item[2]]
    for label, plan, sets in changes:
        tables = [table for table in plan.tables if table]
        parts = [label, str(len(tables))]
        for table in tables:
            parts += _table_parts(table)
        parts.append(json.dumps([_set_parts(change) for change in sets]))
        # NUL is the only byte that no rule can contain.
        digest.update("\0".join(parts).encode("utf-8", "surrogateescape") + b"\0")
    return digest.hexdigest() if changes else ""


def _own_changes(plan: FamilyPlan) -> list[object]:
    """List what changes, without the order and the other rules of shared chains."""
    return [change for table in plan.tables for change in (
        *((table.table, chain.name, chain.rules, before) for chain, before in table.writes),
        *sorted(table.removals.items()),
        *((edit.parent, rule, rule in edit.after) for edit in table.edits
          for rule in sorted({*edit.before} ^ {*edit.after})))]


def own_hash(plans: Iterable[tuple[str, FamilyPlan, Sequence[SetChange]]]) -> str:
    """Like :func:`plan_hash`, but another module can write first without changing the result."""
    changes = [(label, change) for label, plan, sets in plans
               for change in (*_own_changes(plan), *map(_set_parts, sets))]
    return hashlib.sha256(json.dumps(changes).encode()).hexdigest() if changes else ""


def _table_parts(table: TablePlan) -> list[str]:
    """List everything that changes. Each list of rules starts with its length, so that the result is unambiguous."""
    parts = [table.table, str(len(table.writes)), str(len(table.removals)), str(len(table.edits))]
    for chain, before in table.writes:
        parts += (chain.name, str(len(chain.rules)), *chain.rules)
        parts += ("new",) if before is None else (str(len(before)), *before)
    for name, rules in sorted(table.removals.items()):
        parts += (name, str(len(rules)), *rules)
    for edit in table.edits:
        parts += (edit.parent, str(len(edit.before)), *edit.before, str(len(edit.after)), *edit.after)
    return parts


def _set_parts(change: SetChange) -> list[object]:
    before, after = change.before, change.after
    return [change.name, change.action,
            before and [before.type, before.family, before.maxelem, sorted(before.flagged_members)],
            after and [after.type, after.maxelem, sorted(after.members)]]


def describe_counts(totals: Mapping[str, Mapping[str, int]]) -> str:
    """Return the counts of a module's result as text: ``2 chains changed, 1 rules added``."""
    return ", ".join(f"{count} {what.replace('_', ' ')} {how}" for what, counts in totals.items()
                     for how, count in counts.items() if count)
