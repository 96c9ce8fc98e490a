# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the sockets that wait for connections on this node and in its pods."""

from __future__ import annotations

import os
import re
import socket
import struct
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import NamedTuple

from ..model import FAMILIES
from ..sockets import Listener, PodSockets
from .namespaces import in_pods, pids_by_namespace, pod_uid
from .netlink import NETLINK_ROUTE, Netlink, attributes
from .nft import nft_tables
from .table_names import legacy_tables

#: The sockets of a namespace with more listeners are unknown, and so are those of the pods that come after this time.
_MOST_OF_POD, _MOST_OF_NODE, _SECONDS = 500, 10_000, 10
#: The search for the programs of listeners reads so many descriptors of a process, and ends after this time.
_MOST_FILES, _PROGRAM_SECONDS = 1000, 2
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, _INET_DIAG_SKV6ONLY, _DIAG_MESSAGE_SIZE = 4, 20, 11, 72
#: The number of each protocol, and the state of its sockets that accept any client.
_PROTOCOLS = {"tcp": (socket.IPPROTO_TCP, 10), "udp": (socket.IPPROTO_UDP, 7)}
_RTM_GETLINK, _LINK_MESSAGE_SIZE, _IFLA_LINKINFO, _IFLA_INFO_KIND = 18, 16, 18, 1
MAPPED_PREFIX = bytes(10) + b"\xff\xff"
_is_first_process = re.compile(r"^NSpid:(?:\s+\d+)+\s+1$", re.MULTILINE).search


class _Process(NamedTuple):
    """A process in a pod."""

    name: str
    #: Seconds since its start. None unless it is the first process of a container.
    age: float | None
    pod_uid: str


def node_listeners() -> list[Listener] | None:
    """Return the listeners of this namespace; None if they are unknown."""
    return _listeners(_MOST_OF_NODE)


def listener_programs() -> dict[Listener, str]:
    """Return the program of each listener of this namespace, as far as it is found in time.

    Of several processes with one socket, the one with the lowest pid counts. Raises ``OSError``.
    """
    by_link = {f"socket:[{inode}]": listener for protocol in _PROTOCOLS for listener, inode in _sockets(protocol)}
    programs: dict[Listener, str] = {}
    deadline = time.monotonic() + _PROGRAM_SECONDS
    for pid in sorted(pids_by_namespace().get(os.stat("/proc/thread-self/ns/net").st_ino, ()), key=int):
        for link in _open_files(pid, deadline) if by_link else ():
            if link in by_link and (process := _process(pid)):
                programs.setdefault(by_link.pop(link), process.name)
    return programs


def _open_files(pid: str, deadline: float) -> Iterator[str]:
    """Yield what the first descriptors of a process refer to. A server opens its listeners before its connections."""
    with suppress(OSError), os.scandir(f"/proc/{pid}/fd") as entries:
        for entry in islice(entries, _MOST_FILES if time.monotonic() < deadline else 0):
            with suppress(OSError):
                yield os.readlink(entry.path)


def pod_sockets() -> list[PodSockets]:
    """Return each namespace that has a link to this one. Raises ``NetfilterError`` and ``OSError``."""
    read = partial(_read_pod, pids_by_namespace(), time.monotonic() + _SECONDS)
    return in_pods(lambda address: not address.startswith(("127.", "fe80:")) and address != "::1", read)


def _read_pod(pids: dict[int, list[str]], deadline: float, namespace: int, addresses: list[str]) -> PodSockets:
    if time.monotonic() > deadline:
        return PodSockets(addresses, None)
    listeners = _listeners(_MOST_OF_POD)
    processes = list(filter(None, map(_process, pids.get(os.fstat(namespace).st_ino, ()))))
    return PodSockets(
        addresses, listeners, _may_redirect(), {process.name for process in processes} == {"pause"},
        min((process.age for process in processes if process.age is not None), default=None),
        next((process.pod_uid for process in processes if process.pod_uid), ""))


