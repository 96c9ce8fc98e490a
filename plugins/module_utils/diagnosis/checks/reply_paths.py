# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds replies that leave through another interface than their request has come in.

A trace assumes that a request arrives on the interface that leads to its source. But a router delivers it on the
network of its destination. With a second uplink or a routing rule, these are different interfaces.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache

from ...finding import WARNING, Code, Finding
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.connection import connect
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import Branch, Packets
from ...trace.model.ranges import ANY, contains, interface_names, only, only_interface
from ...trace.model.routing import UNICAST, Routing
from ...trace.model.values import INTERNET, network_ranges
from ..cause import UNCERTAIN, Cause, Status
from ..check import Check, Hop
from ..clients import Client
from ..drops import RP_FILTER, drop_of
from ..frontends import CLUSTER_IP, NODE_PORT
from ..masquerading import PRIVATE
from ..view import Delivery, NodeView

REPLY_PATH = Code(
    "reply-path", WARNING, "requests from behind a router arrive on one interface, and their replies leave through "
    "another one. Firewalls and providers usually drop such replies",
    "Route the replies through the interface of their request: mark its connections with CONNMARK, and add a routing "
    "rule for that mark")


def _of_family(view: NodeView) -> Iterator[Finding]:
    routing = view.rules.routing
    if routing is None:
        return
    client = network_ranges(INTERNET[view.family])
    usual = routing.route_to(client)
    private = view.addresses(PRIVATE[view.family])
    groups: dict[tuple[str, bool, bool], list[Delivery]] = {}
    entries: dict[int, str] = {}
    for delivery in view.deliveries if usual.type == UNICAST else ():
        address = delivery.values[0]
        if delivery.frontend_kind != CLUSTER_IP and (
                contains(view.rules.local, address) or not contains(view.node_addresses, address)):
            if address not in entries:
                entries[address] = _entry(view, routing, address)
            if entries[address] not in ("", *usual.interfaces):
                key = entries[address], delivery.frontend_kind == NODE_PORT, contains(private, address)
                groups.setdefault(key, []).append(delivery)
    for (entry, is_node_port, is_private), deliveries in groups.items():
        delivery = deliveries[0]
        packets = Client(client, ANY).packets(delivery.port.key.protocol, *delivery.values[:2])
        if cause := _lost(view.rules_for(delivery), packets, entry):
            has_router = any(route.gateway and entry in route.interfaces and route.network.endswith("/0")
                             for route in routing.routes)
            # Many nodes have a private network without a router beside their uplink. No far client uses it.
            code = UNCERTAIN if is_node_port or (is_private and not has_router) else (
                REPLY_PATH if is_private else cause.code)
            yield cause._replace(code=code, text=f"for clients behind a router, {cause.text}").finding(
                sorted({delivery.port.name for delivery in deliveries}))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    view, routing, sent = hop.view, hop.view.rules.routing, hop.sent
    if routing is None or hop.sender or hop.source_node or not hop.exchange.works or only(sent.source) is None:
        return
    entry, usual = _entry(view, routing, sent.destination[0]), routing.route_to(sent.source)
    if entry not in ("", *usual.interfaces) and (cause := _lost(view.rules, sent, entry)):
        if usual.gateway:
            yield cause
        elif cause.code == RP_FILTER:
            # A neighbour on another interface may send through that one.
            yield cause._replace(code=REPLY_PATH, outcome=Status.UNKNOWN, fix=RP_FILTER.fix)


def _entry(view: NodeView, routing: Routing, address: int) -> str:
    """Return the interface on whose network an address is; empty if there is none, or several."""
    names = {name for name in routing.links for text in routing.networks(name)
             if not text.endswith(("/32", "/128")) and contains(network_ranges(text), address)}
    return names.pop() if len(names) == 1 and not contains(view.pod_networks, address) else ""


@lru_cache(maxsize=1)
def _lost(rules: RuleSet, packets: Packets, entry: str) -> Cause | None:
    """Return a cause if requests that arrive on an interface are dropped by rp_filter, or answered through another."""
    exchanges = connect(rules, Branch(packets._replace(in_interface=interface_names(entry))), False)
    drops = [drop_of(exchange) for exchange in exchanges if not exchange.works]
    if drops and len(drops) == len(exchanges) and all(drop.code == RP_FILTER for drop in drops):
        return drops[0]
    for exchange in exchanges:
        leaving = only_interface(exchange.later[0].branch.packets.out_interface) if exchange.later else None
        if exchange.works and leaving and leaving != entry:
            return Cause(REPLY_PATH, f"requests arrive on {entry}, but their replies leave through {leaving}, and may "
                         "be dropped on that way", outcome=Status.UNKNOWN, in_reply=True)
    return None


CHECK = Check("the way of replies", [NETWORK], of_family=_of_family, of_hop=_of_hop)
