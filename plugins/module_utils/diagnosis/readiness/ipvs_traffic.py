# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what changes when a node switches from IPVS mode to nftables mode.

With IPVS, requests pass INPUT and OUTPUT. Afterwards they pass FORWARD, and the node no longer has their addresses. So
this follows the same connections through the node in both modes.
"""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...kube_proxy.ipvs.names import IPVS_INTERFACE
from ...kube_proxy.options import IPVS
from ...netfilter.errors import NetfilterError
from ...netfilter.rules.addresses import family_of
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...reconcile.all_rules import read_all_rules
from ...trace.evaluate.connection import connect, sender
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.host import Addresses
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, single
from ...trace.model.routing import Routing
from ..cause import Cause
from ..clients import OUTSIDE, PODS, Client, find_clients
from ..drops import BLOCKED, NO_ROUTE
from ..frontends import CLUSTER_IP
from ..ipvs_view import IpvsView
from ..judge import judge
from ..networks.all_cnis import pool_networks
from ..nftables_view import NftablesView
from ..policies.denial import NETWORK_POLICY
from ..view import NodeView
from .switch import Switch, SwitchCheck, at, not_checked
from .traffic import FIREWALL, reply_findings

ROUTE = Code("route", WARNING, "from IPVS mode: service addresses are no longer local, so processes on the node need a "
             "route to them", "Add a route that covers this address, such as a default route")
INPUT_RULES = Code(
    "input_rules", WARNING, "from IPVS mode: rules in INPUT or OUTPUT drop some connections to a service. After the "
    "switch, they no longer do",
    "If that is intended, give these ports an entry in node_ingress. Otherwise accept them now")


def _check(switch: Switch) -> Iterator[Finding]:
    node, cluster, options, pools = switch.node, switch.cluster, switch.options, pool_networks(switch.objects)
    for family in (family for family in switch.services if cluster.ports[family]):
        rules, notes = read_all_rules(node, family)
        before = IpvsView(node, rules, cluster, options, pools)
        yield from (not_checked(FIREWALL, text) for text in notes)
        try:
            yield from _traffic(before, NftablesView(node, _without_ipvs(before, node), cluster, options, pools))
        except NetfilterError as error:
            yield not_checked(FIREWALL, f"the rules of this node cannot be evaluated: {error}")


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
    return RuleSet(family, {**rules.tables, **tables}, addresses, rules.find_set, routing, native=rules.native)


def _traffic(before: IpvsView, after: NodeView) -> Iterator[Finding]:
    clients = {kind: found[:2 if kind == OUTSIDE else 1] for kind, found in find_clients(before).items()}
    yield from reply_findings(after.rules, before.options.pod_cidr(before.family), "IPVS")
    for delivery in {(one.port.key, one.values[:2], one.endpoint_kind): one for one in before.deliveries}.values():
        port, (address, number) = delivery.port, delivery.values[:2]
        both = before.rules_for(delivery), after.rules_for(delivery)
        where = port, number, [before.rules.address_text(address)]
        for client in (None, *clients[PODS], *(clients[OUTSIDE] if delivery.frontend_kind != CLUSTER_IP else ())):
            old, new = (_failure(rules, client, port.key.protocol, address, number) for rules in both)
            if new and not old and new.code != NETWORK_POLICY:
                text = f"Connections to the {delivery.frontend_kind} fail: {new.evidence}"
                yield at(ROUTE.finding(text) if new.code == NO_ROUTE else FIREWALL.finding(text)._replace(
                    fix="Accept packets to endpoints with the connection state DNAT there"), *where)
            elif old and not new and old.code == BLOCKED:
                yield at(INPUT_RULES.finding(f"Connections to the {delivery.frontend_kind} get through, because they "
                                             f"pass FORWARD. Until then, {old.evidence}"), *where)
    for port in (one for one in before.services.ports if one.health_check_node_port):
        for client in clients[OUTSIDE] if before.node_port_address else ():
            old, new = (_failure(view.rules, client, "tcp", before.node_port_address or 0, port.health_check_node_port)
                        for view in (before, after))
            if new and not old:
                yield at(FIREWALL.finding(f"Connections to the health check node port fail: {new.evidence}")._replace(
                    fix="Accept packets to this port there"), port, port.health_check_node_port, (), "tcp")


def _failure(rules: RuleSet, client: Client | None, protocol: str, address: int, port: int) -> Cause | None:
    """Return why all connections of a client fail. Without a client, the node itself connects."""
    packets = (client or Client(sender(rules, single(address)), ANY)).packets(protocol, address, port)
    exchanges = connect(rules, Branch(packets), client is None)
    return None if any(one.works for one in exchanges) else judge(exchanges[0])


CHECK = SwitchCheck(FIREWALL, (IPVS,), _check, needs_services=True)
