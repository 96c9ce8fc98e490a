# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Provides the tables of kube-proxy's nftables mode for a run."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from ansible_collections.metal.nodenet.plugins.module_utils.finding import Message
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.differences import explain_tables
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables import names
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.current import (
    has_endpoint,
    known_addresses,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import (
    desired_for_node,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.frontends import udp_frontends
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import (
    Cluster,
    terminating_endpoints,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.other_proxies import other_proxies
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.stale_flows import select_stale_flows
from ansible_collections.metal.nodenet.plugins.module_utils.memo import Memo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import FlowSelector
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NftTable
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.nftables.dataplane import NftablesDataplane


def table_provider(params: ProxyParams, cluster: Cluster | None, options: ProxyOptions | None, memo: Memo,
                   warnings: list[Message], node: NodeState, node_addresses: Sequence[str],
                   beside_proxy: bool = False) -> NftablesDataplane:
    """Return the provider for a cluster and options; without them, it has no desired state.

    ``warnings`` receives those of the desired state. ``beside_proxy``: a running kube-proxy has written the tables.
    """
    desired: Callable[[str, NftTable | None], NftTable] = _no_desired_table
    if cluster is not None and options is not None:
        desired = partial(_desired_table, cluster, options, memo, warnings, beside_proxy)
    provider = NftablesDataplane(names.TABLE, desired, names.is_of_service, names.service_in,
                                 partial(other_proxies, node), warnings, node_addresses=node_addresses,
                                 addresses=partial(known_addresses, params.pod_cidrs))
    if cluster is not None:
        provider = provider._replace(explain=partial(explain_tables, params, node))
    if params.conntrack_cleanup:
        provider = provider._replace(stale_flows=partial(_stale_flows, cluster, node_addresses))
    return provider


def _desired_table(cluster: Cluster, options: ProxyOptions, memo: Memo, warnings: list[Message], beside_proxy: bool,
                   family: str, current: NftTable | None) -> NftTable:
    if current is not None and beside_proxy:
        options = replace(options, is_programmed=partial(has_endpoint, current))
    table, new_warnings = desired_for_node(cluster, options, family, current, beside_proxy, memo)
    warnings += new_warnings
    return table


def _no_desired_table(family: str, _current: NftTable | None) -> NftTable:
    raise NetfilterError(f"{family}: only the states present and rendered have desired rules")


def _stale_flows(cluster: Cluster | None, node_addresses: Sequence[str], family: str, current: NftTable | None,
                 desired: NftTable | None) -> list[FlowSelector]:
    terminating = (terminating_endpoints(cluster, family) if cluster and cluster.version.keeps_terminating_flows
                   else {})
    return select_stale_flows(udp_frontends(current), udp_frontends(desired), family, node_addresses, terminating)
