# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads links, routes, routing rules and neighbours of this network namespace over netlink."""

from __future__ import annotations

import errno
import socket
import struct
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from ..errors import NetfilterError
from ..model import IPV4, IPV6
from .netlink import NETLINK_ROUTE, Netlink, attributes, printable_name
from .routes import (
    LINK_SYSCTLS,
    MOST_ROUTES,
    PAIRS,
    PORT_STATES,
    ROUTE_TYPES,
    RULE_ACTIONS,
    FdbEntry,
    Link,
    Neighbour,
    NextHop,
    Route,
    with_next_hops,
)
from .tc_filters import filtered_links
from .tcx_programs import links_with_programs

# Constants of linux/rtnetlink.h, if_link.h, if_addr.h, if_tunnel.h, neighbour.h, nexthop.h and fib_rules.h.
_GET_LINK, _GET_ADDRESS, _GET_ROUTE, _GET_NEIGHBOUR, _GET_RULE, _GET_NEXT_HOP = 18, 22, 26, 30, 34, 106
_CARRIER_CHANGES = 35
_LINK, _ADDRESS, _ROUTE, _HOP, _HOP_OBJECT, _NEIGHBOUR = map(
    struct.Struct, ("=BBHiII", "=BBBBI", "=BBBBBBBBI", "=HBBi", "=BBBBI", "=BxxxiHBB"))
_MAC, _NAME, _MTU, _PARENT, _MASTER, _INFO, _LINK_FAMILIES, _PROMISCUITY, _PARENT_NAMESPACE, _XDP = (
    1, 3, 4, 5, 10, 18, 26, 30, 37, 43)
_UP, _LOWER_UP, _BRIDGE_CALLS = 0x1, 0x10000, {IPV4: 36, IPV6: 37}
_DESTINATION, _SOURCE, _INTERFACE, _GATEWAY, _METRIC, _PREFERRED, _METRICS, _MULTIPATH, _TABLE, _VIA, _HOP_ID = (
    1, 2, 4, 5, 6, 7, 8, 9, 15, 18, 30)
#: With the realm, statistics, the preference, the expiry, padding and the type of an ``encap``.
_KNOWN_OF_ROUTE = {_DESTINATION, _SOURCE, _INTERFACE, _GATEWAY, _METRIC, _PREFERRED, _METRICS, _MULTIPATH, _TABLE, _VIA,
                   _HOP_ID, 11, 12, 17, 20, 23, 24, 21}
_ENCAP, _CLONED, _DEAD, _ONLINK, _LINKDOWN, _INVERT = 22, 0x200, 0x1, 0x4, 0x10, 0x2
_RULE_NUMBERS = {4: "goto", 6: "priority", 10: "fwmark", 14: "suppress_prefixlength", 15: "table", 16: "fwmask",
                 22: "ipproto"}
_RULE_NAMES, _RULE_PORTS, _PORT_MASKS = {3: "iif", 17: "oif"}, {23: "sport", 24: "dport"}, (28, 29)
_RULE_OTHERS = {12: "tun_id", 13: "suppress_ifgroup", 19: "l3mdev", 20: "uidrange", 25: "dscp", 26: "flowlabel"}
#: The realm, padding, the protocol, and the masks of ``flowlabel`` and ``dscp``.
_HARMLESS_OF_RULE = (11, 18, 21, 27, 30)
_STATES = {0x1: "incomplete", 0x2: "reachable", 0x4: "stale", 0x8: "delay", 0x10: "probe", 0x20: "failed",
           0x40: "noarp", 0x80: "permanent"}
_NO_ARP, _STATIC, _LEARNED_ELSEWHERE, _AF_BRIDGE = 0x40, 0xC0, 0x10, 7
_VIA_LINK, _VIA_NAMESPACE = 8, 10
_FAMILIES = {IPV4: socket.AF_INET, IPV6: socket.AF_INET6}
_Fields = Mapping[int, bytes]


