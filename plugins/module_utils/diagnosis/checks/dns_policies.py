# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds network policies that cut pods off the DNS of the cluster, or off all other nodes.

Single pods can be isolated on purpose, so that is a warning. Nobody means to take the DNS from all pods.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...finding import WARNING, Code, Finding
from ...trace.evaluate.connection import Exchange, arrival_interface, connect
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, interface_names, intersect, single, subtract, union
from ...trace.model.values import network_ranges
from ..cause import Cause, Status
from ..check import Check, Hop
from ..clients import Client
from ..frontends import CLUSTER_IP
from ..judge import judge
from ..networks.all_engines import ENGINES
from ..networks.engine import INGRESS, Denial
from ..policies.calico_pods import LocalPod, calico_name, calico_tables, local_pods
from ..policies.denial import NETWORK_POLICY, denial_of, is_policy_engine, with_labels
from ..policies.host_endpoints import isolating_policies
from ..view import LOCAL_POD, Delivery, NodeView
from .cluster_dns import DNS_DOWN
from .felix_chains import UPLINK, forward_drop
from .policy_sets import SET_LACKS_POD, lacking_set

DNS_DENIED = Code("dns-denied", WARNING, "a network policy keeps some pods from the DNS of the cluster",
                  "Allow UDP and TCP port 53 between these pods and the DNS pods, unless they need no names")
_FIX_FOR_ALL = "Allow UDP and TCP port 53 from all pods to the DNS pods"
#: The number of DNS pods that each pod tries, and of pods of other nodes that try a DNS pod of this one.
_MOST_SERVERS, _MOST_REMOTE_PODS = 3, 50
_POLICY_CHAINS = tuple(prefix for engine in ENGINES for prefix in engine.policy_chains)
#: Each server with the rules that lead to it.
_Servers = Sequence[tuple[Delivery, RuleSet]]


def _of_family(view: NodeView) -> Iterator[Finding]:
    findings = list(_of_dns(view))
    yield from findings
    if all(finding.code != DNS_DOWN.name for finding in findings):
        yield from isolating_policies(view)


def _of_dns(view: NodeView) -> Iterator[Finding]:
    deliveries = [delivery for delivery in view.deliveries if delivery.port.is_cluster_dns
                  and (delivery.frontend_kind, delivery.port.key.protocol) == (CLUSTER_IP, "udp")]
    is_changing = any(view.is_changing(delivery.port) for delivery in deliveries)
    if not deliveries or is_changing or _has_cache(view, deliveries):
        return
    deliveries.sort(key=lambda delivery: delivery.endpoint_kind != LOCAL_POD)
    servers = [(delivery, view.rules_for(delivery)) for delivery in deliveries[:_MOST_SERVERS]]
    for delivery, rules in servers:
        if delivery.endpoint_kind == LOCAL_POD:
            findings = list(_from_other_nodes(view, delivery, rules))
            yield from findings
            if any(finding.code == DNS_DOWN.name for finding in findings):
                return
    yield from _from_local_pods(view, servers, {delivery.endpoint.ip for delivery in deliveries})


def _has_cache(view: NodeView, deliveries: Sequence[Delivery]) -> bool:
    """Return whether the node has a DNS cache. Pods then need not reach the DNS pods."""
    links = view.rules.routing.links if view.rules.routing else view.state.link_addresses()
    return "nodelocaldns" in links or (not view.mode.binds_cluster_ips and any(
        intersect(view.rules.local, single(delivery.values[0])) for delivery in deliveries))


def _from_local_pods(view: NodeView, servers: _Servers, own: set[str]) -> Iterator[Finding]:
    """Trace each pod to the servers. Of the pods with the same policies, one that passes stands for all."""
    pods = [local for local in local_pods(view) if local.address not in own and (
        local.pod.is_settled if local.pod else not view.workloads.pods)]
    passing: set[object] = set()
    denials: list[tuple[LocalPod, Denial]] = []
    for local in pods:
        key = _policies_of(view, local)
        if key not in passing:
            client = Client(network_ranges(local.address), interface_names(local.interface))
            if (denial := _denial_at_all(view, servers, client)) is not None:
                denials.append((local, denial))
            else:
                passing.add(key)
    namespaces = {local.pod.namespace for local, _denial in denials if local.pod}
    # The policies of one namespace, or of a node that has only one, can be meant that way.
    is_total = len(denials) == len(pods) and len(namespaces) > 1 and all(
        any("/" not in policy for policy in denial.policies) for _local, denial in denials)
    if len(denials) == len(pods) and all(denial.host_interface for _local, denial in denials):
        # A policy for the node is not meant for the pods of one namespace.
        is_total = True
    for local, denial in denials:
        yield _cause(denial, "no pod of this node" if is_total else "").finding([local.title])


def _policies_of(view: NodeView, local: LocalPod) -> object:
    """Return what pods have in common whose packets meet the same policies and profiles."""
    models = [(view.rules.models[table], f"{prefix}fw-{local.interface}")
              for table, prefix in calico_tables(view).items()]
    return tuple(target for model, chain in models for rule in model.chains.get(chain, ())
                 for target in model.targets(rule) if calico_name(target or "")) or local.address


