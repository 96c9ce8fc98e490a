# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What rules show about ``nodeport_addresses``, and which values fit that.

Rules have the addresses that the node had, and not the networks that selected them. So they are only evidence, such as
"node ports are limited, at least to this address".
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ...netfilter.model import FAMILIES, IPV4, IPV6
from ...netfilter.rules.addresses import Network, family_of, parse_address, parse_network
from ..options import EVERY_ADDRESS, PRIMARY, former_addresses

NODE_PORTS = "nodeport_addresses"
#: These networks limit the node ports of a family, and contain no address that a node can have.
_NO_ADDRESS = {IPV4: "0.0.0.0/32", IPV6: "::/128"}


class NodePorts(NamedTuple):
    """The addresses on which rules accept node ports."""

    #: The CIDRs by family, with ``EVERY_ADDRESS`` if there is no limit. A family without rules is missing.
    cidrs: Mapping[str, Sequence[str]]
    #: What an empty ``nodeport_addresses`` stands for in the mode of these rules.
    default: Sequence[str] = ()
    #: The families without any rule for node ports. That is either a limit that selects no address, or a lost rule.
    doubtful: Collection[str] = ()

    @classmethod
    def of_value(cls, value: Sequence[str], default: Sequence[str] = ()) -> NodePorts:
        """Return the evidence from which :meth:`value` has made this value."""
        cidrs = {family: [cidr for cidr in value if family_of(cidr.partition("/")[0]) == family]
                 or [EVERY_ADDRESS[family]] for family in FAMILIES}
        return cls({family: [cidr for cidr in cidrs[family] if cidr != _NO_ADDRESS[family]] for family in FAMILIES},
                   default)

    @property
    def limited(self) -> list[str]:
        """The families in which not all addresses accept node ports."""
        return [family for family, cidrs in self.cidrs.items() if EVERY_ADDRESS[family] not in cidrs]

    @property
    def addresses(self) -> list[str]:
        """The single addresses of all families, as CIDRs."""
        return [cidr for family, cidrs in self.cidrs.items() for cidr in cidrs if cidr != EVERY_ADDRESS[family]]

    def value(self, families: Sequence[str]) -> list[str]:
        """Return a value that gives the same rules. If there is a limit, families without rules stay closed."""
        if not self.limited:
            return [cidr for cidrs in self.cidrs.values() for cidr in cidrs] if self.default or self.addresses else []
        value: list[str] = []
        for family in dict.fromkeys((*self.cidrs, *families)):
            cidrs = self.cidrs.get(family) or [_NO_ADDRESS[family]]
            # Without a network, a family has no limit.
            value += [] if cidrs == [EVERY_ADDRESS[family]] else cidrs
        return value

    def fits(self, value: Sequence[str], primary: Sequence[str], current: Collection[str]) -> bool:
        """Return whether a value can have given these rules.

        ``primary``: the addresses of the Node object. ``current``: those of the node. Former ones contradict nothing.
        """
        networks = _networks(value or self.default, primary)
        if networks is None:
            return False
        if not self.limited:
            return _limited_by(networks).isdisjoint(self.cidrs)
        if PRIMARY in value and not primary:
            # Without the Node object, nothing tells which addresses are the primary ones.
            return True
        former = former_addresses(self.addresses, current)
        addresses = [parse_address(cidr.partition("/")[0]) for cidr in self.addresses if cidr not in former]
        return not self.is_lifted_by(value, primary) and all(
            any(network.contains(address) for network in networks) for address in addresses)

    def is_lifted_by(self, value: Sequence[str], primary: Sequence[str]) -> bool:
        """Return whether a value opens all addresses of a family that certainly has a limit."""
        certain = set(self.limited).difference(self.doubtful)
        return not certain <= _limited_by(_networks(value or self.default, primary) or ())

    def gap(self, families: Sequence[str], current: Collection[str]) -> str:
        """Return why the evidence does not tell which addresses get node ports now; empty if it does."""
        if not self.limited:
            return ""
        for family in self.limited:
            cidrs = list(self.cidrs[family])
            if cidrs and family in families and former_addresses(cidrs, current) == cidrs:
                return self.describe_former(current)
        if not self.addresses:
            return f"the rules accept node ports on no {' and no '.join(self.limited)} address"
        if IPV4 in families and IPV4 not in self.cidrs:
            return f"node ports are limited in {IPV6}, and the node has no rules for {IPV4}"
        return ""

    def describe_former(self, current: Collection[str]) -> str:
        """Return a text with the addresses that the node no longer has; empty if there are none."""
        former = ", ".join(cidr.partition("/")[0] for cidr in former_addresses(self.addresses, current))
        return former and f"the rules accept node ports on {former}, which this node no longer has"


def selected_addresses(value: Sequence[str], primary: Sequence[str], current: Collection[str]) -> list[str]:
    """Return those of a node's addresses on which a value lets other hosts reach node ports."""
    networks = _networks(value, primary) or ()
    reachable = [parse_address(text) for text in sorted(current)
                 if not (ip_address(text).is_loopback or ip_address(text).is_link_local)]
    return [address.text for address in reachable if address.family not in _limited_by(networks)
            or any(network.contains(address) for network in networks)]


def _networks(value: Sequence[str], primary: Sequence[str]) -> list[Network] | None:
    """Return the networks of a value; None if it is invalid."""
    texts = [text for text in value if text != PRIMARY]
    if PRIMARY in value:
        texts += [f"{ip}/{32 if family_of(ip) == IPV4 else 128}" for ip in primary]
    try:
        return list(map(parse_network, texts))
    except (ValueError, TypeError, AttributeError):
        return None


def _limited_by(networks: Sequence[Network]) -> set[str]:
    return {network.family for network in networks} - {network.family for network in networks if not network.length}
