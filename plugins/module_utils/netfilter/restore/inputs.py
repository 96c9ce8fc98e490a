# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Convert a plan to input for ``iptables-restore --noflush``, in an order that is safe for traffic.

1. Create new chains. No packet reaches them yet.
2. Replace chains in use. Chains of the same atomic group (a service port) change in the same transaction.
3. Replace all other chains that packets reach, delete old jumps and insert new ones. This is one input for all tables.
4. Delete chains that packets no longer reach.

A normal change consists of step 3 only. Large changes are split into batches (``batches.py``), because
``iptables-nft-restore`` searches all chains of its input for each line: its run time grows with chains × lines. A very
long chain is also split (``long_chains.py``).

Only owned chains are declared in the input, because a declaration empties the chain. Chains with foreign rules change
by ``-I``, ``-A`` and ``-D`` only, so the input never contains a foreign rule.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...messages import short_repr
from ..errors import PlanError
from ..model import Chain
from ..plan.tables import ChainWrite, FamilyPlan, ForeignChainEdit, TablePlan
from ..rules.save_format import chain_lines
from .batches import batch_removals, batch_writes, slices
from .line_order import rule_lines
from .long_chains import MAX_RULES, edit_rules, is_replaced_in_parts, is_unwritable, replace_in_parts

#: Tables that reject or drop packets are written before those that translate addresses.
_TABLE_ORDER = {"raw": 0, "mangle": 1, "filter": 2, "nat": 3}

#: How many empty chains one input may create.
_MAX_DECLARATIONS = 1000


def restore_inputs(plan: FamilyPlan, batch_size: int | None = None,
                   create_chains_first: bool = False) -> list[str]:
    """Return the inputs for a plan in the order in which they must be applied.

    Arguments:
        batch_size: how many chains one input may contain, None for any number (the legacy backend)
        create_chains_first: if the plan is split, first create all new chains empty, in descending order of names
    """
    before: list[str] = []
    with_jumps: list[tuple[str, list[str]]] = []
    after: list[str] = []
    for table in sorted((table for table in plan.tables if table), key=lambda table: _TABLE_ORDER.get(table.table, 9)):
        removals = list(table.removals)
        if batch_size is None:
            lines = list(_table_lines(table.writes, removals, table.edits, for_legacy=True))
        else:
            if len(removals) > batch_size:
                after += _removal_inputs(table, batch_size)
                removals = []
            earlier, writes, long_chain_lines = _split_writes(table, batch_size, create_chains_first)
            before += earlier
            lines = [*long_chain_lines, *_table_lines(writes, removals, table.edits)]
        if lines:
            with_jumps.append((table.table, lines))
    return before + ([_restore_input(with_jumps)] if with_jumps else []) + after


def _split_writes(table: TablePlan, batch_size: int,
                  create_chains_first: bool) -> tuple[list[str], list[ChainWrite], list[str]]:
    """Return the inputs before the one with the jumps, and for that one: chains to write, and lines for long chains."""
    long_chains = {write.chain.name: write for write in table.writes if is_replaced_in_parts(write)}
    writes = batch_writes(table, batch_size, always=bool(long_chains))
    inputs: list[str] = []
    if create_chains_first and writes.new:
        inputs += _create_chains([write.chain.name for batch in writes.new for write in batch], table.table)
    # No packet reaches the new chains yet, so their rules may be split at any point.
    inputs += [_restore_input([(table.table, lines)]) for batch in writes.new
               for lines in slices("\n".join(_table_lines(batch, (), ())).split("\n"), MAX_RULES)]
    inputs += [_restore_input([(table.table, list(_table_lines(batch, (), ())))]) for batch in writes.in_use]
    with_jumps = [write for write in writes.with_jumps if write.chain.name not in long_chains]
    changing = set(table.atomic_groups({write.chain.name: write.chain.rules for write in with_jumps}).values())
    last: list[str] = []
    for write in long_chains.values():
        parts, lines = replace_in_parts(write, table.atomic_groups, changing)
        inputs += [_restore_input([(table.table, part)]) for part in parts if part]
        last += lines
    return inputs, with_jumps, last


