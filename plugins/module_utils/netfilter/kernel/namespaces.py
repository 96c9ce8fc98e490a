# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Opens a socket in the network namespace of a pod, without the help of a container runtime."""

from __future__ import annotations

import ctypes
import glob
import os
import socket
import struct
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.interfaces import local_addresses
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import NETLINK_ROUTE, attributes

_NAMESPACES = ("/run/netns/*", "/run/docker/netns/*", "/proc/[0-9]*/ns/net")
_CLONE_NEWNET = 0x40000000
_RTM_NEWNSID, _RTM_GETNSID, _NLM_F_REQUEST, _NETNSA_NSID, _NETNSA_FD = 88, 90, 1, 1, 3
#: The header of netlink with an empty ``rtgenmsg``, and an attribute with a number.
_HEADER, _NUMBER = struct.Struct("=IHH12x"), struct.Struct("=HHi")


def socket_at(address: str, family: int, kind: int) -> socket.socket:
    """Return a socket in the namespace that has this address: the node's, or one with a link to it.

    Raises ``NetfilterError`` and ``OSError``.
    """
    if address in local_addresses():
        return socket.socket(family, kind)
    # Only the new thread changes its namespace. A socket stays in the namespace in which it was created.
    with open("/proc/thread-self/ns/net", "rb") as node, ThreadPoolExecutor(1) as thread:
        return thread.submit(_pod_socket, node.fileno(), address, family, kind).result()


def _pod_socket(node: int, address: str, family: int, kind: int) -> socket.socket:
    libc = ctypes.CDLL(None, use_errno=True)
    problem = ""
    for namespace in _namespaces():
        if libc.setns(namespace, _CLONE_NEWNET):
            problem = f". A namespace could not be entered: {os.strerror(ctypes.get_errno())}"
        elif address in local_addresses() and _has_link_to(node):
            return socket.socket(family, kind)
    raise NetfilterError(f"source: no network namespace on this node has the address {address}{problem}")


def _namespaces() -> Iterator[int]:
    """Yield a file descriptor for each network namespace of the machine."""
    seen = set()
    for path in (path for pattern in _NAMESPACES for path in glob.glob(pattern)):
        try:
            with open(path, "rb") as file:
                inode = os.fstat(file.fileno()).st_ino
                if inode not in seen:
                    seen.add(inode)
                    yield file.fileno()
        except OSError:
            continue  # The process has ended.


def _has_link_to(other: int) -> bool:
    """Return whether a link of this namespace leads to another one. Nested clusters can use the same addresses."""
    # While the kernel lists links, it gives an id to each namespace that one of them leads to.
    socket.if_nameindex()
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_ROUTE) as kernel:
        kernel.send(_HEADER.pack(_HEADER.size + _NUMBER.size, _RTM_GETNSID, _NLM_F_REQUEST)
                    + _NUMBER.pack(_NUMBER.size, _NETNSA_FD, other))
        reply = kernel.recv(4096)
    if _HEADER.unpack_from(reply)[1] != _RTM_NEWNSID:
        return False
    return bool(struct.unpack("=i", dict(attributes(reply, _HEADER.size))[_NETNSA_NSID])[0] >= 0)
