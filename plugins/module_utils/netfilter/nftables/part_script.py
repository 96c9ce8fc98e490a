# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write the plan for a part of a shared table as commands for ``nft -f``. ``family``: always as nft calls it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from .listing import element_text, table_text
from .model import DORMANT, NftTable
from .part_plan import ChainEdit, PartPlan
from .plan import TablePlan
from .script import deletions, with_refilled_sets


def part_script(plan: PartPlan, family: str, table: str, handles: Mapping[str, Sequence[int]]) -> str:
    """Return the commands for chains and sets. They leave a table dormant if it is so before or after the run.

    ``handles``: those of the rules of each edited chain, from top to bottom.
    """
    place = f"{family} {table}"
    if not plan.names:
        return ""
    if plan.changes.after is None:
        return f"delete table {place}\n"
    lines = [f"delete rule {place} {edit.name} handle {handles[edit.name][index]}\n"
             for edit in plan.edits for index in edit.deleted]
    flushes, whole = with_refilled_sets(plan.changes, plan.after, place)
    lines += flushes
    whole = whole._replace(chains=[chain for chain in plan.changes.chains if not chain.is_excerpt])
    lines += deletions(whole, place, lambda _name: False)
    if plan.changes.before is None:
        lines.append(table_text(family, table, NftTable({}, {}, (DORMANT,) if plan.after.is_dormant else ())))
    lines += _additions(whole, place)
    for edit in plan.edits:
        lines += _insertions(edit, place, handles[edit.name])
    return "".join(lines)


def _additions(plan: TablePlan, place: str) -> Iterator[str]:
    """Yield one command for each object. Inside the braces of a table, nft 0.9.8 finds no existing set, or crashes."""
    for chain in plan.chains:
        if chain.after and (chain.before is None or chain.is_replaced):
            yield f"add chain {place} {chain.name}{_braces(chain.after.declaration)}\n"
    for change in plan.sets:
        elements = ", ".join(element_text(key, rest) for key, rest in change.added.items())
        if change.after and (change.before is None or change.is_replaced):
            lines = [*change.after.declaration, *([f"elements = {{ {elements} }}"] if elements else ())]
            yield f"add {change.after.kind} {place} {change.name}{_braces(lines)}\n"
        elif elements:
            yield f"add element {place} {change.name} {{ {elements} }}\n"
    for chain in plan.chains:
        if chain.after:
            yield from (f"add rule {place} {chain.name} {rule}\n" for rule in chain.after.rules)


def _braces(lines: Sequence[str]) -> str:
    return " {\n" + "\n".join(lines) + "\n}" if lines else ""


def _insertions(edit: ChainEdit, place: str, handles: Sequence[int]) -> Iterator[str]:
    for index in edit.inserted:
        below = min((position for position in edit.kept if position > index), default=None)
        if below is None:
            yield f"add rule {place} {edit.name} {edit.after[index]}\n"
        else:
            yield f"insert rule {place} {edit.name} position {handles[edit.kept[below]]} {edit.after[index]}\n"


def flag_script(plan: PartPlan, family: str, table: str, dormant: bool) -> str:
    """Return the command that switches the table off or on, if the plan does that."""
    if not plan.changes.changes_flags or plan.after.is_dormant != dormant:
        return ""
    return table_text(family, table, NftTable({}, {}, (DORMANT,) if dormant else ()))
