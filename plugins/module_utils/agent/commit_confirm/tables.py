# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Kube-proxy's tables in nftables as part of a snapshot and of a rollback."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from ...kube_proxy.nftables.frontends import udp_frontends
from ...kube_proxy.nftables.names import TABLE, is_of_service, service_in
from ...kube_proxy.stale_flows import select_stale_flows
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import BackendError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.kernel.nft import Nft
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.listing import parse_table
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.plan import TablePlan
from ...netfilter.nftables.summary import table_diff
from ...node_state.state import NodeState
from ...reconcile.nftables.apply import TableTool

_MODULE = "kube_nat_chains"


class TableStep(NamedTuple):
    """The rollback of one table. False if it does not differ from the snapshot."""

    tool: TableTool
    before: NftTable | None
    #: What must be written.
    plan: TablePlan
    #: Flows that will be stale.
    stale_flows: list[FlowSelector]
    #: The labels of the steps that restore what replaces the rules which this one removes.
    needs: Collection[str] = ()

    def __bool__(self) -> bool:
        return bool(self.plan or self.tool.unused_chains(self.plan))

    @property
    def label(self) -> str:
        """Return address family and table."""
        return self.tool.label

    def names(self) -> list[str]:
        """Return what the step changes."""
        return [self.label] if self else []

    def diff(self, limit: int) -> list[DiffEntry]:
        """Return the changes as a diff."""
        return table_diff(self.plan, self.label, service_in, limit)

    def carry_out(self, notes: list[str]) -> list[str]:
        """Restore the table. Return its label. Raises ``NetfilterError``."""
        return self.tool.restore(self.before, notes)

    def describe_remaining(self) -> str:
        """Return what still differs after a failure."""
        return self.label


def read_tables(node: NodeState) -> dict[str, str | None]:
    """Return the text of kube-proxy's table by family, None if it does not exist.

    Empty if the node has no nft. Then no module has written a table. Raises ``NetfilterError``.
    """
    if TABLE not in node.table_names():
        return dict.fromkeys(FAMILIES)
    try:
        return {family: node.table_text(family, TABLE) for family in FAMILIES}
    except BackendError:
        return {}


def plan_tables(node: NodeState, before: Mapping[str, str | None], modules: Collection[str],
                maybe_lost: Collection[str]) -> Iterator[TableStep]:
    """Yield the steps that restore the tables of a snapshot, if these modules own them.

    ``maybe_lost``: see ``plan_steps``.
    """
    exists = TABLE in node.table_names()
    if not (_MODULE in modules or (_MODULE in maybe_lost and not exists)) or not (exists or any(before.values())):
        return
    nft = Nft()
    for family, text in before.items():
        tool = TableTool(nft, family, TABLE, is_of_service)
        now, old = node.table(family, TABLE), None if text is None else parse_table(text)
        yield TableStep(tool, old, tool.plan(now, old), select_stale_flows(
            udp_frontends(now), udp_frontends(old), family, node.addresses(), {}))
