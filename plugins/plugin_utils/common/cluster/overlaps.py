# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds networks of a cluster that overlap but must not."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.lenient import mapping_in, mappings_among
from ....module_utils.messages import one_line, short_repr
from ..libraries import controller_package

POOL, SERVICE_CIDR, POD_CIDR, NODE_NETWORK = "pool", "service CIDR", "pod CIDR", "node network"

#: Purposes whose networks must not overlap. Pod CIDRs are inside pools.
_CONFLICTS = frozenset(frozenset(pair) for pair in (
    (POOL, POOL), (POOL, SERVICE_CIDR), (SERVICE_CIDR, SERVICE_CIDR), (POD_CIDR, SERVICE_CIDR),
    (NODE_NETWORK, POOL), (NODE_NETWORK, SERVICE_CIDR), (NODE_NETWORK, POD_CIDR)))
_MAX_MESSAGES = 20


class Range(NamedTuple):
    """A network and its purpose."""

    purpose: str
    #: The object that defines the network.
    source: str
    version: int
    first: int
    last: int
    text: str


def find_overlaps(ranges: Iterable[Range]) -> list[str]:
    """Return a message for each pair of networks that must not overlap, up to a limit.

    Two networks are either nested or disjoint. So one pass in the order of addresses is enough, with a stack of the
    networks that contain the current one.
    """
    messages: list[str] = []
    enclosing: list[Range] = []
    for one in sorted(set(ranges), key=lambda each: (each.version, each.first, -each.last,
                                                     each.purpose == NODE_NETWORK, each)):
        while enclosing and (enclosing[-1].version, enclosing[-1].last) < (one.version, one.first):
            enclosing.pop()
        for other in reversed(enclosing):
            if frozenset((one.purpose, other.purpose)) in _CONFLICTS and not _is_allowed(other, one):
                messages.append(_message(other, one))
                if len(messages) > _MAX_MESSAGES:
                    return [*messages[:_MAX_MESSAGES], "…"]
        # Addresses of nodes contain no other network, and there can be thousands of them.
        if one.first != one.last or one.purpose != NODE_NETWORK:
            enclosing.append(one)
    return messages


def read_ranges(items: Iterable[Any]) -> Iterator[Range]:
    """Yield the networks in objects. Raises ``ClusterFileError`` for invalid ones."""
    for item in items:
        kind = item.get("kind") if isinstance(item, dict) else None
        if kind == "IPPool":
            yield _range(POOL, f"IPPool {_name(item)}", mapping_in(item, "spec").get("cidr"))
        elif kind == "ServiceCIDR":
            for text in _strings(mapping_in(item, "spec").get("cidrs")):
                yield _range(SERVICE_CIDR, f"ServiceCIDR {_name(item)}", text)
        elif kind == "Node":
            yield from _node_ranges(item)


def _node_ranges(item: Mapping[str, Any]) -> Iterator[Range]:
    source = f"Node {_name(item)}"
    spec = mapping_in(item, "spec")
    for text in _strings(spec.get("podCIDRs")) or _strings([spec.get("podCIDR")]):
        yield _range(POD_CIDR, source, text)
    for entry in mappings_among(mapping_in(item, "status").get("addresses")):
        if entry.get("type") in ("InternalIP", "ExternalIP"):
            yield _range(NODE_NETWORK, source, entry.get("address"))


def _range(purpose: str, source: str, text: object) -> Range:
    with controller_package():
        import netaddr

    try:
        if not isinstance(text, str):
            raise ValueError
        network = netaddr.IPNetwork(text)
    except (netaddr.AddrFormatError, ValueError):
        raise ClusterFileError(f"{source}: {short_repr(text)} is not a network or an address") from None
    return Range(purpose, source, network.version, network.first, network.last, str(network.cidr))


def _is_allowed(outer: Range, inner: Range) -> bool:
    """Return whether two networks may overlap despite their purposes."""
    return outer.purpose == inner.purpose == SERVICE_CIDR and (outer.first, outer.last) == (inner.first, inner.last)


def _message(outer: Range, inner: Range) -> str:
    relation = "is the same as" if (inner.first, inner.last) == (outer.first, outer.last) else "is inside"
    return (f"{inner.purpose} {inner.text} ({inner.source}) {relation} {outer.purpose} {outer.text} "
            f"({outer.source})")


def _strings(value: Any) -> list[str]:
    return [text for text in value if isinstance(text, str) and text] if isinstance(value, list) else []


def _name(item: Mapping[str, Any]) -> str:
    return one_line(mapping_in(item, "metadata").get("name"))