def _listeners(most: int) -> list[Listener] | None:
    try:
        listeners = {listener for protocol in _PROTOCOLS for listener, _inode in _sockets(protocol)}
    except OSError:
        return None
    return sorted(listeners) if len(listeners) <= most else None


def _sockets(protocol: str) -> list[tuple[Listener, int]]:
    """Return each listener with the inode of its socket."""
    try:
        return list(_from_netlink(protocol))
    except OSError:
        # The diagnostics of each protocol are an option of the kernel.
        return list(_from_proc(protocol))


def _from_netlink(protocol: str) -> Iterator[tuple[Listener, int]]:
    number, state = _PROTOCOLS[protocol]
    with Netlink(NETLINK_SOCK_DIAG) as kernel:
        for family, size in ((socket.AF_INET, 4), (socket.AF_INET6, 16)):
            for message in kernel.dump(SOCK_DIAG_BY_FAMILY, struct.pack("=BBxxI48x", family, number, 1 << state)):
                only_ipv6 = dict(attributes(message, _DIAG_MESSAGE_SIZE)).get(_INET_DIAG_SKV6ONLY) == b"\1"
                yield (_listener(protocol, int.from_bytes(message[4:6], "big"), message[8:8 + size], only_ipv6),
                       struct.unpack_from("=I", message, _DIAG_MESSAGE_SIZE - 4)[0])


def _from_proc(protocol: str) -> Iterator[tuple[Listener, int]]:
    """Read the slower files. They do not show IPV6_V6ONLY, so a socket at ``::`` counts for both families."""
    _number, listening = _PROTOCOLS[protocol]
    rows = _read(f"/proc/thread-self/net/{protocol}").splitlines()[1:]
    with suppress(FileNotFoundError):
        rows += _read(f"/proc/thread-self/net/{protocol}6").splitlines()[1:]
    for row in rows:
        _slot, local, _remote, state, rest = row.split(None, 4)
        if int(state, 16) == listening:
            address, port = local.split(":")
            packed = b"".join(struct.pack("=I", int(address[at:at + 8], 16)) for at in range(0, len(address), 8))
            yield _listener(protocol, int(port, 16), packed, only_ipv6=False), int(rest.split()[5])


def _listener(protocol: str, port: int, packed: bytes, only_ipv6: bool) -> Listener:
    packed = packed.removeprefix(MAPPED_PREFIX)
    if len(packed) == 4:
        return Listener(protocol, port, socket.inet_ntoa(packed))
    return Listener(protocol, port, socket.inet_ntop(socket.AF_INET6, packed), not any(packed) and not only_ipv6)


def _may_redirect() -> bool:
    """Return whether this namespace has rules, or the devices of a virtual machine or a VPN."""
    if nft_tables() or any(table in ("nat", "mangle") for family in FAMILIES for table in legacy_tables(family)):
        return True
    with Netlink(NETLINK_ROUTE) as kernel:
        links = [dict(attributes(message, _LINK_MESSAGE_SIZE))
                 for message in kernel.dump(_RTM_GETLINK, bytes(_LINK_MESSAGE_SIZE))]
    return any(dict(attributes(link.get(_IFLA_LINKINFO, b""))).get(_IFLA_INFO_KIND) in (b"tun\0", b"bridge\0")
               for link in links)


def _process(pid: str) -> _Process | None:
    """Return None if the process has ended."""
    try:
        status = _read(f"/proc/{pid}/status")
        name = status.partition("\n")[0].partition("\t")[2]
        if not _is_first_process(status):
            return _Process(name, None, "")
        started = int(_read(f"/proc/{pid}/stat").rpartition(")")[2].split()[19]) / os.sysconf("SC_CLK_TCK")
    except (OSError, IndexError):
        return None
    return _Process(name, time.clock_gettime(time.CLOCK_BOOTTIME) - started, pod_uid(pid))


def _read(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.read()
