# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks whether services work on a node, apart from the question whether kube-proxy's own rules are right."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.all_rules import read_all_rules
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.codes import finding
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.configuration import (
    endpoint_findings,
    option_findings,
)
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.delivery import delivery_findings
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.flows import capacity_findings, flow_findings
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.intent import OLD_RULES
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.ipvs_view import IpvsView
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.routes import route_findings
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import NodeView, pool_networks
from ansible_collections.metal.nodenet.plugins.module_utils.finding import PLAIN_WARNING, Finding, merge_subjects
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.old_state import (
    find_old_ipvs,
    may_have_ipvs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import options_for
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import Cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import IPVS, NFTABLES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import Detection
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet


def diagnose(found: Detection, cluster: Cluster, context: RunContext, changing: Collection[str]) -> list[Finding]:
    """Return the findings. Raises ``NetfilterError`` and ``ValueError`` for invalid input.

    ``found``: the options of ``kube_nat_chains``. ``changing``: the services that have changed during the audit.
    """
    node = context.node
    options = options_for(found.params, cluster, context)
    pools, mode = pool_networks(found.objects or ()), found.params["mode"]
    addresses = [*options.local_addresses, *options.node_ips.values()]
    findings = list(sysctl_findings(node))
    try:
        if mode != IPVS and may_have_ipvs(context) and (old := find_old_ipvs(context, mode)):
            findings.append(finding("old-ipvs", "", f"IPVS mode has left {old.describe()}"))
    except NetfilterError as error:
        findings.append(finding("not-diagnosed", "", str(error)))
    for family in (one for one in context.families() if cluster.ports[one]):
        try:
            rules, notes = read_all_rules(node, family, addresses)
            findings += [finding("not-diagnosed", "", text) for text in notes]
            view = (IpvsView if mode == IPVS else NodeView)(rules, cluster, options, mode == NFTABLES, pools,
                                                            () if mode == NFTABLES else _other_backend(context, rules))
            findings += _with_old_tables(view, list(_of_family(view, node, changing))) if view.has_own_rules else ()
        except NetfilterError as error:
            findings.append(finding("not-diagnosed", "", f"{family}: {error}"))
    return list(merge_subjects(findings).values())


def sysctl_findings(node: NodeState) -> Iterator[Finding]:
    """Yield the findings about sysctls that no trace evaluates. Without routes, a trace evaluates none."""
    yield from capacity_findings(node.read(NETWORK).sysctls or {
        name: node.sysctl(name) for name in ("net.netfilter.nf_conntrack_count", "net.netfilter.nf_conntrack_max")})
    if not node.has(NETWORK) and node.sysctl("net/ipv4/ip_forward") == "0":
        # Single interfaces can still forward packets.
        yield PLAIN_WARNING.finding("net.ipv4.ip_forward is 0, so the node probably forwards no packets of pods")


def _other_backend(context: RunContext, rules: RuleSet) -> list[str]:
    """Return the names of the tables in the iptables backend that is not compared."""
    if not context.allow_both:
        return []
    others = [table for backend, dump in context.node.dumps(rules.family).items() if backend != context.options.backend
              for table in dump.tables.values()]
    return [name for name, table in rules.iptables.items() if any(table is one for one in others)]


def _with_old_tables(view: NodeView, findings: list[Finding]) -> list[Finding]:
    """Add a warning for each table with old service rules, unless these are known to lead to other endpoints."""
    if any(one.code == OLD_RULES for one in findings):
        return findings
    return [*(finding(code, "", text) for code, text in view.old_tables.values()), *findings]


def _of_family(view: NodeView, node: NodeState, changing: Collection[str]) -> Iterator[Finding]:
    routing = view.rules.routing
    yield from endpoint_findings(view, changing)
    if routing and not view.pod_routes:
        # Its CNI has not started, or the node is not meant to reach pods.
        yield finding("not-diagnosed", "", f"delivery is not checked, because no {view.family} route leads to pods")
        return
    if not node.has(NETWORK):
        yield finding("not-diagnosed", "", "saved files have no routes, sysctls and flows, so only rules are checked")
    yield from option_findings(view)
    yield from delivery_findings(view)
    if routing:
        yield from route_findings(view, routing)
    if not isinstance(view, IpvsView):
        yield from flow_findings(view, node, changing)
