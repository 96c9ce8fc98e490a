# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The configuration of kube-proxy on one node."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..messages import short_repr
from ..netfilter.model import FAMILIES, IPV4, IPV6
from ..netfilter.rules.addresses import Address, Network, host_cidr, is_loopback, parse_address, parse_network
from .versions import ProxyVersion

IPTABLES, NFTABLES = "iptables", "nftables"
#: The modes of kube-proxy that the collection supports.
MODES = (IPTABLES, NFTABLES)

#: This mode is only audited.
IPVS = "ipvs"
PRIMARY = "primary"
#: The bit of the packet mark that KUBE-MARK-DROP sets.
DROP_BIT = 15
#: The smallest network of each family that makes kube-proxy listen on localhost in nftables mode.
LOCALHOST_CIDRS = {IPV4: "127.0.0.1/32", IPV6: "::1/128"}
EVERY_ADDRESS = {IPV4: "0.0.0.0/0", IPV6: "::/0"}

_CIDR_MODES = ("cluster_cidr", "node_cidr")
_INTERFACE_MODES = ("bridge_interface", "interface_prefix")
_INTERFACE_LENGTH = 15
_interface = re.compile(r"[A-Za-z0-9_.@:%=,~-]+").fullmatch

_LOOPBACK = {IPV4: "127.0.0.1", IPV6: "::1"}


