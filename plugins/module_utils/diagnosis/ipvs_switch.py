# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what changes when a node switches from IPVS mode to nftables mode.

With IPVS, requests pass INPUT and OUTPUT. Afterwards they pass FORWARD, and the node no longer has their addresses. So
this follows the same connections through the node in both modes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.all_rules import read_all_rules
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.cause import Cause
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.clients import OUTSIDE, PODS, Client, find_clients
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.drops import BLOCKED, NO_ROUTE
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.frontends import CLUSTER_IP
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.ipvs_view import IpvsView
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.judge import NETWORK_POLICY, judge
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import NodeView, pool_networks
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.desired import ipvs_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.names import IPVS_INTERFACE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import cluster_for, options_for
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import IPVS, NFTABLES
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.findings import (
    Finding,
    NotChecked,
    Result,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.ipvs import (
    forwarding_findings,
    server_findings,
    service_findings,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.node_ports import (
    address_findings,
    unknown_addresses,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.report import (
    common_findings,
    with_nftables_version,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.traffic import reply_findings
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.ipvs import split_key
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import (
    family_of,
    parse_address,
    parse_network,
)
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.connection import connect, sender
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Branch
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import ANY, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import Routing


def check_ipvs_node(params: ProxyParams, objects: Sequence[Any], context: RunContext,
                    warnings: list[str]) -> Iterator[Result]:
    """Yield the results of all checks; see ``check_node``."""
    node = context.node
    yield from common_findings(params.layout, node)
    params = with_nftables_version(params)
    cluster = cluster_for(params, objects, warnings)
    options, pools = options_for(params, cluster, context), pool_networks(objects)
    yield from unknown_addresses(options)
    yield from forwarding_findings()
    # kube-proxy has deleted the servers of other programs already, unless they are excluded.
    excluded = [parse_network(one) for one in params.exclude_cidrs]
    foreign = {key for key in node.virtual_servers() or () if not split_key(key)[1] or any(
        one.contains(parse_address(split_key(key)[1])) for one in excluded)}
    for family in (one for one in context.families() if cluster.ports[one]):
        rules, notes = read_all_rules(node, family)
        before = IpvsView(node, rules, cluster, options, IPVS, pools)
        foreign -= {key for port in ipvs_ports(before.services, options, family, "rr") for key in port.servers}
        yield from (NotChecked("firewall", text) for text in notes)
        yield from address_findings(before.services.ports, options, family)
        yield from service_findings(before.services, options, node)
        try:
            yield from _traffic(before, NodeView(node, _without_ipvs(before, node), cluster, options, NFTABLES, pools))
        except NetfilterError as error:
            yield NotChecked("firewall", f"the rules of this node cannot be evaluated: {error}")
    yield from server_findings(params.scheduler, foreign)


def _without_ipvs(view: IpvsView, node: NodeState) -> RuleSet:
    rules, family, network = view.rules, view.family, node.read(NETWORK)
    tables = {name: table._replace(chains={chain: () if view.is_own(name, chain) else found
                                           for chain, found in table.chains.items()})
              for name, table in rules.iptables.items()}
    links = {name: link for name, link in network.links.items() if name != IPVS_INTERFACE}
    routing = rules.routing and Routing(network._replace(links=links, routes={family: [
        one for one in rules.routing.routes if IPVS_INTERFACE not in one.interfaces]}), family)
    addresses = Addresses.of(family, {name: [one for one in found if family_of(one) == family]
                                      for name, found in node.link_addresses().items() if name in links})
    return RuleSet(family, {**rules.tables, **tables}, addresses, rules.find_set, routing)


def _traffic(before: IpvsView, after: NodeView) -> Iterator[Finding]:
    clients = {kind: found[:2 if kind == OUTSIDE else 1] for kind, found in find_clients(before).items()}
    yield from reply_findings(after.rules, before.options.pod_cidr(before.family), "IPVS")
    for delivery in {(one.port.key, one.values[:2], one.endpoint_kind): one for one in before.deliveries}.values():
        port, (address, number) = delivery.port, delivery.values[:2]
        both = before.rules_for(delivery), after.rules_for(delivery)
        where = port.name, port.key.protocol, number, (before.rules.address_text(address),)
        for client in (None, *clients[PODS], *(clients[OUTSIDE] if delivery.frontend_kind != CLUSTER_IP else ())):
            old, new = (_failure(rules, client, port.key.protocol, address, number) for rules in both)
            if new and not old and new.code != NETWORK_POLICY:
                yield (Finding("route", f"Connections to the {delivery.frontend_kind} fail: {new.evidence}",
                               "Add a route that covers this address, such as a default route", *where)
                       if new.code == NO_ROUTE else
                       Finding("firewall", f"Connections to the {delivery.frontend_kind} fail: {new.evidence}",
                               "Accept packets with the connection state DNAT there", *where))
            elif old and not new and old.code == BLOCKED:
                yield Finding("input_rules", f"Connections to the {delivery.frontend_kind} get through, because they "
                              f"pass FORWARD. Until then, {old.evidence}", "If that is intended, also drop them in "
                              "PREROUTING of the table raw or mangle. Otherwise accept them now", *where)
    for port in (one for one in before.services.ports if one.health_check_node_port):
        for client in clients[OUTSIDE] if before.node_port_address else ():
            old, new = (_failure(view.rules, client, "tcp", before.node_port_address or 0, port.health_check_node_port)
                        for view in (before, after))
            if new and not old:
                yield Finding("firewall", f"Connections to the health check node port fail: {new.evidence}",
                              "Accept packets to this port there", port.name, "tcp", port.health_check_node_port)


def _failure(rules: RuleSet, client: Client | None, protocol: str, address: int, port: int) -> Cause | None:
    """Return why all connections of a client fail. Without a client, the node itself connects."""
    packets = (client or Client(sender(rules, single(address)), ANY)).packets(protocol, address, port)
    exchanges = connect(rules, Branch(packets), client is None)
    return None if any(one.works for one in exchanges) else judge(exchanges[0])
