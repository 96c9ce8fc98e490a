# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Texts for addresses, ports and sources."""

from __future__ import annotations

import os
from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

from ...messages import join_first, printable
from ...netfilter.model import IPV4
from ...netfilter.rules.addresses import BITS
from .fragments import aligned_blocks, covering_networks, has_fragments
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

if TYPE_CHECKING:
    from .host import Host

#: A longer list is cut.
_MAX_NETWORKS = 3
LOCALHOST, THIS_NODE = "localhost", "this node"
_PROTOCOLS = {1: "icmp", 6: "tcp", 17: "udp", 58: "icmpv6", 132: "sctp"}


class Wording(NamedTuple):
    """How a text names what is left of a range."""

    #: The addresses of Services, as far as they are known.
    services: Ranges = ()
    #: Whether it lists the first fragments instead. Plans and accepted names identify losses by such texts.
    lists_fragments: bool = False


PLAIN, FOR_KEYS = Wording(), Wording(lists_fragments=True)


def networks(host: Host, addresses: Ranges) -> Iterator[str]:
    """Yield the smallest list of networks that have these addresses. A single address has no prefix length."""
    bits = BITS[host.family]
    for first, size in aligned_blocks(addresses, bits):
        yield host.address_text(first) + (f"/{bits - size}" if size else "")


def describe_addresses(host: Host, addresses: Ranges, wording: Wording = PLAIN) -> str:
    """Return a short text for a set of addresses, such as ``10.96.0.0/12 except the addresses of Services``."""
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
    missing = subtract(subtract(space, inside), host.received)
    others = list(islice(networks(host, missing), len(found) + 1))
    if not others:
        return "any address"
    if len(others) < len(found):
        if _needs_range(host, missing, wording):
            return f"all but {_exceptions(host, missing, host.received, wording)}"
        return f"all but {join_first(others, _MAX_NETWORKS)}"
    if _needs_range(host, inside, wording):
        return _remainder(host, inside, wording)
    return join_first(found, _MAX_NETWORKS)


def describe_exceptions(host: Host, addresses: Ranges, ignored: Ranges, wording: Wording = PLAIN) -> str:
    """Return the text that follows "except". It may include the addresses ``ignored`` if that makes a range whole."""
    inside = intersect(addresses, (0, 1 << BITS[host.family]))
    if _needs_range(host, inside, wording):
        return _exceptions(host, inside, ignored, wording)
    return describe_addresses(host, addresses, wording)


def _needs_range(host: Host, addresses: Ranges, wording: Wording) -> bool:
    return not wording.lists_fragments and has_fragments(addresses, BITS[host.family])


def _remainder(host: Host, addresses: Ranges, wording: Wording) -> str:
    """Return the networks of which the addresses are left, and what they lack besides the node's own addresses."""
    whole = union(covering_networks(addresses))
    missing = subtract(subtract(whole, addresses), host.received)
    others, services = subtract(missing, wording.services), intersect(missing, wording.services)
    if has_fragments(whole, BITS[host.family]) or (len(addresses) == 2 and has_fragments(others, BITS[host.family])):
        return _as_ranges(host, addresses)
    exceptions = [_exceptions(host, others, host.received, wording)] if others else []
    if services:
        exceptions.append(f"the addresses of {'some ' if intersect(addresses, wording.services) else ''}Services")
    text = join_first(list(networks(host, whole)), _MAX_NETWORKS)
    return f"{text} except {' and '.join(exceptions)}" if exceptions else text


def _exceptions(host: Host, addresses: Ranges, ignored: Ranges, wording: Wording) -> str:
    """Return a text that has no exceptions of its own."""
    bits = BITS[host.family]
    if not has_fragments(addresses, bits):
        return join_first(list(networks(host, addresses)), _MAX_NETWORKS)
    whole = union(covering_networks(addresses))
    is_whole = not subtract(whole, union([addresses, ignored, wording.services]))
    if has_fragments(whole, bits) or (len(addresses) == 2 and not is_whole):
        return _as_ranges(host, addresses)
    return ("" if is_whole else "most of ") + join_first(list(networks(host, whole)), _MAX_NETWORKS)


def _as_ranges(host: Host, addresses: Ranges) -> str:
    """Return ``FIRST-LAST`` for each unbroken range that is no network. For many, return a network around them."""
    if len(addresses) > 2 * _MAX_NETWORKS:
        size = (addresses[0] ^ (addresses[-1] - 1)).bit_length()
        return f"parts of {host.address_text(addresses[0] >> size << size)}/{BITS[host.family] - size}"
    texts = []
    for first, end in intervals(addresses):
        network, *further = islice(networks(host, (first, end)), 2)
        texts.append(f"{host.address_text(first)}-{host.address_text(end - 1)}" if further else network)
    return ", ".join(texts)


def describe_endpoint(host: Host, addresses: Ranges, port: Ranges, wording: Wording = PLAIN) -> str:
    """Return address and port, such as ``10.96.0.80:80``."""
    text = describe_addresses(host, addresses, wording)
    if port == ANY:
        return text
    if host.family != IPV4 and only(addresses) is not None:
        text = f"[{text}]"
    text, separator, exceptions = text.partition(" except ")
    return f"{text}:{describe_ports(port)}{separator}{exceptions}"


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


def describe_sources(host: Host, remote: Ranges, from_node: bool, pods: Ranges, wording: Wording = PLAIN) -> str:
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
        names = min([describe_addresses(host, remote, wording)], [*names, describe_addresses(host, rest, wording)],
                    key=lambda texts: len(", ".join(texts)))
    return ", ".join([*names, *([THIS_NODE] if from_node else [])])
