# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plan the changes of ipsets and write them as input for ``ipset restore``.

A set in use changes member by member. New members are added before old ones are removed, so members that stay are never
missing. A set with another ``maxelem`` or a revision that is too new, or one that cannot be read, is built under a
temporary name and swapped, which does not affect the rules that use it. The kernel swaps only sets of the same type, so
a set of another type can only be replaced if no rule uses it.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ...finding import Message
from ..errors import PlanError
from ..model import IPV4, NOMATCH, CurrentSet, DesiredSet, DesiredState
from .tables import FamilyPlan

#: The longest set name that the kernel accepts.
SET_NAME_BYTES = 31


class SetChange(NamedTuple):
    """The change of one ipset."""

    name: str
    #: None if the set does not exist.
    before: CurrentSet | None
    #: None if the set is to be deleted.
    after: DesiredSet | None
    #: ``create``, ``members`` (add and remove members), ``swap``, ``replace`` or ``destroy``.
    action: str
    #: The revision of the existing set, if that is a reason to swap it.
    too_new_revision: int | None = None

    @property
    def added(self) -> list[str]:
        """Members to add, sorted."""
        return sorted((self.after.members if self.after else frozenset()) - _members(self.before))

    @property
    def removed(self) -> list[str]:
        """Members to remove, sorted."""
        return sorted(_members(self.before) - (self.after.members if self.after else frozenset()))


def _members(current: CurrentSet | None) -> frozenset[str]:
    return current.flagged_members if current else frozenset()


def ipset_family(family: str) -> str:
    """Return ``inet`` for ``ipv4`` and ``inet6`` for ``ipv6``."""
    return "inet" if family == IPV4 else "inet6"


def temporary_name(name: str) -> str:
    """Return the name under which a set is built before it is swapped."""
    return f"nodenet-{zlib.crc32(name.encode()):08x}"


def plan_sets(current: Mapping[str, CurrentSet], desired: DesiredState,
              too_new: Mapping[str, int] | None = None) -> list[SetChange]:
    """Return the changes that lead from the current to the desired sets of one address family.

    ``too_new``: the sets to create again, with their revisions. Raises ``PlanError`` if the kernel would reject a set.
    """
    changes = []
    for desired_set in desired.sets:
        _validate(desired_set)
        change = _plan_set(desired_set, current.get(desired_set.name), ipset_family(desired.family),
                           (too_new or {}).get(desired_set.name))
        if change is not None:
            changes.append(change)
    desired_names = {desired_set.name for desired_set in desired.sets}
    stale = desired.owned_sets - desired_names
    # An interrupted run may have left temporary sets. A swap deletes its own temporary set.
    stale |= {temporary_name(name) for name in desired_names | desired.owned_sets} - {
        temporary_name(change.name) for change in changes if change.action == "swap"}
    changes += [SetChange(name, current[name], None, "destroy") for name in sorted(stale) if name in current]
    return changes


def _validate(desired: DesiredSet) -> None:
    if len(desired.name.encode()) > SET_NAME_BYTES:
        raise PlanError(f"set name {desired.name} is longer than {SET_NAME_BYTES} bytes")
    if len(desired.members) > desired.maxelem:
        raise PlanError(f"set {desired.name} would have {len(desired.members)} members, but its maxelem is "
                        f"{desired.maxelem}")


def _plan_set(desired: DesiredSet, current: CurrentSet | None, family: str,
              too_new_revision: int | None = None) -> SetChange | None:
    if current is None:
        return SetChange(desired.name, None, desired, "create")
    if current.unreadable:
        return SetChange(desired.name, current, desired, "swap")
    if (current.type, current.family) != (desired.type, family):
        if current.references:
            raise PlanError(f"set {desired.name} has type {current.type} {current.family} instead of {desired.type} "
                            f"{family}. The kernel cannot change the type while {current.references} rules use the "
                            "set. Remove them first (state: absent)")
        return SetChange(desired.name, current, desired, "replace")
    if current.maxelem != desired.maxelem or too_new_revision:
        return SetChange(desired.name, current, desired, "swap", too_new_revision)
    differing = current.flagged_members ^ desired.members
    if not differing:
        return None
    if any(member.endswith(NOMATCH) for member in differing):
        # A set cannot have the same member with and without the flag.
        return SetChange(desired.name, current, desired, "swap")
    # For a moment, the set contains old and new members.
    fits = len(current.members | desired.members) <= desired.maxelem
    return SetChange(desired.name, current, desired, "members" if fits else "swap")


