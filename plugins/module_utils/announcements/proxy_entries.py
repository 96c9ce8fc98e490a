# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets this node answer ARP and neighbour discovery for an address that it does not have.

With the address on a link, the node's own programs could be reached there after a flush, and kubelet or a CNI could
take it for the node's. So the kernel answers as a proxy, which ``arp_ignore`` does not affect. That needs:

- A proxy entry on the link.
- In IPv4, a route to another link, because the kernel answers only for what it would forward elsewhere. It leads to
  ``lo``, and is in the table ``local``: no routing rule comes before that, and no routing daemon exports it. It has
  the address of the link as its source. With ``route_localnet``, the node would otherwise connect from 127.0.0.1.
- In IPv6, ``proxy_ndp`` of ``all``. With that of the link alone, the unicast probes of a router get no answer.

Entries and routes have ``OWN_PROTOCOL``. Those without it belong to somebody else.
"""

from __future__ import annotations

import errno
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.netlink import NETLINK_ROUTE, Netlink, attribute, attributes
from ..netfilter.kernel.routes import LOCAL_TABLE, OWN_PROTOCOL
from ..netfilter.model import IPV4, IPV6

PROXY_NDP = "net/ipv6/conf/all/proxy_ndp"

# Constants of linux/netlink.h, rtnetlink.h and neighbour.h.
_NEW_ROUTE, _DELETE_ROUTE, _GET_ROUTE, _NEW_NEIGHBOUR, _DELETE_NEIGHBOUR, _GET_NEIGHBOUR = 24, 25, 26, 28, 29, 30
_CREATE, _APPEND = 0x400, 0x800
_SOL_NETLINK, _STRICT_CHECK = 270, 12
_ROUTE, _NEIGHBOUR = struct.Struct("=BBBBBBBBI"), struct.Struct("=BxxxiHBB")
_DESTINATION, _INTERFACE, _SOURCE, _NEIGHBOUR_PROTOCOL = 1, 4, 7, 12
_PROXY, _PERMANENT, _SCOPE_LINK, _UNICAST, _LOOPBACK_INDEX = 0x8, 0x80, 253, 1, 1
_ALREADY_GONE = (errno.ENOENT, errno.ESRCH, errno.ENODEV)


class Announcement(NamedTuple):
    """An address for which the node answers on a link."""

    address: str
    #: Empty if only the route is left. The kernel deletes the entries of a link that goes down.
    link: str
    #: False if the node lacks something that the kernel needs to answer.
    is_complete: bool = True
    #: That of its route; empty if it has none.
    source: str = ""

    @property
    def family(self) -> str:
        """The address family."""
        return IPV6 if ":" in self.address else IPV4


class _FilteringNetlink(Netlink):
    """Lets the kernel select the routes of a dump. Linux before 4.20 sends all."""

    def __init__(self) -> None:
        super().__init__(NETLINK_ROUTE)
        with suppress(OSError):
            self._socket.setsockopt(_SOL_NETLINK, _STRICT_CHECK, 1)


def read_announcements(has_proxy_ndp: bool) -> list[Announcement]:
    """Return the announcements of this node, sorted. Raises ``NetfilterError``."""
    with _kernel("the node's proxy entries could not be read") as kernel:
        entries, routed = list(_own_entries(kernel)), dict(_own_routes(kernel))
    announcements = [Announcement(address, link, has_proxy_ndp if ":" in address else address in routed,
                                  routed.get(address, "")) for address, link in entries]
    left_routes = routed.keys() - {address for address, _link in entries}
    return sorted([*announcements, *(Announcement(address, "", False) for address in left_routes)])


def _own_entries(kernel: Netlink) -> Iterator[tuple[str, str]]:
    for message in kernel.dump(_GET_NEIGHBOUR, _NEIGHBOUR.pack(socket.AF_UNSPEC, 0, 0, _PROXY, 0)):
        family, index = _NEIGHBOUR.unpack_from(message)[:2]
        fields = dict(attributes(message, _NEIGHBOUR.size))
        if fields.get(_NEIGHBOUR_PROTOCOL) == bytes([OWN_PROTOCOL]):
            # The link can have been deleted since, and the entry with it.
            with suppress(OSError):
                yield socket.inet_ntop(family, fields[_DESTINATION]), socket.if_indextoname(index)


def _own_routes(kernel: Netlink) -> Iterator[tuple[str, str]]:
    """Yield destination and source."""
    try:
        messages = kernel.dump(_GET_ROUTE, _ROUTE.pack(socket.AF_INET, 0, 0, 0, LOCAL_TABLE, OWN_PROTOCOL, 0, 0, 0))
    except FileNotFoundError:
        # The table does not exist before the first address.
        return
    for message in messages:
        _family, length, _source, _tos, table, protocol = _ROUTE.unpack_from(message)[:6]
        if (length, table, protocol) == (32, LOCAL_TABLE, OWN_PROTOCOL):
            fields = dict(attributes(message, _ROUTE.size))
            yield socket.inet_ntoa(fields[_DESTINATION]), socket.inet_ntoa(fields[_SOURCE]) if _SOURCE in fields else ""


def add_announcement(announcement: Announcement) -> None:
    """Add the entry unless it exists, and replace the route. Raises ``NetfilterError``."""
    with _kernel(f"{announcement.address} could not be announced on {announcement.link}") as kernel:
        if announcement.family == IPV4:
            source = attribute(_SOURCE, socket.inet_aton(announcement.source)) if announcement.source else b""
            with _unless_gone():
                kernel.request(_DELETE_ROUTE, _route(announcement.address))
            kernel.request(_NEW_ROUTE, _route(announcement.address) + source, _CREATE | _APPEND)
        if announcement.link:
            kernel.request(_NEW_NEIGHBOUR, _entry(announcement) + attribute(_NEIGHBOUR_PROTOCOL, bytes([OWN_PROTOCOL])),
                           _CREATE)


def delete_announcement(announcement: Announcement, keeps_route: bool = False) -> None:
    """Delete the entry and the route, if they exist. Raises ``NetfilterError``."""
    with _kernel(f"the announcement of {announcement.address} could not be withdrawn") as kernel:
        if announcement.link:
            with _unless_gone():
                kernel.request(_DELETE_NEIGHBOUR, _entry(announcement))
        if announcement.family == IPV4 and not keeps_route:
            with _unless_gone():
                kernel.request(_DELETE_ROUTE, _route(announcement.address))


def _entry(announcement: Announcement) -> bytes:
    family = socket.AF_INET if announcement.family == IPV4 else socket.AF_INET6
    try:
        index = socket.if_nametoindex(announcement.link)
    except OSError:
        raise OSError(errno.ENODEV, "the link does not exist") from None
    return _NEIGHBOUR.pack(family, index, _PERMANENT, _PROXY, 0) + attribute(
        _DESTINATION, socket.inet_pton(family, announcement.address))


def _route(address: str) -> bytes:
    return (_ROUTE.pack(socket.AF_INET, 32, 0, 0, LOCAL_TABLE, OWN_PROTOCOL, _SCOPE_LINK, _UNICAST, 0)
            + attribute(_DESTINATION, socket.inet_aton(address))
            + attribute(_INTERFACE, struct.pack("=I", _LOOPBACK_INDEX)))


@contextmanager
def _unless_gone() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in _ALREADY_GONE:
            raise


@contextmanager
def _kernel(failure: str) -> Iterator[Netlink]:
    try:
        with _FilteringNetlink() as kernel:
            yield kernel
    except OSError as error:
        raise NetfilterError(f"{failure}: {error}") from None
