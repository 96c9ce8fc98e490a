# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Values that the rules of service ports are rendered from: one context per family, one PortChains per service port."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ...netfilter.model import IPV4
from ...netfilter.rules.addresses import BITS, Address
from ...netfilter.rules.text import COMMENT_BYTES, clip_comment, quote
from ..objects.endpoint_slices import Endpoint
from ..objects.services import ServicePort
from ..options import ProxyOptions
from ..topology import SelectedEndpoints, select_endpoints
from . import chain_names

#: With more endpoints in all service ports together, kube-proxy omits the comments of endpoint rules.
LARGE_CLUSTER = 1000


class RenderContext(NamedTuple):
    """Values that are the same for all rules of one family. Computing them once saves time."""

    options: ProxyOptions
    #: The prefix length of a single address.
    bits: int
    #: Matches traffic from pods. None if the options do not say how to recognise it.
    if_local: str | None
    #: Match other traffic. iptables-save prints a source before the destination, and an interface after it.
    if_not_local_source: str
    if_not_local_interface: str
    #: Compared with the source ranges of load balancers.
    node_ip: Address
    reject: str
    recent_mask: str
    large_cluster: bool
    #: False if ``nodeport_addresses`` excludes all addresses of the node.
    serves_node_ports: bool


class PortChains(NamedTuple):
    """The chains of a service port, and the endpoints that they lead to."""

    port: ServicePort
    endpoints: SelectedEndpoints
    #: ``default/web:http (tcp)``
    title: str
    #: KUBE-SVC-: leads to the endpoints for the traffic policy Cluster.
    cluster_policy_chain: str
    #: KUBE-SVL-: leads to the endpoints for the traffic policy Local.
    local_policy_chain: str
    #: KUBE-EXT-: receives traffic to node ports, external IPs and load balancer IPs.
    external_chain: str
    #: KUBE-FW-: accepts only the source ranges of a load balancer.
    firewall_chain: str
    #: The policy chains that traffic to the cluster IP, and traffic from KUBE-EXT-, goes to.
    internal_policy_chain: str
    external_policy_chain: str
    has_internal_endpoints: bool
    has_external_endpoints: bool
    uses_cluster_policy_chain: bool
    uses_local_policy_chain: bool
    uses_external_chain: bool
    uses_firewall_chain: bool


def render_context(options: ProxyOptions, family: str, large_cluster: bool) -> RenderContext:
    """Return the context for one family. ``large_cluster``: there are more than ``LARGE_CLUSTER`` endpoints."""
    cidr = options.pod_cidr(family)
    interface = {"bridge_interface": options.interface,
                 "interface_prefix": f"{options.interface}+"}.get(options.detect_local)
    if_local = None
    if cidr is not None:
        if_local = f"-s {cidr} "
    elif interface is not None:
        if_local = f"-i {interface} "
    return RenderContext(
        options=options,
        bits=BITS[family],
        if_local=if_local,
        if_not_local_source=f"! -s {cidr} " if cidr is not None else "",
        if_not_local_interface=f"! -i {interface} " if interface is not None else "",
        node_ip=Address(family, options.node_ip(family)),
        reject=f"-j REJECT --reject-with {'icmp' if family == IPV4 else 'icmp6'}-port-unreachable",
        recent_mask="255.255.255.255" if family == IPV4 else "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff",
        large_cluster=large_cluster,
        serves_node_ports=not options.version.nodeports_need_node_ip or not options.nodeport_networks(family)
        or bool(options.nodeport_ips(family)),
    )


def port_chains(port: ServicePort, endpoints: Sequence[Endpoint], options: ProxyOptions) -> PortChains:
    """Select the endpoints of a service port and decide which chains it needs.

    ``endpoints``: all endpoints of the service port, each once.
    """
    selected = select_endpoints(port, endpoints, options)
    port_hash = chain_names.port_hash(port.name, port.key.protocol)
    cluster_policy_chain, local_policy_chain = f"KUBE-SVC-{port_hash}", f"KUBE-SVL-{port_hash}"
    has_any = selected.has_any
    # With KUBE-MARK-DROP, the chain for the policy Local also exists without endpoints, because it marks the packets.
    has_local = has_any if options.version.uses_mark_drop else bool(selected.local)
    return PortChains(
        port=port,
        endpoints=selected,
        title=f"{port.name} ({port.key.protocol})",
        cluster_policy_chain=cluster_policy_chain,
        local_policy_chain=local_policy_chain,
        external_chain=f"KUBE-EXT-{port_hash}",
        firewall_chain=f"KUBE-FW-{port_hash}",
        internal_policy_chain=local_policy_chain if port.internal_policy_local else cluster_policy_chain,
        external_policy_chain=local_policy_chain if port.external_policy_local else cluster_policy_chain,
        has_internal_endpoints=has_any and (has_local or not port.internal_policy_local),
        has_external_endpoints=has_any and (has_local or not port.external_policy_local),
        uses_cluster_policy_chain=has_any and port.uses_cluster_endpoints,
        uses_local_policy_chain=has_local and port.uses_local_endpoints,
        uses_external_chain=has_any and port.externally_accessible,
        uses_firewall_chain=has_any and bool(port.load_balancer_vips) and bool(port.load_balancer_source_ranges),
    )


def comment(text: str) -> str:
    """Return the match for a comment, cut to the length that the kernel accepts.

    The texts consist of validated names, spaces and slashes, so nothing in them needs a backslash.
    """
    if len(text) <= COMMENT_BYTES:
        return f'-m comment --comment "{text}"'
    return f"-m comment --comment {quote(clip_comment(text))}"


def frontend_match(port: ServicePort, context: RenderContext, address: str, description: str, source: str = "",
                   interface: str = "") -> str:
    """Return the match for an address and the port of a service port.

    ``description`` follows the name of the service port in the comment. ``source`` and ``interface`` are further
    matches.
    """
    protocol = port.key.protocol
    return (f"{source}-d {address}/{context.bits} {interface}-p {protocol} {comment(f'{port.name} {description}')} "
            f"-m {protocol} --dport {port.port}")