def without_repairs(changes: Sequence[SetChange]) -> list[SetChange]:
    """Return the changes as they would be if no revision were too new.

    A revision affects no packet, so a reviewed plan stays valid whether or not it has shown the repair.
    """
    planned = (_plan_set(change.after, change.before, change.before.family)
               if change.too_new_revision and change.before and change.after else change for change in changes)
    return [change for change in planned if change is not None]


def ipset_restore_input(changes: Sequence[SetChange], family: str, existing: frozenset[str] = frozenset()) -> str:
    """Return the input of ``ipset restore`` for all changes except ``destroy``.

    ``existing`` has the names of all existing sets, among them temporary sets of an interrupted run.
    """
    lines: list[str] = []
    for change in changes:
        if change.after is not None:
            lines += _lines(change, change.after, ipset_family(family), existing)
    return "".join(line + "\n" for line in lines)


def _lines(change: SetChange, desired: DesiredSet, family: str, existing: frozenset[str]) -> Iterator[str]:
    if change.action == "members":
        yield from (f"add {desired.name} {member}" for member in change.added)
        yield from (f"del {desired.name} {member}" for member in change.removed)
        return
    temporary = temporary_name(desired.name)
    name = temporary if change.action == "swap" else desired.name
    if change.action == "replace":
        yield f"destroy {desired.name}"
    if change.action == "swap" and temporary in existing:
        yield f"destroy {temporary}"
    yield f"create {name} {desired.type} family {family} maxelem {desired.maxelem}"
    yield from (f"add {name} {member}" for member in sorted(desired.members))
    if change.action == "swap":
        yield f"swap {temporary} {desired.name}"
        yield f"destroy {temporary}"


def keep_referenced_sets(changes: Sequence[SetChange], plan: FamilyPlan, warnings: list[Message]) -> list[SetChange]:
    """Drop the deletion of sets that foreign rules use, and add a warning for each."""
    kept_changes = []
    for change in changes:
        if change.after is None and change.before is not None:
            foreign = change.before.references - _removed_references(change.name, plan)
            if foreign > 0:
                warnings.append(f"set {change.name} is no longer needed, but it is kept because {foreign} foreign "
                                "rules use it")
                continue
        kept_changes.append(change)
    return kept_changes


def _removed_references(name: str, plan: FamilyPlan) -> int:
    """Return how many rules that use the set the plan removes."""
    match = f"--match-set {name} "
    removed = 0
    for table in plan.tables:
        for write in table.writes:
            removed += _count(match, write.before or ()) - _count(match, write.chain.rules)
        for rules in table.removals.values():
            removed += _count(match, rules)
    return removed


def _count(text: str, rules: Sequence[str]) -> int:
    return sum(rule.count(text) for rule in rules)


def undo_sets(changes: Sequence[SetChange], current: Mapping[str, CurrentSet]) -> list[SetChange]:
    """Return the changes that lead from the current sets back to those before ``changes``."""
    undone = []
    for change in changes:
        current_set = current.get(change.name)
        before = change.before
        if before is None:
            if current_set is not None:
                undone.append(SetChange(change.name, current_set, None, "destroy"))
        elif not before.unreadable and before != current_set:
            old_set = DesiredSet(change.name, before.type, before.maxelem, before.flagged_members)
            undo_change = _plan_set(old_set, current_set, before.family)
            if undo_change is not None:
                undone.append(undo_change)
    return undone
