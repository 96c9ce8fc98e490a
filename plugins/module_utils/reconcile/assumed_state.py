# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The state that a node would have after some plans. The node can be this machine, a capture or saved files."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, TypeVar

from ..announcements.state import ANNOUNCEMENTS
from ..netfilter.backend_names import AUTO
from ..netfilter.kernel.backend import IptablesTools
from ..netfilter.model import CurrentSet
from ..netfilter.nftables.model import NFT_FAMILIES, NftTable
from ..netfilter.plan.sets import ipset_family
from ..netfilter.rules.save_format import Dump
from ..node_state.check_mode import CheckModeState
from ..node_state.part import Part
from ..node_state.state import NodeState
from .dataplane import DataplanePlan
from .iptables.change import PlannedChange
from .iptables.plan import IptablesPlan
from .nftables.plan import NftablesPlan
from .shared_table.plan import SharedTablePlan

_Value = TypeVar("_Value")
_State = TypeVar("_State", bound="AfterPlans")


class AfterPlans(NodeState):
    """Has the rules that plans have changed. The next base class of a subclass reads all else.

    It never changes, because a plan reads its state again when it computes effects.
    """

    def __init__(self) -> None:
        super().__init__()
        #: By family and backend.
        self._dumps: dict[tuple[str, str], Dump] = {}
        #: None stands for a set or a table that a plan removes. Tables are by the family of nft, and by name.
        self._sets: dict[str, CurrentSet | None] = {}
        self._tables: dict[tuple[str, str], NftTable | None] = {}

    def after(self: _State, plans: Sequence[DataplanePlan]) -> _State:
        """Return the state after plans that were made for this one."""
        state = copy.copy(self)
        state._dumps, state._sets, state._tables = dict(self._dumps), dict(self._sets), dict(self._tables)
        for plan in plans:
            state._add(plan)
        return state

    def with_table(self: _State, family: str, name: str, table: NftTable | None) -> _State:
        """Return the state with another table of nftables; None removes it."""
        state = self.after(())
        state._tables[NFT_FAMILIES[family], name] = table
        return state

    def _add(self, plan: DataplanePlan) -> None:
        if isinstance(plan, IptablesPlan):
            for change in filter(None, plan.changes):
                self._add_rules(change)
        elif isinstance(plan, NftablesPlan):
            self._tables.update({(NFT_FAMILIES[family], plan.table_name): table.after
                                 for family, table in plan.tables.items() if table})
        elif isinstance(plan, SharedTablePlan):
            self._tables.update({(NFT_FAMILIES[family], plan.table_name): part.after
                                 for family, part in plan.parts.items() if part})

    def _add_rules(self, change: PlannedChange) -> None:
        tool, dump = change.state.current.tool, Dump.of_tables(change.tables_after)
        dump.native_tables = change.state.current.dump.native_tables
        self._dumps[tool.family, tool.backend] = dump
        for ipset in change.sets:
            self._sets[ipset.name] = ipset.after and CurrentSet(ipset.after.type, ipset_family(tool.family),
                                                                ipset.after.maxelem, ipset.after.members)

    def dumps(self, family: str, requested: str = AUTO) -> dict[str, Dump]:
        return {**super().dumps(family, requested),
                **{backend: dump for (its_family, backend), dump in self._dumps.items() if its_family == family}}

    def all_sets(self) -> Mapping[str, CurrentSet]:
        return {name: ipset for name, ipset in {**super().all_sets(), **self._sets}.items() if ipset}

    def sets(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        wanted = list(names)
        known = {**super().sets(wanted, needed), **self._sets}
        return {name: ipset for name in wanted if (ipset := known.get(name))}

    def find_set(self, name: str) -> CurrentSet | None:
        return self._sets[name] if name in self._sets else super().find_set(name)

    def all_tables(self) -> list[str]:
        exists = {" ".join(key): table is not None for key, table in self._tables.items()}
        return sorted(name for name in {*super().all_tables(), *exists} if exists.get(name, True))

    def table(self, family: str, name: str) -> NftTable | None:
        key = NFT_FAMILIES.get(family, family), name
        return self._tables[key] if key in self._tables else super().table(family, name)


class PlannedState(AfterPlans, CheckModeState):
    """This node after some plans. Modules share chains and sets, so each must plan on the result of the others."""

    def with_own_facts(self) -> PlannedState:
        """Return the same state for other plans. Modules add to some facts when they plan."""
        state = copy.copy(self)
        state._parts, state._locks = dict(self._parts), dict(self._locks)
        state.facts = {key: copy.copy(value) for key, value in self.facts.items()}
        state.last_runs = dict(self.last_runs)
        return state

    def has_listed(self, family: str, name: str) -> bool:
        """Return whether the kernel need not be asked for a table."""
        return (NFT_FAMILIES[family], name) in self._tables or super().has_listed(family, name)


class _OtherState(NodeState):
    """Reads everything from the state ``_real``."""

    _real: NodeState

    def tools(self, family: str) -> IptablesTools:
        return self._real.tools(family)

    def dumps(self, family: str, requested: str = AUTO) -> dict[str, Dump]:
        return self._real.dumps(family, requested)

    def all_sets(self) -> Mapping[str, CurrentSet]:
        return self._real.all_sets()

    def sets(self, names: Iterable[str], needed: bool = True) -> dict[str, CurrentSet]:
        return self._real.sets(names, needed)

    def all_tables(self) -> list[str]:
        return self._real.all_tables()

    def table(self, family: str, name: str) -> NftTable | None:
        return self._real.table(family, name)

    def has(self, part: Part[Any]) -> bool:
        return self._real.has(part)

    def read(self, part: Part[_Value]) -> _Value:
        return self._real.read(part)


class AssumedState(AfterPlans, _OtherState):
    """Any node after some plans. Nothing asks its programs or flows."""

    def __init__(self, real: NodeState) -> None:
        super().__init__()
        self._real = real

    def has(self, part: Part[Any]) -> bool:
        """Announcements follow from the rules, so those of the real node say nothing about this state."""
        return part is not ANNOUNCEMENTS and super().has(part)

    def read(self, part: Part[_Value]) -> _Value:
        return part.from_json(part.unknown) if part is ANNOUNCEMENTS else super().read(part)
