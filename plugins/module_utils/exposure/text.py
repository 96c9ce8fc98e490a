# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the fields of a row for people and for JSON."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address, IPv6Address

from ..netfilter.model import IPV4
from ..netfilter.rules.addresses import BITS
from ..trace.model.describe import describe_ports
from ..trace.model.ranges import Ranges, intersect, subtract
from .model import Row, WayKind

#: What the rows of the kinds ``ROUTED`` and ``UNKNOWN`` have in place of an address, and of a port.
CLUSTER_NETWORKS, ANYTHING = "cluster IPs and pods", "any"
_ADDRESSES = {WayKind.ROUTED: CLUSTER_NETWORKS, WayKind.UNKNOWN: ANYTHING}
_EVERYBODY = ("0.0.0.0/0", "::/0")


def address_text(row: Row) -> str:
    """Return the address of a row, or its networks."""
    if row.way.kind in _ADDRESSES:
        return _ADDRESSES[row.way.kind]
    return ", ".join(map(_short, networks_of(row.family, row.way.addresses, (0, 1 << BITS[row.family]))))


def port_text(row: Row) -> str:
    """Return the ports of a row, such as ``22/tcp`` or ``1-21,23-65535/tcp``."""
    return f"{describe_ports(row.way.ports)}/{row.way.protocol}" if row.way.protocol else ANYTHING


def networks_of(family: str, open_to: Ranges, clients: Ranges) -> list[str]:
    """Return few networks that have all of ``open_to``, and no other of the ``clients``.

    They can have addresses that are no clients. So a LAN stays one network, although some of its hosts are nodes.
    """
    return [f"{(IPv4Address if family == IPV4 else IPv6Address)(first)}/{BITS[family] - bits}"
            for first, bits in _blocks(open_to, subtract(clients, open_to))]


def _blocks(wanted: Ranges, unwanted: Ranges) -> Iterator[tuple[int, int]]:
    """Yield the first address and the number of host bits of each network."""
    if not wanted:
        return
    bits = (wanted[0] ^ (wanted[-1] - 1)).bit_length()
    first = wanted[0] >> bits << bits
    unwanted = intersect(unwanted, (first, first + (1 << bits)))
    if not unwanted:
        yield first, bits
        return
    middle = first + (1 << bits - 1)
    for half in ((first, middle), (middle, first + (1 << bits))):
        yield from _blocks(intersect(wanted, half), unwanted)


def open_to_text(networks: Sequence[str] | None, closed_to: Sequence[str] = ()) -> str:
    """Return the result of :func:`networks_of` in words. ``closed_to``: the same for all other clients."""
    if networks is None:
        return "unknown"
    if not networks:
        return "only the cluster"
    if networks[0] in _EVERYBODY:
        return "everybody"
    if 0 < len(closed_to) < len(networks):
        return f"everybody except {', '.join(map(_short, closed_to))}"
    return ", ".join(map(_short, networks))


def _short(network: str) -> str:
    return network.removesuffix("/128" if ":" in network else "/32")
