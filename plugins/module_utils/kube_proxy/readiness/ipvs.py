# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what only IPVS mode does for a node and its services, apart from the hooks that packets pass."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.names import IPVS_INTERFACE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.findings import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_ports import ServicePorts
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.topology import select_endpoints
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import (
    parse_address,
    parse_network,
)
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState

#: Of files with the same name, systemd reads only that in the last of these directories.
_SYSCTL_FOLDERS = ("/lib/sysctl.d", "/usr/lib/sysctl.d", "/usr/local/lib/sysctl.d", "/etc/sysctl.d")
_forwarding = re.compile(r"(?m)^[ \t-]*net.ipv4.(?:ip_forward|conf.all.forwarding)[ \t]*=[ \t]*(\d)").findall


def forwarding_findings(folders: Sequence[str] = _SYSCTL_FOLDERS) -> Iterator[Finding]:
    """Yield a finding unless a file enables forwarding at each boot."""
    files = {os.path.basename(path): path for folder in folders for path in glob.glob(f"{folder}/*.conf")}
    values = ["0"]
    for _name, path in sorted(files.items()):
        with suppress(OSError), open(path, encoding="utf-8", errors="replace") as file:
            values += _forwarding(file.read())
    if values[-1] == "0":
        yield Finding("ip_forward", "After a reboot, the node may not forward packets, because kube-proxy sets "
                      "net.ipv4.ip_forward only in IPVS mode", "Set net.ipv4.ip_forward = 1 in /etc/sysctl.d")


def server_findings(scheduler: str, foreign: Collection[str]) -> Iterator[Finding]:
    """Yield findings about the scheduler, and about the virtual servers of other programs."""
    if scheduler not in ("rr", "wrr"):
        yield Finding("scheduler", f"Endpoints are selected at random instead of by the scheduler {scheduler}",
                      "Set sessionAffinity: ClientIP in Services whose clients must keep their endpoint. Then set "
                      "ipvs.scheduler: rr in the configuration of kube-proxy")
    if foreign:
        yield Finding("other_ipvs", "kube-proxy deletes all virtual servers at each start, also those in excludeCIDRs: "
                      + one_line(", ".join(sorted(foreign))), "Move them to another host or to a load balancer "
                      "without IPVS")


def service_findings(services: ServicePorts, options: ProxyOptions, node: NodeState) -> Iterator[Finding]:
    """Yield findings about external addresses and traffic policies."""
    answering = [parse_network(text) for name, link in node.read(NETWORK).links.items() if name != IPVS_INTERFACE
                 and max(node.sysctl(f"net/ipv4/conf/{one}/arp_ignore") for one in ("all", name)) in ("0", "3")
                 for text in link.addresses if ":" not in text]
    for port, endpoints in zip(services.ports, services.endpoints):
        where = port.name, port.key.protocol, port.port
        announced = tuple(ip for ip in port.external_ips + port.load_balancer_vips if ip not in options.local_addresses
                          and any(one.contains(parse_address(ip)) for one in answering))
        if announced:
            yield Finding("arp", "The node no longer answers ARP requests for the external address",
                          "Let a load balancer announce the address, or route it to the nodes. Then set "
                          "ipvs.strictARP: true in the configuration of kube-proxy", *where, announced)
        selected = select_endpoints(port, endpoints, options)
        if port.internal_policy_local and selected.cluster and not selected.local:
            yield Finding("traffic_policy", "Connections to the cluster IP are dropped, because this node has no "
                          "endpoint. Only IPVS mode uses those of other nodes then",
                          "Set internalTrafficPolicy: Cluster in the Service", *where, (port.cluster_ip,))
