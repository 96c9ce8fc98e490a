# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write a plan as scripts for ``nft -f``, which carries out each as one transaction.

The order of the commands is that in which the kernel accepts them: rules and elements that refer to a set or a chain
are deleted before it, and added after it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from .listing import table_text
from .model import COUNTER, DORMANT, EMPTY_TABLE, NftChain, NftSet, NftTable
from .plan import TablePlan

#: How many chains with anonymous sets or maps a transaction may create, if there are more. For each of these sets and
#: maps, the kernel searches the whole transaction.
BATCH = 500


def scripts(plan: TablePlan, family: str, table: str, keeps_chain: Callable[[str], bool]) -> Iterator[str]:
    """Yield the scripts for a plan. Only one of them affects packets. For the arguments, see :func:`script`.

    The kernel refuses a transaction that changes both the flag dormant and base chains. So the flag has its own
    transaction, and everything else changes while the table is dormant.
    """
    if plan.after is None or not plan.changes_flags:
        yield from _content_scripts(plan, family, table, keeps_chain)
        return
    switch = table_text(family, table, NftTable({}, {}, _flags(plan)))
    if plan.after.is_dormant:
        yield switch
    if plan.sets or plan.chains:
        dormant = plan._replace(after=plan.after._replace(declaration=(DORMANT,)))
        yield from _content_scripts(dormant, family, table, keeps_chain)
    if not plan.after.is_dormant:
        yield switch


def _flags(plan: TablePlan) -> tuple[str, ...]:
    """Return the flags that each script must repeat: nft clears those that the declaration of a table lacks."""
    return (DORMANT,) if plan.after and plan.after.is_dormant else ()


def _content_scripts(plan: TablePlan, family: str, table: str, keeps_chain: Callable[[str], bool]) -> Iterator[str]:
    """Yield the scripts that change sets and chains. The last one makes the changes effective.

    If the plan has many new chains with anonymous sets or maps, the others create them. No packet reaches such a chain
    before the last transaction.
    """
    new = {one.name: one.after for one in plan.chains if one.before is None and one.after and not _has_hook(one.after)}
    slow = {name: chain for name, chain in new.items() if any("{" in rule for rule in chain.rules)}
    if len(slow) > BATCH and not any(one.is_replaced for one in plan.sets):
        sets = {one.name: one.after._replace(elements={}) for one in plan.sets if one.before is None and one.after}
        declaration = plan.after.declaration if plan.before is None and plan.after else _flags(plan)
        # Rules of one chain may lead to any other one.
        yield table_text(family, table, NftTable(sets, dict.fromkeys(new, NftChain()), declaration))
        names = list(slow)
        for index in range(0, len(names), BATCH):
            batch = {name: slow[name] for name in names[index:index + BATCH]}
            yield table_text(family, table, NftTable({}, batch, _flags(plan)))
        plan = plan._replace(chains=[one for one in plan.chains if one.name not in slow])
    yield script(plan, family, table, keeps_chain)


def _has_hook(chain: NftChain) -> bool:
    return any("hook" in line for line in chain.declaration)


def script(plan: TablePlan, family: str, table: str, keeps_chain: Callable[[str], bool]) -> str:
    """Return the script. ``family``: as nft calls it.

    ``keeps_chain``: returns whether a deleted chain only loses its rules. Elements of a map refer to it, and old
    kernels notice only after the transaction that they are gone.
    """
    place = f"{family} {table}"
    if plan.after is None:
        return f"delete table {place}\n" if plan.before is not None else ""
    flushes, plan = with_refilled_sets(plan, plan.after, place)
    return "".join([*flushes, *deletions(plan, place, keeps_chain), *_counter_deletions(plan, place),
                    table_text(family, table, _additions(plan))])


def with_refilled_sets(plan: TablePlan, after: NftTable, place: str) -> tuple[list[str], TablePlan]:
    """Return the commands that empty each set which loses an interval, and a plan that fills these sets anew.

    Otherwise nft refuses a new interval that overlaps one which the same transaction deletes.
    """
    refilled = {change.name: None for change in plan.sets
                if change.removed and change.before and change.after and not change.is_replaced
                and any(line.startswith("flags ") and "interval" in line for line in change.after.declaration)}
    return [f"flush set {place} {name}\n" for name in refilled], plan._replace(sets=[
        change._replace(removed={}, added=after.sets[change.name].elements) if change.name in refilled else change
        for change in plan.sets])


def _counter_deletions(plan: TablePlan, place: str) -> Iterator[str]:
    """Yield the commands that delete named counters together with their rules. Other counters stay."""
    before, after = plan.before or EMPTY_TABLE, plan.after or EMPTY_TABLE
    for entry in before.other_objects:
        name = entry[len(COUNTER):]
        if entry.startswith(COUNTER) and entry not in after.other_objects and any(
                f'counter name "{name}"' in rule for chain in plan.chains if chain.before
                for rule in chain.before.rules):
            yield f"delete counter {place} {name}\n"


def deletions(plan: TablePlan, place: str, keeps_chain: Callable[[str], bool]) -> Iterator[str]:
    """Yield the commands that delete rules, elements, sets and chains. ``place``: family and table."""
    for chain in plan.chains:
        if chain.before is not None and chain.before.rules:
            yield f"flush chain {place} {chain.name}\n"
    for one in plan.sets:
        if one.before is None:
            continue
        if one.after is None or one.is_replaced:
            yield f"delete {one.before.kind} {place} {one.name}\n"
        elif one.removed:
            yield f"delete element {place} {one.name} {{ {', '.join(one.removed)} }}\n"
    for chain in plan.chains:
        if chain.before is not None and (chain.is_replaced or (chain.after is None and not keeps_chain(chain.name))):
            yield f"delete chain {place} {chain.name}\n"


def _additions(plan: TablePlan) -> NftTable:
    """Return a table with everything to add. nft adds it to what exists."""
    sets: dict[str, NftSet] = {}
    for one in plan.sets:
        if one.after is not None and (one.added or one.before is None or one.is_replaced):
            exists = one.before is not None and not one.is_replaced
            declaration = one.before.declaration if exists and one.before else one.after.declaration
            sets[one.name] = NftSet(one.after.kind, declaration, one.added)
    chains = {one.name: NftChain(one.before.declaration if one.before and not one.is_replaced
                                 else one.after.declaration, one.after.rules)
              for one in plan.chains if one.after is not None}
    declaration = plan.after.declaration if plan.before is None and plan.after else _flags(plan)
    before, after = plan.before or EMPTY_TABLE, plan.after or EMPTY_TABLE
    return NftTable(sets, chains, declaration,
                    other_objects=[entry for entry in after.other_objects if entry not in before.other_objects])


def delete_chains(names: Iterable[str], family: str, table: str) -> str:
    """Return a script that deletes chains."""
    return "".join(f"delete chain {family} {table} {name}\n" for name in names)