@dataclass(frozen=True)
class ProxyOptions:
    """The configuration of kube-proxy, and what it reads from its node.

    Raises ``ValueError`` for an invalid value; the message names the module option.
    """

    version: ProxyVersion
    #: Endpoints with this ``nodeName`` are local.
    node_name: str = ""
    #: The zone for topology hints; empty if unknown.
    zone: str = ""
    #: The IPs of the Node object by family.
    node_ips: dict[str, str] = field(default_factory=dict)
    #: The addresses of all interfaces, including loopback.
    local_addresses: Sequence[str] = ("127.0.0.1", "::1")
    #: CIDRs of local addresses that accept node ports, and the word ``primary``; empty for all addresses.
    nodeport_addresses: Sequence[str] = ()
    localhost_nodeports: bool = True
    #: The feature gate for node ports on loopback addresses in nftables mode is on.
    localhost_gate: bool = False
    #: How to recognise traffic from pods: a mode of the option ``detect_local``. Empty: not at all.
    detect_local: str = ""
    #: Pod CIDRs for the CIDR modes. The first one of each family counts. Empty strings are ignored.
    cidrs: Sequence[str] = ()
    #: The bridge, or the prefix of the interface names, for the interface modes.
    interface: str = ""
    masquerade_all: bool = False
    masquerade_bit: int = 14
    #: Masquerading uses random source ports, which old iptables versions cannot do.
    random_fully: bool = True
    #: The value of the sysctl ``nf_conntrack_tcp_be_liberal``.
    tcp_be_liberal: bool = False
    #: Create the rules for KUBE-MARK-DROP that old kubelets create.
    provide_mark_drop: bool = False
    #: CIDRs that external IPs of Services must belong to. None: any external IP is allowed.
    allowed_external_ips: Sequence[str] | None = None
    #: The bits of the packet mark that other programs use.
    foreign_mark_mask: int = 0
    #: Returns whether a running kube-proxy has rules for an endpoint: name of the service port, its protocol, and the
    #: endpoint's text. True if the rules are not compared with those of kube-proxy.
    is_programmed: Callable[[str, str, str], bool] = field(
        default=lambda _port, _protocol, _endpoint: True, compare=False)

    def __post_init__(self) -> None:
        self._check_mark()
        self._check_detect_local()
        self._check_nodeports()
        _networks("allowed_external_ips", self.allowed_external_ips or ())
        for address in self.local_addresses:
            _family("node_addresses", address)
        for family, address in self.node_ips.items():
            if family not in FAMILIES or _family("node_ips", address) != family:
                raise ValueError(f"node_ips: {short_repr(address)} is not an {family} address")
        if self.provide_mark_drop and not self.version.uses_mark_drop:
            raise ValueError(f"provide_mark_drop: kube-proxy {self.version.name} does not use KUBE-MARK-DROP. "
                             "Remove this option")

    @property
    def masquerade_mark(self) -> str:
        """The packet mark of traffic to masquerade, as ``iptables-save`` prints it."""
        return hex(1 << self.masquerade_bit)

    @property
    def owns_kube_firewall(self) -> bool:
        """Whether kube-proxy manages the chain KUBE-FIREWALL; otherwise only the kubelet does."""
        return self.version.owns_kube_firewall or self.provide_mark_drop

    def pod_cidr(self, family: str) -> str | None:
        """Return the CIDR that identifies pods by their address; None if the mode does not use one."""
        if self.detect_local in _CIDR_MODES:
            for network in self._pod_networks():
                if network.family == family:
                    return network.text
        return None

    def nodeport_networks(self, family: str) -> list[Network]:
        """Return the networks whose local addresses accept node ports; empty if all addresses do."""
        networks = [one for one in self._accepting_networks() if one.family == family]
        return [] if any(network.length == 0 for network in networks) else networks

    def nodeport_ips(self, family: str) -> list[str]:
        """Return the local addresses in :meth:`nodeport_networks`, sorted."""
        networks = self.nodeport_networks(family)
        loopback = not self.version.localhost_nodeports_option or (family == IPV4 and self.localhost_nodeports)
        ips = set()
        for text in self.local_addresses:
            address = parse_address(text)
            if any(network.contains(address) for network in networks) and (loopback or not is_loopback(address)):
                ips.add(address.text)
        return sorted(ips)

    def serves_localhost(self, family: str) -> bool:
        """Return whether node ports are available on loopback addresses, which only IPv4 supports."""
        if family != IPV4 or not self.localhost_nodeports:
            return False
        networks = self.nodeport_networks(IPV4)
        if self.version.localhost_nodeports_need_127_0_0_1:
            localhost = Address(IPV4, _LOOPBACK[IPV4])
            return not networks or any(network.contains(localhost) for network in networks)
        lowest = Address(IPV4, "127.0.0.0")
        return not networks or any(network.text.startswith("127.") or network.contains(lowest) for network in networks)

    def listens_on_localhost(self, family: str) -> bool:
        """Return whether kube-proxy in nftables mode listens on TCP node ports at 127.0.0.1 or ::1.

        That needs a network of only loopback addresses. One of all addresses is not sufficient.
        """
        localhost = Address(family, _LOOPBACK[family])
        return self.localhost_gate and any(
            network.family == family and is_loopback(parse_address(network.text.partition("/")[0]))
            and (network.contains(localhost) or not self.version.localhost_nodeports_need_127_0_0_1)
            for network in self._accepting_networks())

    def node_ip(self, family: str) -> str:
        """Return the node's IP that kube-proxy compares with the source ranges of load balancers."""
        if not self.version.detects_node_ip:
            return "0.0.0.0" if family == IPV4 else "::"
        return parse_address(self.node_ips.get(family) or _LOOPBACK[family]).text

    def _accepting_networks(self) -> list[Network]:
        """Return ``nodeport_addresses`` with the IPs of the node instead of ``primary``."""
        networks = _networks("nodeport_addresses", [text for text in self.nodeport_addresses if text != PRIMARY])
        if PRIMARY in self.nodeport_addresses:
            ips = map(parse_address, self.node_ips.values())
            networks += [parse_network(host_cidr(ip)) for ip in ips if not is_loopback(ip)]
        return networks

    def _pod_networks(self) -> list[Network]:
        return _networks("detect_local.cidrs", [text for text in self.cidrs if text != ""])

    def _check_mark(self) -> None:
        bit, mask = self.masquerade_bit, self.foreign_mark_mask
        if not isinstance(bit, int) or isinstance(bit, bool) or not 0 <= bit <= 31:
            raise ValueError(f"masquerade_bit: {short_repr(bit)} is not an integer from 0 to 31")
        if not 0 <= mask <= 0xFFFFFFFF:
            raise ValueError(f"foreign_mark_mask: {mask:#x} is not a mask of 32 bits")
        if 1 << bit & mask:
            raise ValueError(f"masquerade_bit: {bit} is one of the bits that other programs use according to "
                             f"foreign_mark_mask ({mask:#x}). Choose another bit")
        if self.provide_mark_drop and bit == DROP_BIT:
            raise ValueError(f"masquerade_bit: {bit} is the bit that provide_mark_drop uses. Choose another bit")

    def _check_detect_local(self) -> None:
        mode = self.detect_local
        networks = self._pod_networks()
        if mode in _CIDR_MODES:
            for network in networks:
                if network.length == 0:
                    raise ValueError(f"detect_local.cidrs: {network.text!r} contains all addresses, not only those of "
                                     "pods")
        elif mode in _INTERFACE_MODES:
            # iptables writes a prefix with a "+" at its end.
            name = self.interface + ("+" if mode == "interface_prefix" else "")
            if not _interface(self.interface):
                raise ValueError(f"detect_local.interface: {short_repr(self.interface)} is not an interface name. "
                                 f"Mode {mode} needs one")
            if len(name) > _INTERFACE_LENGTH:
                raise ValueError(f"detect_local.interface: {short_repr(name)} is longer than {_INTERFACE_LENGTH} "
                                 "characters")
        elif mode:
            raise ValueError(f"detect_local.mode: {short_repr(mode)} is not one of "
                             f"{', '.join((*_CIDR_MODES, *_INTERFACE_MODES))}")

    def _check_nodeports(self) -> None:
        addresses, version = self.nodeport_addresses, self.version
        _networks("nodeport_addresses", [text for text in addresses if text != PRIMARY])
        if PRIMARY in addresses and not version.nodeport_addresses_primary:
            raise ValueError(f"nodeport_addresses: kube-proxy {version.name} does not support {PRIMARY!r}")
        if PRIMARY in addresses and len(addresses) > 1 and not version.nodeport_addresses_combined:
            raise ValueError(f"nodeport_addresses: {PRIMARY!r} cannot be combined with other values in kube-proxy "
                             f"{version.name}: {short_repr(list(addresses))}")
        if not self.localhost_nodeports and not version.localhost_nodeports_option:
            raise ValueError(f"localhost_nodeports: kube-proxy {version.name} does not support false. It always serves "
                             "node ports on loopback addresses")


