# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the Services of a node are kube-proxy's. Its process is only one sign, because it can be down."""

from __future__ import annotations

from ..cluster.workloads import POD, WORKLOADS
from ..diagnosis.networks.all_cnis import without_leftovers
from ..kube_proxy.ipvs.names import IPVS_INTERFACE, IPVS_SIGN
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..kube_proxy.nftables.names import TABLE
from ..kube_proxy.other_proxies import replacing_proxies
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.definition import earlier_runs_on
from ..reconcile.owner import running_owners

PROXY = "kube-proxy"
#: kubeadm's DaemonSet has the first label, and static pods such as RKE2's have the second.
_POD_LABELS = ("k8s-app", "component")


def has_proxy_rules(context: RunContext) -> bool:
    """Return whether the node has rules of Services in any mode. Raises ``NetfilterError``."""
    return TABLE in context.node.table_names() or any(
        "\n-A KUBE-SVC-" in rules.dump.text or IPVS_SIGN in rules.dump.text for rules in context.rules_to_remove())


def has_proxy_pod(node: NodeState) -> bool:
    """Return whether the cluster has a Pod of kube-proxy for this node, in whichever state."""
    return any(pod.is_host_network and PROXY in map(pod.labels.get, _POD_LABELS) for pod in node.read(WORKLOADS).pods)


def runs_proxy(node: NodeState) -> bool:
    """Return whether kube-proxy runs as a program of its own."""
    return any(program.name == PROXY for program in running_owners(node, has_services=True))


def keeps_proxy(context: RunContext) -> bool:
    """Return whether kube-proxy is meant to write the rules of Services. Raises ``NetfilterError``."""
    node = context.node
    if runs_proxy(node):
        return True
    if running_owners(node, has_services=True):
        # A program such as k3s can have its proxy switched off.
        return has_proxy_rules(context)
    if without_leftovers(replacing_proxies(node), node):
        # If the cluster has Pods, but none of kube-proxy, its rules are left over from before that proxy.
        may_have_pod = has_proxy_pod(node) or POD not in node.read(WORKLOADS).kinds
        return may_have_pod and has_proxy_rules(context)
    if has_proxy_pod(node):
        return True
    if earlier_runs_on(KUBE_NAT_CHAINS.name, node).params:
        # The collection has written these rules.
        return False
    return has_proxy_rules(context) or _has_flushed_chains(context) or IPVS_INTERFACE in node.interfaces()


def _has_flushed_chains(context: RunContext) -> bool:
    """``iptables -F`` leaves the chains of iptables mode and of IPVS mode."""
    return any(rules.dump.has_chain(("KUBE-SVC-", "KUBE-IPVS-FILTER")) for rules in context.rules_to_remove())
