# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads ``resolv.conf`` and ``hosts`` as a process on the node or in a container sees them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import ip_address
from stat import S_ISREG
from typing import NamedTuple

from ..netfilter.kernel.programs import follow_links, node_path

_RESOLV_CONF = "/etc/resolv.conf"
#: The limits of the C library and of the kubelet.
_MOST_SERVERS, _MOST_DOMAINS, _MOST_BYTES = 3, 32, 1 << 20


class ResolverSettings(NamedTuple):
    """The content of a ``resolv.conf``."""

    servers: Sequence[str]
    search: Sequence[str]
    ndots: int


def has_own_resolver(pid: str) -> bool:
    """Return whether a process has another ``resolv.conf`` than the node."""
    with suppress(OSError):
        own, of_node = _path(pid, _RESOLV_CONF), _path("", _RESOLV_CONF)
        return os.path.isfile(own) and not (os.path.exists(of_node) and os.path.samefile(own, of_node))
    return False


def read_resolver(pid: str) -> ResolverSettings:
    """Return the settings of a process. An empty ``pid`` stands for the node."""
    servers, search, ndots = list[str](), list[str](), 1
    for keyword, *values in _lines(_path(pid, _RESOLV_CONF)):
        if keyword == "nameserver":
            servers += _addresses(values[:1])
        elif keyword in ("search", "domain"):
            search = [domain.strip(".") for domain in values if domain.strip(".")]
        elif keyword == "options":
            for name, _colon, number in (value.partition(":") for value in values):
                if name == "ndots" and number.isdecimal():
                    ndots = int(number[:3])
    return ResolverSettings(servers[:_MOST_SERVERS] or ["127.0.0.1"], search[:_MOST_DOMAINS], ndots)


def listed_addresses(pid: str, name: str) -> list[str]:
    """Return the addresses that ``/etc/hosts`` has for a name."""
    return _addresses([address for address, *names in _lines(_path(pid, "/etc/hosts")) if name in names])


def _addresses(texts: Sequence[str]) -> list[str]:
    addresses = []
    for text in texts:
        with suppress(ValueError):
            addresses.append(str(ip_address(text)))
    return addresses


def _path(pid: str, path: str) -> str:
    # A link in a container must not lead to a file of the node.
    root = f"/proc/{pid}/root"
    return root + (follow_links(root, path) or [""])[-1] if pid else node_path(path)


def _lines(path: str) -> list[list[str]]:
    """Return the words of each line; nothing unless the file is a regular one. A container can put a pipe there."""
    with suppress(OSError), open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
        if S_ISREG(os.fstat(file.fileno()).st_mode):
            lines = (file.read(_MOST_BYTES) or b"").decode("ascii", "replace").lower().splitlines()
            return list(filter(None, (line.partition("#")[0].split() for line in lines)))
    return []
