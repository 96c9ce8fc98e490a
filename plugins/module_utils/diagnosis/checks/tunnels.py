# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that the packets of VXLAN and IP in IP, which carry those of pods, can leave and arrive."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.cause import FAILS, UNCERTAIN, UNKNOWN, Cause
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.check import Check, Hop
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.clients import Client
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.drops import BLOCKED
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.judge import judge
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import NodeView
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Link
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.connection import (
    Exchange,
    arrival_interface,
    sender,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import NodePath
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Branch
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import (
    ANY,
    contains,
    union,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import UNICAST
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges

#: An audit takes its peers from so many nodes.
_SAMPLE = 4


def _of_family(view: NodeView) -> Iterator[Finding]:
    links = view.rules.routing.links if view.rules.routing else {}
    for name in sorted({name for route in view.pod_routes if route.gateway for name in route.interfaces}):
        for cause in _stopped(view, name, links.get(name), islice(view.cluster.nodes, _SAMPLE)):
            # A rule about single peers or ports is probably intended.
            if cause.code == BLOCKED and cause.outcome == FAILS:
                carried = union(network_ranges(route.network) for route in view.pod_routes if name in route.interfaces)
                yield _if_sure(view, cause).finding(sorted({delivery.port.name for delivery in view.deliveries
                                                            if contains(carried, delivery.values[2])}))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    links = [(hop.sender, hop.sender.node)] if hop.sender else []
    if hop.next_node:
        links.append((hop.as_sender, hop.next_node))
    for sending, peer in links:
        yield from (_if_sure(hop.view, cause) for cause in _stopped(hop.view, sending.interface, sending.link, [peer]))


def _stopped(view: NodeView, name: str, tunnel: Link | None, peers: Iterable[str]) -> Iterator[Cause]:
    """Yield a cause for each direction in which outer packets do not pass this node. It fails if none passes."""
    if tunnel is None or tunnel.kind not in ("vxlan", "ipip"):
        return
    rules = view.rules
    nodes = [view.cluster.nodes[peer] for peer in peers if peer != view.node_name and peer in view.cluster.nodes]
    addresses = [network_ranges(node.node_ips[view.family]) for node in nodes if view.family in node.node_ips]
    protocol, title = ("udp", f"VXLAN, UDP port {tunnel.port}") if tunnel.port else ("ipip", "IP in IP")
    for outgoing in (False, True):
        causes = []
        for peer in addresses:
            own = sender(rules, peer)
            client = Client(own, ANY) if outgoing else Client(peer, arrival_interface(rules, peer))
            packets = client.packets(protocol, (peer if outgoing else own)[0], tunnel.port)
            # Each direction of a tunnel is a flow of its own, without replies.
            ends = NodePath(rules, False).follow(Branch(packets, steps=()), outgoing)
            causes += [judge(Exchange(end)) for end in ends]
        for cause in islice(filter(None, causes), 1):
            yield cause._replace(text=f"in the tunnel {name} ({title}), {cause.text}",
                                 outcome=cause.outcome if all(causes) else UNKNOWN)


def _if_sure(view: NodeView, cause: Cause) -> Cause:
    """Make a cause uncertain if the tunnel may use another network than the Node objects name."""
    routes = set(view.rules.routing.routes if view.rules.routing else ()) - set(view.pod_routes)
    uplinks = {route.interfaces for route in routes if route.type == UNICAST and not route.network.startswith("fe80:")}
    return cause if len(uplinks) == 1 and cause.outcome == FAILS else cause._replace(code=UNCERTAIN, outcome=UNKNOWN)


CHECK = Check("tunnels", [NETWORK], of_family=_of_family, of_hop=_of_hop)