def read_network() -> dict[str, Any]:
    """Return ``links`` by name, and ``routes`` and ``rules`` by family. Raises ``NetfilterError``."""
    with _kernel("routes") as kernel:
        # Routes first: then each of their interfaces is known, unless it was deleted since.
        routes, rules = ({family: [message for message in _dump(kernel, kind, number) if message[0] == number]
                          for family, number in _FAMILIES.items()} for kind in (_GET_ROUTE, _GET_RULE))
        hop_messages = _dump(kernel, _GET_NEXT_HOP, 0, _HOP_OBJECT.size)
        links = _read_links(kernel)
        filtered = filtered_links(kernel, {link.ifindex for link in links.values() if link.kind == "ifb"})
    names = {link.ifindex: name for name, link in links.items()}
    _add_doubt(links, filtered, "the tc filter")
    _add_doubt(links, links_with_programs(names), "the tcx program")
    hops = _hop_objects(hop_messages, names)
    return {"links": links, "rules": {family: list(map(_rule, rules[family])) for family in rules},
            "routes": {family: list(filter(None, (_route(message, names, hops) for message in messages)))
                       for family, messages in routes.items() if len(messages) <= MOST_ROUTES}}


def _add_doubt(links: dict[str, Link], indexes: set[int], title: str) -> None:
    links.update({name: link._replace(others=(*link.others, title)) for name, link in links.items()
                  if link.ifindex in indexes})


def read_links() -> dict[str, Link]:
    """Return only the links, without their filters. Raises ``NetfilterError``."""
    with _kernel("links") as kernel:
        return _read_links(kernel)


def link_kinds() -> set[str]:
    """Return the kinds of all links. Raises ``NetfilterError``."""
    with _kernel("links") as kernel:
        messages = kernel.dump(_GET_LINK, bytes(_LINK.size))
    return {printable_name(_nested(dict(attributes(message, _LINK.size)), _INFO).get(1, b"")) for message in messages}


def _read_links(kernel: Netlink) -> dict[str, Link]:
    messages = [(_LINK.unpack_from(message)[3], _LINK.unpack_from(message)[4], dict(attributes(message, _LINK.size)))
                for message in kernel.dump(_GET_LINK, bytes(_LINK.size))]
    addresses = kernel.dump(_GET_ADDRESS, bytes(_ADDRESS.size))
    names = {index: printable_name(fields[_NAME]) for index, _flags, fields in messages}
    links = {names[index]: _link(index, flags, fields, names) for index, flags, fields in messages}
    for message in addresses:
        family, length, _flags, _scope, index = _ADDRESS.unpack_from(message)
        fields = dict(attributes(message, _ADDRESS.size))
        if index in names and family in _FAMILIES.values():
            links[names[index]].addresses.append(f"{_address(fields.get(2) or fields[1])}/{length}")
    return links


def peer_index(link: int | str) -> int:
    """Return ``Link.peer_index`` of the link with an index or a name; 0 without it. Raises ``NetfilterError``."""
    with _kernel("links") as kernel:
        try:
            index = socket.if_nametoindex(link) if isinstance(link, str) else link
            message = kernel.request(_GET_LINK, _LINK.pack(0, 0, 0, index, 0, 0))[0]
        except OSError as error:
            # The first call gives no number for its error.
            if error.errno in (errno.ENODEV, None):
                return 0
            raise
    fields = dict(attributes(message, _LINK.size))
    return _number(fields, _PARENT) if printable_name(_nested(fields, _INFO).get(1, b"")) in PAIRS else 0


def link_condition(name: str) -> tuple[str, bool, int]:
    """Return the MAC of a link, whether it has a carrier, and how often that has changed. Raises ``NetfilterError``."""
    with _kernel("links") as kernel:
        message = kernel.request(_GET_LINK, _LINK.pack(0, 0, 0, socket.if_nametoindex(name), 0, 0))[0]
    fields = dict(attributes(message, _LINK.size))
    flags = _LINK.unpack_from(message)[4]
    return _mac(fields.get(_MAC, b"")), bool(flags & _LOWER_UP), _number(fields, _CARRIER_CHANGES)


def read_neighbours() -> Iterator[Neighbour]:
    """Yield the neighbours of both families that ``ip neigh`` lists. Raises ``NetfilterError``."""
    for family, interface, _via, state, flags, fields in _entries(0):
        if family in _FAMILIES.values() and (state & ~_NO_ARP or flags & _LEARNED_ELSEWHERE):
            yield Neighbour(_address(fields[1]), _mac(fields.get(2, b"")), interface, _STATES.get(state, ""))


def read_fdb() -> Iterator[FdbEntry]:
    """Yield the entries of tunnels in the FDB. Raises ``NetfilterError``."""
    for family, interface, via, state, _flags, fields in _entries(_AF_BRIDGE):
        if family == _AF_BRIDGE and (1 in fields or 13 in fields):
            yield FdbEntry(_mac(fields.get(2, b"")), interface, _address(fields.get(1, b"")), bool(state & _STATIC),
                           int.from_bytes(fields.get(6, b""), "big"), _number(fields, 7), via)


