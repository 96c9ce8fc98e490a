# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds node ports that answer on fewer addresses in nftables mode.

Without ``nodeport_addresses``, all addresses of a node accept them in iptables mode, and only its primary addresses in
nftables mode. On loopback addresses, rules serve them only in iptables mode. In nftables mode, kube-proxy can listen
there for TCP.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...finding import WARNING, Code, Finding
from ...kube_proxy.detect.running import packet_counters
from ...kube_proxy.nftables.desired import with_defaults
from ...kube_proxy.objects.services import ServicePort
from ...kube_proxy.options import IPTABLES, IPVS, PRIMARY, ProxyOptions
from ...netfilter.model import IPV4
from ...netfilter.rules.addresses import family_of, is_loopback, parse_address
from .switch import Switch, SwitchCheck, at, not_checked

_LOOPBACK = "127.0.0.1"
#: The beginnings of addresses that only hosts on the same link can use.
_LINK_LOCAL = ("169.254.", "fe80:")

NODE_PORT_ADDRESS = Code(
    "node_port_address", WARNING, "without `nodePortAddresses`, only the addresses of the Node object accept node "
    "ports, so virtual IPs stop", "Set nodePortAddresses in the configuration of kube-proxy: to [0.0.0.0/0, '::/0'] if "
    "clients use other addresses, otherwise to [primary]")
LOCALHOST_NODE_PORT = Code(
    "localhost_node_port", WARNING, "from iptables mode: node ports stop answering on `127.0.0.1`, unless "
    "[kube-proxy listens there](nftables.md#node-ports-on-localhost)",
    "Let clients on the node use its primary address or the cluster IP. Then set iptables.localhostNodePorts: false in "
    "the configuration of kube-proxy")
_LISTEN = ("Add localhost to nodePortAddresses in the configuration of kube-proxy, as in [primary, localhost]. Or let "
           "clients on the node use its primary address or the cluster IP")


def localhost_findings(ports: Sequence[ServicePort], options: ProxyOptions, family: str,
                       accepted: int | None) -> Iterator[Finding]:
    """Yield node ports that answer on 127.0.0.1.

    ``accepted``: the number of packets to such ports, as far as it is known. If there were none, nobody needs them.
    """
    if family != IPV4 or accepted == 0 or not options.serves_localhost(IPV4):
        return
    for port in _with_node_port(ports):
        finding = LOCALHOST_NODE_PORT.finding(f"The node port no longer answers on {_LOOPBACK}")
        if options.localhost_gate and port.key.protocol == "tcp":
            if not options.listens_on_localhost(IPV4):
                finding = finding._replace(fix=_LISTEN)
            elif port.external_policy_local:
                finding = finding._replace(evidence=f"The node port answers on {_LOOPBACK} only while this node has an "
                                           "endpoint, because of externalTrafficPolicy: Local")
            else:
                continue
        yield at(finding, port, port.node_port, [_LOOPBACK])


def address_findings(ports: Sequence[ServicePort], options: ProxyOptions, family: str) -> Iterator[Finding]:
    """Yield node ports that answer on addresses that are not accepted in nftables mode."""
    after = accepting_addresses(with_defaults(options), family)
    lost = tuple(one for one in accepting_addresses(options, family)
                 if one not in after and not one.startswith(_LINK_LOCAL))
    for port in _with_node_port(ports) if lost else ():
        yield at(NODE_PORT_ADDRESS.finding("The node port answers only on the primary address of the node"), port,
                 port.node_port, lost)


def unknown_addresses(options: ProxyOptions) -> Iterator[Finding]:
    """Yield a reason if the primary addresses of the node are needed, but unknown."""
    if not options.node_ips and PRIMARY in with_defaults(options).nodeport_addresses:
        yield not_checked(NODE_PORT_ADDRESS, "the primary address of this node is unknown, because the cluster file "
                          f"has no Node {options.node_name}")


def _with_node_port(ports: Sequence[ServicePort]) -> Iterator[ServicePort]:
    return (port for port in ports if port.node_port)


def accepting_addresses(options: ProxyOptions, family: str) -> list[str]:
    """Return the addresses of this node that accept node ports, without loopback addresses."""
    found = options.nodeport_ips(family) if options.nodeport_networks(family) else options.local_addresses
    return [one for one in found if family_of(one) == family and not is_loopback(parse_address(one))]


def _check_localhost(switch: Switch) -> Iterator[Finding]:
    accepted = packet_counters(switch.node).get("localhost_nodeports_accepted")
    for family, services in switch.services.items():
        yield from localhost_findings(services.ports, switch.options, family, accepted)


def _check_addresses(switch: Switch) -> Iterator[Finding]:
    yield from unknown_addresses(switch.options)
    for family, services in switch.services.items():
        yield from address_findings(services.ports, switch.options, family)


CHECKS = (
    SwitchCheck(LOCALHOST_NODE_PORT, (IPTABLES,), _check_localhost, needs_services=True),
    SwitchCheck(NODE_PORT_ADDRESS, (IPTABLES, IPVS), _check_addresses, needs_services=True),
)
