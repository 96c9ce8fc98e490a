# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read links, routes and routing rules of this network namespace over netlink, as values that JSON can hold."""

from __future__ import annotations

import errno
import socket
import struct
import sys
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_ROUTE,
    Netlink,
    attributes,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6

# Constants of linux/rtnetlink.h, if_link.h, if_addr.h, ip.h and fib_rules.h.
_GET_LINK, _GET_ADDRESS, _GET_ROUTE, _GET_RULE = 18, 22, 26, 34
_LINK, _ADDRESS, _ROUTE, _NEXT_HOP = map(struct.Struct, ("=BBHiII", "=BBBBI", "=BBBBBBBBI", "=HBBi"))
_LINK_NAME, _LINK_MASTER, _LINK_INFO, _LINK_FAMILIES = 3, 10, 18, 26
_VXLAN_PORT, _BRIDGE_CALLS = 15, {IPV4: 36, IPV6: 37}
_DESTINATION, _SOURCE, _INTERFACE, _GATEWAY, _METRIC, _PREFERRED, _MULTIPATH, _TABLE, _VIA = 1, 2, 4, 5, 6, 7, 9, 15, 18
_CLONED, _DEAD, _INVERT = 0x200, 0x1, 0x2
_TYPES = {1: "unicast", 2: "local", 3: "broadcast", 4: "anycast", 5: "multicast", 6: "blackhole", 7: "unreachable",
          8: "prohibit", 9: "throw"}
_ACTIONS = {1: "lookup", 2: "goto", 3: "nop", 6: "blackhole", 7: "unreachable", 8: "prohibit"}
_RULE_NUMBERS = {4: "goto", 6: "priority", 10: "fwmark", 14: "suppress_prefixlength", 15: "table", 16: "fwmask",
                 22: "ipproto"}
_RULE_NAMES, _RULE_PORTS = {3: "iif", 17: "oif"}, {23: "sport", 24: "dport"}
_RULE_OTHERS = {12: "tun_id", 19: "l3mdev", 20: "uidrange", 25: "dscp", 26: "flowlabel"}
_FAMILIES = {IPV4: socket.AF_INET, IPV6: socket.AF_INET6}
#: The sysctls ``net.ipv4.conf.NAME.*`` that a link reports, with their positions.
LINK_SYSCTLS = {"forwarding": 0, "rp_filter": 7, "accept_local": 22, "src_valid_mark": 23, "route_localnet": 25}
#: A node with more routes in one family, such as a router with a full BGP table, is treated as if they were unknown.
MOST_ROUTES = 100_000


class Link(NamedTuple):
    """A network interface."""

    #: Such as ``veth`` or ``bridge``; empty for hardware.
    kind: str
    #: With prefix length, the primary one first.
    addresses: list[str]
    sysctls: dict[str, int]
    #: The UDP port of VXLAN.
    port: int = 0
    #: The families for which a bridge calls netfilter, whatever the sysctl says.
    calls_netfilter: Sequence[str] = ()
    #: The bridge or bond that it is a port of.
    master: str = ""


class Route(NamedTuple):
    """A route."""

    table: int
    network: str
    type: str
    metric: int = 0
    #: Those of all next hops.
    interfaces: Sequence[str] = ()
    gateway: str = ""
    source: str = ""


def read_network() -> dict[str, Any]:
    """Return ``links`` by name, and ``routes`` and ``rules`` by family. Raises ``NetfilterError``."""
    try:
        with Netlink(NETLINK_ROUTE) as kernel:
            # Routes first: then each of their interfaces is known, unless it was deleted since.
            routes, rules = ({family: [one for one in _dump(kernel, kind, number) if one[0] == number]
                              for family, number in _FAMILIES.items()} for kind in (_GET_ROUTE, _GET_RULE))
            link_fields = {_LINK.unpack_from(one)[3]: dict(attributes(one, _LINK.size))
                           for one in kernel.dump(_GET_LINK, bytes(_LINK.size))}
            addresses = kernel.dump(_GET_ADDRESS, bytes(_ADDRESS.size))
    except OSError as error:
        raise NetfilterError(f"the node's routes could not be read: {error}") from None
    names = {index: _name(fields[_LINK_NAME]) for index, fields in link_fields.items()}
    links = {names[index]: _link(fields, names) for index, fields in link_fields.items()}
    for message in addresses:
        family, length, _flags, _scope, index = _ADDRESS.unpack_from(message)
        fields = dict(attributes(message, _ADDRESS.size))
        if index in names and family in _FAMILIES.values():
            links[names[index]].addresses.append(f"{_address(fields.get(2) or fields[1])}/{length}")
    return {"links": links, "rules": {family: list(map(_rule, rules[family])) for family in rules},
            "routes": {family: list(filter(None, (_route(one, names) for one in messages)))
                       for family, messages in routes.items() if len(messages) <= MOST_ROUTES}}