def _entries(family: int) -> Iterator[tuple[int, str, str, int, int, _Fields]]:
    with _kernel("neighbours") as kernel:
        messages, names = _dump(kernel, _GET_NEIGHBOUR, family), dict(socket.if_nameindex())
    for message in messages:
        own_family, index, state, flags, _type = _NEIGHBOUR.unpack_from(message)
        if index in names:
            fields = dict(attributes(message, _NEIGHBOUR.size))
            via = "" if _VIA_NAMESPACE in fields else names.get(_number(fields, _VIA_LINK), "")
            yield own_family, names[index], via, state, flags, fields


@contextmanager
def _kernel(subject: str) -> Iterator[Netlink]:
    try:
        with Netlink(NETLINK_ROUTE) as kernel:
            yield kernel
    except OSError as error:
        raise NetfilterError(f"the node's {subject} could not be read: {error}") from None


def _dump(kernel: Netlink, kind: int, family: int, size: int = _ROUTE.size) -> list[bytes]:
    try:
        return kernel.dump(kind, bytes([family]).ljust(size, b"\0"))
    except OSError as error:
        if error.errno in (errno.EOPNOTSUPP, errno.EAFNOSUPPORT):
            return []
        raise


def _link(index: int, flags: int, fields: _Fields, names: Mapping[int, str]) -> Link:
    info = _nested(fields, _INFO)
    kind, data, parent = printable_name(info.get(1, b"")), _nested(info, 2), _number(fields, _PARENT)
    ipv4 = _nested(_nested(fields, _LINK_FAMILIES), socket.AF_INET).get(1, b"")
    is_here = _PARENT_NAMESPACE not in fields
    link = Link(
        kind, [], {name: int.from_bytes(ipv4[4 * at:4 * at + 4], sys.byteorder) for name, at in LINK_SYSCTLS.items()},
        calls_netfilter=tuple(name for name, key in _BRIDGE_CALLS.items() if kind == "bridge" and _number(data, key)),
        master=names.get(_number(fields, _MASTER), ""), ifindex=index, up=bool(flags & _UP),
        carrier=bool(flags & _LOWER_UP), mtu=_number(fields, _MTU), mac=_mac(fields.get(_MAC, b"")),
        lower=names.get(parent, "") if is_here and kind not in PAIRS and parent != index else "",
        peer_index=parent if kind in PAIRS else 0, promiscuous=bool(_number(fields, _PROMISCUITY)),
        others=("the XDP program",) if _number(_nested(fields, _XDP), 2) else (), proxy_arp=any(ipv4[8:12]))
    if printable_name(info.get(4, b"")) == "bridge":
        port = _nested(info, 5)
        link = link._replace(hairpin=bool(_number(port, 4)), port_state=PORT_STATES[_number(port, 1)])
    if kind == "vxlan":
        return link._replace(
            port=int.from_bytes(data.get(15, b""), "big"), vni=_number(data, 1), learning=bool(_number(data, 7)),
            local=_outer(data, 4, 17), remote=_outer(data, 2, 16), external=bool(_number(data, 25)),
            lower=names.get(_number(data, 3), "") if is_here else "")
    if kind == "ipip":
        return link._replace(local=_outer(data, 2), remote=_outer(data, 3), external=19 in data)
    return link


def _hop_objects(messages: list[bytes], names: Mapping[int, str]) -> dict[int, list[NextHop]]:
    """Return the next hops of each object of ``ip nexthop``."""
    hops: dict[int, list[NextHop]] = {}
    groups: dict[int, bytes] = {}
    for message in messages:
        flags, fields = _HOP_OBJECT.unpack_from(message)[4], dict(attributes(message, _HOP_OBJECT.size))
        if 2 in fields:
            groups[_number(fields, 1)] = fields[2]
        else:
            hops[_number(fields, 1)] = [NextHop(
                _address(fields.get(6, b"")), names.get(_number(fields, 5), ""), bool(flags & _ONLINK),
                bool(flags & _LINKDOWN), ("encap",) if 8 in fields else ())]
    for number, members in groups.items():
        hops[number] = [hop for (member,) in struct.iter_unpack("=I4x", members) for hop in hops.get(member, ())]
    return hops


