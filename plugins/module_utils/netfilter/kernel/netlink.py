# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Send requests to the kernel over netlink and read the answers, also about the tables of nftables."""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import ClassVar, TypeVar

from ..errors import NetfilterError
from ..model import IPV4, IPV6
from . import nf_tables as nf
from .repetition import attempts, gave_up

# Constants of linux/netlink.h.
NETLINK_ROUTE = 0
NETLINK_NETFILTER = 12
_NLM_F_REQUEST = 0x1
_NLM_F_ACK = 0x4
_NLM_F_DUMP = 0x300
_NLM_F_DUMP_INTR = 0x10
_NLMSG_ERROR = 2
_NLMSG_DONE = 3
_SOL_NETLINK, _NETLINK_CAP_ACK = 270, 10
#: Constants of asm-generic/socket.h: the sizes of a socket's buffers, beyond the limits for ordinary users.
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE = 32, 33
#: Constants of linux/netfilter/nfnetlink.h: the messages around a transaction, and their body for nftables.
_BATCH_BEGIN, _BATCH_END, _BATCH_BODY = 0x10, 0x11, struct.pack("!BBH", 0, 0, 10)
_BATCH_GENERATION = 1
_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")
#: Removes the two flag bits from the type of an attribute.
_TYPE_MASK = 0x3FFF
#: The attribute with the handle, by request.
_HANDLE = {nf.GET_TABLE: nf.TABLE_HANDLE, nf.GET_CHAIN: nf.CHAIN_HANDLE, nf.GET_RULE: nf.RULE_HANDLE,
           nf.GET_SET: nf.SET_HANDLE, nf.GET_OBJECT: nf.OBJECT_HANDLE, nf.GET_FLOWTABLE: nf.FLOWTABLE_HANDLE}
_FAMILY_HEADER = struct.Struct("=BBH")
#: The address families by their names in nft.
NFT_FAMILY_NUMBERS = {"inet": 1, "ip": 2, "arp": 3, "netdev": 5, "bridge": 7, "ip6": 10}
_FAMILY_NUMBERS = {IPV4: socket.AF_INET, IPV6: socket.AF_INET6, **NFT_FAMILY_NUMBERS}
_RECEIVE_BYTES = 1 << 18
#: Seconds to wait for a message of the kernel.
_SILENCE_SECONDS = 60

#: Kind, flags and body.
Message = tuple[int, int, bytes]
_Socket = TypeVar("_Socket", bound="Netlink")