def _dump(kernel: Netlink, kind: int, family: int) -> list[bytes]:
    try:
        return kernel.dump(kind, bytes([family]).ljust(_ROUTE.size, b"\0"))
    except OSError as error:
        if error.errno in (errno.EOPNOTSUPP, errno.EAFNOSUPPORT):
            return []
        raise


def _link(fields: Mapping[int, bytes], names: Mapping[int, str]) -> Link:
    info = dict(attributes(fields.get(_LINK_INFO, b"")))
    kind, data = _name(info.get(1, b"")), dict(attributes(info.get(2, b"")))
    ipv4 = dict(attributes(dict(attributes(fields.get(_LINK_FAMILIES, b""))).get(socket.AF_INET, b""))).get(1, b"")
    return Link(
        kind, [], {name: _number(ipv4[4 * at:4 * at + 4]) for name, at in LINK_SYSCTLS.items()},
        int.from_bytes(data.get(_VXLAN_PORT, b""), "big") if kind == "vxlan" else 0,
        [family for family, key in _BRIDGE_CALLS.items() if kind == "bridge" and _number(data.get(key, b""))],
        names.get(_number(fields.get(_LINK_MASTER, b"")), ""))


def _route(message: bytes, names: Mapping[int, str]) -> Route | None:
    family, length, source_length, tos, table, _protocol, _scope, kind, flags = _ROUTE.unpack_from(message)
    fields = dict(attributes(message, _ROUTE.size))
    if flags & (_CLONED | _DEAD) or tos or source_length or kind not in _TYPES:
        return None
    hops, rest = [(_number(fields.get(_INTERFACE, b"")), fields)], fields.get(_MULTIPATH, b"")
    while len(rest) >= _NEXT_HOP.size:
        size, hop_flags, _weight, index = _NEXT_HOP.unpack_from(rest)
        if not hop_flags & _DEAD:
            hops.append((index, dict(attributes(rest[:size], _NEXT_HOP.size))))
        rest = rest[max(size, _NEXT_HOP.size):]
    gateways = [hop.get(_GATEWAY) or hop.get(_VIA, b"")[2:] for _index, hop in hops]
    network = fields.get(_DESTINATION) or bytes(4 if family == socket.AF_INET else 16)
    return Route(_number(fields.get(_TABLE, b"")) or table, f"{_address(network)}/{length}", _TYPES[kind],
                 _number(fields.get(_METRIC, b"")), tuple(dict.fromkeys(names[at] for at, _hop in hops if at in names)),
                 _address(next(filter(None, gateways), b"")), _address(fields.get(_PREFERRED, b"")))


def _rule(message: bytes) -> dict[str, Any]:
    """Return a routing rule with the keywords of ``ip rule``. ``others`` names further conditions."""
    _family, to_length, from_length, tos, table, _one, _two, action, flags = _ROUTE.unpack_from(message)
    rule: dict[str, Any] = {"priority": 0, "table": table, "action": _ACTIONS.get(action, "blackhole"),
                            "not": bool(flags & _INVERT), "others": ["tos"] if tos else []}
    for kind, value in attributes(message, _ROUTE.size):
        if kind in (_DESTINATION, _SOURCE):
            name, length = ("to", to_length) if kind == _DESTINATION else ("from", from_length)
            rule[name] = f"{_address(value)}/{length}"
        elif kind in _RULE_NUMBERS:
            rule[_RULE_NUMBERS[kind]] = _number(value)
        elif kind in _RULE_NAMES:
            rule[_RULE_NAMES[kind]] = _name(value)
        elif kind in _RULE_PORTS:
            rule[_RULE_PORTS[kind]] = struct.unpack("=HH", value)
        elif kind in _RULE_OTHERS:
            rule["others"].append(_RULE_OTHERS[kind])
    if rule.get("suppress_prefixlength", 0) > 128:
        del rule["suppress_prefixlength"]
    return rule


def _number(value: bytes) -> int:
    return int.from_bytes(value, sys.byteorder)


def _name(value: bytes) -> str:
    return value.rstrip(b"\0").decode("utf-8", "replace")


def _address(packed: bytes) -> str:
    return socket.inet_ntop(socket.AF_INET if len(packed) == 4 else socket.AF_INET6, packed) if packed else ""