def _route(message: bytes, names: Mapping[int, str], objects: Mapping[int, list[NextHop]]) -> Route | None:
    family, length, source_length, tos, table, protocol, _scope, kind, flags = _ROUTE.unpack_from(message)
    fields = dict(attributes(message, _ROUTE.size))
    if flags & (_CLONED | _DEAD) or kind not in ROUTE_TYPES:
        return None
    hops, rest = [_hop(names.get(_number(fields, _INTERFACE), ""), flags, fields)], fields.get(_MULTIPATH, b"")
    while len(rest) >= _HOP.size:
        size, hop_flags, _weight, index = _HOP.unpack_from(rest)
        if not hop_flags & _DEAD:
            hops.append(_hop(names.get(index, ""), hop_flags, dict(attributes(rest[:size], _HOP.size))))
        rest = rest[max(size, _HOP.size):]
    others: tuple[str, ...] = ()
    if _HOP_ID in fields and _INTERFACE not in fields and _MULTIPATH not in fields:
        # net.ipv4.nexthop_compat_mode is 0.
        hops = objects.get(_number(fields, _HOP_ID), [])
        others = () if hops else ("nhid",)
    network = fields.get(_DESTINATION) or bytes(4 if family == socket.AF_INET else 16)
    selector = (f"from {_address(fields[_SOURCE])}/{source_length}" if source_length else
                f"tos {tos:#04x}" if tos else "")
    return with_next_hops(Route(
        _number(fields, _TABLE) or table, f"{_address(network)}/{length}", ROUTE_TYPES[kind], _number(fields, _METRIC),
        source=_address(fields.get(_PREFERRED, b"")), mtu=_number(_nested(fields, _METRICS), 2), protocol=protocol,
        selector=selector, others=others), hops)


def _hop(interface: str, flags: int, fields: _Fields) -> NextHop:
    return NextHop(_address(fields.get(_GATEWAY) or fields.get(_VIA, b"")[2:]), interface, bool(flags & _ONLINK),
                   bool(flags & _LINKDOWN),
                   ["encap" if key == _ENCAP else f"attribute {key}" for key in fields if key not in _KNOWN_OF_ROUTE])


def _rule(message: bytes) -> dict[str, Any]:
    """Return a routing rule with the keywords of ``ip rule``. ``others`` names further conditions."""
    _family, to_length, from_length, tos, table, _one, _two, action, flags = _ROUTE.unpack_from(message)
    rule: dict[str, Any] = {"priority": 0, "table": table, "action": RULE_ACTIONS.get(action, "blackhole"),
                            "not": bool(flags & _INVERT), "others": ["tos"] if tos else []}
    for kind, value in attributes(message, _ROUTE.size):
        if kind in (_DESTINATION, _SOURCE):
            name, length = ("to", to_length) if kind == _DESTINATION else ("from", from_length)
            rule[name] = f"{_address(value)}/{length}"
        elif kind in _RULE_NUMBERS:
            rule[_RULE_NUMBERS[kind]] = int.from_bytes(value, sys.byteorder)
        elif kind in _RULE_NAMES:
            rule[_RULE_NAMES[kind]] = printable_name(value)
        elif kind in _RULE_PORTS:
            rule[_RULE_PORTS[kind]] = list(struct.unpack("=HH", value))
        elif kind not in _HARMLESS_OF_RULE and not (kind in _PORT_MASKS and value == b"\xff\xff"):
            rule["others"].append(_RULE_OTHERS.get(kind, f"attribute {kind}"))
            if kind in _PORT_MASKS:
                rule.pop("sport" if kind == _PORT_MASKS[0] else "dport", None)
    if rule.get("suppress_prefixlength", 0) > 128:
        del rule["suppress_prefixlength"]
    return {**rule, "others": sorted(rule["others"])}


def _nested(fields: _Fields, key: int) -> _Fields:
    return dict(attributes(fields[key])) if key in fields else {}


def _number(fields: _Fields, key: int) -> int:
    return int.from_bytes(fields.get(key, b""), sys.byteorder)


def _mac(packed: bytes) -> str:
    return packed.hex(":") if len(packed) == 6 else ""


def _outer(data: _Fields, *keys: int) -> str:
    return next((_address(data[key]) for key in keys if any(data.get(key, b""))), "")


def _address(packed: bytes) -> str:
    return socket.inet_ntop(socket.AF_INET if len(packed) == 4 else socket.AF_INET6, packed) if packed else ""
