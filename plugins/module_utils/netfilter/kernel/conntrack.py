# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find and delete stale flows: tracked connections that lead to removed endpoints, or have a wrong source.

This uses netlink, like kube-proxy 1.36. One request lists all flows, and one deletes each stale flow. The ``conntrack``
tool would need one process per address and endpoint, and it is not installed on all nodes.
"""

from __future__ import annotations

import errno
import re
import socket
import struct
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ..errors import FlowError, NetfilterError
from ..model import IPV4, IPV6
from ..source_flows import FlowEnds, SourceChange
from .interfaces import local_routes
from .netlink import NETLINK_NETFILTER, Netlink, attribute, attributes

UDP = 17
#: An address and a port.
Endpoint = tuple[str, int]

# Constants of linux/netfilter/nfnetlink_conntrack.h.
_GET, _DELETE = 0x101, 0x102
_NFGENMSG = struct.Struct("=BBH")
_CTA_TUPLE_ORIG, _CTA_TUPLE_REPLY, _CTA_ID, _CTA_ZONE = 1, 2, 12, 18
_CTA_STATUS, _SEEN_REPLY, _ASSURED = 3, 0x2, 0x4
#: The status of a flow that works: TCP has finished its handshake, and UDP needs no reply. Others need a reply.
_WORKS = {6: _ASSURED, UDP: 0}
#: The attribute with the protocol of a UDP flow.
_IS_UDP = attribute(1, bytes([UDP]))
_NESTED = 0x8000
_CTA_FILTER, _BY_PROTOCOL = 25, 0x8
#: With these attributes, Linux 5.8 and later list only UDP flows. Older kernels ignore them.
_ONLY_UDP = (attribute(_CTA_TUPLE_ORIG | _NESTED, attribute(2 | _NESTED, _IS_UDP))
             + attribute(_CTA_FILTER | _NESTED, attribute(1, struct.pack("=I", _BY_PROTOCOL))))
_FAMILY = {IPV4: socket.AF_INET, IPV6: socket.AF_INET6}


class FlowSelector(NamedTuple):
    """Selects the stale flows of one frontend: all flows except those to the endpoints in ``keep``."""

    family: str
    #: The addresses of the frontend.
    addresses: frozenset[str]
    #: The UDP port of the frontend. 0 selects all protocols and ports.
    port: int
    #: Port 0 of an endpoint stands for all ports.
    keep: frozenset[Endpoint]
    #: The service and the reason, shown to the user.
    service: str
    reason: str
    #: Endpoints in ``keep`` that no rule leads to any more. Their flows are deleted when they are gone.
    terminating: frozenset[Endpoint] = frozenset()
    #: Select only the UDP flows, to any port, whose destination is not translated. They began before the rule for it.
    untranslated: bool = False
    #: Instead of a frontend: select the UDP flows to which this change gives another source.
    sources: SourceChange | None = None

    def has_wrong_source(self, flow: Flow) -> bool:
        """Return whether ``sources`` selects a flow, provided that it leaves the node."""
        if self.sources is None or (flow.family, flow.protocol) != (self.family, UDP):
            return False
        return self.sources.is_stale(FlowEnds(flow.source[0], flow.reply_destination[0], flow.reply_source[0],
                                              flow.reply_source != flow.destination, flow.answered))

    @property
    def protocol_name(self) -> str:
        """``udp`` or ``any``."""
        return "udp" if self.port or self.untranslated else "any"


def moved_floating_ip(family: str, external: str, old_pod: str, new_pod: str | None) -> FlowSelector:
    """Return the selector for a floating IP that leads to another pod, or to none."""
    return FlowSelector(family, frozenset({external}), 0, frozenset({(new_pod, 0)} if new_pod else ()),
                        f"floating IP {external}", f"it led to {old_pod}")


def wrong_sources(family: str, subject: str, change: SourceChange) -> FlowSelector:
    """Return the selector for a change of the rules that choose sources. ``subject`` is shown to the user."""
    return FlowSelector(family, frozenset(), 0, frozenset(), subject, "the rules give these flows another source",
                        untranslated=True, sources=change)


class Flow(NamedTuple):
    """A connection tracking entry. Ports are 0 if the protocol has none."""

    family: str
    protocol: int
    #: The frontend.
    destination: Endpoint
    #: The endpoint that answers.
    reply_source: Endpoint
    #: The attributes by which the kernel identifies the entry.
    key: bytes
    #: The client, and where replies are sent to.
    source: Endpoint = ("", 0)
    reply_destination: Endpoint = ("", 0)
    answered: bool = True

    @property
    def is_untranslated_udp(self) -> bool:
        """Whether it is a UDP flow whose packets keep their destination."""
        return self.protocol == UDP and self.reply_source == self.destination


class FlowPath(NamedTuple):
    """What the flows between one client and one receiver have in common. Addresses are numbers."""

    client: int
    destination: int
    protocol: int
    port: int
    #: Destination and source after the node's translations.
    receiver: int
    new_source: int
    receiver_port: int


def working_paths(family: str, deadline: float, needs_reply: bool = False) -> Iterator[FlowPath]:
    """Yield the path of each flow that has worked. Raises ``FlowError``, also after a time of ``time.monotonic``.

    ``needs_reply``: leave out the UDP flows that nobody has answered.
    """
    if _is_table_empty():
        return
    match_path, required = _path_pattern(family, with_client=True).match, _SEEN_REPLY if needs_reply else 0
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            for message in link.stream(_GET, _NFGENMSG.pack(_FAMILY[family], 0, 0)):
                if time.monotonic() > deadline:
                    raise FlowError("the kernel's connection tracking table could not be read in time")
                match = match_path(message, _NFGENMSG.size)
                *fields, status = ([int.from_bytes(group, "big") for group in match.groups()] if match
                                   else _unusual_path(family, message))
                if fields and not (_WORKS.get(fields[2], _SEEN_REPLY) | required) & ~status:
                    yield FlowPath._make(fields)
    except OSError as error:
        raise FlowError(f"the kernel's connection tracking table could not be read: {error}") from None


def _unusual_path(family: str, message: bytes) -> list[int]:
    """Return the groups of ``_path_pattern`` for a message that it does not match; only a status if it is no flow."""
    flow = _parse_flow(family, message)
    if flow is None:
        return [0]
    client, destination, receiver, new_source = (
        int.from_bytes(socket.inet_pton(_FAMILY[family], address), "big")
        for address, _port in (flow.source, flow.destination, flow.reply_source, flow.reply_destination))
    status = int.from_bytes(dict(attributes(message, _NFGENMSG.size)).get(_CTA_STATUS, b""), "big")
    return [client, destination, flow.protocol, flow.destination[1], receiver, new_source, flow.reply_source[1], status]


def find_flows(selectors: Sequence[FlowSelector]) -> list[Flow]:
    """Return all selected flows. Raises ``FlowError``."""
    flows: list[Flow] = []
    for family in dict.fromkeys(selector.family for selector in selectors):
        own = [selector for selector in selectors if selector.family == family]
        if of_frontends := [selector for selector in own if not selector.sources]:
            flows += _selected_flows(family, of_frontends)
        if of_sources := [selector for selector in own if selector.sources]:
            flows += _leaving(_with_wrong_source(family, of_sources))
    return flows


def _with_wrong_source(family: str, selectors: Sequence[FlowSelector]) -> list[Flow]:
    return select_flows(family, lambda flow: any(selector.has_wrong_source(flow) for selector in selectors), True)


def select_flows(family: str, is_selected: Callable[[Flow], bool], only_udp: bool = False) -> list[Flow]:
    """Return the flows that pass a test, which must not depend on the port of the client. Raises ``FlowError``."""
    match_path = _path_pattern(family, with_client=True).match
    unselected: set[tuple[bytes, ...] | None] = set()
    flows = []
    for message in _dump_flows(family, _ONLY_UDP if only_udp else b""):
        if only_udp and _IS_UDP not in message:
            continue
        match = match_path(message, _NFGENMSG.size)
        path = match.groups() if match else None
        if path in unselected or (flow := _parse_flow(family, message)) is None:
            continue
        if is_selected(flow):
            flows.append(flow)
        elif path:
            unselected.add(path)
    return flows


def _leaving(flows: Sequence[Flow]) -> list[Flow]:
    """Return the flows that go to a single other host."""
    try:
        own = {route.address for is_broadcast in (False, True) for route in local_routes(is_broadcast)} if flows else ()
    except NetfilterError as error:
        raise FlowError(str(error)) from None
    return [flow for flow in flows if (receiver := flow.reply_source[0]) not in own
            and receiver != "255.255.255.255" and not ip_address(receiver).is_multicast]


def _selected_flows(family: str, selectors: Sequence[FlowSelector]) -> list[Flow]:
    keep = {(address, selector.port): selector.keep for selector in selectors if not selector.untranslated
            for address in selector.addresses}
    translated = {address for selector in selectors if selector.untranslated for address in selector.addresses}
    # To parse a message takes long, and a node has many flows that differ only in their client. If one of them is not
    # selected, the others need not be parsed.
    match_path = _path_pattern(family).match
    unselected: set[tuple[bytes, ...] | None] = set()
    flows = []
    for message in _dump_flows(family):
        match = match_path(message, _NFGENMSG.size)
        path = match.groups() if match else None
        if path in unselected or (flow := _parse_flow(family, message)) is None:
            continue
        if _is_stale(flow, keep) or (flow.destination[0] in translated and flow.is_untranslated_udp):
            flows.append(flow)
        elif path:
            unselected.add(path)
    return flows


def _path_pattern(family: str, with_client: bool = False) -> re.Pattern[bytes]:
    """Return a pattern for the two tuples with which the message of a flow begins.

    Its groups are the protocol, the destination and the source of replies. It does not match unusual messages, such as
    those of flows without ports. ``with_client``: the groups are the fields of a ``FlowPath``, and the status.
    """
    size, source, destination = (4, 1, 2) if family == IPV4 else (16, 3, 4)

    def header(kind: int, length: int) -> bytes:
        return re.escape(attribute(kind, bytes(length))[:4])

    def field(kind: int, length: int, is_group: bool) -> bytes:
        return header(kind, length) + (b"(.{%d})" if is_group else b".{%d}") % length + b"." * (-length % 4)

    def direction(kind: int, is_reply: bool) -> bytes:
        addresses_length, ports_length = 2 * (4 + size), 3 * 8
        return b"".join((
            header(kind | _NESTED, 4 + addresses_length + 4 + ports_length),
            header(1 | _NESTED, addresses_length),
            field(source, size, is_reply or with_client), field(destination, size, not is_reply or with_client),
            header(2 | _NESTED, ports_length),
            # The protocol, the source port and the destination port.
            field(1, 1, not is_reply), field(2, 2, is_reply), field(3, 2, not is_reply)))

    status = field(_CTA_STATUS, 4, True) if with_client else b""
    return re.compile(direction(_CTA_TUPLE_ORIG, False) + direction(_CTA_TUPLE_REPLY, True) + status, re.DOTALL)


def udp_destinations(family: str) -> list[tuple[str, int, str, int, bool]]:
    """Return where UDP flows were sent, where they go, and whether they were answered; each combination once."""
    return sorted({(*one.destination, *one.reply_source, one.answered) for one in list_flows(family, _IS_UDP)
                   if one.protocol == UDP})


def delete_flows(flows: Sequence[Flow]) -> int:
    """Delete flows and return how many still existed. Raises ``FlowError``."""
    deleted = 0
    if not flows:
        return deleted
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            for flow in flows:
                try:
                    link.request(_DELETE, _NFGENMSG.pack(_FAMILY[flow.family], 0, 0) + flow.key)
                    deleted += 1
                except OSError as error:
                    if error.errno != errno.ENOENT:
                        raise
    except OSError as error:
        raise FlowError(f"stale flows could not be deleted ({deleted} of {len(flows)} are deleted): {error}") from None
    return deleted


def _is_stale(flow: Flow, keep_by_frontend: Mapping[Endpoint, frozenset[Endpoint]]) -> bool:
    keep = keep_by_frontend.get(flow.destination) if flow.protocol == UDP else None
    if keep is None:
        keep = keep_by_frontend.get((flow.destination[0], 0))
    return keep is not None and not keep & {flow.reply_source, (flow.reply_source[0], 0)}


def list_flows(family: str, containing: bytes = b"") -> Iterator[Flow]:
    """Yield the flows of a family; for speed, only those whose message has these bytes. Raises ``FlowError``."""
    for message in _dump_flows(family):
        if containing in message and (flow := _parse_flow(family, message)) is not None:
            yield flow


def find_flow(link: Netlink, family: str, protocol: int, source: Endpoint, destination: Endpoint) -> Flow | None:
    """Return the flow of one connection in the default zone; None if there is none. Raises ``OSError``."""
    first = 1 if family == IPV4 else 3
    ends = list(enumerate((source, destination)))
    addresses = b"".join(attribute(first + position, socket.inet_pton(_FAMILY[family], address))
                         for position, (address, _port) in ends)
    ports = b"".join(attribute(2 + position, port.to_bytes(2, "big")) for position, (_address, port) in ends)
    key = attribute(1 | _NESTED, addresses) + attribute(2 | _NESTED, attribute(1, bytes([protocol])) + ports)
    try:
        answer = link.request(_GET, _NFGENMSG.pack(_FAMILY[family], 0, 0) + attribute(_CTA_TUPLE_ORIG | _NESTED, key))
    except FileNotFoundError:
        return None
    return _parse_flow(family, answer[0])


def _is_table_empty() -> bool:
    """Return whether this namespace has no flow. For a list, the kernel searches all buckets of the whole machine."""
    try:
        with open("/proc/sys/net/netfilter/nf_conntrack_count", "rb") as count:
            return count.read() == b"0\n"
    except OSError:
        return False


def _dump_flows(family: str, selection: bytes = b"") -> list[bytes]:
    if _is_table_empty():
        return []
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            return link.dump(_GET, _NFGENMSG.pack(_FAMILY[family], 0, 0) + selection)
    except OSError as error:
        raise FlowError(f"{family}: the kernel's connection tracking table could not be read: {error}") from None


def _parse_flow(family: str, message: bytes) -> Flow | None:
    fields = dict(attributes(message, _NFGENMSG.size))
    try:
        original = _parse_tuple(fields.get(_CTA_TUPLE_ORIG, b""))
        reply = _parse_tuple(fields.get(_CTA_TUPLE_REPLY, b""))
    except ValueError as error:
        raise FlowError(f"{family}: the connection tracking table has an invalid entry: {error}") from None
    if original is None or reply is None:
        return None
    protocol, source, destination = original
    key = attribute(_CTA_TUPLE_ORIG | _NESTED, fields[_CTA_TUPLE_ORIG])
    for kind in (_CTA_ID, _CTA_ZONE):
        if kind in fields:
            key += attribute(kind, fields[kind])
    return Flow(family, protocol, destination, reply[1], key, source, reply[2],
                bool(int.from_bytes(fields.get(_CTA_STATUS, b""), "big") & _SEEN_REPLY))


def _parse_tuple(data: bytes) -> tuple[int, Endpoint, Endpoint] | None:
    """Return protocol, source and destination of one direction of a flow, None if an address is missing."""
    fields = dict(attributes(data))
    protocol = dict(attributes(fields.get(2, b"")))
    addresses = dict(attributes(fields.get(1, b"")))
    source, destination = addresses.get(1) or addresses.get(3), addresses.get(2) or addresses.get(4)
    if source is None or destination is None:
        return None
    return (int.from_bytes(protocol.get(1, b""), "big"),
            (_address_text(source), int.from_bytes(protocol.get(2, b""), "big")),
            (_address_text(destination), int.from_bytes(protocol.get(3, b""), "big")))


def _address_text(packed: bytes) -> str:
    return socket.inet_ntop(socket.AF_INET if len(packed) == 4 else socket.AF_INET6, packed)
