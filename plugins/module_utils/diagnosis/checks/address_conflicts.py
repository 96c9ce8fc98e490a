# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pods of other nodes whose address this node has, too, and pods whose address leads to another pod."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from ...cluster.workloads import Pod
from ...finding import BROKEN, Code, Finding
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import contains, intersect, subtract
from ..cause import Cause, Status
from ..check import Check, Hop
from ..policies.calico_pods import interface_hash
from ..view import Delivery, NodeView

ADDRESS_CONFLICT = Code(
    "address-conflict", BROKEN, "a bridge, such as one of Docker, or an address of the node overlaps the pods of "
    "other nodes, or two pods have one address", "Give the interface a network outside of that of the pods")


def _of_family(view: NodeView) -> Iterator[Finding]:
    services: dict[Cause, set[str]] = {}
    for delivery, cause in _conflicts(view):
        services.setdefault(cause, set()).add(delivery.port.name)
    yield from (cause.finding(sorted(names)) for cause, names in services.items())
    pods = [pod for pod in view.workloads.pods if pod.is_settled and not pod.is_host_network]
    counts = Counter(address for pod in pods for address in pod.addresses)
    for pod in pods:
        if any(counts[address] > 1 for address in pod.addresses):
            yield from (cause.finding([pod.title]) for cause in _displaced(view, pod))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    destination = hop.exchange.request.branch.packets.destination
    yield from (cause for delivery, cause in _conflicts(hop.view) if contains(destination, delivery.values[2]))
    for pod, in_reply in ((hop.source_pod, True), (hop.destination_pod, False)):
        if pod and pod.node == hop.view.node_name and not pod.is_host_network and not pod.is_terminating:
            # The other pod can answer requests in its place.
            outcome = Status.FAILS if in_reply else Status.UNKNOWN
            yield from (cause._replace(in_reply=in_reply, outcome=outcome) for cause in _displaced(hop.view, pod))


def _displaced(view: NodeView, pod: Pod) -> Iterator[Cause]:
    """Yield a cause if the name of a link tells that it is the pod's, and its address leads to that of another."""
    network, suffix, address = view.network, interface_hash(pod), view.addresses(pod.addresses)
    own = next((name for name in network.links if name.endswith(suffix)), "")
    # With a route, the link belongs to a new pod of the same name.
    if not own or not address or own in network.routed_pods:
        return
    route = network.route_to(address[0])
    if network.leads_into_pair(route) and own not in route.interfaces:
        link = route.interfaces[0]
        holder = next((other.title for other in view.workloads.pods if link.endswith(interface_hash(other))), "")
        yield Cause(ADDRESS_CONFLICT, f"the address {view.rules.address_text(address[0])} of the pod {pod.title} "
                    f"leads to {holder or 'another pod'} on {link}, and not to its own link {own}",
                    fix="Create both pods again, and check what has given them the same address")


def _conflicts(view: NodeView) -> Iterator[tuple[Delivery, Cause]]:
    taken = subtract(intersect(view.rules.local, view.assigned), view.node_addresses)
    for delivery in view.deliveries if taken else ():
        endpoint, address = delivery.endpoint, delivery.values[2]
        if contains(taken, address) and endpoint.node_name not in ("", view.node_name) and view.is_programmed(address):
            yield delivery, Cause(ADDRESS_CONFLICT,
                                  f"the node has the address {endpoint.ip} of a pod on {endpoint.node_name}")


CHECK = Check("addresses of the node", [NETWORK], of_family=_of_family, of_hop=_of_hop)
