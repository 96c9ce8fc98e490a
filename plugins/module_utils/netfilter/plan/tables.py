# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compare the current iptables rules with the desired state. The result is a plan: all chains that must change.

``restore/inputs.py`` converts a plan to commands, and ``plan/diff.py`` to a diff.

The kernel refuses to delete a chain or set to which a foreign rule refers. So a stale one stays until that rule is
gone. Such a chain is emptied, with a warning.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ...finding import WARNING, Code, Message
from ...messages import short_repr
from ..errors import PlanError
from ..model import AtomicGroups, Chain, DesiredState, DesiredTable, Jump, Table, Tables, no_atomic_groups
from ..rules.compare import same_chain
from ..rules.text import native_targets, possible_targets, target_of
from .foreign_rules import takes_packets
from .jumps import Placement, own_targets, place_jumps
from .shared_chain import arrange_shared_chain

EMPTY_TABLE = Table({}, {})

#: The longest chain name that the kernel accepts.
CHAIN_NAME_BYTES = 28
RULE_IN_FRONT = Code(
    "rule-in-front", WARNING,
    "a foreign rule above the jumps may take packets. Not reported where the diagnosis has evaluated it",
    "Move the rule below the jumps, unless it is meant for services")


class ChainWrite(NamedTuple):
    """An owned chain to create or to replace."""

    chain: Chain
    #: The current rules, None if the chain does not exist.
    before: Sequence[str] | None


class ForeignChainEdit(NamedTuple):
    """A chain with foreign rules in which our rules change. All foreign rules stay, in their order."""

    #: The name of the chain.
    parent: str
    before: Sequence[str]
    after: Sequence[str]
    #: Rules of ours that are deleted before the new ones are inserted (see ``jumps.Placement``).
    deleted: frozenset[str]

    def insertions(self) -> list[tuple[int, str]]:
        """Return the rules to insert after the deletions, with their positions (the first is 1)."""
        remaining = [rule for rule in self.before if rule not in self.deleted]
        insertions: list[tuple[int, str]] = []
        index = 0
        for position, rule in enumerate(self.after, 1):
            if index < len(remaining) and remaining[index] == rule:
                index += 1
            else:
                insertions.append((position, rule))
        return insertions


class TablePlan(NamedTuple):
    """All changes in one table. False if there are none."""

    table: str
    writes: list[ChainWrite]
    #: Owned chains to delete, with their current rules.
    removals: dict[str, Sequence[str]]
    edits: list[ForeignChainEdit]
    atomic_groups: AtomicGroups = no_atomic_groups
    #: Existing chains in ``writes`` that no packet reaches, such as all chains after a flush.
    unreachable: frozenset[str] = frozenset()

    def __bool__(self) -> bool:
        return bool(self.writes or self.removals or self.edits)


class FamilyPlan(NamedTuple):
    """All changes in the iptables rules of one address family. False if there are none."""

    family: str
    tables: list[TablePlan]
    warnings: list[Message]
    #: What is unusual on the node but needs no change.
    notes: Sequence[str] = ()

    def __bool__(self) -> bool:
        return any(self.tables)


def plan_family(current: Tables, desired: DesiredState) -> FamilyPlan:
    """Return the changes that lead from the current to the desired state.

    Raises ``PlanError`` if the kernel would reject the desired state, for example because of a long chain name.
    """
    warnings: list[Message] = []
    notes: list[str] = []
    tables = []
    for name, desired_table in desired.tables.items():
        plan = _plan_table(name, current.get(name, EMPTY_TABLE), desired_table, desired.family, warnings, notes)
        _validate(desired.family, plan, desired_table)
        if desired_table.may_keep_unused_chains and plan.removals and not plan.writes and not plan.edits:
            notes.append(f"{desired.family} {name}: {len(plan.removals)} chains are no longer used. kube-proxy also "
                         "keeps such chains for a while in clusters with more than 1000 endpoints")
            plan = plan._replace(removals={})
        tables.append(plan)
    return FamilyPlan(desired.family, tables, warnings, notes)


def chains_after(before: Table, plan: TablePlan) -> dict[str, Sequence[str]]:
    """Return the chains of a table, with their rules, as they will be once the plan is written."""
    after = dict(before.chains)
    for name in plan.removals:
        after.pop(name, None)
    after.update((write.chain.name, write.chain.rules) for write in plan.writes)
    after.update((edit.parent, edit.after) for edit in plan.edits)
    return after


