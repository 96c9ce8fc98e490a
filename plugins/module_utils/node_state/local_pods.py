# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the node itself whether one of its pods has an address."""

from __future__ import annotations

from contextlib import ExitStack
from ipaddress import ip_address, ip_network

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.pod_namespaces import find_namespaces
from .parts.network import NETWORK, Network
from .state import NodeState


def may_have_pod(node: NodeState, address: str) -> bool:
    """Return False only if the node shows that none of its pods has an address.

    The network namespaces of the pods tell that best. A pod with a virtual machine has its address only in a route. If
    no namespace is visible, a pod on a bridge can have any address of that bridge.
    """
    try:
        with ExitStack() as cleanup:
            namespaces = find_namespaces(bool, {}, cleanup) if node.is_live else {}
    except NetfilterError:
        return True
    if address in namespaces:
        return not namespaces[address].is_abandoned
    return _is_behind_link(node.read(NETWORK), address, counts_bridges=not namespaces)


def _is_behind_link(network: Network, address: str, counts_bridges: bool) -> bool:
    wanted = ip_address(address)
    bridges = {link.master for link in network.links.values() if link.kind == "veth"} if counts_bridges else set()
    for route in network.routes.get(f"ipv{wanted.version}", ()):
        destination = ip_network(route.network, strict=False)
        links = {name for gateway, name in route.next_hops if not gateway}
        if links and wanted in destination and (destination.num_addresses == 1 or links & bridges):
            return True
    return False
