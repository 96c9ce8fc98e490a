# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces packets between pods on a node whose services are not checked. Otherwise, ``delivery.py`` does that."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...finding import BROKEN, Finding
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.connection import arrival_interface, connect
from ...trace.model.packets import Branch, Packets
from ...trace.model.ranges import contains
from ...trace.model.values import address_number, network_ranges
from ..cause import Cause, Status
from ..check import Check
from ..clients import PODS, Client, find_clients
from ..judge import judge
from ..view import NodeView

#: So many endpoints on this node are traced, and as many on others.
_SAMPLE = 16


def _of_family(view: NodeView) -> Iterator[Finding]:
    network = view.network
    targets = {endpoint.ip: (key.protocol, int(endpoint.target.rpartition(":")[2]))
               for key, endpoints in view.cluster.endpoints[view.family].items() for endpoint in endpoints}
    local = [address for address in network.local_endpoints if contains(network.pods, address_number(address))]
    remote = [to_peer.endpoints[0] for to_peer in view.peers.all if to_peer.endpoints and not to_peer.cause]
    remote_clients = [Client(address, arrival_interface(view.rules, address))
                      for address in map(network_ranges, remote[:3])]
    local_clients = find_clients(view)[PODS]
    for clients, addresses in ((local_clients, remote), (remote_clients or local_clients, local)):
        for address in addresses[:_SAMPLE]:
            protocol, port = targets[address]
            # What a pod sends to its own address does not reach the node.
            packets = [client.packets(protocol, address_number(address), port) for client in clients
                       if not contains(client.address, address_number(address))]
            if cause := _common_cause(view, packets):
                yield cause.finding(network.services_at([address]))


def _common_cause(view: NodeView, packets: Sequence[Packets]) -> Cause | None:
    """Return a cause if all of these connections certainly fail. A rule about a single client is probably intended."""
    causes = [judge(exchange, view=view) for sent in packets for exchange in connect(view.rules, Branch(sent), False)]
    if causes and all(cause and cause.outcome == Status.FAILS and cause.code.severity == BROKEN for cause in causes):
        return causes[0]
    return None


CHECK = Check("traffic between pods", [NETWORK], of_family=_of_family, needs_services=False,
              applies=lambda view: not view.has_services and not view.network.hiding_cni)
