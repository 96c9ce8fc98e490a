# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Send requests to the kernel over netlink and read the answers, also about the tables of nftables."""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Iterator

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6

# Constants of linux/netlink.h.
NETLINK_ROUTE = 0
NETLINK_NETFILTER = 12
_NLM_F_REQUEST = 0x1
_NLM_F_ACK = 0x4
_NLM_F_DUMP = 0x300
_NLM_F_DUMP_INTR = 0x10
_NLMSG_ERROR = 2
_NLMSG_DONE = 3
#: Constants of linux/netfilter/nfnetlink.h: the messages around a transaction, and their body for nftables.
_BATCH_BEGIN, _BATCH_END, _BATCH_BODY = 0x10, 0x11, struct.pack("!BBH", 0, 0, 10)
_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")
#: Removes the two flag bits from the type of an attribute.
_TYPE_MASK = 0x3FFF
# Constants of linux/netfilter/nf_tables.h.
_GET_TABLE, _TABLE_NAME, _TABLE_FLAGS, _DORMANT = 0xA01, 1, 2, 1
_FAMILY_HEADER = struct.Struct("=BBH")
_FAMILY_NUMBERS = {IPV4: socket.AF_INET, "ip": socket.AF_INET, IPV6: socket.AF_INET6, "ip6": socket.AF_INET6}

_RECEIVE_BYTES = 1 << 18
_MAX_ATTEMPTS = 5


class Netlink:
    """A netlink socket. Use it as a context manager. All methods raise ``OSError``."""

    def __init__(self, protocol: int) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BYTES * 8)
        self._socket.bind((0, 0))
        self._sequence = 0

    def __enter__(self) -> Netlink:
        return self

    def __exit__(self, *_exception: object) -> None:
        self._socket.close()

    def dump(self, kind: int, body: bytes) -> list[bytes]:
        """Return all messages that answer a dump request. Repeat it if the kernel reports an inconsistent result."""
        for _attempt in range(_MAX_ATTEMPTS):
            self._send((kind, _NLM_F_REQUEST | _NLM_F_DUMP, body))
            messages, consistent = self._receive()
            if consistent:
                return messages
        raise OSError(errno.EINTR, f"the kernel's list changed during each of {_MAX_ATTEMPTS} reads")

    def request(self, kind: int, body: bytes) -> list[bytes]:
        """Send a request, wait until the kernel confirms it, and return its answer."""
        self._send((kind, _NLM_F_REQUEST | _NLM_F_ACK, body))
        return self._receive()[0]

    def transaction(self, kind: int, body: bytes) -> None:
        """Send a request that changes nftables, and wait until the kernel confirms it."""
        self._send((_BATCH_BEGIN, _NLM_F_REQUEST, _BATCH_BODY), (kind, _NLM_F_REQUEST | _NLM_F_ACK, body),
                   (_BATCH_END, _NLM_F_REQUEST, _BATCH_BODY))
        self._receive()

    def _send(self, *messages: tuple[int, int, bytes]) -> None:
        self._sequence += 1
        self._socket.send(b"".join(_HEADER.pack(_HEADER.size + len(body), kind, flags, self._sequence, 0) + body
                                   for kind, flags, body in messages))

    def _receive(self) -> tuple[list[bytes], bool]:
        """Return all messages of an answer, and whether they are consistent."""
        messages: list[bytes] = []
        consistent = True
        while True:
            data = self._socket.recv(_RECEIVE_BYTES)
            start = 0
            while start + _HEADER.size <= len(data):
                length, kind, flags, sequence, _port = _HEADER.unpack_from(data, start)
                body = data[start + _HEADER.size:start + length]
                start += (length + 3) & ~3
                if sequence != self._sequence:
                    continue
                consistent = consistent and not flags & _NLM_F_DUMP_INTR
                if kind == _NLMSG_DONE:
                    return messages, consistent
                if kind == _NLMSG_ERROR:
                    _raise_error(body)
                    return messages, consistent
                messages.append(body)


def _raise_error(body: bytes) -> None:
    """Raise the error of an error message. Code 0 confirms a request."""
    code = struct.unpack_from("=i", body)[0]
    if code:
        raise OSError(-code, os.strerror(-code))


def attributes(data: bytes, start: int = 0) -> Iterator[tuple[int, bytes]]:
    """Return type and value of each attribute from ``start`` on."""
    while start + 4 <= len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, start)
        if length < 4:
            return
        yield kind & _TYPE_MASK, data[start + 4:start + length]
        start += (length + 3) & ~3


def attribute(kind: int, value: bytes) -> bytes:
    """Return an encoded attribute with padding. Nested attributes need the flag 0x8000 in ``kind``."""
    return _ATTRIBUTE.pack(4 + len(value), kind) + value + b"\0" * (-len(value) % 4)


def name_attribute(kind: int, name: str) -> bytes:
    """Return an attribute with a name."""
    return attribute(kind, name.encode("utf-8", "surrogateescape") + b"\0")


def text_of(value: bytes) -> str:
    """Return an attribute as text."""
    return value.partition(b"\0")[0].decode("utf-8", "surrogateescape")


def table_request(family: str, table: str) -> bytes:
    """Return the beginning of each request about a table of nftables. ``family``: ours or that of nft."""
    return _FAMILY_HEADER.pack(_FAMILY_NUMBERS[family], 0, 0) + name_attribute(_TABLE_NAME, table)


def table_objects(family: str, table: str, kind: int, selector: bytes = b"",
                  is_single: bool = False) -> list[dict[int, bytes]]:
    """Return the attributes of a table's objects of one kind; none if it does not exist. Raises ``NetfilterError``.

    ``is_single``: the request names one object.
    """
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages = (link.request if is_single else link.dump)(kind, table_request(family, table) + selector)
    except OSError as error:
        if error.errno == errno.ENOENT:
            return []
        raise NetfilterError(f"table {family} {table} cannot be read from the kernel: {error}") from None
    # For some kinds, the kernel sends the objects of all tables.
    objects = (dict(attributes(message, _FAMILY_HEADER.size)) for message in messages)
    return [fields for fields in objects if text_of(fields.get(_TABLE_NAME, b"")) == table]


def is_dormant(family: str, table: str) -> bool:
    """Return whether a table exists and is switched off. Raises ``NetfilterError``."""
    return any(int.from_bytes(fields.get(_TABLE_FLAGS, b""), "big") & _DORMANT
               for fields in table_objects(family, table, _GET_TABLE, is_single=True))
