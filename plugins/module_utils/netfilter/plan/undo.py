# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plan how to undo a plan that was applied completely or in part.

Only chains that the plan changed are restored. Changes that other programs made since then stay.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from ...finding import Message
from ..model import Chain, Tables
from ..rules.meaning import same_rule
from ..rules.text import native_targets, target_of
from .jumps import places_of, with_earlier_places
from .tables import EMPTY_TABLE, ChainWrite, FamilyPlan, ForeignChainEdit, TablePlan


def undo(plan: FamilyPlan, current: Tables) -> FamilyPlan:
    """Return the changes that lead from the current state back to the state before ``plan``."""
    warnings: list[Message] = []
    tables = [_undo_table(table, current, plan.family, warnings) for table in plan.tables]
    return FamilyPlan(plan.family, tables, warnings)


def _undo_table(plan: TablePlan, current: Tables, family: str, warnings: list[Message]) -> TablePlan:
    chains = current.get(plan.table, EMPTY_TABLE).chains
    edits = [_undo_edit(edit, chains.get(edit.parent, []), family) for edit in plan.edits]
    #: All chains as they will be after the undo.
    after: dict[str, Sequence[str]] = {**chains, **{edit.parent: edit.after for edit in edits}}
    old: dict[str, Sequence[str]] = dict(plan.removals)
    removals: dict[str, Sequence[str]] = {}
    for chain, before in plan.writes:
        if before is not None:
            old[chain.name] = before
        elif chain.name in chains and not (chain.exists_only and set(after[chain.name]).difference(chain.rules)):
            removals[chain.name] = chains[chain.name]
    after.update(old)
    for name, user in _used_chains(removals, after).items():
        warnings.append(f"{family} {plan.table}: the new chain {name} is emptied and not deleted, because a foreign "
                        f"rule in chain {user} leads to it")
        old[name] = ()
        del removals[name]
    writes = [ChainWrite(Chain(name, rules), chains.get(name)) for name, rules in old.items()
              if name not in chains or list(chains[name]) != list(rules)]
    # Chains that are deleted or written as a whole need no edit.
    edits = [edit for edit in edits if edit.parent not in removals and edit.parent not in old
             and list(edit.before) != list(edit.after)]
    return TablePlan(plan.table, writes, removals, edits, plan.atomic_groups)


def _used_chains(removals: Mapping[str, object], after: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Return the chains to be removed that a remaining rule leads to, each with the chain that contains the rule."""
    if not removals:
        return {}
    return {target: chain for chain, rules in after.items() if chain not in removals
            for rule in rules for target in (target_of(rule), *native_targets(rule)) if target in removals}


def _undo_edit(edit: ForeignChainEdit, current: Sequence[str], family: str) -> ForeignChainEdit:
    changed = edit.deleted | {rule for _position, rule in edit.insertions()}

    def is_ours(rule: str) -> bool:
        # iptables-save may spell a rule differently than it was written.
        return rule in changed or any(target_of(rule) == target_of(other) and same_rule(rule, other, family)
                                      for other in changed)

    after = with_earlier_places(current, edit.before, is_ours)
    now, then = Counter(places_of(current, is_ours)), Counter(places_of(after, is_ours))
    moved = {rule for rule, _place in (now - then) + (then - now)}
    if [rule for rule in current if rule not in moved] != [rule for rule in after if rule not in moved]:
        # Our rules have changed their order among themselves.
        moved = set(filter(is_ours, current))
    return ForeignChainEdit(edit.parent, current, after, frozenset(moved.intersection(current)))
