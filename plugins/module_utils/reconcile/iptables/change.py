# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The state and the planned change of one address family on one backend."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ...netfilter.kernel.backend import CurrentRules
from ...netfilter.kernel.ipset import Ipset
from ...netfilter.model import CurrentSet, DesiredState, Table, Tables
from ...netfilter.plan.sets import SetChange, temporary_name
from ...netfilter.plan.tables import EMPTY_TABLE, FamilyPlan, chains_after


class FamilyState(NamedTuple):
    """Current and desired state of one address family on one backend."""

    current: CurrentRules
    desired: DesiredState
    #: The current sets among ``set_names``.
    sets: Mapping[str, CurrentSet]
    ipset: Ipset
    #: The sets to create again because older tools cannot read them, with their revisions.
    too_new_sets: Mapping[str, int] = {}

    @property
    def set_names(self) -> list[str]:
        """Return the names of all owned sets, and the temporary names that an interrupted run may have left."""
        names = {one.name for one in self.desired.sets} | self.desired.owned_sets
        return sorted(names | {temporary_name(name) for name in names})


class PlannedChange(NamedTuple):
    """The plan for one family on one backend. False if nothing changes."""

    state: FamilyState
    plan: FamilyPlan
    sets: Sequence[SetChange]

    def __bool__(self) -> bool:
        return bool(self.plan) or bool(self.sets)

    @property
    def tables_after(self) -> Tables:
        """All tables as they are after the change."""
        tables = dict(self.state.current.dump.tables)
        for plan in self.plan.tables:
            before, desired = tables.get(plan.table, EMPTY_TABLE), self.state.desired.tables[plan.table].chains
            chains = chains_after(before, plan) if plan else before.chains
            if not before.compared:
                # Looking up names is faster if equal ones are the same object.
                names = dict(zip(desired, desired))
                chains = {names.get(name, name): rules for name, rules in chains.items()}
            # The built-in chains of an empty table exist only after their first rule.
            created = {edit.parent: "ACCEPT" for edit in plan.edits if edit.parent not in before.chains}
            tables[plan.table] = Table(chains, {**before.policies, **created}, desired)
        return tables
