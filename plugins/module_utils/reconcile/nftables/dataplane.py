# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The dataplane of one nftables table in each address family."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ...finding import Message
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.nft import Nft
from ...netfilter.kernel.programs import OtherProgram
from ...netfilter.nftables.listing import table_text
from ...netfilter.nftables.model import EMPTY_TABLE, NFT_FAMILIES, NftTable
from ...netfilter.nftables.plan import TablePlan
from ...netfilter.nftables.spelling import same_rules, without_comment
from ...trace.compare.traffic import ClaimsAt, KnownAddresses
from ..context import RunContext
from ..dataplane import Dataplane
from ..differences import Differences
from ..set_repair import SetOrigin
from .apply import TableTool
from .plan import NftablesPlan, TableState


class NftablesDataplane(NamedTuple):
    """One module's table in nftables: what it should be, and how it relates to other software and connections."""

    table: str
    #: Return the desired state for a family, given the current one. It may differ between nodes with the same input.
    desired: Callable[[str, NftTable | None], NftTable]
    #: Return whether a chain may exist without rules although it is not in the desired state.
    may_stay: Callable[[str], bool]
    #: Return what a chain's name, an element's text or a rule belongs to; empty if that is unknown.
    owner_of: Callable[[str], str]
    #: Find other software on this node that manages the same table. The run refuses to write beside it.
    other_programs: Callable[[], Sequence[OtherProgram]]
    #: Warnings for the user. Calls of ``desired`` may add some.
    warnings: Sequence[Message]
    #: Select the flows of a family that become stale when the current table changes to the desired one.
    stale_flows: Callable[[str, NftTable | None, NftTable | None], list[FlowSelector]] = (
        lambda _family, _current, _desired: [])
    #: iptables rules for the same purpose. They are removed when the desired state is complete.
    replaces: Dataplane | None = None
    #: Return what tables of a family tell about addresses.
    addresses: Callable[[str, Sequence[NftTable]], KnownAddresses] = lambda _family, _tables: KnownAddresses()
    #: The addresses of the node, for rules that were saved on another machine.
    node_addresses: Sequence[str] = ()
    #: Add their cause to the differences by name, given the plan of each family.
    explain: Callable[[Differences, Mapping[str, TablePlan]], Differences] = lambda kinds, _plans: kinds
    #: Return who has created the current sets of a family. None if they are not repaired.
    set_origin: Callable[[str], SetOrigin] | None = None
    #: What the Services claim, for the effects on traffic.
    claims: ClaimsAt | None = None

    def render(self, families: Sequence[str]) -> dict[str, Any]:
        """Return the desired state as text."""
        return {family: self._texts(family, self.desired(family, None)) for family in families}

    def gather(self, context: RunContext) -> dict[str, Any]:
        """Return the current tables as text."""
        return {one.tool.family: self._texts(one.tool.family, one.current) for one in self._read(context)}

    def plan(self, context: RunContext) -> NftablesPlan:
        """Return the plan for ``state: present`` or ``absent``."""
        states = self._read(context)
        with context.timer.phase("render"):
            if context.options.state != "absent":
                states = [one._replace(desired=self.desired(one.tool.family, one.current)) for one in states]
        return NftablesPlan(states, self, context)

    def removal(self, context: RunContext) -> NftablesPlan:
        """Return the plan that removes the tables."""
        return NftablesPlan(self._read(context, absent=True), self, context)

    def coverage(self, context: RunContext, family: str) -> tuple[int, int]:
        """Return how many desired chains and elements the node lacks, and how many it has."""
        current = context.node.table(family, self.table) or EMPTY_TABLE
        desired = self.desired(family, current)
        found = [name in current.chains and same_rules(current.chains[name].rules, chain.rules)
                 for name, chain in desired.chains.items()]
        for name, one in desired.sets.items():
            elements = current.sets[name].elements if name in current.sets else {}
            found += [key in elements and without_comment(elements[key]) == without_comment(rest)
                      for key, rest in one.elements.items()]
        return found.count(False), found.count(True)

    def with_family(self, family: str, other: NftablesDataplane) -> Dataplane:
        """Return a copy that takes the desired state of one family from ``other``."""
        return self._replace(desired=lambda name, table: (other if name == family else self).desired(name, table))

    def _read(self, context: RunContext, absent: bool = False) -> list[TableState]:
        nft, node = Nft(), context.node
        with context.timer.phase("read"):
            return [TableState(TableTool(nft, family, self.table, self.may_stay, node.generation()),
                               node.table(family, self.table), None) for family in context.families(absent)]

    def _texts(self, family: str, table: NftTable | None) -> dict[str, str]:
        return {} if table is None else {self.table: table_text(NFT_FAMILIES[family], self.table, table)}