def _removal_inputs(table: TablePlan, batch_size: int) -> list[str]:
    return [_restore_input([(table.table, [*_declarations(emptied), *(f"-X {name}" for name in deleted)])])
            for emptied, deleted in batch_removals(table.removals, batch_size)]


def _create_chains(names: Sequence[str], table: str) -> list[str]:
    lines = _declarations(sorted(names, reverse=True))
    return [_restore_input([(table, part)]) for part in slices(lines, _MAX_DECLARATIONS)]


def _declarations(names: Sequence[str]) -> list[str]:
    """Return the lines that create chains, or empty existing ones."""
    return [f":{name} - [0:0]" for name in names]


def _restore_input(tables: Sequence[tuple[str, Sequence[str]]]) -> str:
    lines: list[str] = []
    for name, table_lines in tables:
        lines += ("*" + name, *table_lines, "COMMIT")
    return "\n".join(lines) + "\n"


def _table_lines(writes: Sequence[ChainWrite], removals: Sequence[str], edits: Sequence[ForeignChainEdit],
                 for_legacy: bool = False) -> Iterator[str]:
    rule_edits = {write.chain.name: edit for write in writes for edit in [edit_rules(write)] if edit is not None}
    replaced = [write.chain for write in writes if write.chain.name not in rule_edits]
    names = [chain.name for chain in replaced]
    if for_legacy:
        # The legacy tool keeps chains sorted by name and is faster if it reads them in that order.
        names.sort()
    yield from _declarations([*names, *removals])
    for edit in edits:
        yield from _delete_lines(edit)
    for name, (removed, _added) in rule_edits.items():
        yield from (f"-D {name} {rule}" for rule in removed)
    additions = (rule_lines(replaced) if for_legacy
                 else "".join([chain_lines(chain.name, chain.rules) for chain in replaced]))
    if additions:
        _check_line_breaks(additions, replaced)
        yield additions[:-1]
    for name, (_removed, added) in rule_edits.items():
        yield from _insert_lines(name, added)
    for edit in edits:
        yield from _jump_lines(edit)
    yield from (f"-X {name}" for name in removals)


def _check_line_breaks(text: str, chains: Sequence[Chain]) -> None:
    """Raise ``PlanError`` if a rule has a line break or NUL. Checks the text as a whole first, which is fast."""
    if text.count("\n") != sum([len(chain.rules) for chain in chains]) or "\0" in text:
        for chain in chains:
            _check_rules(chain.rules)


def _check_rules(rules: Sequence[str]) -> None:
    for rule in rules:
        if is_unwritable(rule):
            raise PlanError(f"this rule cannot be written, because it contains a line break or NUL: {short_repr(rule)}")


def _insert_lines(chain: str, rules: Sequence[tuple[int, str]]) -> list[str]:
    _check_rules([rule for _position, rule in rules])
    return [f"-I {chain} {position} {rule}" for position, rule in rules]


def _jump_lines(edit: ForeignChainEdit) -> list[str]:
    """Return the lines that add rules to a chain with foreign ones.

    Rules below the last one that stays are appended. Their position would be wrong after any foreign change.
    """
    insertions = edit.insertions()
    staying = len(edit.after) - len(insertions)
    lines = _insert_lines(edit.parent, insertions)
    for index, (position, rule) in enumerate(insertions):
        if staying and position - index > staying:
            lines[index] = f"-A {edit.parent} {rule}"
    return lines


def _delete_lines(edit: ForeignChainEdit) -> list[str]:
    """Return the lines that delete rules. Unwritable rules are deleted by position first, from bottom to top."""
    deletions = [(position, rule) for position, rule in enumerate(edit.before, 1) if rule in edit.deleted]
    return [*(f"-D {edit.parent} {position}" for position, rule in reversed(deletions) if is_unwritable(rule)),
            *(f"-D {edit.parent} {rule}" for _position, rule in deletions if not is_unwritable(rule))]
