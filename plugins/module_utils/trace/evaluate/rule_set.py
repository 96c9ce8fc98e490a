# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All tables of a node in one address family."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from copy import copy
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Union

from ...netfilter.ipvs import Servers
from ...netfilter.model import Table
from ...netfilter.nftables.model import EMPTY_TABLE, NftChain, NftTable
from ...netfilter.nftables.own_table import INGRESS_MODULE, is_own_table, with_part, without_filter
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..model.host import Addresses, FindSet, Host
from ..model.packets import Step
from ..model.ranges import Ranges, members
from ..model.routing import Routing
from ..model.rules import BaseChain, RuleTable
from .balancer import Balancer

if TYPE_CHECKING:
    from ..parse.from_mixed import NativePart

#: Tables by name. Those of nftables have their family in the name, such as ``inet firewalld``.
AnyTables = Mapping[str, Union[Table, NftTable]]


class RuleSet(Host):
    """A node with its rules. Raises ``NetfilterError`` for a table that cannot be read."""

    def __init__(self, family: str, tables: AnyTables, addresses: Addresses, find_set: FindSet = lambda _name: None,
                 routing: Routing | None = None, servers: Servers | None = None,
                 native: Mapping[str, NativePart] | None = None) -> None:
        """``native``: the native rules and chains in tables of iptables, by table."""
        super().__init__(family, addresses, find_set, routing)
        self.balancer = Balancer(servers or {}, family)
        self.native = native or {}
        #: The part of ``ingress_filter``, if ``tables`` lacks it. To keep clients out is its purpose, so it is no part
        #: of the effects of other entries, nor of their losses. See :meth:`filtered`.
        self.filter: NftTable | None = None
        #: The chains that drop the packets to announced addresses. ``tables`` lacks these rules, too.
        self.drops: Mapping[str, NftChain] = {}
        self.tables: AnyTables = {}
        self.models: dict[str, RuleTable] = {}
        self._cache: dict[object, Any] = {}
        self._load(tables)

    def _load(self, tables: AnyTables) -> None:
        self.models = {name: self._model_of(name, table) for name, table in tables.items()}
        self.tables = tables
        #: The base chains of each hook, in their order.
        self.hooks: dict[str, list[BaseChain]] = {}
        for chain in sorted((one for model in self.models.values() for one in model.base_chains),
                            key=lambda one: one.place):
            self.hooks.setdefault(chain.hook, []).append(chain)
        self._named: list[int] | None = None
        #: The new addresses, sorted, and tables, chains and rules by new address.
        self._translations: tuple[list[int], dict[int | None, list[tuple[str, str, str]]]] | None = None

    def _model_of(self, name: str, table: Table | NftTable) -> RuleTable:
        # Every run imports this class, but a run without changes loads no parser.
        from ..parse.from_iptables import IptablesTable
        from ..parse.from_nftables import NftablesTable

        if self.tables.get(name) is table:
            return self.models[name]
        if isinstance(table, NftTable):
            return NftablesTable(name, table, self)
        if name in self.native:
            return self.native[name].model(name, table, self, self._cache)
        return IptablesTable(name, table, self, self._cache)

    def with_tables(self, tables: AnyTables, find_set: FindSet | None = None) -> RuleSet:
        """Return a rule set of the same node with other tables, and with other sets if ``find_set`` is given."""
        other = copy(self)
        if find_set is not None:
            # The conditions of a rule contain the members of sets.
            other.find_set, other.tables = lru_cache(maxsize=None)(find_set), {}
            if self.routing:
                # Parsed rules refer to routes, which callers replace.
                other._cache = {}
        other._load(tables)
        return other

    def with_filter(self, part: NftTable | None) -> RuleSet:
        """Return a copy with another ``filter``."""
        other = copy(self)
        other.filter = part
        return other

    def filtered(self) -> RuleSet:
        """Return the rules that packets really meet: those of ``tables`` together with ``filter`` and ``drops``."""
        if self.filter is None and not self.drops:
            return self
        table = self.tables.get(OWN_TABLE)
        whole = table if isinstance(table, NftTable) else EMPTY_TABLE
        if self.filter:
            whole = with_part(whole, INGRESS_MODULE, self.filter) or self.filter
        whole = whole._replace(chains={**whole.chains, **self.drops})
        return self.with_tables({**self.tables, OWN_TABLE: whole}).with_filter(None)

    def unfiltered(self) -> RuleSet:
        """Return the rules without the part of ``ingress_filter``, for those that were read with it."""
        return self.with_tables({name: without_filter(table) if is_own_table(name) and isinstance(table, NftTable)
                                 else table for name, table in self.tables.items()})

    @property
    def iptables(self) -> dict[str, Table]:
        """The tables of iptables."""
        return {name: table for name, table in self.tables.items() if isinstance(table, Table)}

    def hook_of(self, step: Step) -> str:
        """Return the hook in which packets have met a step. A base chain in nftables can have any name."""
        return next((hook for hook, chains in self.hooks.items() for base in chains
                     if (base.table, base.name) == (step.table, step.hook)), step.hook)

    def named_addresses(self, addresses: Ranges) -> Iterator[int]:
        """Yield those addresses that are the only destination of a rule."""
        if self._named is None:
            self._named = sorted({address for model in self.models.values() for rules in model.expanded().values()
                                  for address in map(model.destination, rules) if address is not None})
        return members(self._named, addresses)

    def translations(self, addresses: Ranges) -> Iterator[tuple[str, str, str]]:
        """Yield table, chain and text of all rules that may translate a destination to one of the addresses."""
        if self._translations is None:
            found: dict[int | None, list[tuple[str, str, str]]] = {}
            for table, model in self.models.items():
                for chain, rules in model.expanded().items():
                    for rule in rules:
                        for address in model.new_destinations(rule):
                            found.setdefault(address, []).append((table, chain, rule))
            self._translations = sorted(one for one in found if one is not None), found
        for address in (None, *members(self._translations[0], addresses)):
            yield from self._translations[1].get(address, ())
