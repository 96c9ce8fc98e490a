# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Split the changes of a table into batches of chains, in an order that is safe for traffic.

``inputs.py`` explains why large changes are split, and writes the batches.

The legacy backend writes its whole table each time, so it gets a single input. The order of the chains in an input
depends on the version of iptables: in the wrong order, reading them takes quadratic time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeVar

from ..plan.tables import ChainWrite, TablePlan
from ..rules.compare import changed_rules
from ..rules.text import possible_targets

_Item = TypeVar("_Item")


class WriteBatches(NamedTuple):
    """The chains to write in one table, in this order."""

    #: New chains and unreachable ones. No packet reaches them yet.
    new: list[Sequence[ChainWrite]]
    #: Chains in use. All chains of an atomic group are in the same batch.
    in_use: list[Sequence[ChainWrite]]
    #: Chains that must change together with the jumps.
    with_jumps: Sequence[ChainWrite]


def batch_writes(table: TablePlan, size: int, always: bool = False) -> WriteBatches:
    """Split the chains to write into batches of at most ``size`` chains, or more for a larger atomic group.

    Small changes are written together with the jumps, unless ``always`` is set.
    """
    if len(table.writes) <= size and not always:
        return WriteBatches([], [], table.writes)
    new = [write for write in table.writes if write.before is None or write.chain.name in table.unreachable]
    in_use = [write for write in table.writes if write.before is not None and write.chain.name not in table.unreachable]
    batches, with_jumps = _batch_groups(table, in_use, size) if len(in_use) > size else ([], in_use)
    if not batches and len(new) <= size and not always:
        return WriteBatches([], [], table.writes)
    return WriteBatches(list(slices(_sort_targets_first(new), size)), batches, with_jumps)


def batch_removals(chains: Mapping[str, Sequence[str]], size: int) -> Iterator[tuple[Sequence[str], Sequence[str]]]:
    """Split the removal of unreachable chains into batches. Each has the chains to empty and the chains to delete.

    The kernel deletes only chains that no rule leads to, so a chain is deleted before its targets.
    """
    targets = _targets(chains)
    heights = _heights(targets)
    order = sorted(chains, key=lambda name: -heights[name])
    batch_of = {name: index // size for index, name in enumerate(order)}
    # In a loop of chains, a later chain leads to an earlier one. It must be emptied before the earlier one is deleted.
    emptied_early: dict[int, list[str]] = {}
    for name in order:
        for batch in {batch_of[target] for target in targets[name]}:
            if batch < batch_of[name]:
                emptied_early.setdefault(batch, []).append(name)
    for batch, names in enumerate(slices(order, size)):
        yield (*emptied_early.get(batch, ()), *names), names


def _batch_groups(table: TablePlan, writes: Sequence[ChainWrite],
                  size: int) -> tuple[list[Sequence[ChainWrite]], list[ChainWrite]]:
    """Put whole atomic groups into batches. Return the batches and the chains that must change with the jumps.

    The latter are chains without a group, such as ``KUBE-SERVICES``, and all groups for which a rule in these chains
    changes: packets must see the new rule and the new chains at the same time.
    """
    group_of = table.atomic_groups({chain.name: chain.rules for chain, _before in writes})
    with_jumps = [write for write in writes if write.chain.name not in group_of]
    changed_targets = {target for write in with_jumps for target in _changed_targets(write)}
    waiting_groups = set(table.atomic_groups(dict.fromkeys(changed_targets, ())).values())
    groups: dict[str, list[ChainWrite]] = {}
    for write in writes:
        group = group_of.get(write.chain.name)
        if group in waiting_groups:
            with_jumps.append(write)
        elif group is not None:
            groups.setdefault(group, []).append(write)
    return list(_fill_batches(groups.values(), size)), with_jumps


def _changed_targets(write: ChainWrite) -> list[str]:
    removed, added = changed_rules(write.before or (), write.chain.rules)
    return possible_targets("\n".join((*removed, *added)))


def _fill_batches(groups: Iterable[Sequence[_Item]], size: int) -> Iterator[Sequence[_Item]]:
    batch: list[_Item] = []
    for group in groups:
        if batch and len(batch) + len(group) > size:
            yield batch
            batch = []
        batch.extend(group)
    if batch:
        yield batch


def _sort_targets_first(writes: Sequence[ChainWrite]) -> list[ChainWrite]:
    """Sort new chains so that the targets of each chain stand before it."""
    heights = _heights(_targets({write.chain.name: write.chain.rules for write in writes}))
    return sorted(writes, key=lambda write: heights[write.chain.name])


def _targets(chains: Mapping[str, Sequence[str]]) -> dict[str, set[str]]:
    """Return for each chain the other given chains that it leads to.

    A chain name in a comment may count as a target. That is harmless: it only restricts the order further.
    """
    return {name: {target for target in possible_targets("\n".join(rules)) if target in chains}
            for name, rules in chains.items()}


def _heights(targets: Mapping[str, set[str]]) -> dict[str, int]:
    """Return the length of the longest path from each chain. Does not recurse, because paths may be very long."""
    heights: dict[str, int] = {}
    for start in targets:
        if start in heights:
            continue
        # A depth-first search. Targets on the current path are part of a loop and ignored.
        on_path = {start}
        path = [(start, iter(targets[start]))]
        while path:
            name, remaining = path[-1]
            following = next((target for target in remaining if target not in heights and target not in on_path), None)
            if following is not None:
                on_path.add(following)
                path.append((following, iter(targets[following])))
                continue
            path.pop()
            on_path.discard(name)
            heights[name] = 1 + max((heights.get(target, 0) for target in targets[name]), default=0)
    return heights


def slices(items: Sequence[_Item], size: int) -> Iterator[Sequence[_Item]]:
    """Split a sequence into parts of ``size`` items."""
    for start in range(0, len(items), size):
        yield items[start:start + size]
