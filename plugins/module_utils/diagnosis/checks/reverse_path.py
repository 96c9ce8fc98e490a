# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds hosts in the node's own network whose packets fail the reverse path check there."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.forwarding import route_input
from ...trace.model.packets import Branch
from ...trace.model.ranges import Ranges, interface_names, subtract
from ...trace.model.routing import UNICAST
from ...trace.model.rules import DROP
from ...trace.model.values import network_ranges
from ..cause import Cause, Status
from ..check import Check, Hop
from ..clients import Client, own_networks
from ..drops import RP_FILTER
from ..frontends import CLUSTER_IP
from ..view import NodeView

ASYMMETRIC_ROUTE = Code(
    "asymmetric-route", WARNING,
    "`rp_filter` drops hosts of the node's own network, because their route uses another interface", RP_FILTER.fix)


def _of_family(view: NodeView) -> Iterator[Finding]:
    for _hosts, cause in _dropped_hosts(view):
        yield cause.finding(sorted({delivery.port.name for delivery in view.deliveries
                                    if delivery.frontend_kind != CLUSTER_IP}))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    # The trace assumes that the request arrives on the interface that leads to its source.
    return (cause for hosts, cause in _dropped_hosts(hop.view) if not subtract(hop.sent.source, hosts))


def _dropped_hosts(view: NodeView) -> Iterator[tuple[Ranges, Cause]]:
    routing = view.rules.routing
    if routing is None:
        return
    others = sorted(set(routing.routes) - set(view.pod_routes))
    for name, network in own_networks(view):
        for route in others if routing.sysctl(name, "rp_filter") else ():
            hosts = subtract(network_ranges(route.network), view.rules.received)
            if route.type != UNICAST or name in route.interfaces or not hosts or subtract(hosts, network) or (
                    # Some CNIs take the addresses of pods from the network of the nodes.
                    not any(map(routing.networks, route.interfaces))):
                continue
            packets = Client(hosts, interface_names(name)).packets("tcp", view.node_port_address or 0, 0)
            verdicts = list(route_input(view.rules, Branch(packets, steps=())))
            if all(verdict.name == DROP for verdict in verdicts):
                rule = verdicts[0].branch.all_steps()[-1].rule
                yield hosts, Cause(ASYMMETRIC_ROUTE, f"requests from {route.network} that arrive on {name} are lost, "
                                   f"because {rule}", outcome=Status.UNKNOWN, setting=rule)


CHECK = Check("reverse paths", [NETWORK], of_family=_of_family, of_hop=_of_hop)