class Netlink:
    """A netlink socket. Use it as a context manager. All methods raise ``OSError``."""

    #: Closes each socket of netfilter. The kernel lets that wait until another program's transaction has ended.
    close_socket: ClassVar[Callable[[socket.socket], None]] = socket.socket.close

    def __init__(self, protocol: int, groups: int = 0, buffer_bytes: int = _RECEIVE_BYTES * 8) -> None:
        """``groups``: the mask of the multicast groups whose notifications it receives."""
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol)
        self._set_buffer(_SO_RCVBUFFORCE, socket.SO_RCVBUF, buffer_bytes)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("@ll", _SILENCE_SECONDS, 0))
        self._socket.bind((0, groups))
        self._sequence = 0

    def __enter__(self: _Socket) -> _Socket:
        return self

    def __exit__(self, *_exception: object) -> None:
        if self._socket.proto == NETLINK_NETFILTER:
            Netlink.close_socket(self._socket)
        else:
            self._socket.close()

    def dump(self, kind: int, body: bytes) -> list[bytes]:
        """Return all messages that answer a dump request. Repeat it if the kernel reports an inconsistent result."""
        for _attempt in attempts():
            messages, consistent = self.dump_once(kind, body)
            if consistent:
                return messages
        raise _always_changed()

    def dump_once(self, kind: int, body: bytes) -> tuple[list[bytes], bool]:
        """Return all messages that answer a dump request, and whether the kernel vouches for their consistency."""
        self._send(kind, _NLM_F_DUMP, body)
        return self._receive()

    def stream(self, kind: int, body: bytes) -> Iterator[bytes]:
        """Yield the messages of a dump as they arrive, whether they are consistent or not."""
        self._send(kind, _NLM_F_DUMP, body)
        return (message for _flags, message in self._answer() if message is not None)

    def request(self, kind: int, body: bytes, flags: int = 0) -> list[bytes]:
        """Send a request, wait until the kernel confirms it, and return its answer."""
        self._send(kind, _NLM_F_ACK | flags, body)
        return self._receive()[0]

    def transaction(self, messages: Sequence[Message]) -> None:
        """Change nftables in one transaction."""
        self.commit(encode_transaction(messages))

    def commit(self, transaction: bytearray, generation: int = 0) -> None:
        """Send a result of ``encode_transaction``. With a generation, it fails with ``ERESTART`` in any other one."""
        self._set_buffer(_SO_SNDBUFFORCE, socket.SO_SNDBUF, _RECEIVE_BYTES + len(transaction))
        # An error does not repeat its request then.
        self._socket.setsockopt(_SOL_NETLINK, _NETLINK_CAP_ACK, 1)
        struct.pack_into("!I", transaction, _HEADER.size + len(_BATCH_BODY) + _ATTRIBUTE.size, generation)
        self._socket.send(transaction)
        # The kernel has finished when send returns. It answers only with errors.
        try:
            with suppress(BlockingIOError):
                for kind, _flags, _sequence, body in _messages(self._socket.recv(_RECEIVE_BYTES, socket.MSG_DONTWAIT)):
                    if kind == _NLMSG_ERROR:
                        _raise_error(body)
        finally:
            self.discard_notifications()

    def notifications(self) -> list[tuple[int, bytes]]:
        """Wait for notifications, and return kind and body of some. ``ENOBUFS`` means that others were lost."""
        return [(kind, body) for kind, _flags, _sequence, body in _messages(self._socket.recv(_RECEIVE_BYTES))]

    def discard_notifications(self) -> None:
        """Drop all messages that wait to be read."""
        while True:
            try:
                self._socket.recv(1, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise

    def _set_buffer(self, forced_option: int, option: int, size: int) -> None:
        try:
            self._socket.setsockopt(socket.SOL_SOCKET, forced_option, size)
        except PermissionError:
            self._socket.setsockopt(socket.SOL_SOCKET, option, size)

    def _send(self, kind: int, flags: int, body: bytes) -> None:
        self._sequence += 1
        self._socket.send(_encode(kind, flags, body, self._sequence))

    def _receive(self) -> tuple[list[bytes], bool]:
        """Return all messages of an answer, and whether they are consistent."""
        messages: list[bytes] = []
        consistent = True
        for flags, body in self._answer():
            consistent = consistent and not flags & _NLM_F_DUMP_INTR
            if body is not None:
                messages.append(body)
        return messages, consistent

    def _answer(self) -> Iterator[tuple[int, bytes | None]]:
        """Yield flags and body of each message of an answer. The last one has only flags."""
        while True:
            for kind, flags, sequence, body in _messages(self._socket.recv(_RECEIVE_BYTES)):
                if sequence != self._sequence:
                    continue
                # A dump that fails after it has begun has the error in its last message.
                if kind in (_NLMSG_DONE, _NLMSG_ERROR):
                    _raise_error(body)
                    yield flags, None
                    return
                yield flags, body


def encode_transaction(messages: Sequence[Message]) -> bytearray:
    """Return messages for nftables as one transaction."""
    begin = (_BATCH_BEGIN, 0, _BATCH_BODY + attribute(_BATCH_GENERATION, bytes(4)))
    return bytearray().join([_encode(*message) for message in (begin, *messages, (_BATCH_END, 0, _BATCH_BODY))])


def _encode(kind: int, flags: int, body: bytes, sequence: int = 0) -> bytes:
    return _HEADER.pack(_HEADER.size + len(body), kind, _NLM_F_REQUEST | flags, sequence, 0) + body


def _messages(data: bytes) -> Iterator[tuple[int, int, int, bytes]]:
    """Yield kind, flags, sequence number and body of each message."""
    start = 0
    while start + _HEADER.size <= len(data):
        length, kind, flags, sequence, _port = _HEADER.unpack_from(data, start)
        yield kind, flags, sequence, data[start + _HEADER.size:start + length]
        start += (length + 3) & ~3


def _always_changed() -> OSError:
    return OSError(errno.EINTR, gave_up("the kernel's list"))


def _raise_error(body: bytes) -> None:
    """Raise the error of an error message. Code 0 confirms a request."""
    code = struct.unpack_from("=i", body)[0] if body else 0
    if code < 0:
        raise OSError(-code, os.strerror(-code))


def attributes(data: bytes, start: int = 0) -> Iterator[tuple[int, bytes]]:
    """Return type and value of each attribute from ``start`` on."""
    last, unpack = len(data) - _ATTRIBUTE.size, _ATTRIBUTE.unpack_from
    while start <= last:
        length, kind = unpack(data, start)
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
    return _FAMILY_HEADER.pack(_FAMILY_NUMBERS[family], 0, 0) + name_attribute(nf.TABLE_NAME, table)


def table_objects(family: str, table: str, kind: int, selector: bytes = b"",
                  is_single: bool = False) -> list[dict[int, bytes]]:
    """Return the attributes of a table's objects of one kind; none if it does not exist. Raises ``NetfilterError``.

    ``is_single``: the request names one object.
    """
    request = table_request(family, table) + selector
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            return _of_table(table, link.request(kind, request)) if is_single else _list(link, table, kind, request)
    except OSError as error:
        if error.errno == errno.ENOENT:
            return []
        raise NetfilterError(f"table {family} {table} cannot be read from the kernel: {error}") from None


def _of_table(table: str, messages: Sequence[bytes]) -> list[dict[int, bytes]]:
    # For some kinds, the kernel sends the objects of all tables.
    objects = (dict(attributes(message, _FAMILY_HEADER.size)) for message in messages)
    return [fields for fields in objects if text_of(fields.get(nf.TABLE_NAME, b"")) == table]


def _list(link: Netlink, table: str, kind: int, request: bytes) -> list[dict[int, bytes]]:
    """Return a complete list, although the kernel doubts each one during which any table has changed.

    A long list arrives in parts, and can lack an object if one before it is deleted in between. So a second read must
    confirm the first. Chains and sets may be created meanwhile, which their higher handles show.
    """
    earlier: dict[bytes, dict[int, bytes]] | None = None
    for _attempt in attempts():
        messages, consistent = link.dump_once(kind, request)
        objects = _of_table(table, messages)
        if consistent:
            return objects
        later = {fields[_HANDLE[kind]] if kind in _HANDLE else repr(fields).encode(): fields for fields in objects}
        if earlier is not None:
            if list(later) == list(earlier):
                return list(later.values())
            newest = max(earlier, default=b"")
            if kind in _HANDLE and kind != nf.GET_RULE and all(handle > newest for handle in later.keys() - earlier):
                return list({**earlier, **later}.values())
        earlier = later
    raise _always_changed()


def nft_generation() -> int:
    """Return a number that increases by one with each transaction of nftables. Raises ``OSError``."""
    with Netlink(NETLINK_NETFILTER) as link:
        return generation_on(link)


def generation_on(link: Netlink) -> int:
    """Like :func:`nft_generation`, with a socket that stays open."""
    answer = link.request(nf.GET_GENERATION, bytes(_FAMILY_HEADER.size))[0]
    return int.from_bytes(dict(attributes(answer, _FAMILY_HEADER.size))[nf.GENERATION_ID], "big")


def is_dormant(family: str, table: str) -> bool:
    """Return whether a table exists and is switched off. Raises ``NetfilterError``."""
    return any(int.from_bytes(fields.get(nf.TABLE_FLAGS, b""), "big") & nf.DORMANT
               for fields in table_objects(family, table, nf.GET_TABLE, is_single=True))


def printable_name(value: bytes) -> str:
    """Return an attribute with a name. Unlike ``text_of``, this replaces bytes that are not UTF-8."""
    return value.rstrip(b"\0").decode("utf-8", "replace")
