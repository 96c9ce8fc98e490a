# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the address that the CNI has chosen for a node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...trace.model.ranges import intersect
from ...trace.model.values import network_ranges
from ..cause import Cause, Status
from .facts import POD_NETWORK_RISK, WRONG_NODE_ADDRESS
from .network import PodNetwork


def address_cause(network: PodNetwork) -> Cause | None:
    """Return what is wrong with the address."""
    view, cni, chosen = network.view, network.cni, network.published(network.node).address
    if not chosen or network.node not in view.cluster.nodes or chosen in view.cluster.nodes[network.node].addresses:
        return None
    others = {peer: network.published(peer).address for peer in view.cluster.nodes
              if peer != network.node and network.is_ready(peer) is not False}
    if not others:
        return None
    are_gateways = bool(intersect(view.pod_gateways, view.addresses(others.values())))
    is_used = are_gateways or network.bgp is not None or cni.uses_node_addresses
    fix = f"Tell {cni.title} which interface to use ({cni.address_setting}), and restart its pod"
    for fault, is_certain in _faults(network, chosen, others):
        text = f"{cni.title} has chosen the address {chosen} for {network.node}, {fault}"
        if is_certain and is_used:
            return Cause(WRONG_NODE_ADDRESS, text, fix=fix)
        return Cause(POD_NETWORK_RISK, text, outcome=Status.UNKNOWN, fix=fix)
    return None


def _faults(network: PodNetwork, chosen: str, others: Mapping[str, str]) -> Iterator[tuple[str, bool]]:
    """Yield each fault, and whether it certainly keeps other nodes from the address."""
    view, link = network.view, network.link_with(chosen)
    node_ip = view.options.node_ips.get(view.family, "")
    instead = f". Its Node has {node_ip}" if node_ip else ""
    peers = view.addresses(address for address in others.values() if address != chosen)
    is_alone = bool(link) and not intersect(network.subnets(link), peers)
    if is_alone and network.is_closed_bridge(link):
        yield f"which belongs to {link}, a bridge that leads to no other node{instead}", True
    yield from ((f"and the same for {peer}{instead}", True) for peer, address in others.items() if address == chosen)
    if not link and not network.cni.allows_nat:
        yield f"but no link has it{instead}", False
    # A single address, as on a loopback link, is meant to be routed.
    has_subnet = network.subnets(link) != network_ranges(chosen)
    if is_alone and has_subnet and intersect(network.subnets(network.link_with(node_ip)), peers):
        yield f"on {link}, while the addresses of other nodes are in the network of {node_ip}", False
