# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what only IPVS mode does for a node and its services, apart from the hooks that packets pass."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

from ...finding import WARNING, Code, Finding
from ...kube_proxy.ipvs.desired import ipvs_ports
from ...kube_proxy.ipvs.names import IPVS_INTERFACE
from ...kube_proxy.options import IPVS
from ...kube_proxy.topology import select_endpoints
from ...messages import one_line
from ...netfilter.ipvs import split_key
from ...netfilter.kernel.programs import node_path
from ...netfilter.rules.addresses import parse_address, parse_network
from ...node_state.parts.network import NETWORK
from .switch import Switch, SwitchCheck, at

#: Of files with the same name, systemd reads only that in the last of these directories.
_SYSCTL_FOLDERS = ("/lib/sysctl.d", "/usr/lib/sysctl.d", "/usr/local/lib/sysctl.d", "/etc/sysctl.d")
_forwarding = re.compile(r"(?m)^[ \t-]*net.ipv4.(?:ip_forward|conf.all.forwarding)[ \t]*=[ \t]*(\d)").findall

IP_FORWARD = Code("ip_forward", WARNING, "from IPVS mode: kube-proxy will no longer switch forwarding on, and no file "
                  "in `sysctl.d` does. Forwarding then stops at the next reboot",
                  "Set net.ipv4.ip_forward = 1 in /etc/sysctl.d")
SCHEDULER = Code(
    "scheduler", WARNING, "from IPVS mode: endpoints will be selected at random. With the schedulers `sh` and `mh`, a "
    "client has always reached the same one",
    "Set sessionAffinity: ClientIP in Services whose clients must keep their endpoint. Then set ipvs.scheduler: rr in "
    "the configuration of kube-proxy")
OTHER_IPVS = Code("other_ipvs", WARNING, "from IPVS mode: after the switch, each start of kube-proxy deletes all "
                  "virtual servers, also those of keepalived or kube-vip",
                  "Move them to another host or to a load balancer without IPVS")
ARP = Code("arp", WARNING, "from IPVS mode: without `strictARP`, nodes answer ARP requests for external IPs. After the "
           "switch, they do not",
           "Let a load balancer announce the address, or route it to the nodes. Then set ipvs.strictARP: true in the "
           "configuration of kube-proxy")
TRAFFIC_POLICY = Code("traffic_policy", WARNING, "from IPVS mode: `internalTrafficPolicy: Local` no longer falls back "
                      "to other nodes", "Set internalTrafficPolicy: Cluster in the Service")


def forwarding_findings(folders: Sequence[str] = _SYSCTL_FOLDERS) -> Iterator[Finding]:
    """Yield a finding unless a file enables forwarding at each boot."""
    files = {os.path.basename(path): folder for folder in folders for path in glob.glob(f"{node_path(folder)}/*.conf")}
    values = ["0"]
    for name, folder in sorted(files.items()):
        with suppress(OSError), open(node_path(f"{folder}/{name}"), encoding="utf-8", errors="replace") as file:
            values += _forwarding(file.read())
    if values[-1] == "0":
        yield IP_FORWARD.finding("After a reboot, the node may not forward packets, because kube-proxy sets "
                                 "net.ipv4.ip_forward only in IPVS mode")


def _check_servers(switch: Switch) -> Iterator[Finding]:
    """Yield findings about the scheduler, and about the virtual servers of other programs."""
    if switch.params.scheduler not in ("rr", "wrr"):
        yield SCHEDULER.finding("Endpoints are selected at random instead of by the scheduler "
                                f"{switch.params.scheduler}")
    # kube-proxy has deleted the servers of other programs already, unless they are excluded.
    excluded = [parse_network(text) for text in switch.params.exclude_cidrs]
    foreign = {key for key in switch.node.virtual_servers() or () if not split_key(key)[1] or any(
        network.contains(parse_address(split_key(key)[1])) for network in excluded)}
    foreign -= {key for family, services in switch.services.items()
                for port in ipvs_ports(services, switch.options, family, "rr") for key in port.servers}
    if foreign:
        yield OTHER_IPVS.finding("kube-proxy deletes all virtual servers at each start, also those in excludeCIDRs: "
                                 + one_line(", ".join(sorted(foreign))))


def _check_services(switch: Switch) -> Iterator[Finding]:
    """Yield findings about external addresses and traffic policies."""
    node, options = switch.node, switch.options
    answering = [parse_network(text) for name, link in node.read(NETWORK).links.items() if name != IPVS_INTERFACE
                 and max(node.sysctl(f"net/ipv4/conf/{one}/arp_ignore") for one in ("all", name)) in ("0", "3")
                 for text in link.addresses if ":" not in text]
    for port, endpoints in (pair for services in switch.services.values()
                            for pair in zip(services.ports, services.endpoints)):
        announced = tuple(ip for ip in port.external_ips + port.load_balancer_vips if ip not in options.local_addresses
                          and any(one.contains(parse_address(ip)) for one in answering))
        if announced:
            yield at(ARP.finding("The node no longer answers ARP requests for the external address"), port, port.port,
                     announced)
        selected = select_endpoints(port, endpoints, options)
        if port.internal_policy_local and selected.cluster and not selected.local:
            yield at(TRAFFIC_POLICY.finding("Connections to the cluster IP are dropped, because this node has no "
                                            "endpoint. Only IPVS mode uses those of other nodes then"),
                     port, port.port, [port.cluster_ip])


CHECKS = (
    SwitchCheck(IP_FORWARD, (IPVS,), lambda _switch: forwarding_findings()),
    SwitchCheck(ARP, (IPVS,), _check_services, needs_services=True),
    SwitchCheck(OTHER_IPVS, (IPVS,), _check_servers, needs_services=True),
)