class _SharedChainsPlan(NamedTuple):
    """What the shared chains of a table add to its plan."""

    writes: list[ChainWrite]
    edits: list[ForeignChainEdit]
    #: Existing chains that would have no rule left, with their current rules.
    stale: dict[str, Sequence[str]]
    #: The jumps to those chains in which this module has rules.
    jumps: list[Jump]


def _plan_table(name: str, current: Table, desired: DesiredTable, family: str, warnings: list[Message],
                notes: list[str]) -> TablePlan:
    writes = _plan_owned_chains(current, desired, family)
    shared = _plan_shared_chains(current, desired, family)
    writes += shared.writes

    # A chain is stale if it is ours and not desired. It is deleted unless a foreign rule leads to it.
    undesired = [chain for chain in current.chains if chain not in desired.chains]
    stale = {**{chain: current.chains[chain] for chain in undesired if desired.owns(chain)}, **shared.stale}
    users = _used_by_foreign_rules(current, desired, stale, undesired)
    removals = {chain: rules for chain, rules in stale.items() if chain not in users}
    for chain, user in users.items():
        warnings.append(f"{family} {name}: chain {chain} is no longer needed. It is emptied and not deleted, "
                        f"because a foreign rule in chain {user} leads to it")
        if stale[chain]:
            writes.append(ChainWrite(Chain(chain), stale[chain]))

    # Jumps go with their chain. Our jumps to a stale shared chain also go if the chain must stay.
    stale_shared = stale.keys() & {chain.name for chain in desired.shared_chains}
    placements = _place_jumps(current, desired, [*desired.jumps, *shared.jumps],
                              frozenset(removals.keys() | stale_shared), family)
    for parent, placement in placements.items():
        _check_rules_in_front(f"{family} {name}: chain {parent}", placement.in_front, desired, warnings, notes)
    edits = [*shared.edits, *_jump_edits(current, placements)]
    return TablePlan(name, writes, removals, edits, desired.atomic_groups, _unreachable(current, writes))


def _plan_owned_chains(current: Table, desired: DesiredTable, family: str) -> list[ChainWrite]:
    """Return the desired chains that are missing or have other rules."""
    writes = []
    for name, chain in desired.chains.items():
        if current.compared.get(name) is chain:
            # The reader of the table has already compared this chain.
            continue
        before = current.chains.get(chain.name)
        # Compare texts first, which is fast: nearly all chains are unchanged.
        if before is None or (before != list(chain.rules) and not same_chain(before, chain, family)):
            writes.append(ChainWrite(chain, before))
    return writes


def _plan_shared_chains(current: Table, desired: DesiredTable, family: str) -> _SharedChainsPlan:
    """Put this module's rules into the chains that it shares. Such a chain exists while it has any rule."""
    plan = _SharedChainsPlan(writes=[], edits=[], stale={}, jumps=[])
    for shared in desired.shared_chains:
        before = current.chains.get(shared.name)
        placement = arrange_shared_chain(before or [], shared, family)
        if not placement.rules:
            if before is not None:
                plan.stale[shared.name] = before
            continue
        if before is None:
            plan.writes.append(ChainWrite(Chain(shared.name, placement.rules), None))
        elif placement.rules != before:
            plan.edits.append(ForeignChainEdit(shared.name, before, placement.rules, placement.deleted))
        if shared.rules:
            plan.jumps.extend(shared.jumps)
    return plan


def _jump_edits(current: Table, placements: Mapping[str, Placement]) -> list[ForeignChainEdit]:
    """Return an edit for each chain in which our jumps change."""
    edits = []
    for parent, placement in placements.items():
        before = current.chains.get(parent, [])
        if placement.rules != before:
            edits.append(ForeignChainEdit(parent, before, placement.rules, placement.deleted))
    return edits


def _unreachable(current: Table, writes: Sequence[ChainWrite]) -> frozenset[str]:
    """Return the empty chains to write that no packet reaches."""
    empty = {write.chain.name for write in writes if write.before is not None and not write.before}
    reached, level = set(current.policies), set(current.policies)
    # Calico's chains are near the built-in ones, so this ends before it reads the chains of Services.
    while level and not empty <= reached:
        rules = [rule for name in level for rule in current.chains.get(name, ())]
        level = set(possible_targets("\n".join(rules))) - reached
        reached |= level
    return frozenset(empty - reached)


