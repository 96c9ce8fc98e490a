# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Nodes whose addresses a machine has.

An address that moves between machines, such as that of keepalived or kube-vip, identifies none of them, although the
kubelet may publish it. So only the main address of a Node counts, and only if it is a main address of an interface.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Interface, IPv6Interface, ip_address, ip_interface
from typing import Any, Union

from ..netfilter.kernel.routes import Link

_Address = Union[IPv4Interface, IPv6Interface]
#: In IPVS mode, it has the addresses of all Services. An external IP can be the address of another node.
_IPVS_LINK = "kube-ipvs0"
#: How the links begin that keepalived creates for its addresses with ``use_vmac``.
_VRRP_LINKS = "vrrp"


class NodeAddresses:
    """The Nodes of a cluster by their main addresses."""

    def __init__(self, items: Iterable[Any]) -> None:
        self.by_address: dict[str, set[str]] = {}
        for item in items:
            # The modules report invalid objects.
            with suppress(LookupError, TypeError, AttributeError, ValueError):
                if item["kind"] == "Node":
                    for address in _main_addresses(item["status"]["addresses"]):
                        self.by_address.setdefault(address, set()).add(item["metadata"]["name"])

    def nodes_with(self, addresses: Collection[str]) -> list[str]:
        """Return the Nodes that have one of these addresses. One that several Nodes share counts only as the last."""
        matches = [self.by_address[address] for address in addresses if address in self.by_address]
        certain = [nodes for nodes in matches if len(nodes) == 1]
        return sorted({name for nodes in certain or matches for name in nodes})


def _main_addresses(entries: Sequence[Mapping[str, str]]) -> list[str]:
    """Return the first address of each family, as kube-proxy selects it: an external one only without an internal."""
    by_version: dict[int, str] = {}
    for kind in ("InternalIP", "ExternalIP"):
        for address in [ip_address(entry["address"]) for entry in entries if entry["type"] == kind]:
            by_version.setdefault(address.version, str(address))
    return list(by_version.values())


def fixed_addresses(links: Mapping[str, Link]) -> list[str]:
    """Return the addresses of a machine, without those that were added to another address of their interface."""
    return sorted({address for name, link in links.items() if name != _IPVS_LINK
                   for address in _fixed_on_link(link.addresses)})


def added_addresses(links: Mapping[str, Link]) -> list[str]:
    """Return the addresses that a program such as keepalived may have added. In IPv6, any of several on a link is."""
    fixed, added = set(fixed_addresses(links)), []
    for name, link in links.items():
        addresses = [address.ip for address in _usable(link.addresses)]
        has_several = sum(address.version == 6 for address in addresses) > 1
        added += [str(address) for address in addresses if name.startswith(_VRRP_LINKS)
                  or str(address) not in fixed or (address.version == 6 and has_several)]
    return added


def _usable(texts: Sequence[str]) -> list[_Address]:
    return [address for address in map(ip_interface, texts) if not (address.ip.is_loopback or address.ip.is_link_local)]


def _fixed_on_link(texts: Sequence[str]) -> Iterator[str]:
    addresses = _usable(texts)
    for position, address in enumerate(addresses):
        if not _is_added(address, addresses[:position], addresses):
            yield str(address.ip)


def _is_added(address: _Address, earlier: Sequence[_Address], of_link: Sequence[_Address]) -> bool:
    """The kernel lists the primary address of a network first, but only in IPv4.

    In IPv6, a single address beside a network is also what DHCPv6 gives, so all addresses count there.
    """
    if address.version == 6:
        return False
    if any(address.ip in other.network for other in earlier):
        return True
    return _is_single(address) and any(other.version == 4 and not _is_single(other) for other in of_link)


def _is_single(address: _Address) -> bool:
    return address.network.num_addresses == 1
