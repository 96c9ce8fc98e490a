# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Texts for addresses, ports and sources."""

from __future__ import annotations

import os
from collections.abc import Iterator
from itertools import islice

from ...messages import join_first, printable
from ...netfilter.model import IPV4
from ...netfilter.rules.addresses import BITS
from .host import Host
from .ranges import (
    ANY,
    Ranges,
    complement,
    interface_name,
    interface_names,
    intersect,
    intervals,
    only,
    subtract,
    union,
)

#: A longer list is cut.
_MAX_NETWORKS = 3
LOCALHOST, THIS_NODE = "localhost", "this node"
_PROTOCOLS = {1: "icmp", 6: "tcp", 17: "udp", 58: "icmpv6", 132: "sctp"}


def networks(host: Host, addresses: Ranges) -> Iterator[str]:
    """Yield the smallest list of networks that have these addresses. A single address has no prefix length."""
    bits = BITS[host.family]
    for first, end in intervals(intersect(addresses, (0, 1 << bits))):
        while first < end:
            # The largest network that begins here and does not end later.
            size = min((end - first).bit_length() - 1, (first & -first).bit_length() - 1 if first else bits)
            yield host.address_text(first) + (f"/{bits - size}" if size else "")
            first += 1 << size


def describe_addresses(host: Host, addresses: Ranges) -> str:
    """Return a short text for a set of addresses."""
    space = (0, 1 << BITS[host.family])
    inside = intersect(addresses, space)
    if inside == host.interface_addresses("lo"):
        return LOCALHOST
    if inside in (host.local, subtract(host.local, host.interface_addresses("lo") or ())):
        return THIS_NODE
    found = list(networks(host, inside))
    if only(inside) is not None:
        return found[0]
    # The other networks are named only if they are fewer. For a small IPv6 network, there would be more than 100.
    others = list(islice(networks(host, subtract(complement(inside), host.received)), len(found) + 1))
    if not others:
        return "any address"
    if len(others) < len(found):
        return f"all but {join_first(others, _MAX_NETWORKS)}"
    return join_first(found, _MAX_NETWORKS)


def describe_endpoint(host: Host, addresses: Ranges, port: Ranges) -> str:
    """Return address and port, such as ``10.96.0.80:80``."""
    text = describe_addresses(host, addresses)
    if port == ANY:
        return text
    if host.family != IPV4 and only(addresses) is not None:
        text = f"[{text}]"
    return f"{text}:{describe_ports(port)}"


def describe_ports(ports: Ranges) -> str:
    """Return ports as ``80`` or ``80-90,443``."""
    return ",".join(str(first) if end == first + 1 else f"{first}-{end - 1}"
                    for first, end in intervals(intersect(ports, (0, 1 << 16))))


def describe_protocol(protocol: Ranges) -> str:
    """Return the name of a protocol; empty for several."""
    number = only(protocol)
    return "" if number is None else _PROTOCOLS.get(number, str(number))


def describe_interfaces(names: Ranges) -> str:
    """Return the names of interfaces, as in the conditions of rules."""
    if names[-1] == ANY[1]:
        return "any interface" if names == ANY else "any other interface"
    parts = []
    for first, end in intervals(names):
        name = interface_name(first)
        patterns = [one for one in (name, f"{name}+") if interface_names(one) == (first, end)]
        if not patterns or not name.isprintable():
            prefix = os.path.commonprefix([interface_name(names[0]), interface_name(names[-1] - 1)])
            return f"another interface {printable(prefix)}+" if prefix else "another interface"
        parts.append(patterns[0])
    return ", ".join(parts)


def describe_sources(host: Host, remote: Ranges, from_node: bool, pods: Ranges) -> str:
    """Return who opens connections.

    Arguments:
        remote: the addresses of pods and other hosts that do
        from_node: whether processes on this node do, too
        pods: the addresses of all pods; empty if they are unknown
    """
    others = complement(host.local)
    parts = {"pods": intersect(pods, others), "outside": subtract(others, pods)} if pods else {"other hosts": others}
    if remote == others and from_node:
        return "anywhere"
    names = [name for name, addresses in parts.items() if intersect(remote, addresses) == addresses]
    rest = subtract(remote, union(parts[name] for name in names))
    if rest:
        # "outside" and one pod would be a long list of exceptions, and all but one pod a long list of networks.
        names = min([describe_addresses(host, remote)], [*names, describe_addresses(host, rest)],
                    key=lambda texts: len(", ".join(texts)))
    return ", ".join([*names, *([THIS_NODE] if from_node else [])])