def _used_by_foreign_rules(current: Table, desired: DesiredTable, stale: Mapping[str, object],
                           undesired: Sequence[str]) -> dict[str, str]:
    """Return the stale chains that foreign rules lead to, each with the chain that contains such a rule.

    ``undesired``: the current chains that are not desired.

    In chains in which we have jumps, a rule that leads to one of ``own_targets`` is ours and will be deleted, unless it
    is a native rule.
    """
    used: dict[str, str] = {}
    if not stale:
        return used
    with_jumps = {*current.policies, *(jump.parent for jump in desired.jumps),
                  *(shared.name for shared in desired.shared_chains)}
    ours = own_targets(desired, frozenset(stale))
    written_by_others = [*undesired, *(chain.name for chain in desired.chains.values() if chain.exists_only)]
    for chain in written_by_others:
        if chain in stale:
            # Its rules are deleted.
            continue
        for rule in current.chains.get(chain, ()):
            is_ours = chain in with_jumps and target_of(rule) in ours
            targets = native_targets(rule) if is_ours else (target_of(rule), *native_targets(rule))
            for target in targets:
                if target in stale:
                    used.setdefault(target, chain)
    return used


def _place_jumps(current: Table, desired: DesiredTable, jumps: Sequence[Jump], stale: frozenset[str],
                 family: str) -> dict[str, Placement]:
    """Return the new content of each chain that has or may have a jump of ours."""
    return {parent: place_jumps(current.chains.get(parent, []), [jump for jump in jumps if jump.parent == parent],
                                own_targets(desired, stale), desired.tolerated_targets, family)
            for parent in dict.fromkeys([*(jump.parent for jump in jumps), *current.policies])}


def _check_rules_in_front(chain: str, in_front: Sequence[str], desired: DesiredTable, warnings: list[Message],
                          notes: list[str]) -> None:
    """Add a warning for foreign rules above our jumps that can take packets away from them, and a note for others."""
    rules = [rule for rule in in_front if not target_of(rule).startswith(desired.tolerated_targets)]
    dangerous = list(filter(takes_packets, rules))
    if dangerous:
        more = f" (and {len(dangerous) - 1} more)" if len(dangerous) > 1 else ""
        warnings.append(RULE_IN_FRONT.message(f"{chain}: a foreign rule above our jumps can take traffic away from "
                                              f"services: {short_repr(dangerous[0])}{more}"))
    elif rules:
        notes.append(f"{chain}: foreign rules above our jumps: {len(rules)}")


def _validate(family: str, plan: TablePlan, desired: DesiredTable) -> None:
    """Check everything that would be written. Raises ``PlanError``."""
    for chain, _before in plan.writes:
        if len(chain.name.encode(errors="surrogateescape")) > CHAIN_NAME_BYTES:
            raise PlanError(f"{family} {plan.table}: chain name {chain.name} is longer than {CHAIN_NAME_BYTES} bytes")
    if not _all_valid(plan.writes, desired):
        for chain, _before in plan.writes:
            for rule in chain.rules:
                _validate_rule(family, plan.table, chain.name, rule, desired)
    for jump in desired.jumps:
        _validate_rule(family, plan.table, jump.parent, jump.rule, desired)
    for shared in desired.shared_chains:
        for ranked in shared.rules:
            _validate_rule(family, plan.table, shared.name, ranked.rule, desired)


def _all_valid(writes: Sequence[ChainWrite], desired: DesiredTable) -> bool:
    """Return True if all rules are valid, False if each rule must be checked.

    Searching all rules as one text is much faster than checking them one by one.
    """
    count = sum([len(write.chain.rules) for write in writes])
    text = "\n".join([rule for write in writes for rule in write.chain.rules])
    if "\0" in text or text.count("\n") >= max(count, 1):
        return False
    return not any(map(desired.owns, set(possible_targets(text)).difference(desired.chains)))


def _validate_rule(family: str, table: str, chain: str, rule: str, desired: DesiredTable) -> None:
    if "\n" in rule or "\0" in rule:
        raise PlanError(f"{family} {table}: a rule in chain {chain} contains a line break or NUL: {short_repr(rule)}")
    target = target_of(rule)
    if target and target not in desired.chains and desired.owns(target):
        raise PlanError(f"{family} {table}: a rule in chain {chain} leads to {target}, which does not exist: {rule}")
