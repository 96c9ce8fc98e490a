# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Provides the rules of kube-proxy's iptables mode for a run."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from ansible_collections.metal.nodenet.plugins.module_utils.finding import Message
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.differences import explain_rules
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import (
    FORWARD,
    chain_titles,
    port_name_in,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import (
    absent_state,
    desired_state,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.ownership import has_kubelet_chains
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.stale_flows import stale_flows
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import (
    Cluster,
    terminating_endpoints,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.other_proxies import other_proxies
from ansible_collections.metal.nodenet.plugins.module_utils.memo import Memo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.conntrack import FlowSelector
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import Iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import DesiredState, Tables
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.dataplane import IptablesDataplane


def rules_provider(params: ProxyParams, cluster: Cluster | None, options: ProxyOptions | None, memo: Memo,
                   warnings: list[Message], node: NodeState, node_addresses: Sequence[str]) -> IptablesDataplane:
    """Return the provider for a cluster and options; without them, it has no desired state.

    ``warnings`` receives those of the states.
    """
    desired: Callable[[str, Iptables | None], DesiredState] = _no_desired_state
    if cluster is not None and options is not None:
        desired = partial(_desired_state, warnings, cluster, options, memo)
    absent = partial(_absent_state, warnings, params.state)
    provider = IptablesDataplane(desired, absent, partial(other_proxies, node), warnings, titles=chain_titles,
                                 service_of=port_name_in, node_addresses=node_addresses,
                                 pods=params.pod_cidrs)
    if params.state == "present":
        provider = provider._replace(differences=partial(explain_rules, params, node))
    if params.conntrack_cleanup:
        provider = provider._replace(stale_flows=partial(_stale_flows, cluster, node_addresses))
    return provider


def _desired_state(warnings: list[Message], cluster: Cluster, options: ProxyOptions, memo: Memo, family: str,
                   tool: Iptables | None) -> DesiredState:
    if options.random_fully and tool is not None and not tool.random_fully:
        warnings.append(f"{family}: this iptables version does not support --random-fully, so it is not used")
        options = replace(options, random_fully=False)
    state, new_warnings = desired_state(cluster, options, family, memo)
    warnings += new_warnings
    return state


def _no_desired_state(family: str, _tool: Iptables | None) -> DesiredState:
    raise NetfilterError(f"{family}: only the states present and rendered have desired rules")


def _absent_state(warnings: list[Message], state: str, family: str, current: Tables) -> DesiredState:
    kubelet = has_kubelet_chains(current)
    if kubelet and state == "absent":
        warnings.append(f"{family}: KUBE-FIREWALL and KUBE-MARK-DROP stay, because a kubelet on this node uses them")
    filter_table = current.get("filter")
    if state == "present" and filter_table and FORWARD in filter_table.chains and (
            filter_table.policies.get("FORWARD") == "DROP"):
        warnings.append(f"{family} filter: the policy of FORWARD is DROP. Only in iptables mode, kube-proxy accepts "
                        "connections from outside to pods. Accept them with a rule of your own")
    return absent_state(family, shared_with_kubelet=not kubelet)


def _stale_flows(cluster: Cluster | None, node_addresses: Sequence[str], current: Tables,
                 desired: DesiredState) -> list[FlowSelector]:
    return stale_flows({name: table.chains for name, table in current.items()},
                       {name: table.chains for name, table in desired.tables.items()}, desired.family, node_addresses,
                       terminating_endpoints(cluster, desired.family)
                       if cluster and cluster.version.keeps_terminating_flows else {})