def detect_local_of(cidrs: Sequence[str], interface: str, wildcard: str = "+") -> dict[str, Any] | None:
    """Return the option ``detect_local`` for the networks or the interface in rules. ``wildcard`` ends a prefix."""
    if interface:
        mode = "interface_prefix" if interface.endswith(wildcard) else "bridge_interface"
        return {"mode": mode, "cidrs": [], "interface": interface.rstrip(wildcard)}
    return {"mode": "cluster_cidr", "cidrs": list(cidrs), "interface": None} if cidrs else None


def former_addresses(selected: Sequence[str], current: Collection[str]) -> list[str]:
    """Return the single addresses, as CIDRs, on which rules accept node ports although the node does not have them."""
    if not current:
        return []
    return [cidr for cidr in selected if cidr.endswith(("/32", "/128")) and cidr not in LOCALHOST_CIDRS.values()
            and cidr.partition("/")[0] not in current]


def _networks(option: str, texts: Sequence[str]) -> list[Network]:
    networks = []
    for text in texts:
        try:
            networks.append(parse_network(text))
        except (ValueError, AttributeError):
            raise ValueError(f"{option}: {short_repr(text)} is not a CIDR") from None
    return networks


def _family(option: str, address: str) -> str:
    """Return the family of an address; raise ``ValueError`` if it is not an address."""
    try:
        return parse_address(address).family
    except (ValueError, TypeError, AttributeError):
        raise ValueError(f"{option}: {short_repr(address)} is not an IP address") from None
