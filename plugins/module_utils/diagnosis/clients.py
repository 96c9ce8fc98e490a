# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the clients whose connections a diagnosis follows."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from ..netfilter.kernel.routes import PAIRS
from ..netfilter.model import IPV4, IPV6
from ..trace.evaluate.connection import arrival_interface
from ..trace.model.packets import NEW, Packets
from ..trace.model.ranges import ANY, Ranges, interface_names, intersect, only, single, subtract, union
from ..trace.model.routing import UNICAST
from ..trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from .view import REMOTE_POD, NodeView

PODS, NODE_ITSELF, OUTSIDE, OTHER_NODES = "local pods", "the node", "outside", "other nodes"
_POD_LINKS = ("bridge", *PAIRS)
_LINK_LOCAL = ("169.254.0.0/16", "fe80::/10")
_FAR_AWAY = {IPV4: "198.51.100.199", IPV6: "2001:db8:ffff::199"}
#: A failure counts if it concerns all of so many pods. A rule about a single pod is probably intended.
_SAMPLE = 3


class Client(NamedTuple):
    """A source address, and the interface on which its packets arrive."""

    address: Ranges
    interface: Ranges

    def packets(self, protocol: str, address: int, port: int) -> Packets:
        """Return the first packets of its connections to a destination."""
        return Packets(self.address, single(address), single(protocol_number(protocol)), CLIENT_PORTS, single(port),
                       in_interface=self.interface, state=NEW)


def find_clients(view: NodeView) -> dict[str, list[Client]]:
    """Return some clients of each kind that can reach this node, except the node itself."""
    rules = view.rules
    remote = [single(one.values[2]) for one in islice(
        (one for one in view.deliveries if one.endpoint_kind == REMOTE_POD), _SAMPLE)]
    clients = {kind: [Client(one, arrival_interface(rules, one)) for one in addresses]
               for kind, addresses in ((OUTSIDE, _outside(view)), (OTHER_NODES, remote))}
    return {PODS: list(islice(_pods(view), _SAMPLE)), **{
        kind: [one for one in found if one.interface != ANY or not rules.routing] for kind, found in clients.items()}}


def peer_nodes(view: NodeView) -> list[Client]:
    """Return some other nodes as clients."""
    addresses = (network_ranges(node.node_ips[view.family]) for node in view.cluster.nodes.values()
                 if node.name != view.node_name and view.family in node.node_ips)
    return [Client(address, view.network.link_from_node(address)) for address in islice(addresses, _SAMPLE)
            if not intersect(address, view.rules.local)]


def pod_interfaces(view: NodeView, pod: Ranges) -> Ranges:
    """Return the interfaces that can lead to a local pod, if routes are unknown; otherwise any.

    An interface whose addresses are all outside of the pods' networks, such as that of a VPN, is none of them.
    """
    if view.rules.routing or not intersect(pod, view.pod_networks):
        return ANY
    addresses = {name: subtract(view.addresses(texts), view.addresses(_LINK_LOCAL))
                 for name, texts in view.state.link_addresses().items()}
    return subtract(view.rules.saved_interfaces, union(
        interface_names(name) for name, own in addresses.items()
        if own and not intersect(own, view.pod_networks))) or ANY


def local_pods(view: NodeView) -> tuple[Ranges, Ranges]:
    """Return the value of ``Host.local_pods``."""
    pods = union(single(address) for address, node in view.pod_endpoints.items() if node == view.node_name)
    return intersect(pods, view.pod_networks), pod_interfaces(view, pods)


def _pods(view: NodeView) -> Iterator[Client]:
    routing, node = view.rules.routing, view.cluster.nodes.get(view.options.node_name)
    if routing is None:
        yield from (Client(address, pod_interfaces(view, address))
                    for address in host_in(view, view.addresses(node.pod_cidrs if node else ())))
        return
    for route in view.pod_routes:
        if route.type == UNICAST and not route.gateway and any(
                routing.links[name].kind in _POD_LINKS and not routing.links[name].is_down
                for name in route.interfaces):
            network = network_ranges(route.network)
            if not intersect(network, view.node_addresses):
                yield from (Client(pod, interface_names(route.interfaces[0])) for pod in _pods_in(view, network))


def _pods_in(view: NodeView, network: Ranges) -> list[Ranges]:
    """Return the addresses of Pods. A policy engine can accept only those, so a free one is the second choice."""
    if only(network) is not None:
        return host_in(view, network)
    settled = (pod for pod in view.workloads.pods if pod.is_settled and not pod.is_host_network)
    known = [address for pod in settled if (address := intersect(view.addresses(pod.addresses), network))]
    return known if len(known) > 1 else [*known, *host_in(view, network)]


def _outside(view: NodeView) -> list[Ranges]:
    return [*(one for _name, network in own_networks(view) for one in host_in(view, network)),
            network_ranges(_FAR_AWAY[view.family])]


def own_networks(view: NodeView) -> Iterator[tuple[str, Ranges]]:
    """Yield interface and network of the address that accepts node ports."""
    routing = view.rules.routing
    if routing is not None:
        yield from ((name, network_ranges(text)) for name in routing.links for text in routing.networks(name)
                    if address_number(text.partition("/")[0]) == view.node_port_address)


def host_in(view: NodeView, network: Ranges) -> list[Ranges]:
    """Return an address of a network that no node has, and if possible no endpoint; nothing if there is none."""
    free = subtract(subtract(network, view.rules.received), view.node_addresses)
    # The last addresses often belong to a router.
    found = range(free[-2], free[-1])[::-1][:200] if free else ()
    return [single(one) for one in [*(one for one in found[5:] if one not in view.pod_endpoints), *found][:1]]
