# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds rules that lead to a pod of this node which the node does not have, whatever the cluster's objects say."""

from __future__ import annotations

from collections.abc import Iterator

from ...felix.floating_ips.chains import mappings_in
from ...finding import BROKEN, WARNING, Code, Finding
from ...netfilter.nftables.own_table import FIP_DNAT
from ...node_state.local_pods import absent_pods
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import intersect
from ...trace.model.routing import UNICAST
from ..cause import NOT_DIAGNOSED
from ..check import Check
from ..view import LOCAL_POD, NodeView

FLOATING_IP_DEAD = Code("floating-ip-dead", BROKEN, "a floating IP leads to an address of this node that no pod has",
                        "Export the cluster again, and write the rules. To let the address follow its pod, name the "
                        "pod in the mapping, and install the follower")
ENDPOINT_GONE = Code("endpoint-gone", WARNING, "Services lead to an address on this node's bridge that no pod has",
                     "If the audit has read a file, export the cluster again. Otherwise check the pod and its kubelet")


def _floating_ips(view: NodeView) -> Iterator[Finding]:
    rules = [rule for model in view.rules.models.values() for chain in model.chains if chain.endswith(FIP_DNAT)
             for rule in model.chains[chain]]
    mappings = {external: internal for external, internal in mappings_in(rules).items() if _is_here(view, internal)}
    absent = absent_pods(view.state, list(mappings.values()), needs_all=True)
    # A pod has no namespace for a moment while it restarts.
    restarting = {address for pod in view.workloads.pods if not pod.is_settled for address in pod.addresses}
    for external, internal in mappings.items():
        if internal in absent and internal in restarting:
            yield NOT_DIAGNOSED.finding("the pod of the floating IP is starting or ending", [external])
        elif internal in absent:
            yield FLOATING_IP_DEAD.finding(f"the floating IP leads to {internal}, but this node has no such pod",
                                           [external])


def _is_here(view: NodeView, text: str) -> bool:
    """Return whether a pod with this address would be on this node. A mapping can lead to another node."""
    address, node = view.addresses([text]), view.cluster.nodes.get(view.node_name)
    if not address or intersect(address, view.hosts):
        return False
    route = view.network.route_to(address[0])
    if route.type != UNICAST or any(text in pod.addresses for pod in view.workloads.pods):
        return True
    # Calico need not use the networks that the Nodes name, but then it has routes of its own.
    has_own_route = bool(route.gateway) and not route.network.endswith("/0")
    return not has_own_route and bool(node and intersect(address, view.addresses(node.pod_cidrs)))


def _endpoints(view: NodeView) -> Iterator[Finding]:
    """Other checks report the endpoints of a routed network, whose routes end with their pods."""
    services: dict[str, set[str]] = {}
    for delivery in view.deliveries:
        if delivery.endpoint_kind == LOCAL_POD and delivery.endpoint.ready and not view.is_changing(delivery.port):
            services.setdefault(delivery.endpoint.ip, set()).add(delivery.port.name)
    numbers = {text: view.addresses([text])[0] for text in services}
    bridged = [text for text, number in numbers.items() if view.is_programmed(number)
               and "bridge" in map(view.network.kind_of, view.network.route_to(number).interfaces)]
    absent = absent_pods(view.state, bridged, needs_all=True)
    if names := sorted({name for text in absent for name in services[text]}):
        yield ENDPOINT_GONE.finding("some endpoints are addresses of this node that no pod has", names)


FLOATING_CHECK = Check("floating IPs", [NETWORK], of_family=_floating_ips, needs_services=False,
                       applies=lambda view: bool(view.rules.routing))
ENDPOINTS_CHECK = Check("local endpoints", [NETWORK], of_family=_endpoints,
                        applies=lambda view: view.state.is_live)
