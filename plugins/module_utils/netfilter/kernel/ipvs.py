# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and deletes virtual servers over netlink, so that a node needs no ipvsadm."""

from __future__ import annotations

import errno
import os
import socket
import struct
import sys
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager

from ..errors import NetfilterError
from ..ipvs import METHODS, SERVER_OPTIONS, VirtualServer, join_port
from .netlink import Netlink, attribute, attributes

# Constants of linux/genetlink.h and linux/ip_vs.h.
_NETLINK_GENERIC, _CONTROLLER, _GET_FAMILY, _FAMILY_ID, _FAMILY_NAME = 16, 0x10, 3, 1, 2
_DELETE_SERVICE, _GET_SERVICE, _GET_DESTINATION = 3, 4, 8
_SERVICE, _DESTINATION, _NESTED = 1, 2, 0x8000
_AF, _PROTOCOL, _ADDRESS, _PORT, _MARK, _SCHEDULER, _FLAGS, _TIMEOUT, _NETMASK = range(1, 10)
_REAL_ADDRESS, _REAL_PORT, _METHOD, _WEIGHT, _THRESHOLDS, _REAL_AF = 1, 2, 3, 4, {"-x": 5, "-y": 6}, 11
_PERSISTENT, _ONE_PACKET, _SCHEDULER_FLAGS = 0x1, 0x4, (0x8, 0x10, 0x20)
_PROTOCOLS = {6: "tcp", 17: "udp", 132: "sctp"}
_HEADER = struct.Struct("=BBH")
_Fields = Mapping[int, bytes]


def read_virtual_servers() -> dict[str, VirtualServer] | None:
    """Return all virtual servers; None if IPVS is not loaded. Raises ``NetfilterError``."""
    # A request would load the module.
    if not os.path.exists("/proc/thread-self/net/ip_vs"):
        return None
    with _connected("read") as (link, family):
        return {key: VirtualServer(" ".join(_options(fields)), dict(
            _real_server(_nested(one, _DESTINATION)) for one in link.dump(family, _about(_GET_DESTINATION, fields))))
            for key, fields in _services(link, family)}


def delete_virtual_servers(keys: Collection[str]) -> None:
    """Delete virtual servers with their real servers. Raises ``NetfilterError``."""
    with _connected("deleted") as (link, family):
        for fields in [fields for key, fields in _services(link, family) if key in keys]:
            try:
                link.request(family, _about(_DELETE_SERVICE, fields))
            except OSError as error:
                if error.errno != errno.ESRCH:
                    raise


@contextmanager
def _connected(purpose: str) -> Iterator[tuple[Netlink, int]]:
    try:
        with Netlink(_NETLINK_GENERIC) as link:
            answer = link.request(_CONTROLLER, _HEADER.pack(_GET_FAMILY, 1, 0) + attribute(_FAMILY_NAME, b"IPVS\0"))
            yield link, _number(dict(attributes(answer[0], _HEADER.size))[_FAMILY_ID])
    except OSError as error:
        raise NetfilterError(f"the virtual servers of IPVS could not be {purpose}: {error}") from None


def _services(link: Netlink, family: int) -> Iterator[tuple[str, _Fields]]:
    for message in link.dump(family, _HEADER.pack(_GET_SERVICE, 1, 0)):
        fields = _nested(message, _SERVICE)
        if _MARK in fields:
            yield f"-f {_number(fields[_MARK])}{' -6' * (_number(fields[_AF]) == socket.AF_INET6)}", fields
        elif protocol := _PROTOCOLS.get(_number(fields[_PROTOCOL])):
            yield f"{SERVER_OPTIONS[protocol]} {_target(fields[_AF], fields[_ADDRESS], fields[_PORT])}", fields


def _about(command: int, fields: _Fields) -> bytes:
    return _HEADER.pack(command, 1, 0) + attribute(_SERVICE | _NESTED, b"".join(
        attribute(kind, value) for kind, value in fields.items() if kind <= _MARK))


def _options(fields: _Fields) -> Iterator[str]:
    scheduler, flags = fields[_SCHEDULER].rstrip(b"\0").decode(), _number(fields[_FLAGS][:4])
    yield f"-s {scheduler}"
    if flags & _PERSISTENT:
        yield f"-p {_number(fields[_TIMEOUT])}"
        mask = fields[_NETMASK]
        text = socket.inet_ntoa(mask) if _number(fields[_AF]) == socket.AF_INET else str(_number(mask))
        if text not in ("255.255.255.255", "128"):
            yield f"-M {text}"
    if flags & _ONE_PACKET:
        yield "-o"
    names = (f"{scheduler}-fallback", f"{scheduler}-port") if scheduler in ("sh", "mh") else ("flag-1", "flag-2")
    if flags & sum(_SCHEDULER_FLAGS):
        yield "-b " + ",".join(name for name, bit in zip((*names, "flag-3"), _SCHEDULER_FLAGS) if flags & bit)


def _real_server(fields: _Fields) -> tuple[str, str]:
    limits = "".join(f" {name} {_number(fields[kind])}" for name, kind in _THRESHOLDS.items() if _number(fields[kind]))
    return (_target(fields[_REAL_AF], fields[_REAL_ADDRESS], fields[_REAL_PORT]),
            f"{METHODS.get(_number(fields[_METHOD]), '-g')} -w {_number(fields[_WEIGHT])}{limits}")


def _target(family: bytes, address: bytes, port: bytes) -> str:
    return join_port(socket.inet_ntop(_number(family), address[:4 if _number(family) == socket.AF_INET else 16]),
                     int.from_bytes(port, "big"))


def _nested(message: bytes, kind: int) -> _Fields:
    return dict(attributes(dict(attributes(message, _HEADER.size))[kind]))


def _number(value: bytes) -> int:
    return int.from_bytes(value, sys.byteorder)
