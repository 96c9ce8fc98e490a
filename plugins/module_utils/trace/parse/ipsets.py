# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The match ``-m set``: looks packets up in an ipset as the kernel does."""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.model import IPV4, CurrentSet
from ..model import packets as field
from ..model.host import Host
from ..model.ranges import Ranges, interface_names, single, subtract, union
from ..model.values import network_ranges, protocol_number

#: Protocols whose ports can be members.
_WITH_PORTS = ("tcp", "udp", "sctp", "udplite")
_ADDRESS = {"src": field.SOURCE, "dst": field.DESTINATION}
_PORT = {"src": field.SOURCE_PORT, "dst": field.DESTINATION_PORT}
_INTERFACE = {"src": field.IN_INTERFACE, "dst": field.OUT_INTERFACE}

_Parts = tuple[tuple[int, Ranges], ...]


def set_members(host: Host, name: str, directions: Sequence[str], exceptions: bool) -> list[dict[int, Ranges]] | None:
    """Return sets of packets, one of which contains each packet that matches an ipset. None if they are unknown.

    ``directions``: ``src`` or ``dst`` for each part of a member. ``exceptions``: the members with ``nomatch`` match
    instead of the others, as with ``--return-nomatch``.
    """
    found = host.find_set(name)
    if found is None or not found.type:
        return None
    if found.type == "list:set":
        # The kernel allows no lists in a list.
        parts = [None if getattr(host.find_set(one), "type", "") == found.type
                 else set_members(host, one, directions, exceptions) for one in sorted(found.members)]
        return None if None in parts else [one for part in parts for one in part or ()]
    kinds = found.type.partition(":")[2].split(",")
    if len(kinds) > len(directions) or found.family == ("inet6" if host.family == IPV4 else "inet"):
        return []
    try:
        return _members(found, kinds, directions, exceptions and "net" in kinds)
    except (ValueError, KeyError):
        return None


def _members(found: CurrentSet, kinds: Sequence[str], directions: Sequence[str],
             exceptions: bool) -> list[dict[int, Ranges]]:
    if found.exceptions and kinds.count("net") > 1:
        raise ValueError("exceptions in a set with two networks")
    flagged, main = set(found.exceptions), kinds.index("net") if "net" in kinds else 0
    #: The values of the main part by all other parts, then by size and by whether they match.
    groups: dict[tuple[int, _Parts], dict[tuple[int, bool], list[Ranges]]] = {}
    for member in found.members:
        parts = [_part(*one, found.netmask) for one in zip(member.split(","), kinds, directions)]
        (position, values), *others = [one for part in (parts.pop(main), *parts) for one in part]
        if len({position, *dict(others)}) <= len(others):
            raise ValueError("two parts concern the same field")
        groups.setdefault((position, tuple(others)), {}).setdefault(
            (values[1] - values[0], (member in flagged) == exceptions), []).append(values)
    sets = []
    for (position, rest), by_size in groups.items():
        matching: Ranges = ()
        # The most specific network decides.
        for (_size, matches), networks in sorted(by_size.items(), reverse=True):
            matching = union([matching, *networks]) if matches else subtract(matching, union(networks))
        sets.append({position: matching, **dict(rest)})
    return sets


def _part(text: str, kind: str, direction: str, netmask: int) -> _Parts:
    """Return fields and values for one part of a member. Raises ``ValueError`` for one that is not known."""
    if kind in ("ip", "net"):
        return ((_ADDRESS[direction], network_ranges(f"{text}/{netmask}" if netmask and "/" not in text else text)),)
    if kind == "iface" and ":" not in text:
        return ((_INTERFACE[direction], interface_names(text)),)
    protocol, _colon, port = text.rpartition(":")
    if kind != "port" or protocol not in ("", *_WITH_PORTS):
        raise ValueError(text)
    numbers = union(single(protocol_number(name)) for name in ([protocol] if protocol else _WITH_PORTS[:2]))
    return (_PORT[direction], single(int(port))), (field.PROTOCOL, numbers)