def _denial_at_all(view: NodeView, servers: _Servers, client: Client) -> Denial | None:
    denial = None
    for delivery, rules in servers:
        exchange = _denied_way(view, rules, client, delivery.values[:2])
        if exchange is None:
            return None
        denial = denial_of(view, exchange)
    return denial


def _denied_way(view: NodeView, rules: RuleSet, client: Client, destination: tuple[int, int]) -> Exchange | None:
    """Return one way of a query, if policies deny all."""
    exchanges = connect(rules, Branch(client.packets("udp", *destination)), False)
    causes = (judge(exchange, view=view) for exchange in exchanges)
    if not all(cause and cause.code == NETWORK_POLICY for cause in causes):
        return None
    return next((exchange for exchange in exchanges if not denial_of(view, exchange).is_guess), None)


def _from_other_nodes(view: NodeView, delivery: Delivery, rules: RuleSet) -> Iterator[Finding]:
    """Try a DNS pod of this node from one pod of each namespace that has a Service."""
    clients = {other.port.key.namespace: other for other in view.deliveries
               if other.values[2] in view.pod_endpoints and other.endpoint_kind != LOCAL_POD
               and not view.is_changing(other.port)}
    for other in list(clients.values())[:_MOST_REMOTE_PODS]:
        source = single(other.values[2])
        client = Client(source, arrival_interface(rules, source))
        exchange = _denied_way(view, rules, client, delivery.values[2:]) if client.interface != ANY else None
        if exchange and (all_pods := _all_denied_pods(view, exchange)):
            yield _cause(denial_of(view, exchange), all_pods).finding([delivery.port.name])
            return
        if exchange:
            yield _cause(denial_of(view, exchange)).finding([f"the pods of {other.port.name}"])


def _all_denied_pods(view: NodeView, exchange: Exchange) -> str:
    """Return words such as ``no pod`` if the endpoint at which a query has ended accepts none; otherwise nothing."""
    packets, denial, deciding = exchange.last.branch.packets, denial_of(view, exchange), exchange.deciding_step
    sources = subtract(view.pod_networks or ANY, union([packets.destination, view.hosts]))
    if denial.direction != INGRESS or not sources:
        return ""
    if denial.host_interface:
        step = forward_drop(view, deciding.table, packets._replace(source=sources), view.rules.hook_of(deciding))
        words = "no pod of another node"
    else:
        step = forward_drop(view, deciding.table, packets._replace(source=sources, in_interface=UPLINK))
        words = "no pod"
    return words if step and is_policy_engine(step) else ""


def _cause(denial: Denial, all_pods: str = "") -> Cause:
    """``all_pods``: such as ``no pod``, if the denial is an outage."""
    names = with_labels(" and ".join(denial.policies) or "a network policy", denial.labels)
    direction = "ingress to the DNS pods" if denial.direction == INGRESS else "egress to the DNS pods"
    how = f"{names} denies {direction}" if denial.is_explicit else (
        f"{names} {'allow' if denial.policies[1:] else 'allows'} no {direction}")
    fix = ""
    if denial.host_interface:
        fix = f"Allow UDP and TCP port 53 from the networks of the pods to the DNS pods {denial.where_to_allow}"
    elif denial.where_to_allow:
        fix = f"Allow UDP and TCP port 53 to the DNS pods {denial.where_to_allow}"
    if all_pods:
        # Other nodes can have DNS pods, and need not have this policy.
        where = " on this node" if denial.host_interface and denial.direction == INGRESS else ""
        return Cause(DNS_DOWN, f"{how}, so {all_pods} can resolve names{where}", outcome=Status.WORKS,
                     fix=fix or _FIX_FOR_ALL)
    return Cause(DNS_DENIED, f"{how}, so some pods cannot resolve names", outcome=Status.WORKS, fix=fix)


def _of_hop(hop: Hop) -> Iterator[Cause]:
    """Add the code of the audit. The judge names the policy that stops this connection."""
    port = hop.intent.port
    is_query_of_cluster = port and port.is_cluster_dns and hop.source_node
    if not is_query_of_cluster or hop.exchange.works:
        return
    cause = judge(hop.exchange, hop.intent)
    if cause is None or cause.code != NETWORK_POLICY:
        return
    denial = denial_of(hop.view, hop.exchange)
    if denial.is_guess:
        return
    if not lacking_set(hop):
        yield _cause(denial, _all_denied_pods(hop.view, hop.exchange))


def _has_policies(view: NodeView) -> bool:
    return any(chain.startswith(_POLICY_CHAINS) for name, model in view.rules.models.items()
               if not name.startswith(("nat", "kube-proxy")) for chain in model.chains)


CHECK = Check("policies for the DNS", of_family=_of_family, of_hop=_of_hop, applies=_has_policies,
              replaced_by=[SET_LACKS_POD])
