# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read the addresses of this network namespace over netlink."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from ..errors import NetfilterError
from ..model import IPV4, IPV6
from ..rules.addresses import parse_address
from .netlink import NETLINK_ROUTE, Netlink, attributes

_SO_NETNS_COOKIE = 71
# Constants of linux/rtnetlink.h and linux/if_addr.h.
_RTM_DELLINK, _RTM_GETADDR = 17, 22
_IFADDRMSG = struct.Struct("=BBBBI")
_IFA_ADDRESS, _IFA_LOCAL = 1, 2
_RTM_GETROUTE = 26
_RTMSG = struct.Struct("=BBBBBBBBI")
_RTA_DST, _RTA_OIF, _RTA_TABLE = 1, 4, 15
_RT_TABLE_LOCAL, _RT_SCOPE_UNIVERSE = 255, 0
_RTN_LOCAL, _RTN_BROADCAST = 2, 3


class LocalRoute(NamedTuple):
    """A local route: the kernel accepts packets to its address as packets to this node."""

    family: str
    #: Without prefix length.
    address: str
    interface: str


def namespace_cookie() -> int:
    """Return a number for the network namespace of this thread. Since Linux 5.14, no later one gets the same."""
    try:
        with socket.socket() as probe:
            return int.from_bytes(probe.getsockopt(socket.SOL_SOCKET, _SO_NETNS_COOKIE, 8), "little")
    except OSError:
        return os.stat("/proc/thread-self/ns/net").st_ino


def local_addresses() -> list[str]:
    """Return all addresses of both families in canonical form, sorted. Raises ``NetfilterError``."""
    return sorted({address for address, _scope, _index in _addresses()})


def global_addresses(link: str) -> list[str] | None:
    """Return those of a link that reach other networks; None without that link. Raises ``NetfilterError``."""
    try:
        wanted = socket.if_nametoindex(link)
    except OSError:
        return None
    return [address for address, scope, index in _addresses() if (scope, index) == (_RT_SCOPE_UNIVERSE, wanted)]


def _addresses() -> Iterator[tuple[str, int, int]]:
    """Yield each address with its scope and the index of its link, in the order of the kernel."""
    try:
        with Netlink(NETLINK_ROUTE) as link:
            messages = link.dump(_RTM_GETADDR, _IFADDRMSG.pack(socket.AF_UNSPEC, 0, 0, 0, 0))
    except OSError as error:
        raise NetfilterError(f"the node's addresses could not be read: {error}") from None
    for message in messages:
        family, _length, _flags, scope, index = _IFADDRMSG.unpack_from(message)
        fields = dict(attributes(message, _IFADDRMSG.size))
        # On a point-to-point link, IFA_ADDRESS is the address of the peer.
        packed = fields.get(_IFA_LOCAL) or fields.get(_IFA_ADDRESS)
        if packed and family in (socket.AF_INET, socket.AF_INET6):
            yield _text_of(family, packed), scope, index


# The link of each pod has an address on the node.
@lru_cache(1024)
def _text_of(family: int, packed: bytes) -> str:
    return parse_address(socket.inet_ntop(family, packed)).text


def local_routes(broadcast: bool = False) -> list[LocalRoute]:
    """Return the local routes of both families (``ip route show table local``), sorted. Raises ``NetfilterError``.

    ``broadcast``: return the routes to broadcast addresses instead
    """
    route_type = _RTN_BROADCAST if broadcast else _RTN_LOCAL
    routes = set()
    try:
        with Netlink(NETLINK_ROUTE) as link:
            for family in (socket.AF_INET, socket.AF_INET6):
                for message in link.dump(_RTM_GETROUTE, _RTMSG.pack(family, 0, 0, 0, 0, 0, 0, 0, 0)):
                    route = _parse_route(family, message, route_type)
                    if route is not None:
                        routes.add(route)
    except OSError as error:
        raise NetfilterError(f"the node's local routes could not be read: {error}") from None
    return sorted(routes)


def _parse_route(family: int, message: bytes, expected_type: int) -> LocalRoute | None:
    _family, _length, _source, _tos, short_table, _protocol, _scope, route_type, _flags = _RTMSG.unpack_from(message)
    if route_type != expected_type:
        return None
    fields = dict(attributes(message, _RTMSG.size))
    table = struct.unpack("=I", fields[_RTA_TABLE])[0] if _RTA_TABLE in fields else short_table
    if table != _RT_TABLE_LOCAL or _RTA_DST not in fields or _RTA_OIF not in fields:
        return None
    try:
        interface = socket.if_indextoname(struct.unpack("=I", fields[_RTA_OIF])[0])
    except OSError:
        # The interface was deleted since, for example together with its pod.
        return None
    return LocalRoute(IPV4 if family == socket.AF_INET else IPV6, socket.inet_ntop(family, fields[_RTA_DST]), interface)


def interfaces() -> set[str]:
    """Return the names of the interfaces in this network namespace."""
    try:
        with open("/proc/net/dev", encoding="utf-8") as table:
            return {line.partition(":")[0].strip() for line in table if ":" in line}
    except OSError:
        return set()


def delete_interface(name: str) -> None:
    """Delete an interface with its addresses. Raises ``NetfilterError``."""
    try:
        with Netlink(NETLINK_ROUTE) as link:
            link.request(_RTM_DELLINK, struct.pack("=BBHiII", 0, 0, 0, socket.if_nametoindex(name), 0, 0))
    except OSError as error:
        raise NetfilterError(f"the interface {name} could not be deleted: {error}") from None
