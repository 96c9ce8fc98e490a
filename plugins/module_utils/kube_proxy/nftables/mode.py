# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-proxy's nftables mode."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ...netfilter.errors import BackendError, NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.model import IPV4
from ...netfilter.nftables.model import NftTable
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from ...reconcile.dataplane import Dataplane
from ...reconcile.nftables.dataplane import NftablesDataplane
from ...reconcile.nftables.plan import NftablesPlan
from ..claims import claims_in
from ..differences import explain_tables
from ..mode import ModeInput, WritableMode, runs_beside_proxy
from ..objects.cluster import Cluster, terminating_endpoints
from ..options import NFTABLES, PRIMARY
from ..other_proxies import other_proxies
from ..review.outline import Outline
from ..stale_flows import select_stale_flows
from ..versions import ProxyVersion
from . import names
from .current import has_endpoint, known_addresses, service_cidrs
from .desired import desired_for_node
from .frontends import udp_frontends
from .outlines import outlines
from .read_options import node_port_cidrs, options_from_tables, versions_from_tables
from .set_origin import set_origin


class NftablesMode(WritableMode["NftablesPlan"]):
    """One table with maps in each address family."""

    name = NFTABLES
    table = names.TABLE
    default_nodeport_addresses = (PRIMARY,)
    differs_by_patch = True

    def dataplane(self, source: ModeInput, replaces: Dataplane | None = None) -> Dataplane:
        params, node = source.params, source.node
        dataplane = NftablesDataplane(
            self.table, partial(_desired_table, source, runs_beside_proxy(params, node)), names.is_of_service,
            names.service_in, partial(other_proxies, node), source.warnings, node_addresses=source.node_addresses,
            addresses=partial(known_addresses, params.pod_cidrs), replaces=replaces,
            set_origin=partial(set_origin, node, params.takeover), claims=claims_in(source.cluster))
        if source.cluster is not None:
            dataplane = dataplane._replace(explain=partial(explain_tables, params, node))
        if params.conntrack_cleanup:
            dataplane = dataplane._replace(stale_flows=partial(_stale_flows, source.cluster, source.node_addresses))
        return dataplane

    def may_have_rules(self, node: NodeState) -> bool:
        return self.table in node.table_names()

    def read_options(self, context: RunContext) -> tuple[dict[str, Any], list[str]]:
        tables = self._tables(context)
        return options_from_tables(tables), versions_from_tables(tables.values())

    def read_node_ports(self, context: RunContext) -> dict[str, list[str]]:
        return node_port_cidrs(self._tables(context))

    def _tables(self, context: RunContext) -> dict[str, NftTable]:
        return {family: table for family in context.families() if (table := context.node.table(family, self.table))}

    def options_in(self, plan: NftablesPlan, is_desired: bool) -> dict[str, Any]:
        return options_from_tables({family: table for family, change in plan.tables.items()
                                    if (table := change.after if is_desired else change.before)})

    def kept_in(self, plan: NftablesPlan, version: ProxyVersion) -> dict[str, Any]:
        tables = [change.after for change in plan.tables.values() if change.after]
        kept: dict[str, Any] = {}
        if version.nftables_localhost_gate is not None:
            kept["localhost_gate"] = any(names.LOCALHOST_REJECTS in table.sets for table in tables)
        if cidrs := sorted(cidr for table in tables for cidr in service_cidrs(table)):
            kept["service_cidrs"] = cidrs
        return kept

    def modes_before(self, plan: NftablesPlan) -> Iterator[str]:
        if any(table.before for table in plan.tables.values()):
            yield self.name

    def service_rules_before(self, plan: NftablesPlan) -> Iterator[str]:
        for table in filter(None, (change.before for change in plan.tables.values())):
            for name in table.sets.keys() & {names.SERVICE_IPS, names.NO_ENDPOINT_SERVICES}:
                yield from table.sets[name].elements.values()

    def outlines(self, plan: NftablesPlan, real: NftablesPlan | None) -> Iterator[Outline]:
        return outlines(plan, real)

    def advice_if_unsaved(self, node: NodeState, node_name: str) -> str:
        try:
            node.table_text(IPV4, self.table)
        except BackendError:
            return f"Save the output of nft list ruleset as {node_name}.nft"
        return ""


NFTABLES_MODE = NftablesMode()


def _desired_table(source: ModeInput, beside_proxy: bool, family: str, current: NftTable | None) -> NftTable:
    """``beside_proxy``: a running kube-proxy has written the tables."""
    options = source.options
    if source.cluster is None or options is None:
        raise NetfilterError(f"{family}: only the states present and rendered have desired rules")
    if current is not None and beside_proxy:
        options = replace(options, is_programmed=partial(has_endpoint, current))
    table, warnings = desired_for_node(source.cluster, options, family, current, beside_proxy, source.memo,
                                       source.params.kept_service_cidrs)
    source.warnings.extend(warnings)
    if options.listens_on_localhost(family) and not beside_proxy:
        source.warnings.append("nodeport_addresses: in nftables mode, node ports answer on loopback addresses only "
                               "while kube-proxy runs, because no rule translates them. Use an address of the node")
    return table


def _stale_flows(cluster: Cluster | None, node_addresses: Sequence[str], family: str, current: NftTable | None,
                 desired: NftTable | None) -> list[FlowSelector]:
    terminating = (terminating_endpoints(cluster, family) if cluster and cluster.version.keeps_terminating_flows
                   else {})
    return select_stale_flows(udp_frontends(current), udp_frontends(desired), family, node_addresses, terminating)
