# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds addresses of other nodes that a node in IPVS mode has taken as its own, because a Service has them."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import BROKEN, Code, Finding
from ...trace.model.ranges import contains
from ...trace.model.values import address_number
from ..cause import Cause
from ..check import Check, Hop
from ..view import NodeView

NODE_ADDRESS_BOUND = Code(
    "node-address-bound", BROKEN, "in IPVS mode, a Service has the address of another node. The node takes it as its "
    "own, and cannot reach that node",
    "Remove the addresses of nodes from the external and load balancer IPs of the Service, or use another mode")


def _of_family(view: NodeView) -> Iterator[Finding]:
    services: dict[str, list[str]] = {}
    bound = _bound_addresses(view)
    for port in view.services.ports if bound else ():
        for address in {*port.external_ips, *port.load_balancer_vips} & bound.keys():
            services.setdefault(address, []).append(port.name)
    return (_cause(address, bound[address]).finding(names) for address, names in sorted(services.items()))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    # The cluster of a hop lacks the other services, but the address on the node is enough.
    branch = hop.exchange.request.branch
    sending_node = hop.sender.node if hop.sender else ""
    for address, node in _bound_addresses(hop.view).items():
        number = address_number(address)
        is_gateway = branch.route is not None and branch.route.gateway == address
        if is_gateway or contains(branch.packets.destination, number) or contains(hop.sent.source, number) or (
                node in (sending_node, hop.next_node)):
            yield _cause(address, node)


def _bound_addresses(view: NodeView) -> dict[str, str]:
    """Return the other nodes whose primary address this node has, by that address. Nodes use no other one."""
    own = view.cluster.nodes.get(view.node_name)
    return {address: node.name for node in view.cluster.nodes.values()
            if own and (address := node.node_ips.get(view.family)) and address not in own.addresses
            and contains(view.rules.local, address_number(address))}


def _cause(address: str, node: str) -> Cause:
    return Cause(NODE_ADDRESS_BOUND, f"IPVS mode has put {address}, the address of {node}, on kube-ipvs0, because a "
                 f"Service has it. So this node cannot talk to {node}")


CHECK = Check("addresses of other nodes", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False,
              applies=lambda view: view.mode.binds_cluster_ips)
