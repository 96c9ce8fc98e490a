# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What kube-proxy programs for each service port in IPVS mode."""

from __future__ import annotations

import socket
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...netfilter.ipvs import ACTIVE, VirtualServer, server_key
from ...netfilter.rules.addresses import family_of, host_cidr, is_loopback, parse_address
from ..objects.endpoint_slices import Endpoint
from ..objects.services import ServicePort
from ..options import ProxyOptions
from ..service_ports import ServicePorts
from ..topology import select_endpoints
from .names import node_port_member

_NUMBERS = {"tcp": socket.IPPROTO_TCP, "udp": socket.IPPROTO_UDP, "sctp": 132}


class IpvsPort(NamedTuple):
    """The desired state for one service port."""

    name: str
    servers: dict[str, VirtualServer]
    #: Keys of ``IPVS_SETS`` with a member each. Those of ``IPVS-IPS`` are also addresses of the interface.
    members: list[tuple[str, str]]
    #: Rules in the chain ``OUT_FILTER``.
    drops: list[str]


def ipvs_ports(services: ServicePorts, options: ProxyOptions, family: str, scheduler: str) -> Iterator[IpvsPort]:
    """Yield the desired state of each port. The local addresses in ``options`` must lack those of kube-ipvs0."""
    accepting = options.nodeport_ips(family) if options.nodeport_networks(family) else [
        one for one in options.local_addresses if family_of(one) == family and not one.startswith("fe80:")]
    accepting = [one for one in accepting if not is_loopback(parse_address(one))]
    flags = " -b mh-port" * (scheduler == "mh")
    for port, endpoints in zip(services.ports, services.endpoints):
        selected, protocol = select_endpoints(port, endpoints, options), port.key.protocol
        # Unlike the other modes, the policy Local falls back to the endpoints on all nodes.
        internal, external = (VirtualServer(
            f"-s {scheduler}" + f" -p {port.sticky_max_age_seconds}" * bool(port.sticky_max_age_seconds) + flags,
            {one.target: ACTIVE for one in (is_local and selected.local) or selected.cluster})
            for is_local in (port.internal_policy_local, port.external_policy_local))
        node_ips = accepting if port.node_port else []
        servers = {server_key(protocol, port.cluster_ip, port.port): internal,
                   **{server_key(protocol, ip, port.port): external
                      for ip in port.external_ips + port.load_balancer_vips},
                   **{server_key(protocol, ip, port.node_port): external for ip in node_ips}}
        ranges = port.load_balancer_source_ranges
        allows_node = any(one.contains(parse_address(options.node_ip(family))) for one in ranges)
        drops = [f"-s {host_cidr(parse_address(ip))} -m ipvs --vproto {_NUMBERS[protocol]} --vaddr {ip} "
                 f"--vport {port.port} -j DROP" for ip in port.load_balancer_vips if ranges and not allows_node]
        yield IpvsPort(port.name, servers, list(_members(port, endpoints, options, node_ips, allows_node)), drops)


def _members(port: ServicePort, endpoints: Sequence[Endpoint], options: ProxyOptions, node_ips: Sequence[str],
             allows_node: bool) -> Iterator[tuple[str, str]]:
    protocol, is_local = port.key.protocol, port.external_policy_local
    ending = f",{protocol}:{port.port}"
    yield from (("CLUSTER-IP", port.cluster_ip + ending), ("IPVS-IPS", port.cluster_ip))
    for one in endpoints:
        if one.node_name == options.node_name:
            yield "LOOP-BACK", f"{one.ip},{protocol}:{one.target.rpartition(':')[2]},{one.ip}"
    for ip in port.external_ips + port.load_balancer_vips:
        if ip not in options.local_addresses:
            yield "IPVS-IPS", ip
    for ip in port.external_ips:
        yield "EXTERNAL-IP" + "-LOCAL" * is_local, ip + ending
    for ip in port.load_balancer_vips:
        for suffix, applies in (("", True), ("-LOCAL", is_local), ("-FW", port.load_balancer_source_ranges)):
            if applies:
                yield f"LOAD-BALANCER{suffix}", ip + ending
        # A set cannot contain the network of all addresses.
        for network in (one for one in port.load_balancer_source_ranges if one.length):
            yield "LOAD-BALANCER-SOURCE-CIDR", f"{ip}{ending},{network.text}".removesuffix(
                "/128" if ":" in ip else "/32")
        if allows_node:
            yield "LOAD-BALANCER-SOURCE-IP", f"{ip}{ending},{ip}"
    for ip in node_ips:
        for policy in ("", "LOCAL-")[:1 + is_local]:
            yield node_port_member(protocol, ip, port.node_port, policy)
    # kube-proxy skips the rest of a port whose node port has no address.
    if port.health_check_node_port and (node_ips or not port.node_port):
        yield "HEALTH-CHECK-NODE-PORT", str(port.health_check_node_port)
