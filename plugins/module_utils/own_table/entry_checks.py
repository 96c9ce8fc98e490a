# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks of a task's mappings and egress entries. The node agent makes none, so stored entries always load."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from ipaddress import ip_address, ip_interface

from ..blanks import read_blanks
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..reconcile.states import ModuleOptions

_LIMITED_BROADCAST = "255.255.255.255"
#: A subnet with fewer addresses uses all of them for hosts (RFC 3021, RFC 6164).
_SMALLEST_WITH_RESERVED = 4


def refuse_empty_key(options: ModuleOptions, key: str, without_key: str) -> None:
    """Raise ``ValueError`` if an entry has this key without a value. ``without_key``: what an entry then selects.

    Ansible also gives a key that is left out the value None, so only the option ``blanks`` tells them apart.
    """
    for blank in read_blanks(options.blanks):
        if blank.option == options.INPUTS[0] and list(blank.path[2:]) == [key]:
            raise ValueError(f"{blank.describe()}. Give it a value. For {without_key}, leave out this key")


def refuse_group_addresses(addresses: Iterable[tuple[str, str]], node: NodeState) -> None:
    """Raise ``ValueError`` for an address that no single host can have. Each comes after its place in the input."""
    addresses = list(addresses)
    reserved = _reserved_addresses(node) if addresses else {}
    for place, address in addresses:
        kind = "a multicast address" if ip_address(address).is_multicast else reserved.get(address)
        if kind:
            raise ValueError(f"{place}: {address!r} is {kind}. Use an address that a single host can have")


def _reserved_addresses(node: NodeState) -> dict[str, str]:
    """Return a description of each network and broadcast address of the node's subnets."""
    reserved = {_LIMITED_BROADCAST: "the broadcast address", "0.0.0.0": "no address of a host",
                "::": "no address of a host"}
    for name, link in node.read(NETWORK).links.items() if node.has(NETWORK) else ():
        for own in link.addresses:
            reserved.update((address, f"{description} on {name}") for address, description in _reserved_beside(own))
    return reserved


# The link of each pod has an address on the node.
@lru_cache(1024)
def _reserved_beside(own: str) -> tuple[tuple[str, str], ...]:
    """Return the reserved addresses in the subnet of an address, each with its description."""
    subnet = ip_interface(own).network
    if subnet.num_addresses < _SMALLEST_WITH_RESERVED:
        return ()
    first = str(subnet.network_address), f"the network address of {subnet}"
    last = str(subnet.broadcast_address), f"the broadcast address of {subnet}"
    return (first, last) if subnet.version == 4 else (first,)
